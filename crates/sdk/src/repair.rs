//! Arguments, result and steps of the hook `repair`, which `kubectl chain repair NODE` calls.
//!
//! The host calls the hook twice. With [`Arguments::plan`] the operation changes nothing and returns a [`Plan`] as the table of its
//! report. The user must accept any data loss that the plan lists. The host then calls the operation again to perform the plan's actions,
//! if there are any. A repair may be interrupted at any step, so both calls start by reading the current state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The step kind that stops the node and waits until its pod is deleted.
pub const STOP_NODE: &str = "stop-node";
/// The step kind that starts the node. The node is rendered with the state that the operation has stored with `Act::Remember`. The step
/// does not wait for the pod.
pub const START_NODE: &str = "start-node";
/// The step kind that moves data aside; see [`DiscardData`].
pub const DISCARD_DATA: &str = "discard-data";

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Arguments {
    /// Whether to return a [`Plan`] and change nothing.
    pub plan: bool,
    /// The IDs of the nodes whose pods are ready. The node under repair might be missing from this list.
    pub ready: Vec<String>,
    /// The names of the node's volumes that were deleted and then recreated empty. The host tracks such volumes only if the operation's
    /// `args` schema declares the property `lostVolumes`.
    pub lost_volumes: Vec<String>,
}

/// The plan of a repair. If the plan lists no actions and no losses, the node needs no repair.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// One line for each action, such as `join channel trade from config block 12`.
    pub actions: Vec<String>,
    /// One line for each thing that cannot be recovered. The user must confirm these.
    pub losses: Vec<String>,
}

/// The argument of a [`DISCARD_DATA`] step. The host stops the node, and moves each path into the folder `.discarded` on the same volume.
/// If an earlier repair moved the same path there, the older copy is replaced. Missing paths are skipped. The node stays stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiscardData {
    /// Relative paths by volume name. The path `.` means everything on the volume.
    pub volumes: BTreeMap<String, Vec<String>>,
}

/// The name of the step that cuts off the end of a file, such as an incomplete record of a log.
pub const DISCARD_TAIL: &str = "discard-tail";

/// The argument of a [`DISCARD_TAIL`] step. The host stops the node, and moves the end of the file into the folder `.discarded` on the same
/// volume. The node stays stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiscardTail {
    /// The name of the volume.
    pub volume: String,
    /// The relative path of the file.
    pub path: String,
    /// The number of bytes that stay.
    pub keep: u64,
}

/// Returns the step action (`Act`) that stops the node under repair.
#[cfg(feature = "guest")]
#[must_use]
pub fn stop_node() -> crate::Act {
    crate::Act::Other((STOP_NODE.to_owned(), "{}".to_owned()))
}

/// Returns the step action (`Act`) that starts the node under repair.
#[cfg(feature = "guest")]
#[must_use]
pub fn start_node() -> crate::Act {
    crate::Act::Other((START_NODE.to_owned(), "{}".to_owned()))
}

/// Returns the step action (`Act`) that discards paths on a volume of the node under repair.
///
/// ```
/// let act = chain_plugin_sdk::repair::discard_data("data", &["raft-wal", "raft-snap"]);
/// assert!(matches!(act, chain_plugin_sdk::Act::Other((kind, _)) if kind == "discard-data"));
/// ```
#[cfg(feature = "guest")]
#[must_use]
pub fn discard_data(volume: &str, paths: &[&str]) -> crate::Act {
    let argument = serde_json::json!({"volumes": {volume: paths}});
    crate::Act::Other((DISCARD_DATA.to_owned(), argument.to_string()))
}
