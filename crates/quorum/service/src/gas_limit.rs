//! Block gas limits. The limit bounds how long a transaction with an endless loop runs. If a transaction takes too long for one block,
//! both clients retry it in every block and commit nothing else.

use chain_plugin_sdk::CallContext;
use quorum_formats::genesis::block::File;
use serde_json::Value;

use crate::{Nodes, funded_account};

/// The default gas limit: about a second of computation, or 4,700 transfers.
pub const DEFAULT: u64 = 100_000_000;

/// GoQuorum raises a lower limit to this value in one block, unless a transition sets another minimum.
pub const GOQUORUM_MINIMUM: u64 = 700_000_000;

/// The default gas limit of earlier releases, for both clients.
pub const PREVIOUS: u64 = quorum_formats::genesis::GAS_LIMIT;

/// Whether the nodes have keys from a release with the previous default gas limit. Such keys must still produce their original genesis
/// file.
pub fn has_previous_default(nodes: &Nodes, at: &CallContext<'_>) -> bool {
    funded_account::has_keys_before(3, nodes, at)
}

/// The minimum gas limit that a GoQuorum genesis file sets at block 0, if it is below the client's own minimum.
pub fn lowered_minimum(genesis: &str) -> Option<u64> {
    let file: Value = File::fields(genesis).ok()?;
    let first = file.pointer("/config/transitions/0")?;
    let minimum = first.get("miner.gaslimit")?.as_u64()?;
    (first.get("block")? == 0 && (1..GOQUORUM_MINIMUM).contains(&minimum)).then_some(minimum)
}
