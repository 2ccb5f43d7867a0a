//! Decides which of this party's nodes take part in the network. Pod readiness is not enough, because a node without peers is ready
//! too.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::Liveness;
use plugin_pods::members::{NO_RESPONSE, behind};

use super::{NetworkView, TOLERATED_LAG};
use crate::facts::Identity;
use crate::identity::WRONG_KEY;
use crate::probe::{ChainProbe, NodeState};
use crate::raft_cluster;

/// The reason to report for a node that has no connections although another node of this party is running.
pub const NO_PEERS: &str = "no peers";

/// Determines whether each of this party's nodes is alive, and records the result in `view`. The view must already contain the states of
/// all other members.
pub(super) async fn classify(
    runner: &StepRunner,
    probe: &ChainProbe,
    states: &[NodeState],
    view: &mut NetworkView,
) {
    let own = states.first().map_or(0, |top| top.height);
    let ahead = view.ahead_of(own);
    let ahead = ahead.filter(|member| member.state == Liveness::Alive);
    let newest = ahead.and_then(|member| member.height).unwrap_or(own);
    let lags = |state: &NodeState| newest.saturating_sub(state.height) > TOLERATED_LAG;
    // Query the nodes that seem to lag a second time. On a busy chain, a node may seem behind only because it answered first.
    let suspects = states.iter().filter(|state| lags(state));
    let later = probe.states(runner, suspects.map(|state| state.id.as_str()));
    let later = later.await;
    let raft = raft_cluster::best_view(states.iter().map(|state| state.raft_members.as_slice()));
    let is_only_voter = view.voters().count() == 1;
    for member in view.members.iter_mut().filter(|member| member.is_own) {
        let state = later
            .iter()
            .chain(states)
            .find(|state| state.id == member.id);
        let mut entries = raft.iter();
        let entry = entries.find(|entry| probe.is_identity_of(&entry.node_id, &member.id));
        let needs_peers = states.len() > 1 && !(is_only_voter && member.votes);
        member.height = state.map(|state| state.height);
        (member.state, member.reason) = match state {
            _ if entry.is_some_and(|entry| !entry.is_active()) => (
                Liveness::Down,
                "not connected to the Raft cluster".to_owned(),
            ),
            None => (Liveness::Down, NO_RESPONSE.to_owned()),
            // A wrong node key does not affect a Clique signer, which votes with its account.
            Some(state)
                if state.wrong_key.is_some() && probe.consensus.identity != Identity::Account =>
            {
                (Liveness::Down, WRONG_KEY.to_owned())
            }
            // Raft uses separate connections, so a member without peers may still vote.
            Some(state) if state.peers == Some(0) && needs_peers && entry.is_some() => {
                (Liveness::Unknown, NO_PEERS.to_owned())
            }
            Some(state) if state.peers == Some(0) && needs_peers => {
                (Liveness::Down, NO_PEERS.to_owned())
            }
            Some(state) if entry.is_some() && !state.lists_voters() => (
                Liveness::Unknown,
                "has not joined the Raft cluster".to_owned(),
            ),
            Some(state) if lags(state) => (Liveness::CatchingUp, behind(state.height, newest)),
            Some(_) => (Liveness::Alive, String::new()),
        };
    }
}
