//! Finds peers whose Gateway service may use an outdated list of orderers.
//!
//! In Fabric 2.5 and 3.1, a peer passes a channel's config updates to its Gateway only if the
//! peer joined that channel after its last start.
//! For any other channel, the Gateway keeps the list of orderers that it read for its first transaction.
//! It also computes the BFT quorum from that list.

use std::collections::BTreeSet;

use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostic, error, warning};
use chain_verdict::has_quorum;
use fabric_channel::read::orderer_endpoints;
use fabric_channel::tree::bft_quorum;

use super::survey::{ChannelState, Member};
use crate::client::blocks::number_of;
use crate::client::context::OperationContext;
use crate::client::hint;
use crate::config::consenters::{BFT, Listed, listed};
use crate::config::current::Source;

/// Reports the peers whose Gateway may tolerate fewer orderer failures than the channel, or may be unable to submit at all.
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
    // Skip peers that joined the channel after their last start.
    // Such a peer has committed every config block since that start, including block 0.
    // Its count of config blocks is therefore greater than the config sequence number.
    peers.retain(|peer| {
        peer.height() > number_of(&config.block)
            && configs_since_start(peer) <= config.config.sequence
    });
    let current = orderer_endpoints(channel, &config.group);
    let consenters = listed(&config.group).unwrap_or_default();
    let (mut outdated_age, mut cannot_submit) = (None, false);
    for age in 1..=peers.iter().copied().map(configs_since_start).max()? {
        let Some(former) = source.config_before(number_of(&config.block)).await else {
            break;
        };
        config = former;
        if !is_sufficient(&orderer_endpoints(channel, &config.group), &current, is_bft) {
            outdated_age.get_or_insert(age);
            cannot_submit |= is_bft
                && listed(&config.group).is_some_and(|known| lacks_quorum(&known, &consenters));
        }
    }
    let age = outdated_age?;
    peers.retain(|peer| configs_since_start(peer) >= age);
    let names: Vec<&str> = peers.iter().map(|peer| peer.node.name.as_str()).collect();
    let message = format!(
        "the Gateway of {} may still use the former orderers of channel {channel}, so transactions can fail although the \
         channel has quorum",
        names.join(", ")
    );
    let finding = if cannot_submit {
        error(PERMANENT, "", message)
    } else {
        warning("gateway-outdated", "", message)
    };
    let restart = format!("restart {}", names.join(" "));
    Some(finding.hint(hint::command(&context.network, &restart)))
}

/// Returns whether a Gateway's old list of BFT consenters (`known`) has too few current consenters to form a quorum.
/// An orderer whose address has changed still counts, because its old address may work.
fn lacks_quorum(known: &[Listed], current: &[Listed]) -> bool {
    let remaining = known.iter().filter(|former| {
        let certificate = String::from_utf8_lossy(&former.certificate);
        let is_same =
            |entry: &Listed| entry.address() == former.address() || entry.has_key_of(&certificate);
        current.iter().any(is_same)
    });
    known.is_empty() || !has_quorum(Needed::TwoThirds, known.len(), remaining.count())
}

/// The number of config blocks that the peer's current process has committed.
fn configs_since_start(peer: &Member<'_>) -> u64 {
    let ledger = peer.ledger.as_ref();
    ledger
        .and_then(|ledger| ledger.transactions.get("CONFIG")?.get("VALID").copied())
        .unwrap_or(0)
}

/// Whether a Gateway's old list of orderer endpoints (`known`) is still sufficient.
/// It is sufficient if the Gateway can submit transactions whenever any quorum of the current orderers (`current`) is running.
fn is_sufficient(known: &BTreeSet<String>, current: &BTreeSet<String>, is_bft: bool) -> bool {
    let (needed, quorum) = if is_bft {
        (bft_quorum(known.len()), bft_quorum(current.len()))
    } else {
        (1, Needed::Majority.of(current.len()))
    };
    needed + current.difference(known).count() <= quorum
}
