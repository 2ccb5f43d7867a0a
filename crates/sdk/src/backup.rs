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
    /// The reason why a backup needs a stopped chain: it explains why copies from different times cannot be restored together. If this is
    /// set, the `backup` command refuses a running chain.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub requires_stop: String,
}

/// The code of a warning from the hook `health`. The warning means that a node has all blocks, but lacks other data. If this warning
/// occurs and the hook `backup` also returns a warning, the backup copies every node.
pub const INCOMPLETE_DATA: &str = "incomplete-data";

/// An [`Answer`] with the rules for minimal backups, snapshots and restores.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rules {
    /// The order of the copies.
    #[serde(flatten)]
    pub answer: Answer,
    /// Whether backups are minimal by default. A minimal backup copies only one node from each group in `replicas`.
    pub minimal: bool,
    /// Groups of nodes that hold the same data. A minimal backup copies only one node of each group.
    pub replicas: Vec<Replicas>,
    /// Groups of nodes that are restored from a single copy. All nodes of a group get the data of the group's newest copy. List the
    /// voters here if they cannot fetch a block that only one other voter has.
    pub restore_from_newest: Vec<Replicas>,
    /// The order in which the volumes of a running node are snapshotted, as a list of volume names.
    pub snapshot_order: Vec<String>,
}

/// A group of nodes in which each node can start from a copy of another node's volumes. The host splits the group if the nodes differ in
/// their ledgers, volumes, images or `flags`.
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
    /// The volumes that can be copied between the nodes, by name. Each value lists the relative paths that must not be copied to other
    /// nodes. A backup always copies a node that has a PVC that is not listed here.
    pub volumes: BTreeMap<String, Vec<String>>,
    /// The prefixes of the container arguments that affect which data a node stores.
    pub flags: Vec<String>,
}
