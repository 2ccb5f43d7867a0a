//! Arguments of the hook `before-change`.
//!
//! The host calls this hook before it writes anything, if a service's options differ from those of the last revision.
//! The plugin can query the running chain to validate the new options. Its report is shown in the plan. If the hook
//! fails, the host changes nothing.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The arguments that the host passes to the operation. The new options are in the request's `options`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Arguments {
    /// The previous options, without secrets. Null when a user runs the operation.
    pub before: Value,
    /// IDs of the running subjects. The operation may send steps to them.
    pub ready: Vec<String>,
    /// Whether the user accepts that the change may halt the chain.
    pub allow_quorum_loss: bool,
}
