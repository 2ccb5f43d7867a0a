//! Reads the state of all channels through this party's nodes, and compares the nodes of all parties. The hooks `health`, `test`,
//! `repair` and `quorum` share it.

use fabric_channel::read::{capability_names, channel_model};
use fabric_channel::tree::APPLICATION;
use fabric_identity::identity::Identity;
use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::join_all;
use fabric_channel::block::{decode_config_block, open_config_block};
use fabric_channel::policy;
use fabric_proto::configuration::ConfigGroup;
use fabric_transaction::metrics::Channel as Ledger;
use fabric_transaction::participation::Relation;

use super::view::{self, View, known_height};
use super::{consensus, forks, lag};
use crate::client::blocks;
use crate::client::context::{Channel, Node, OperationContext, Org};
use crate::client::metrics::height;
use crate::client::probe::{Availability, Probe};
use crate::config::consenters::{Listed, RAFT, is_in_maintenance, listed};
use crate::config::parties::{self, Parties};
use crate::config::votes::is_non_voter;

/// What is wrong with a node in one channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The node has not joined the channel.
    Missing,
    /// The peer has the channel's blocks, but failed to open the ledger.
    Unloaded,
    /// The orderer is not one of the channel's consenters.
    NotConsenter,
    /// The peer has more blocks than the orderers. Holds the orderers' height.
    Ahead(u64),
    /// The node's block with this number differs from the named node's block.
    Forked(u64, String),
    /// The node has fewer blocks than the given height, and receives no new blocks.
    Stuck(u64),
    /// The node has fewer blocks than the given height, but is catching up.
    CatchingUp(u64),
    /// The peer is receiving blocks, but is so far behind the given block height that its clients time out.
    FarBehind(u64),
    /// The node stopped answering during the survey.
    Unavailable(String),
}

/// A node of this party that the spec puts into a channel.
#[derive(Debug)]
pub struct Member<'a> {
    /// The node's organization.
    pub org: &'a Org,
    /// The orderer or peer.
    pub node: &'a Node,
    /// Whether the node accepts requests.
    pub is_serving: bool,
    /// The channel's metrics on the node. None if the node does not serve the channel.
    pub ledger: Option<Ledger>,
    /// False for a node that is not expected to receive blocks, such as a peer whose organization is not a member yet.
    pub receives_blocks: bool,
    /// What is wrong with the node.
    pub problem: Option<Problem>,
}

impl Member<'_> {
    /// The number of blocks on the node; 0 if it does not serve the channel.
    pub fn height(&self) -> u64 {
        self.ledger.as_ref().and_then(height).unwrap_or(0)
    }

    /// Whether the node serves the channel with a nearly current ledger.
    pub fn is_working(&self) -> bool {
        self.ledger.is_some()
            && self.receives_blocks
            && matches!(self.problem, None | Some(Problem::CatchingUp(_)))
    }

    /// Whether the node is an orderer that takes part in the channel's consensus.
    /// Fabric 1.4 orderers do not report whether they are consenters or followers.
    pub fn is_voting(&self) -> bool {
        self.ledger.as_ref().is_some_and(|ledger| {
            ledger.takes_part() || (ledger.relation.is_none() && ledger.cluster_size.is_some())
        })
    }
}

/// The state of one channel.
#[derive(Debug)]
pub struct ChannelState<'a> {
    /// The channel that this state describes.
    pub channel: &'a Channel,
    /// The channel's newest configuration. `None` if no private key is available to request it, or if no node delivers it.
    pub config: Option<ConfigGroup>,
    /// This party's peers.
    pub peers: Vec<Member<'a>>,
    /// This party's orderers.
    pub orderers: Vec<Member<'a>>,
    /// The number of consenters, or of orderers if the consensus type has no consenters.
    pub size: usize,
    /// How many of the orderers in `size` belong to other parties.
    pub foreign: usize,
    /// The nodes of other parties.
    pub others: View,
    /// The consenter entries that belong to this party's organizations, but match none of this party's orderers.
    pub orphans: Vec<Listed>,
    /// Why the channel orders no transactions.
    pub outage: Option<consensus::Outage>,
}

