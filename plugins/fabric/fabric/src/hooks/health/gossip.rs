//! Checks that the peers of a channel have discovered each other.
//!
//! The Gateway service finds endorsers through gossip. After peers join a channel or restart, that takes up to half a minute,
//! during which clients get `no combination of peers can be derived`.

use chain_plugin_sdk::{Diagnostic, error, warning};

use super::NAME;
use super::survey::{ChannelState, Member};
use crate::client::context::{Node, OperationContext};
use crate::client::dial::{Dialed, dial};
use crate::client::hint;

/// Returns a note about the first peer that has not yet discovered as many peers as this party runs in the channel.
pub async fn check(context: &OperationContext, state: &ChannelState<'_>) -> Option<Diagnostic> {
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
    let note = if can_discover(context, state, peer, &peers).await {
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
/// This requires that one of them is an anchor peer, and that the peer `from` can connect to the external addresses of the others.
/// Peers that never discover each other still work for clients that choose their endorsers explicitly.
async fn can_discover(
    context: &OperationContext,
    state: &ChannelState<'_>,
    from: &Node,
    peers: &[&Member<'_>],
) -> bool {
    let organizations = state
        .model()
        .into_iter()
        .flat_map(|model| model.organizations);
    let mut anchors = organizations.flat_map(|organization| organization.anchor_peers);
    let nodes = || peers.iter().map(|peer| peer.node);
    if !anchors.any(|anchor| nodes().any(|node| node.known_as == anchor.host)) {
        return false;
    }
    // Skip the peer's own address, because some load balancers do not route a pod's connection back to that pod.
    for node in nodes().filter(|node| node.id != from.id && node.known_as != node.host) {
        if !context.network.is_copy()
            && dial(context, &from.id, &node.known_as, Some(node.known_port)).await
                != Dialed::Reached
        {
            return false;
        }
    }
    true
}
