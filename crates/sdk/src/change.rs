//! Arguments and results of the hooks `before-change` and `choose-options`.
//!
//! The host calls `before-change` before it writes anything, if a service's options differ from those of the last revision.
//! The plugin can query the running chain to validate the new options. Its report is shown in the plan. If the hook
//! fails, the host changes nothing. For `--output-dir`, the host calls only the hooks that are marked `offline`.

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
    /// Whether the change goes to an output folder, so that every step would fail.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub offline: bool,
}

/// The arguments of the hook `choose-options`. The host calls this hook while it plans a change to a service's options. If the rollout of
/// that change is interrupted, the host calls the hook again. The new options are in the request's `options`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChooseArguments {
    /// The options of the last revision, without secrets. Null when a user runs the operation.
    pub before: Value,
    /// The options of the last revision that reached all nodes. They differ from the field `before` if a later rollout is unfinished. In
    /// that case, some nodes may still run with these older options.
    pub applied: Value,
    /// Whether the user accepts that the change may halt the chain.
    pub allow_quorum_loss: bool,
    /// Whether the change goes to an output folder, so that every step would fail.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub offline: bool,
    /// The open options that the user wants to close, and whose access rule has `byHook`. Close each one if that is safe, or else warn.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub closing: Vec<String>,
}

/// More arguments of the hook `choose-options`, for a plugin that must coordinate the restarts of its nodes.
///
/// To opt in, set the operation's `args` to [`NodeArguments::schema`]. The host then calls the hook for every change of an existing
/// chain, and adds these fields to [`ChooseArguments`]. The hook may add `"again": true` to its result. The host then waits until the
/// chain is healthy, calls the hook once more, and also applies the options from that second call.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct NodeArguments {
    /// This party's nodes that run the plugin.
    pub nodes: Vec<NodeChange>,
    /// The names of the options that the user set in this command, with flags or in the chain file.
    pub given: Vec<String>,
    /// Whether the hook may restart additional nodes. If true, the user expects restarts even of nodes that the requested change does not
    /// affect.
    pub may_restart: bool,
}

impl NodeArguments {
    /// Returns the JSON Schema to use as the operation's `args`.
    pub fn schema() -> Value {
        json!({"type": "object", "properties": {"nodes": {
            "type": "array",
            "items": {"type": "object"},
            "description": "the nodes and their images; set by the host",
        }}})
    }
}

/// Describes how a change affects this plugin's service on one node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct NodeChange {
    /// The ID of the subject.
    pub id: String,
    /// The image of the main container after the change.
    pub image: String,
    /// This node's option overrides: the options whose values differ from the `options` of the request. Also includes the node's
    /// [container settings](crate::container), if the plugin asks for them.
    pub options: Map<String, Value>,
    /// The image in the last revision that was rolled out completely. `None` for a new node.
    pub previous_image: Option<String>,
    /// Whether the image, the options or the environment variables differ from the last revision that was rolled out completely.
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
    /// The chosen option values, by option name. The host stores them in the spec, and keeps them even if a later chain file omits them.
    /// A null value removes an option.
    pub options: BTreeMap<String, Value>,
}