impl<'a> ChannelState<'a> {
    /// The peers, then the orderers.
    pub fn members(&self) -> impl Iterator<Item = &Member<'a>> {
        self.peers.iter().chain(&self.orderers)
    }

    /// The height that all nodes should reach: the orderers' height, or the peers' height if that is unknown.
    pub fn target_height(&self) -> u64 {
        match greatest_height(&self.orderers).max(known_height(&self.others.orderers)) {
            0 => self.peers_height(),
            height => height,
        }
    }

    /// The greatest height among the peers of all parties.
    pub fn peers_height(&self) -> u64 {
        greatest_height(&self.peers).max(known_height(&self.others.peers))
    }

    /// The newest configuration, or the one in block 0 if the newest is not known.
    pub fn config_or_first(&self) -> Option<ConfigGroup> {
        let first = || Some(decode_config_block(&self.channel.first).ok()?.group);
        self.config.clone().or_else(first)
    }

    /// The working peers that can be called, each with its administrator.
    pub fn working_peers(&self) -> impl Iterator<Item = (&'a Node, &'a Identity)> {
        let peers = self.peers.iter().filter(|peer| peer.is_working());
        peers.filter_map(|peer| Some((peer.node, peer.org.admin.as_ref()?)))
    }

    /// The decoded [configuration](Self::config_or_first).
    pub fn model(&self) -> Option<fabric_channel::model::Channel> {
        channel_model(&self.channel.name, &self.config_or_first()?).ok()
    }

    /// Whether peers of different organizations can discover each other.
    pub fn has_anchor_peers(&self) -> bool {
        let has_none = |model: fabric_channel::model::Channel| {
            model
                .organizations
                .iter()
                .all(|org| org.anchor_peers.is_empty())
        };
        !self.model().is_some_and(has_none)
    }

    fn application(&self) -> ConfigGroup {
        self.config_or_first()
            .and_then(|mut config| config.groups.remove(APPLICATION))
            .unwrap_or_default()
    }

    /// Whether the channel uses the chaincode lifecycle of Fabric 2.
    pub fn has_lifecycle(&self) -> bool {
        capability_names(&self.application())
            .iter()
            .any(|name| !name.starts_with("V1_"))
    }

    /// The MSP IDs of the channel's application organizations for which this party runs no peer.
    pub fn members_without_peers(&self) -> Vec<String> {
        let members = self
            .application()
            .groups
            .into_values()
            .filter_map(|org| Some(fabric_channel::read::msp_of(&org)?.name));
        members
            .filter(|msp_id| self.peers.iter().all(|peer| peer.org.msp_id != *msp_id))
            .collect()
    }

    /// Whether the channel is in maintenance mode, in which the orderers accept no transactions and serve no peers.
    pub fn is_in_maintenance(&self) -> bool {
        self.config.as_ref().is_some_and(is_in_maintenance)
    }
}

/// The greatest height among some nodes.
pub fn greatest_height(members: &[Member<'_>]) -> u64 {
    members.iter().map(Member::height).max().unwrap_or(0)
}

/// The state of this party's nodes and channels.
#[derive(Debug)]
pub struct Survey<'a> {
    /// The nodes that were probed, by subject ID.
    pub nodes: BTreeMap<&'a str, (&'a Node, Probe)>,
    /// The channels of the spec. Empty if no node answers.
    pub channels: Vec<ChannelState<'a>>,
}

impl Survey<'_> {
    /// Whether anything is known about the nodes: at least one node answers on its operations port, or its log shows why it crashes.
    pub fn has_answers(&self) -> bool {
        let mut probes = self.nodes.values();
        probes.any(|(_, probe)| probe.availability != Availability::Silent)
    }
}

/// Collects the state of the nodes and channels. Queries only the nodes for whose ID `is_asked` returns true.
/// Takes several seconds only if a node is behind.
pub async fn survey(context: &OperationContext, is_asked: impl Fn(&str) -> bool) -> Survey<'_> {
    let mut survey = Box::pin(snapshot(context, is_asked)).await;
    lag::check(context, &mut survey.channels).await;
    join_all(
        survey
            .channels
            .iter_mut()
            .map(|state| forks::check(context, state)),
    )
    .await;
    survey
}

