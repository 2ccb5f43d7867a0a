//! Finds nodes that are behind or ahead of the others.
//!
//! Under traffic, even healthy nodes have different block heights at any moment.
//! So the check notes the greater height, and gives the node that is behind some time to reach it.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{Retry, join_all};
use fabric_service::CHAIN;
use fabric_transaction::metrics::Channel as Ledger;

use super::consensus::{Outage, is_quorum, with_known_height};
use super::survey::{ChannelState, Member, Problem};
use super::view::known_height;
use crate::client::context::{Node, OperationContext};
use crate::client::metrics::height;

/// How long a node may take to reach the height of the others, in milliseconds. A peer retries its orderers every 5 seconds.
const GRACE_PERIOD_MS: u64 = 10_000;
/// A peer is not ready if it needs longer than this to fetch its missing blocks, in milliseconds.
pub const MAX_LAG_MS: u64 = 30_000;
/// The initial and the maximum polling interval, in milliseconds.
const PAUSES_MS: (u32, u32) = (100, 1_000);

/// The heights that one node should reach, by channel.
type Targets<'a> = BTreeMap<&'a str, u64>;

/// Waits for the nodes that are behind, then records their problems and their newest metrics.
pub async fn check<'a>(context: &OperationContext, channels: &mut [ChannelState<'a>]) {
    let mut waits: BTreeMap<&str, (&Node, Targets<'a>)> = BTreeMap::new();
    for state in channels.iter() {
        for member in state.members() {
            let target = target(state, member);
            if is_compared(state, member) && member.height() < target {
                let node = member.node;
                let (_, targets) = waits.entry(&node.id).or_insert((node, Targets::new()));
                targets.insert(&state.channel.name, target);
            }
        }
    }
    let waits = waits
        .into_iter()
        .map(|(id, (node, targets))| async move { (id, wait(context, node, &targets).await) });
    let later: BTreeMap<_, _> = join_all(waits).await.into_iter().collect();
    for state in channels {
        let name = &state.channel.name;
        let ledgers = later.iter();
        let ledgers = ledgers.filter_map(|(id, ledgers)| Some((*id, ledgers.get(name)?)));
        judge(context, state, &ledgers.collect());
    }
}

/// Whether a node is expected to receive the channel's blocks now.
fn is_compared(state: &ChannelState<'_>, member: &Member<'_>) -> bool {
    state.outage.is_none()
        && member.receives_blocks
        && member.ledger.is_some()
        && member.problem.is_none()
        && !(member.node.is_peer() && state.is_in_maintenance())
}

/// Returns the block height that a node should reach. An orderer should have every block that any peer has.
/// If requests are waiting, it should also produce one more block.
fn target(state: &ChannelState<'_>, member: &Member<'_>) -> u64 {
    if member.node.is_peer() {
        return state.target_height();
    }
    let next = state.target_height() + u64::from(has_waiting_requests(state));
    next.max(state.peers_height())
}

/// Whether every BFT consenter of this party has requests that are not in a block yet.
fn has_waiting_requests(state: &ChannelState<'_>) -> bool {
    let voters = state.orderers.iter().filter(|orderer| orderer.is_voting());
    let pools = voters.map(|orderer| orderer.ledger.as_ref().and_then(|ledger| ledger.pool));
    pools.min().flatten().is_some_and(|requests| requests > 0)
}

/// Polls the metrics of a node until it has reached its targets or the grace period ends. Returns the last metrics.
async fn wait(
    context: &OperationContext,
    node: &Node,
    targets: &Targets<'_>,
) -> BTreeMap<String, Ledger> {
    let mut ledgers = BTreeMap::new();
    let Ok(runner) = context.runner() else {
        return ledgers;
    };
    let mut retry =
        Retry::new(runner, PAUSES_MS.0, GRACE_PERIOD_MS).backoff(|ms| (ms * 2).min(PAUSES_MS.1));
    while retry.wait(CHAIN, "").await {
        if let Some(metrics) = context.metrics(node).await {
            ledgers = metrics.channels;
        }
        let mut targets = targets.iter();
        if targets.all(|(name, target)| ledgers.get(*name).and_then(height) >= Some(*target)) {
            break;
        }
    }
    ledgers
}

/// Decides which nodes have a problem, by comparing each node's first metrics with a second reading (`later`).
/// Only the nodes that were behind have a second reading.
fn judge(
    context: &OperationContext,
    state: &mut ChannelState<'_>,
    later: &BTreeMap<&str, &Ledger>,
) {
    let height_now = |member: &Member<'_>| {
        let ledger = later.get(member.node.id.as_str());
        let height = ledger.and_then(|ledger| height(ledger));
        height.unwrap_or(0).max(member.height())
    };
    let orderers_now = state
        .orderers
        .iter()
        .map(height_now)
        .fold(known_height(&state.others.orderers), u64::max);
    // Decide whether the known orderer heights include the newest block. With consenters, the heights of a quorum are enough.
    // With Kafka, all heights are needed, because each orderer receives its blocks independently.
    let known = with_known_height(context, state);
    let has_all_blocks = known > 0
        && if context.ordering.consenters {
            is_quorum(context, state, known)
        } else {
            known >= state.size
        };
    let problem = |member: &Member<'_>| {
        let now = height_now(member);
        let target = if member.node.is_peer() || has_all_blocks {
            state.target_height()
        } else {
            state.target_height().max(state.peers_height())
        };
        if !is_compared(state, member) {
            member.problem.clone()
        } else if member.node.is_peer() && has_all_blocks && member.height() > orderers_now {
            Some(Problem::Ahead(orderers_now))
        } else if now >= target {
            None
        } else if now > member.height() {
            let needed_ms = (target - member.height()).saturating_mul(GRACE_PERIOD_MS)
                / (now - member.height());
            Some(if member.node.is_peer() && needed_ms > MAX_LAG_MS {
                Problem::FarBehind(target)
            } else {
                Problem::CatchingUp(target)
            })
        } else {
            Some(Problem::Stuck(target))
        }
    };
    let problems: Vec<Option<Problem>> = state.members().map(problem).collect();
    let was_idle = has_waiting_requests(state) && orderers_now == state.target_height();
    for (member, problem) in state
        .peers
        .iter_mut()
        .chain(&mut state.orderers)
        .zip(problems)
    {
        member.problem = problem;
        let ledger = later.get(member.node.id.as_str());
        if let Some(ledger) = ledger.filter(|_| member.ledger.is_some()) {
            member.ledger = Some((*ledger).clone());
        }
    }
    for peer in &mut state.others.peers {
        if has_all_blocks && state.outage.is_none() && peer.height > Some(orderers_now) {
            peer.problem = Some(Problem::Ahead(orderers_now));
        }
    }
    if state.outage.is_none() && was_idle && has_waiting_requests(state) {
        state.outage = Some(Outage::Stalled);
    }
}
