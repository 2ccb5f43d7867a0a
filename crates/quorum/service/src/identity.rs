//! Compares the key that a running node uses with the key that the chain has stored. This check is needed because a node with the wrong key
//! starts without any error.

use chain_plugin_sdk::{Diagnostic, error};
use quorum_formats::enode::NodeId;
use serde_json::Value;

use crate::Nodes;

/// The JSON-RPC method that returns a node's enode URL.
pub const METHOD: &str = "admin_nodeInfo";

/// The reason to report when a node does not count as a voter because it runs with the wrong key.
pub const WRONG_KEY: &str = "runs with a wrong key";

/// Returns the public key in the result of [`METHOD`], if it differs from the chain's stored key (`stored`). The result's field `id` cannot
/// be used, because in GoQuorum it is only a hash of the key.
pub fn wrong_key(info: &Value, stored: Option<NodeId>) -> Option<NodeId> {
    let url = info.get("enode")?.as_str()?.strip_prefix("enode://")?;
    let running: NodeId = url.split('@').next()?.parse().ok()?;
    (running != stored?).then_some(running)
}

/// Returns the error for the node `id`, which runs with the wrong public key (`running`).
pub fn mismatch(nodes: &Nodes, id: &str, running: NodeId) -> Diagnostic {
    let name = nodes.name(id);
    let message = format!(
        "{name} {WRONG_KEY}: the chain does not know its address {}",
        running.address()
    );
    let hint = format!(
        "if the key is in a secret store or a token, put the right key there; then run: {}",
        nodes.command(&format!("restart {name}"))
    );
    error("wrong-key", id, message).hint(hint)
}
