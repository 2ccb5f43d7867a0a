//! A node's identity: the node key, which is also its validator key.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use quorum_formats::besu_releases::Feature;
use quorum_formats::enode::NodeId;
use quorum_formats::node_key::NodeKey;
use quorum_service::container::item;
use quorum_service::external_key::ExternalKey;
use quorum_service::fault::at as fault_at;
use quorum_service::funded_account::{SHORT_BLOCKS_VERSION, has_keys_since, keys_version};
use quorum_service::nodes::Nodes;
use serde::Deserialize;

use crate::options::Options;

/// The name of the item that holds the node's private key.
pub const NODE_KEY: &str = "nodekey";
/// The name of the item that holds the node's public key. Later runs can read this item because it is public. They use it to detect that
/// the node key exists.
pub const NODE_ID: &str = "node-id";

/// An existing key that the user gives to a node. Not `Debug`, so that it is never printed.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImportedKey {
    /// existing node key, as 64 hex digits (default: generated)
    #[schemars(extend("x-chain-secret" = true, "x-chain-compared" = true))]
    node_key: Option<String>,
}

/// Returns whether the node's chain defaults to short blocks. The node's keys record the answer, so that a chain whose state is rebuilt
/// from its keys gets the same block period, also after an upgrade of Besu.
///
/// Before 26.5, an empty block period was experimental, and could delay transactions.
pub fn has_short_blocks(at: &CallContext<'_>) -> Result<bool, Diagnostics> {
    if at.kept(NODE_ID).is_some() {
        return Ok(has_keys_since(SHORT_BLOCKS_VERSION, at));
    }
    let is_supported = Options::release_of(at)?
        .is_some_and(|version| Feature::StableEmptyPeriod.is_in(Some(&version)));
    Ok(is_supported && Options::of(at)?.genesis.is_none())
}

/// Returns the node's public key. For a new node, also returns the keys that the host must store.
pub fn identity(
    nodes: &Nodes,
    at: &CallContext<'_>,
    external: Option<&ExternalKey>,
) -> Result<(Vec<Item>, NodeId), Diagnostics> {
    if let Some(id) = at.kept_text(NODE_ID) {
        return Ok((Vec::new(), id.parse().map_err(fault_at(NODE_ID, ""))?));
    }
    let version = keys_version(has_short_blocks(at)?);
    let public = |id: NodeId| vec![item(NODE_ID, &id.to_string(), false), version];
    if let Some(key) = external {
        return Ok((public(key.id), key.id));
    }
    let ImportedKey { node_key } = at.options()?;
    // The chain file of a copy can still name the keys of the original.
    let key = match node_key.filter(|_| !nodes.extra.is_copy) {
        Some(text) => NodeKey::parse(&text).map_err(fault_at("node-key", "/nodeKey"))?,
        None => NodeKey::generate(&mut |length| at.host.entropy(length))
            .map_err(fault_at("entropy", ""))?,
    };
    let mut keep = vec![item(NODE_KEY, &key.key_file(), true)];
    keep.extend(public(key.id()));
    Ok((keep, key.id()))
}
