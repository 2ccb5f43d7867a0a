//! Decides whether the orderers of a channel can order transactions.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::quorum::Liveness;
use chain_verdict::has_quorum;
use fabric_transaction::deliver::Seek;
use fabric_transaction::metrics::Channel as Ledger;

use super::survey::{ChannelState, Member, Problem, greatest_height};
use crate::client::blocks::reader_identity;
use crate::client::context::OperationContext;
use crate::config::consenters::BFT;
use crate::config::quorum::quorum_rule;

/// Why a channel orders no transactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outage {
    /// No node has joined the channel.
    NotCreated,
    /// Peers have blocks of the channel, but no orderer has its ledger.
    LedgerLost,
    /// The channel has no block yet, and needs consenters of other parties for a quorum.
    AwaitsOtherParties,
    /// Fewer orderers are available than the channel needs.
    NoQuorum {
        /// The number of available orderers.
        available: usize,
        /// The number of orderers that the channel needs.
        needed: usize,
    },
    /// Enough consenters run, but none is the leader.
    NoLeader,
    /// The BFT leader with this name is down, and has not been replaced yet.
    LeaderDown(String),
    /// All BFT consenters have pending requests, but produce no block.
    Stalled,
    /// The orderers refuse requests, as when they cannot reach Kafka. Holds the error of one of them.
    Refused(String),
}

/// How many orderers a channel needs to order transactions.
pub fn needed(context: &OperationContext, state: &ChannelState<'_>) -> usize {
    quorum_rule(&context.ordering.kind).map_or(1, |rule| rule.of(state.size))
}

/// Whether this many orderers are enough for a channel to order transactions.
pub fn is_quorum(context: &OperationContext, state: &ChannelState<'_>, orderers: usize) -> bool {
    quorum_rule(&context.ordering.kind)
        .map_or(orderers > 0, |rule| has_quorum(rule, state.size, orderers))
}

/// This party's orderers that take part in ordering the channel.
pub fn active<'a, 'b>(
    context: &OperationContext,
    state: &'b ChannelState<'a>,
) -> Vec<&'b Member<'a>> {
    let takes_part = |orderer: &&Member<'_>| {
        if context.ordering.consenters {
            orderer.is_voting() && orderer.problem != Some(Problem::NotConsenter)
        } else {
            orderer.ledger.is_some()
        }
    };
    state.orderers.iter().filter(takes_part).collect()
}

/// The number of orderers of all parties that take part in ordering, and whose height is known.
pub fn with_known_height(context: &OperationContext, state: &ChannelState<'_>) -> usize {
    active(context, state).len()
        + state
            .others
            .orderers
            .iter()
            .filter(|orderer| orderer.height.is_some())
            .count()
}

/// Returns the reason why a channel does not order transactions. Returns `None` if the channel works, or if too few orderers can be
/// observed.
pub async fn outage(context: &OperationContext, state: &ChannelState<'_>) -> Option<Outage> {
    let is_missing = |member: &Member<'_>| member.is_serving && member.ledger.is_none();
    if state.orderers.iter().all(is_missing) {
        let peers_height = greatest_height(&state.peers);
        let is_alone = !state.orderers.is_empty() && state.foreign == 0;
        if is_alone && peers_height > 1 {
            return Some(Outage::LedgerLost);
        }
        let is_empty = |peer: &Member<'_>| peer.problem == Some(Problem::Missing);
        if (is_alone || state.peers.iter().all(is_empty)) && state.members().any(is_missing) {
            return Some(Outage::NotCreated);
        }
    }
    if state.orderers.is_empty() && state.foreign == 0 {
        return None;
    }
    let active = active(context, state);
    let available = active.len() + state.others.possible_voters();
    if !is_quorum(context, state, available) {
        if is_quorum(context, state, active.len() + state.foreign) && state.target_height() <= 1 {
            return Some(Outage::AwaitsOtherParties);
        }
        let needed = needed(context, state);
        return Some(Outage::NoQuorum { available, needed });
    }
    let ledgers: Vec<&Ledger> = active.iter().flat_map(|own| &own.ledger).collect();
    if ledgers.is_empty() {
        let alive = state.others.orderers_in(Liveness::Alive);
        return alive
            .map(|orderer| orderer.is_leaderless)
            .min()?
            .then_some(Outage::NoLeader);
    }
    if context.ordering.kind == BFT {
        return bft_outage(context, state, &active);
    }
    if !context.ordering.consenters {
        return refusal(context, state, &active).await.map(Outage::Refused);
    }
    // Check how many active nodes the Raft leader reports, because a leader that has lost its
    // quorum steps down only after an election timeout. A count of 0 means that the leader has not counted its nodes yet.
    let is_enough =
        |count: u64| usize::try_from(count).is_ok_and(|count| is_quorum(context, state, count));
    let leader = ledgers.iter().find(|ledger| ledger.is_leader == Some(true));
    let has_leader = match leader {
        Some(leader) => leader
            .raft_active_nodes
            .is_none_or(|count| count == 0 || is_enough(count)),
        None if state.foreign == 0 => false,
        None => match ledgers.iter().filter_map(|own| own.raft_active_nodes).max() {
            Some(count) => is_enough(count),
            None => refusal(context, state, &active).await.is_none(),
        },
    };
    if has_leader {
        None
    } else if !is_quorum(context, state, active.len()) && state.target_height() <= 1 {
        Some(Outage::AwaitsOtherParties)
    } else {
        Some(Outage::NoLeader)
    }
}

/// Returns the outage of a BFT channel, if any. BFT orderers always report a leader, even if that leader has stopped.
/// They replace it only after a timeout.
fn bft_outage(
    context: &OperationContext,
    state: &ChannelState<'_>,
    active: &[&Member<'_>],
) -> Option<Outage> {
    let newest = active.iter().max_by_key(|orderer| orderer.height())?;
    let leader_id = newest.ledger.as_ref()?.bft_view_leader?;
    let leader = state.orderers.iter().find(|orderer| {
        let subject = context.network.subject(&orderer.node.id);
        subject.is_ok_and(|subject| u64::from(subject.ordinal) + 1 == leader_id)
    })?;
    (!leader.is_voting()).then(|| Outage::LeaderDown(leader.node.name.clone()))
}

/// If all orderers refuse to deliver blocks, returns the error that they report. Orderers refuse while their consensus is unavailable.
async fn refusal(
    context: &OperationContext,
    state: &ChannelState<'_>,
    orderers: &[&Member<'_>],
) -> Option<String> {
    let (channel, signer) = (
        &state.channel.name,
        reader_identity(context, state.channel).ok()?,
    );
    let requests = orderers.iter();
    let requests = requests.map(|own| context.fetch_block(own.node, channel, Seek::Newest, signer));
    let errors = join_all(requests).await.into_iter().map(Result::err);
    let error = errors.collect::<Option<Vec<_>>>()?.pop()?;
    error.is_retryable().then_some(error.message)
}