/// Reads the state of the whole network once, without comparing the ledgers.
pub async fn snapshot(context: &OperationContext, is_asked: impl Fn(&str) -> bool) -> Survey<'_> {
    let mut survey = Survey {
        nodes: BTreeMap::new(),
        channels: Vec::new(),
    };
    // Read the peers first, so that a healthy peer never appears to have more blocks than the orderers.
    for of_peers in [true, false] {
        let nodes = context.orgs.iter().flat_map(|org| {
            let nodes = if of_peers { &org.peers } else { &org.orderers };
            nodes.iter().map(move |node| (org, node))
        });
        let probes = nodes
            .filter(|(_, node)| is_asked(&node.id))
            .map(|(org, node)| async move {
                (node.id.as_str(), (node, context.probe(org, node).await))
            });
        survey.nodes.extend(join_all(probes).await);
    }
    // Skip the search for crashes in the logs if no node responds and no channel is shared with another party.
    // The known crashes happen only when a node connects to another running node.
    if !survey.has_answers()
        && !context
            .channels
            .iter()
            .any(|channel| parties::is_shared(context, channel))
    {
        return survey;
    }
    join_all(survey.nodes.values_mut().map(|(node, probe)| async move {
        if probe.availability != Availability::Serving && context.has_crashed(node).await {
            probe.availability = Availability::Crashing;
        }
    }))
    .await;
    if !survey.has_answers() {
        return survey;
    }
    let channels = context.channels.iter();
    let channels = channels.map(|channel| read_channel(context, channel, &survey));
    let mut channels = join_all(channels).await;
    // Check one channel at a time, to limit the number of processes in a peer's container.
    for state in &mut channels {
        let parties = count_consenters(context, state);
        state.others = view::observe(context, state, &parties).await;
        check_membership(context, state);
    }
    join_all(channels.iter_mut().map(|state| async move {
        state.outage = consensus::outage(context, state).await;
    }))
    .await;
    survey.channels = channels;
    survey
}

async fn read_channel<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
    survey: &Survey<'a>,
) -> ChannelState<'a> {
    let member = |(org, node): (&'a Org, &'a Node)| {
        let probe = survey.nodes.get(node.id.as_str()).map(|(_, probe)| probe);
        let probe = probe.filter(|probe| probe.availability == Availability::Serving);
        let ledger = probe.and_then(|probe| probe.metrics.channels.get(&channel.name));
        let problem = probe.filter(|_| ledger.is_none()).map(|probe| {
            if probe.unloaded.contains(&channel.name) {
                Problem::Unloaded
            } else {
                Problem::Missing
            }
        });
        Member {
            org,
            node,
            is_serving: probe.is_some(),
            ledger: ledger.cloned(),
            receives_blocks: true,
            problem,
        }
    };
    let orgs = context.orgs.iter();
    let orgs = orgs.filter(|org| channel.about.orgs.contains(&org.id));
    let peers = orgs.flat_map(|org| org.peers.iter().map(move |peer| (org, peer)));
    let mut state = ChannelState {
        channel,
        config: None,
        peers: peers.map(member).collect(),
        orderers: context.orderers(channel).map(member).collect(),
        size: 0,
        foreign: 0,
        others: View::default(),
        orphans: Vec::new(),
        outage: None,
    };
    state.config = newest_config(context, &state).await;
    state
}

/// Returns the configuration from the orderer with the most blocks. Uses the peer with the most blocks instead, if that peer is ahead
/// of all local orderers.
async fn newest_config(
    context: &OperationContext,
    state: &ChannelState<'_>,
) -> Option<ConfigGroup> {
    let orderers = state.orderers.iter().filter(|orderer| {
        let ledger = orderer.ledger.as_ref();
        ledger.is_some_and(|ledger| ledger.relation.is_none() || ledger.takes_part())
    });
    let block = if let Some(orderer) = orderers.max_by_key(|orderer| orderer.height()) {
        blocks::stored_configuration(context, state.channel, orderer.node).await
    } else {
        let peers = state.peers.iter().filter(|peer| peer.ledger.is_some());
        let peer = peers.max_by_key(|peer| peer.height())?;
        let (selector, admin) = (blocks::BlockSelector::Config, peer.org.admin.as_ref()?);
        blocks::from_peer(context, state.channel, selector, peer.node, admin).await
    };
    Some(open_config_block(block.ok()?).ok()?.group)
}

