//! Determines which nodes are working members of the network, from the block height and peers that each node reports.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::{Liveness, Member};

use super::requests::NodeState;
use crate::Failure;

/// Maps the ID of each queried node to the state that the node reported, or to the error of the query.
pub type States = BTreeMap<String, Result<NodeState, Failure>>;

pub fn highest(states: &States) -> u64 {
    let heights = states.values().flatten().map(|state| state.height);
    heights.max().unwrap_or_default()
}

/// Determines whether one node is healthy. A healthy node has reached the block height `target`. If other nodes respond (`others_respond`),
/// the node must also be connected to a peer.
pub fn judge(
    id: &str,
    state: &Result<NodeState, Failure>,
    target: u64,
    others_respond: bool,
) -> Member {
    let state = match state {
        Ok(state) => state,
        Err(message) => return Member::new(id, Liveness::Unknown).because(message),
    };
    let height = state.height;
    let mut member = if state.peers == Some(0) && others_respond {
        Member::new(id, Liveness::Down).because("no peers")
    } else if height < target {
        Member::new(id, Liveness::CatchingUp).because(format!("block {height} of {target}"))
    } else if state.is_caught_up {
        Member::new(id, Liveness::Alive)
    } else {
        Member::new(id, Liveness::CatchingUp).because(format!("syncing at block {height}"))
    };
    member.heights.insert(String::new(), height);
    member
}

/// Determines whether each node is healthy. A node without peers counts as unhealthy only if another node responds.
pub fn judge_all(states: &States, target: u64) -> Vec<Member> {
    let others_respond = states.values().flatten().count() > 1;
    let members = states.iter();
    members
        .map(|(id, state)| judge(id, state, target, others_respond))
        .collect()
}
