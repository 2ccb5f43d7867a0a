//! Observes the nodes of other parties through this party's nodes.
//!
//! The channel's configuration names the members, and the discovery service knows the running peers. No service of a peer reports
//! on orderers, so the CLI in a peer's container asks each orderer for its newest block.

use chain_plugin_sdk::Subject;
use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::quorum::Liveness;
use fabric_channel::block::block_header_hash;
use fabric_channel::model::Policies;
use fabric_service::{Network, extra, kind};

use super::forks::BlockId;
use super::survey::{ChannelState, Member, Problem};
use crate::client::context::OperationContext;
use crate::client::external::{OrdererAnswer, newest_header};
use crate::config::parties::{Parties, node_at};

/// How many CLI processes run in a peer's container at the same time.
const PARALLEL_FETCHES: usize = 3;
/// The maximum number of this party's peers that are asked for the list of running peers.
const MAX_VIEWERS: usize = 3;

/// A node of another party in one channel.
#[derive(Debug, Clone, Default)]
pub struct Remote {
    /// The subject ID, or the node's name if it is not in any bundle.
    pub id: String,
    /// The name in messages.
    pub name: String,
    /// The address of an orderer or of a running peer, if it is known.
    pub address: String,
    /// The MSP ID of its organization, if that is known.
    pub msp_id: String,
    /// Whether the node runs.
    pub state: Liveness,
    /// Why the node is down or unknown.
    pub reason: String,
    /// The number of blocks on the node.
    pub height: Option<u64>,
    /// The newest block of an orderer.
    pub tip: Option<BlockId>,
    /// Whether an orderer reports that its consensus is unavailable.
    pub is_leaderless: bool,
    /// Whether an orderer refuses to deliver blocks to this party, which is then not a member of the channel.
    pub denies_access: bool,
    /// Set if the node has blocks that this party does not have.
    pub problem: Option<Problem>,
}

impl Remote {
    fn new(subject: Option<&Subject>, fallback: &str, msp_id: &str) -> Self {
        Self {
            id: subject.map_or(fallback, |node| node.id.as_str()).to_owned(),
            name: subject
                .map_or(fallback, |node| node.name.as_str())
                .to_owned(),
            msp_id: msp_id.to_owned(),
            ..Self::default()
        }
    }

    fn unnamed(channel: &str, index: usize) -> Self {
        Self::new(
            None,
            &format!("consenter {} of channel {channel}", index + 1),
            "",
        )
    }
}

/// The nodes of other parties in one channel.
#[derive(Debug, Clone, Default)]
pub struct View {
    /// The other parties' consenters, or their orderers if the consensus type has no consenters.
    pub orderers: Vec<Remote>,
    /// The other parties' peers. If no peer of an organization is known, the list has one placeholder entry for that organization.
    pub peers: Vec<Remote>,
    /// The application policies that differ from the defaults, if they were read. Other parties can change them.
    pub policies: Option<Policies>,
}

impl View {
    /// Lists the nodes without observing them.
    pub fn unobserved(network: &Network, parties: &Parties) -> Self {
        let orderers = parties.orderers.iter();
        let orderers = orderers.map(|(address, msp_id)| Remote {
            address: address.clone(),
            ..Remote::new(node_at(network, kind::ORDERER, address), address, msp_id)
        });
        let mut peers = Vec::new();
        for msp_id in &parties.orgs {
            let known = foreign_org(network, msp_id)
                .into_iter()
                .flat_map(|org| network.children(&org.id, kind::PEER));
            let count = peers.len();
            peers.extend(known.map(|peer| Remote::new(Some(peer), "", msp_id)));
            if peers.len() == count {
                peers.push(Remote::new(None, &placeholder(msp_id), msp_id));
            }
        }
        Self {
            orderers: orderers.collect(),
            peers,
            policies: None,
        }
    }

    /// Returns the other parties' orderers whose liveness equals `state`.
    pub fn orderers_in(&self, state: Liveness) -> impl Iterator<Item = &Remote> {
        self.orderers
            .iter()
            .filter(move |orderer| orderer.state == state)
    }

    /// The number of orderers that are not known to be down.
    pub fn possible_voters(&self) -> usize {
        self.orderers.len() - self.orderers_in(Liveness::Down).count()
    }
}

fn placeholder(msp_id: &str) -> String {
    format!("{msp_id}.peer")
}

/// Finds another party's organization by its MSP ID.
pub fn foreign_org<'a>(network: &'a Network, msp_id: &str) -> Option<&'a Subject> {
    let mut orgs = network.of_kind(kind::ORG);
    orgs.find(|org| {
        org.foreign && extra::of::<extra::Org>(org).is_ok_and(|org| org.msp_id == msp_id)
    })
}

/// The greatest known height among some nodes.
pub fn known_height(nodes: &[Remote]) -> u64 {
    nodes
        .iter()
        .filter_map(|node| node.height)
        .max()
        .unwrap_or(0)
}

