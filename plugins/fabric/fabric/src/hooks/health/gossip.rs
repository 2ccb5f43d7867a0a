//! Checks that the peers of a channel have discovered each other.
//!
//! The Gateway service finds endorsers through gossip. After peers join a channel or restart, that takes up to half a minute,
//! during which clients get `no combination of peers can be derived`.

use chain_plugin_sdk::{Diagnostic, error, warning};

use super::NAME;
use super::survey::{ChannelState, Member};
use crate::client::context::OperationContext;
use crate::client::hint;

/// Returns a note about the first peer that has not yet discovered as many peers as this party runs in the channel.
pub fn check(context: &OperationContext, state: &ChannelState<'_>) -> Option<Diagnostic> {
    let peers = state.peers.iter();
    let peers = peers.filter(|peer| peer.ledger.is_some() && peer.receives_blocks);
    let peers: Vec<&Member<'_>> = peers.filter(|peer| peer.problem.is_none()).collect();
    let others = u64::try_from(peers.len().checked_sub(1)?).ok()?;
    let (peer, known) = peers.iter().find_map(|peer| {
        let known = peer.ledger.as_ref()?.peers_known.unwrap_or(0);
        (known < others).then_some((peer.node, known))
    })?;
    let message = format!(
        "{} has discovered {known} of the {others} other peers in channel {}",
        peer.name, state.channel.name
    );
    let note = if can_discover(state, &peers) {
        error(NAME, "", message)
    } else {
        warning(NAME, "", message)
    };
    Some(note.hint(hint::command(
        &context.network,
        &format!("logs {}", peer.name),
    )))
}

/// Returns whether these peers are sure to discover each other.
/// This requires that one of them is an anchor peer, and that none has an external address.
/// Peers that never discover each other still work for clients that choose their endorsers explicitly.
fn can_discover(state: &ChannelState<'_>, peers: &[&Member<'_>]) -> bool {
    let organizations = state
        .model()
        .into_iter()
        .flat_map(|model| model.organizations);
    let mut anchors = organizations.flat_map(|organization| organization.anchor_peers);
    peers
        .iter()
        .all(|peer| peer.node.known_as == peer.node.host)
        && anchors.any(|anchor| peers.iter().any(|peer| peer.node.host == anchor.host))
}
