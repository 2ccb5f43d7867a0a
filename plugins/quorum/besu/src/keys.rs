//! The identity of a node: its node key, which is also its key as a validator.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use quorum_formats::enode::NodeId;
use quorum_formats::node_key::NodeKey;
use quorum_service::container::item;
use quorum_service::fault::at as fault_at;
use serde::Deserialize;

/// The node's private key.
pub const NODE_KEY: &str = "nodekey";
/// Its public half. Public items can be read on later runs, so this one also tells that the key exists.
pub const NODE_ID: &str = "node-id";

/// An existing key that the user gives to a node. Not `Debug`, so that it is never printed.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImportedKey {
    /// existing node key, as 64 hex digits (default: generated)
    #[schemars(extend("x-chain-secret" = true, "x-chain-compared" = true))]
    node_key: Option<String>,
}

/// The node's public key, and the items to keep when it is created now.
pub fn identity(at: &CallContext<'_>) -> Result<(Vec<Item>, NodeId), Diagnostics> {
    if let Some(id) = at.kept_text(NODE_ID) {
        return Ok((Vec::new(), id.parse().map_err(fault_at(NODE_ID, ""))?));
    }
    let ImportedKey { node_key } = at.options()?;
    let key = match node_key {
        Some(text) => NodeKey::parse(&text).map_err(fault_at("node-key", "/nodeKey"))?,
        None => NodeKey::generate(&mut |length| at.host.entropy(length))
            .map_err(fault_at("entropy", ""))?,
    };
    let keep = vec![
        item(NODE_KEY, &key.key_file(), true),
        item(NODE_ID, &key.id().to_string(), false),
        quorum_service::funded_account::keys_version(),
    ];
    Ok((keep, key.id()))
}
