//! The scheduling constraints of pods: `placement`.

// Allow names without backticks in doc comments, because the field comments become descriptions in the JSON schema.
#![allow(clippy::doc_markdown)]

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// How the scheduler spreads the pods of a group, such as the validators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Spread {
    /// Across zones and Kubernetes nodes, where possible.
    #[default]
    Preferred,
    /// A new node must keep its group even across zones. A node can always return to its volumes.
    Strict,
    /// Like `Strict`, but across Kubernetes nodes. Zones are only preferred.
    StrictNodes,
}

/// The scheduling settings for pods. The fields have the same names as in a pod spec.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Placement {
    /// labels that a Kubernetes node must have to run the pod
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"disk": "fast"}))]
    pub node_selector: BTreeMap<String, String>,
    /// node and pod affinity rules, as in a pod spec
    #[serde(skip_serializing_if = "Value::is_null")]
    #[schemars(example = json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
        {"labelSelector": {"matchLabels": {"app": "database"}}, "topologyKey": "kubernetes.io/hostname"}]}}))]
    #[schemars(with = "Map<String, Value>")]
    pub affinity: Value,
    /// tolerations for taints, as in a pod spec
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = json!([{"key": "dedicated", "operator": "Equal", "value": "chain", "effect": "NoSchedule"}]))]
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub tolerations: Vec<Value>,
    /// how to spread each group of pods, such as the validators; for a new node, `strict` requires an even spread across zones,
    /// and `strict-nodes` across Kubernetes nodes
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"strict", extend("default" = Spread::default()))]
    pub spread: Option<Spread>,
    /// topology spread constraints, as in a pod spec; they replace `spread`
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = json!([{"labelSelector": {"matchLabels": {"chain.dev/kind": "node"}}, "maxSkew": 1,
        "topologyKey": "example.com/rack", "whenUnsatisfiable": "DoNotSchedule"}]))]
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub topology_spread_constraints: Vec<Value>,
    /// PriorityClass of the pods
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"high")]
    pub priority_class_name: Option<String>,
    /// Overrides by subject kind: `{"kafka": {"nodeSelector": …}}`. Allowed only at the chain level.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(skip)]
    pub by_kind: BTreeMap<String, Placement>,
}
