//! Result of the hook `backup`, which says how to get a consistent backup of a running network. The hook takes no steps, and
//! returns an [`Answer`] or [`Rules`] as the table of its report. The report's warnings say what a backup without `--consistent` can lose.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The table of the report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Answer {
    /// Kinds of nodes in the order in which they are copied: a kind that receives blocks comes before the kind that it receives
    /// them from. Kinds that are not listed are copied first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub order: Vec<String>,
    /// Why copies made at different times cannot be restored together. If set, `backup` requires a stopped chain.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub requires_stop: String,
}

/// The code of a `health` warning about a node that lacks data, although it has all blocks. If the hook `backup` also has a warning,
/// the host copies every node.
pub const INCOMPLETE_DATA: &str = "incomplete-data";

/// An [`Answer`] with the rules for minimal backups, snapshots and restores.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rules {
    /// The order of the copies.
    #[serde(flatten)]
    pub answer: Answer,
    /// Whether backups are minimal by default.
    pub minimal: bool,
    /// A minimal backup copies one node of each group.
    pub replicas: Vec<Replicas>,
    /// A restore fills all nodes of each group from the group's newest copy. List the voters here if they cannot fetch a block that
    /// only one other voter has.
    pub restore_from_newest: Vec<Replicas>,
    /// Volume names in the order in which the snapshots of a running node are taken.
    pub snapshot_order: Vec<String>,
}

/// Nodes that can start from a copy of each other's volumes. The host splits the group if the nodes differ in their ledgers,
/// volumes, images or `flags`.
///
/// ```
/// let group = chain_plugin_sdk::backup::Replicas {
///     nodes: vec!["node/node0".into(), "node/node1".into()],
///     volumes: [("data".into(), vec!["node.key".into()])].into(),
///     flags: vec!["--pruning".into()],
/// };
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replicas {
    /// Subject IDs.
    pub nodes: Vec<String>,
    /// The volume names, each with the relative paths that other nodes must not get. A node with another PVC is always copied.
    pub volumes: BTreeMap<String, Vec<String>>,
    /// The prefixes of the container arguments that change what a node stores.
    pub flags: Vec<String>,
}