/// Observes the other parties of a channel. Sends no request unless the channel is shared.
pub async fn observe(
    context: &OperationContext,
    state: &ChannelState<'_>,
    parties: &Parties,
) -> View {
    let mut view = View::unobserved(&context.network, parties);
    // Read the peers first, so that a healthy peer never appears to have more blocks than the orderers.
    if !view.peers.is_empty() {
        discover_peers(context, state, &mut view.peers).await;
        view.policies = state
            .config
            .as_ref()
            .and_then(|_| Some(state.model()?.application.policies));
    }
    let mut orderers: Vec<_> = parties.orderers.keys().zip(&mut view.orderers).collect();
    for chunk in orderers.chunks_mut(PARALLEL_FETCHES) {
        join_all(
            chunk
                .iter_mut()
                .map(|(address, orderer)| ask_orderer(context, state, address, orderer)),
        )
        .await;
    }
    // Adjust the list of other parties' orderers to match the consenter count that Raft reports. The stored list may be outdated.
    view.orderers
        .sort_by_key(|orderer| orderer.state != Liveness::Alive);
    view.orderers.truncate(state.foreign);
    let unnamed = (view.orderers.len()..state.foreign)
        .map(|index| Remote::unnamed(&state.channel.name, index));
    view.orderers.extend(unnamed);
    apply_raft_count(state, &mut view);
    view
}

async fn discover_peers(
    context: &OperationContext,
    state: &ChannelState<'_>,
    peers: &mut Vec<Remote>,
) {
    let viewers: Vec<_> = state.working_peers().take(MAX_VIEWERS).collect();
    let answers = join_all(
        viewers
            .iter()
            .map(|viewer| context.discover_peers(state.channel, *viewer)),
    )
    .await;
    let (absent, reason) = match answers.iter().max_by_key(|answer| answer.is_ok()) {
        Some(Ok(_)) if state.has_anchor_peers() => {
            (Liveness::Down, "not connected to this party's peers")
        }
        Some(Ok(_)) => (Liveness::Unknown, "the channel has no anchor peers"),
        Some(Err(error)) => (Liveness::Unknown, error.message.as_str()),
        None => (
            Liveness::Unknown,
            "discovery needs a running peer and its administrator's key",
        ),
    };
    for peer in peers.iter_mut() {
        (peer.state, peer.reason) = (absent, reason.to_owned());
    }
    for found in answers.iter().flatten().flatten() {
        if peers.iter().all(|peer| peer.msp_id != found.msp_id) {
            continue;
        }
        let subject =
            node_at(&context.network, kind::PEER, &found.endpoint).filter(|peer| peer.foreign);
        let mut alive = Remote::new(subject, &found.endpoint, &found.msp_id);
        let replaced = peers.extract_if(.., |peer| {
            peer.id == alive.id || peer.id == placeholder(&found.msp_id)
        });
        let height = replaced
            .filter_map(|peer| peer.height)
            .chain([found.height])
            .max();
        (alive.state, alive.height) = (Liveness::Alive, height);
        alive.address.clone_from(&found.endpoint);
        peers.push(alive);
    }
}

async fn ask_orderer(
    context: &OperationContext,
    state: &ChannelState<'_>,
    address: &str,
    orderer: &mut Remote,
) {
    let peers = state.peers.iter().filter(|peer| peer.is_serving);
    let (Some(peer), Some(config)) = (
        peers.max_by_key(|peer| peer.height()),
        state.config_or_first(),
    ) else {
        "no peer of this party is running".clone_into(&mut orderer.reason);
        return;
    };
    let fetch = |best_effort| {
        newest_header(
            context,
            (state.channel, &config),
            peer.node,
            address,
            best_effort,
        )
    };
    let mut answer = fetch(false).await;
    if matches!(answer, OrdererAnswer::NoLeader) {
        orderer.is_leaderless = true;
        answer = fetch(true).await;
    }
    match answer {
        OrdererAnswer::Header(header) => {
            (orderer.state, orderer.height) =
                (Liveness::Alive, Some(header.number.saturating_add(1)));
            orderer.tip = Some((header.number, block_header_hash(&header).to_vec()));
        }
        OrdererAnswer::Forbidden => {
            orderer.denies_access = true;
            "it answers FORBIDDEN to this party's peer".clone_into(&mut orderer.reason);
        }
        OrdererAnswer::NoLeader => orderer.state = Liveness::Alive,
        // Count an orderer as down only if the member list is current. An old record may list an orderer that has left the channel.
        OrdererAnswer::Absent(reason)
            if state.config.is_some() || state.orderers.iter().any(Member::is_voting) =>
        {
            (orderer.state, orderer.reason) = (Liveness::Down, reason);
        }
        OrdererAnswer::Absent(reason) | OrdererAnswer::Unknown(reason) => orderer.reason = reason,
    }
}

/// Some consenters cannot be observed directly.
/// Infers their state from the number of active consenters, which the Raft leader sends to its followers.
fn apply_raft_count(state: &ChannelState<'_>, view: &mut View) {
    let voters = state.orderers.iter().filter(|own| own.is_voting());
    let counts =
        voters.filter_map(|own| usize::try_from(own.ledger.as_ref()?.raft_active_nodes?).ok());
    let counts: Vec<usize> = counts.filter(|count| *count > 0).collect();
    let Some(active) = counts.iter().min() else {
        return;
    };
    let alive = active.saturating_sub(counts.len() + view.orderers_in(Liveness::Alive).count());
    let is_ambiguous = (1..view.orderers_in(Liveness::Unknown).count()).contains(&alive);
    let unknown = view
        .orderers
        .iter_mut()
        .filter(|orderer| orderer.state == Liveness::Unknown);
    for (index, orderer) in unknown.enumerate() {
        if is_ambiguous {
            *orderer = Remote::unnamed(&state.channel.name, index);
        }
        (orderer.state, orderer.reason) = if index < alive {
            (Liveness::Alive, String::new())
        } else {
            (
                Liveness::Down,
                "not connected to the Raft leader".to_owned(),
            )
        };
    }
}
