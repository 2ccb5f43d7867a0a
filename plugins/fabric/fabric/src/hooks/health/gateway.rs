//! Finds peers whose Gateway service may use an outdated list of orderers.
//!
//! Fabric 2.5 and 3.1 pass config updates to the Gateway only for channels that the peer has joined since it started. For other
//! channels, the Gateway keeps the orderers of its first transaction, and derives the BFT quorum from them.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostic, warning};
use fabric_channel::read::orderer_endpoints;
use fabric_channel::tree::bft_quorum;

use super::survey::{ChannelState, Member};
use crate::client::blocks::number_of;
use crate::client::context::OperationContext;
use crate::client::hint;
use crate::config::consenters::BFT;
use crate::config::current::Source;

/// Warns about the peers whose Gateway may tolerate fewer orderer failures than the channel.
pub async fn check(context: &OperationContext, state: &ChannelState<'_>) -> Option<Diagnostic> {
    let mut peers: Vec<&Member<'_>> = state.peers.iter().collect();
    peers.retain(|peer| configs_since_start(peer) > 0);
    // Fabric 1.4 has no Gateway.
    if peers.is_empty() || context.network.release.system_channel() {
        return None;
    }
    let (channel, is_bft) = (&state.channel.name, context.ordering.kind == BFT);
    let source = Source::find(context, state.channel).await?;
    let mut config = source.config().await?;
    // A peer that has joined since it started has also counted block 0.
    peers.retain(|peer| {
        peer.height() > number_of(&config.block)
            && configs_since_start(peer) <= config.config.sequence
    });
    let current = orderer_endpoints(channel, &config.group);
    for age in 1..=peers.iter().copied().map(configs_since_start).max()? {
        config = source.config_before(number_of(&config.block)).await?;
        if is_sufficient(&orderer_endpoints(channel, &config.group), &current, is_bft) {
            continue;
        }
        let outdated = peers.iter().filter(|peer| configs_since_start(peer) >= age);
        let names: Vec<&str> = outdated.map(|peer| peer.node.name.as_str()).collect();
        let message = format!(
            "the Gateway of {} may still use the former orderers of channel {channel}, so transactions can fail although the \
             channel has quorum",
            names.join(", ")
        );
        let restart = hint::command(&context.network, &format!("restart {}", names.join(" ")));
        return Some(warning("gateway-outdated", "", message).hint(restart));
    }
    None
}

/// The number of config blocks that the peer's current process has committed.
fn configs_since_start(peer: &Member<'_>) -> u64 {
    let ledger = peer.ledger.as_ref();
    ledger
        .and_then(|ledger| ledger.transactions.get("CONFIG")?.get("VALID").copied())
        .unwrap_or(0)
}

/// Whether a Gateway with the `known` endpoints can submit whenever a quorum of the `current` endpoints runs.
fn is_sufficient(known: &BTreeSet<String>, current: &BTreeSet<String>, is_bft: bool) -> bool {
    let (needed, quorum) = if is_bft {
        (bft_quorum(known.len()), bft_quorum(current.len()))
    } else {
        (1, current.len() / 2 + 1)
    };
    needed + current.difference(known).count() <= quorum
}
