//! Arguments, result and steps of the hook `repair`, which `kubectl chain repair NODE` calls.
//!
//! The host calls the hook twice. With [`Arguments::plan`] the operation changes nothing and returns a [`Plan`] as the table of
//! its report. If the plan has actions and the user accepts its losses, the host calls the operation again to carry them out.
//! A repair may be interrupted at any step, so both calls start by reading the current state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The step kind that stops the node and waits until its pod is deleted.
pub const STOP_NODE: &str = "stop-node";
/// The step kind that starts the node with the state that the operation has remembered. The step does not wait for the pod.
pub const START_NODE: &str = "start-node";
/// The step kind that moves data aside; see [`DiscardData`].
pub const DISCARD_DATA: &str = "discard-data";

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Arguments {
    /// Whether to return a [`Plan`] and change nothing.
    pub plan: bool,
    /// Ids of the nodes whose pods are ready. The node under repair may be missing.
    pub ready: Vec<String>,
    /// Names of the node's volumes that were deleted and then created empty. The host tracks them only for an operation whose
    /// `args` schema has this property.
    pub lost_volumes: Vec<String>,
}

/// What a repair would do. Without actions and losses, the node needs no repair.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// One line for each action, such as `join channel trade from config block 12`.
    pub actions: Vec<String>,
    /// One line for each thing that cannot be recovered. The user must confirm these.
    pub losses: Vec<String>,
}

/// The argument of a [`DISCARD_DATA`] step. The host stops the node and moves the paths into the folder `.discarded` of their
/// volume, where they replace what an earlier repair put under the same path. Missing paths are skipped. The node stays stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiscardData {
    /// Relative paths by volume name. The path `.` means everything on the volume.
    pub volumes: BTreeMap<String, Vec<String>>,
}

/// The act that stops the node under repair.
#[cfg(feature = "guest")]
#[must_use]
pub fn stop_node() -> crate::Act {
    crate::Act::Other((STOP_NODE.to_owned(), "{}".to_owned()))
}

/// The act that starts the node under repair.
#[cfg(feature = "guest")]
#[must_use]
pub fn start_node() -> crate::Act {
    crate::Act::Other((START_NODE.to_owned(), "{}".to_owned()))
}

/// Returns the act that discards paths on a volume of the node under repair.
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
