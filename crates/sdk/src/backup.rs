//! Result of the hook `backup`, which describes how to get a consistent backup of a running network. The hook runs no steps. It returns
//! an [`Answer`] or [`Rules`] as the table of its report. The warnings in the report describe what data can be lost in a backup without
//! `--consistent`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The result of the hook `backup`, returned as the table of its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Answer {
    /// The kinds of nodes, in the order in which a backup copies them. If kind A receives its blocks from kind B, list A before B. Kinds
    /// that are not listed are copied first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub order: Vec<String>,
    /// If not empty, the chain must be stopped for a backup, and the `backup` command refuses a running chain. The text tells the user why:
    /// it explains why node copies from different times cannot be restored together.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub requires_stop: String,
}

/// A warning code for the hook `health`. It means that a node has all blocks, but lacks other data. The code can also affect backups: if
/// the hook `backup` returns a warning too, the backup copies every node.
pub const INCOMPLETE_DATA: &str = "incomplete-data";

/// An [`Answer`] with the rules for minimal backups, snapshots and restores.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rules {
    /// The basic backup settings, such as the order in which nodes are copied.
    #[serde(flatten)]
    pub answer: Answer,
    /// Whether backups are minimal by default. A minimal backup copies only one node from each group in `replicas`.
    pub minimal: bool,
    /// Groups of nodes that hold the same data. A minimal backup copies only one node of each group.
    pub replicas: Vec<Replicas>,
    /// Groups of nodes that must all be restored from the same data. Each node of a group gets the newest copy that the backup has for that
    /// group. List the voters here if a voter cannot fetch a block that only one other voter has.
    pub restore_from_newest: Vec<Replicas>,
    /// The order in which the volumes of a running node are snapshotted, as a list of volume names.
    pub snapshot_order: Vec<String>,
}

/// A group of nodes with interchangeable data: each node can start from a copy of another node's volumes. The host splits the group if the
/// nodes differ in their ledgers, volumes, images or `flags`.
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
    /// The volumes that can be copied between the nodes, by volume name. Each value lists the relative paths that must not be copied to
    /// other nodes, such as a node's key file. If a node has a PVC that is missing from this map, every backup includes that node.
    pub volumes: BTreeMap<String, Vec<String>>,
    /// The container flags that affect which data a node stores, such as `--pruning`. Each entry is matched as a prefix of the container's
    /// arguments.
    pub flags: Vec<String>,
}
