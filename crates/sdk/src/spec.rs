//! The input of [`Stack::expand`](crate::Stack::expand).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::descriptor::Port;

/// The user's spec, with defaults applied and plugins resolved. Keys that the stack declares, such as `orgs` and
/// `channels`, are in `kinds`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ExpandSpec {
    /// The chain's name.
    pub chain: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// Release of the stack.
    pub release: String,
    /// The nodes, in the user's order. A count is expanded to that many unnamed entries.
    pub nodes: Vec<NodeSpec>,
    /// Services in the order of the stack's roles.
    pub services: Vec<ServiceSpec>,
    /// The stack's options, with defaults applied.
    pub options: Value,
    /// The value of `expose` in the user's spec.
    pub expose: Value,
    /// Clusters by name.
    pub clusters: BTreeMap<String, Value>,
    /// The values of the stack-specific fields in the user's spec, by field name. There is one such field for each subject kind that the
    /// stack declares, such as `orgs` for organizations.
    pub kinds: BTreeMap<String, Value>,
    /// Whether the nodes share one PVC.
    pub shared_storage: bool,
    /// Subjects of the chain's other parties, from their bundles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub foreign: Vec<ForeignSpec>,
}

/// A subject that belongs to another party.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ForeignSpec {
    /// The ID that the subject has in the local party's chain, such as `node/beta/node0`.
    pub id: String,
    /// The subject's kind.
    pub kind: String,
    /// The name that the subject has in the local party's chain, such as `beta-node0`.
    pub name: String,
    /// Stack-specific data about the subject. The other party's stack plugin set this value.
    pub extra: Value,
}

/// One entry of `nodes` in the user's spec.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeSpec {
    /// The node's name, if the user set one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The node's organization.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub org: Option<String>,
    /// The node's cluster, as a key of `clusters`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The node's external address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The stack's options for this node.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub options: Value,
}

/// A role and the plugin that implements it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceSpec {
    /// The role's name.
    pub role: String,
    /// The instance name. It equals the role's name if the role has only one instance.
    pub instance: String,
    /// The plugin's name.
    pub plugin: String,
    /// The plugin's version.
    pub version: String,
    /// The ports that the plugin's descriptor declares.
    pub ports: Vec<Port>,
}
