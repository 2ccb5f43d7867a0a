//! Arguments and results of the hooks `before-change` and `choose-options`.
//!
//! The host calls `before-change` before it writes anything, if a service's options differ from those of the last revision.
//! The plugin can query the running chain to validate the new options. Its report is shown in the plan. If the hook
//! fails, the host changes nothing.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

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

/// The arguments of the hook `choose-options`. The host calls it while it plans a change of a service's options, and again if the
/// rollout of that change was interrupted. The new options are in the request's `options`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChooseArguments {
    /// The options of the last revision, without secrets. Null when a user runs the operation.
    pub before: Value,
    /// The options of the last revision whose rollout finished. If they differ from `before`, some nodes may still use them.
    pub applied: Value,
    /// Whether the user accepts that the change may halt the chain.
    pub allow_quorum_loss: bool,
}

/// More arguments of the hook `choose-options`, for a plugin that must coordinate the restarts of its nodes.
///
/// If the operation's `args` are [`NodeArguments::schema`], the host calls the hook for every change of an existing chain, and adds
/// these fields to [`ChooseArguments`]. The hook may add `"again": true` to its result. The host then waits until the chain is
/// healthy, calls the hook once more, and applies its values too.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct NodeArguments {
    /// This party's nodes that run the plugin.
    pub nodes: Vec<NodeChange>,
    /// The options that the command's flags or its file set.
    pub given: Vec<String>,
    /// Whether the user expects the command to restart nodes that its own changes do not affect.
    pub may_restart: bool,
}

impl NodeArguments {
    /// Returns the operation's `args`.
    pub fn schema() -> Value {
        json!({"type": "object", "properties": {"nodes": {
            "type": "array",
            "items": {"type": "object"},
            "description": "the nodes and their images; set by the host",
        }}})
    }
}

/// The effect of a change on the service of one node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct NodeChange {
    /// The ID of the subject.
    pub id: String,
    /// The image of the main container after the change.
    pub image: String,
    /// The node's options that differ from the request's, and its [container](crate::container) if the plugin reads that.
    pub options: Map<String, Value>,
    /// The image in the last revision whose rollout finished. A new node has none.
    pub previous_image: Option<String>,
    /// Whether the image, the options or the variables differ from that revision.
    pub is_changed: bool,
    /// Whether the node is stopped after the change.
    pub is_stopped: bool,
}

/// The result of the hook `choose-options`, as the report's `table`.
///
/// ```
/// use chain_plugin_sdk::change::Chosen;
///
/// let chosen = Chosen { options: [("upgradeHeight".to_owned(), 5000.into())].into() };
/// assert_eq!(serde_json::json!(chosen).to_string(), r#"{"options":{"upgradeHeight":5000}}"#);
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Chosen {
    /// Values by option name. The host stores them in the spec, and keeps them if a later chain file omits them. Null removes an
    /// option.
    pub options: BTreeMap<String, Value>,
}
