//! What a plan changes, as events report it.

use super::operation::HookCall;
use chain_cluster::difference::ObjectChange;
use chain_model::reasons::Reason;
use chain_model::state::ObjectId;
use serde_json::Value;
use std::collections::BTreeSet;

/// The differences between a plan and the live objects.
#[derive(Debug, Default)]
pub struct Diff {
    /// The objects that would be created, changed or deleted.
    pub changes: Vec<ObjectChange>,
    /// The objects that are no longer part of the chain, but would not be deleted. Each object is paired with a boolean that is true
    /// if the object holds data.
    pub kept: Vec<(ObjectId, bool)>,
    /// The nodes whose pods would restart, each with the reason.
    pub restarts: Vec<(String, Reason)>,
    /// The nodes that would restart, grouped by disruption group. Each group has its own limit on how many nodes may be down at
    /// once.
    pub groups: Vec<RestartGroup>,
}

/// The nodes of one disruption group that would restart.
#[derive(Debug)]
pub struct RestartGroup {
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The number of these nodes that may be down at once.
    pub max_unavailable: usize,
}

/// Describes a period in which the network cannot commit transactions, because some nodes are stopped or restarting.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Downtime {
    /// The names of the nodes whose absence causes the interruption.
    pub nodes: BTreeSet<String>,
    /// What fails without these nodes, such as `endorsement on channel trade`.
    pub affected: BTreeSet<String>,
}

/// An automatically chosen value, such as a node port. It replaces a default value that another chain already uses.
#[derive(Debug)]
pub struct Choice {
    /// The JSON pointer of the value in the spec.
    pub place: String,
    /// The new value.
    pub value: Value,
    /// The message that describes the conflict between the default value and another chain.
    pub conflict: String,
}

/// An image that the cluster cannot pull.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnpulledImage<'a> {
    /// The image reference.
    pub image: &'a str,
    /// The command-line flag that sets the image, without the leading dashes. `None` unless the image belongs to a plugin's main
    /// container, because other containers have no flag.
    pub flag: Option<String>,
    /// The role of the plugin that uses the image, such as `consensus`.
    pub role: &'a str,
    /// The name under which the plugin lists the image in its `images` map.
    pub name: &'a str,
}

/// What a plan changes in an existing chain. Subjects, such as nodes and organizations, are listed by ID.
#[derive(Debug, Default)]
pub struct Summary {
    /// The subjects to add.
    pub add: Vec<String>,
    /// The subjects to remove.
    pub remove: Vec<String>,
    /// The subjects to stop.
    pub stop: Vec<String>,
    /// The subjects to start.
    pub start: Vec<String>,
    /// Messages about default values. There is one line for each default that changes, and one line for each image that stays the
    /// same although its default has changed.
    pub defaults: Vec<String>,
    /// The number of objects to create.
    pub create: usize,
    /// The number of objects to delete.
    pub delete: usize,
    /// The number of objects that are no longer part of the chain but are kept.
    pub keep: usize,
    /// The effect on existing objects. It is unknown for a chain in several clusters.
    pub updates: Option<Updates>,
    /// The plugin operations that will run. Each is paired with the name of the hook that triggers it, such as `after-ready`.
    pub hooks: Vec<(&'static str, HookCall)>,
}

/// The effect of a change on existing objects.
#[derive(Debug, Default)]
pub struct Updates {
    /// The number of objects that are updated.
    pub objects: usize,
    /// The number of nodes whose running pods are replaced.
    pub restarts: usize,
    /// The workloads whose running pods are replaced.
    pub restarted: BTreeSet<ObjectId>,
    /// The number of running pods of add-ons that are replaced.
    pub addon_restarts: usize,
    /// Whether at most one of these workloads is down at a time.
    pub is_sequential: bool,
}

/// A node that a change removes although it still has a vote.
#[derive(Debug)]
pub struct RemovedVoter {
    /// The name of the chain.
    pub chain: String,
    /// The name of the node.
    pub node: String,
    /// The number of voters.
    pub voters: usize,
    /// The plugin's term for the voters, such as `validators`.
    pub called: String,
}