/// Stores the number of consenters in `state`, and returns the channel's other parties.
/// The number comes from the channel's configuration.
/// If that is unavailable, it comes from the spec and the stored channel state, or from Raft's metrics.
fn count_consenters(context: &OperationContext, state: &mut ChannelState<'_>) -> Parties {
    let (channel, config) = (state.channel, state.config.as_ref());
    let others = match config {
        Some(config) => Parties::of(context, channel, config),
        None => Parties::stored(
            &context.network,
            &channel.about,
            context.votes.borrow().get(&channel.id),
        ),
    };
    state.foreign = others.orderers.len();
    if let Some((config, mut consenters)) =
        config.and_then(|config| Some((config, listed(config)?)))
    {
        state.size = consenters.len();
        consenters.retain(|consenter| {
            !state.orderers.iter().any(|own| consenter.is(own.node))
                && !parties::is_foreign(context, channel, config, consenter)
        });
        state.orphans = consenters;
        return others;
    }
    let is_shared = state.foreign > 0
        || channel.is_external()
        || parties::has_foreign_orderers(&context.network);
    let may_vote = |own: &&Member<'_>| {
        !is_shared || own.is_voting() || !is_non_voter(context, channel, &own.node.id)
    };
    let own = state.orderers.iter().filter(may_vote).count();
    state.size = own + state.foreign;
    let voters = state.orderers.iter().filter(|orderer| orderer.is_voting());
    let newest = voters.max_by_key(|orderer| orderer.height());
    let reported = newest.and_then(|orderer| orderer.ledger.as_ref()?.cluster_size);
    if let Some(size) = reported.filter(|_| context.ordering.kind == RAFT) {
        state.size = usize::try_from(size).unwrap_or(usize::MAX);
    }
    if channel.is_external() && !parties::is_recorded(context, channel) {
        let in_block = state
            .config_or_first()
            .and_then(|config| listed(&config))
            .map_or(0, |consenters| consenters.len());
        if reported.is_none() || context.ordering.kind != RAFT {
            state.size = state.size.max(in_block);
        }
    }
    if is_shared {
        state.foreign = state.size.saturating_sub(own);
    }
    others
}

/// Compares the spec with the channel's configuration, which may still lack an organization or a consenter.
fn check_membership(context: &OperationContext, state: &mut ChannelState<'_>) {
    // Detect a new peer that is still catching up.
    // Such a peer refuses to return the configuration until it has the block that adds its organization.
    // If the height of another party's orderer is known, this party is already a member, because orderers deliver blocks only to members.
    let is_replaying = state.config.is_none() && known_height(&state.others.orderers) > 0;
    let members = state
        .config_or_first()
        .filter(|_| !is_replaying)
        .as_ref()
        .map(policy::members);
    for peer in &mut state.peers {
        let is_member = |members: &policy::MemberSet| members.contains(&peer.org.msp_id);
        peer.receives_blocks = members.as_ref().is_none_or(is_member);
        // Do not report this peer as a problem.
        // A party with its own orderers joins its peers to a channel only after their organization has become a member.
        if !peer.receives_blocks && !state.orderers.is_empty() && state.foreign == 0 {
            peer.problem = None;
        }
    }
    if !context.ordering.consenters {
        return;
    }
    let consenters = state.config.as_ref().and_then(listed);
    for orderer in &mut state.orderers {
        let Some(ledger) = &orderer.ledger else {
            // A new orderer cannot join until the other parties have added its organization.
            let is_outside = match &consenters {
                Some(consenters) => !consenters.iter().any(|entry| entry.is(orderer.node)),
                None => {
                    is_non_voter(context, state.channel, &orderer.node.id)
                        || !parties::is_recorded(context, state.channel)
                }
            };
            if orderer.is_serving
                && is_outside
                && parties::is_newcomer(context, state.channel, orderer.org)
            {
                orderer.problem = Some(Problem::NotConsenter);
            }
            continue;
        };
        let is_consenter = match &consenters {
            Some(consenters) => {
                let certificate = &orderer.node.tls_certificate;
                consenters.iter().any(|entry| entry.has_key_of(certificate))
            }
            None => orderer.is_voting() || ledger.relation == Some(Relation::Consenter),
        };
        if is_consenter {
            continue;
        }
        // In a network with a system channel, an orderer has a stub ledger even for channels in which it is not a consenter.
        if ledger
            .relation
            .is_none_or(|relation| relation == Relation::ConfigTracker)
        {
            orderer.receives_blocks = false;
        } else {
            orderer.problem = Some(Problem::NotConsenter);
        }
    }
}
