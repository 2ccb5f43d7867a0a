//! A view of the whole network: which members vote, which members are alive, and their block heights. Quorum checks, health checks and
//! votes use it.
//!
//! The nodes of other operators cannot be queried, so the view infers their state from connections and block signatures. A connection
//! closes as soon as a node stops, even on a halted chain. A signature proves that a validator takes part, even without a direct
//! connection.

mod encodings;
mod own_nodes;
mod peers;
mod signatures;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{StepRunner, join};
use chain_plugin_sdk::quorum::{Group, Liveness, Rule};
use chain_plugin_sdk::{Diagnostic, error};
use chain_verdict::{Change, Outcome, Shortage, View, judge};
use plugin_pods::members::NO_RESPONSE;
use quorum_formats::address::Address;

pub use self::encodings::{Client, Mismatch};
pub use self::own_nodes::NO_PEERS;
use self::peers::Peers;
use self::signatures::Signatures;
use crate::fork::{Rejection, rejection};
use crate::nodes::party_of;
use crate::probe::{ChainProbe, NodeState};

/// How many blocks a working node may lag. A node that missed a block announcement fetches that block when the next block is announced.
pub const TOLERATED_LAG: u64 = 2;

const FORKED: &str = "its ledger differs from yours";
const NOT_CONNECTED: &str = "not connected to your nodes";

/// A participant in the network. This is either a node of any party, or a voter that matches no known node.
#[derive(Debug, Clone, Default)]
pub struct Member {
    /// The subject ID of the node. If a voter has no known node, this is its checksummed address, or the text `member RAFT_ID`.
    pub id: String,
    /// Whether this party runs the node.
    pub is_own: bool,
    /// Whether the member counts toward the quorum.
    pub votes: bool,
    /// Whether the member takes part in the network. A node of this party counts as down if it has not answered.
    pub state: Liveness,
    /// Why the member is not alive.
    pub reason: String,
    /// The newest block that the member is known to have.
    pub height: Option<u64>,
    /// Whether the member's newest block differs from this party's block at the same height.
    pub has_forked: bool,
}

/// The members of a network, as this party's nodes see them.
#[derive(Debug, Default)]
pub struct NetworkView {
    /// All members. The voters come first, in the order in which the chain lists them. The non-voting nodes follow.
    pub members: Vec<Member>,
    /// The number of voters that a block needs.
    pub needed: usize,
    rule: Rule,
    peers: Peers,
    clients: BTreeMap<String, Client>,
    mismatches: BTreeMap<String, Mismatch>,
}

impl NetworkView {
    /// Builds the view of the network from the nodes that have answered. `states` must be in the order that [`ChainProbe::states`] returns.
    /// Sends no request if all members belong to this party and have the same blocks.
    pub async fn observe(runner: &StepRunner, probe: &ChainProbe, states: &[NodeState]) -> Self {
        let mut view = Self::observe_others(runner, probe, states).await;
        own_nodes::classify(runner, probe, states, &mut view).await;
        encodings::classify(runner, probe, states, &mut view).await;
        view
    }

    async fn observe_others(runner: &StepRunner, probe: &ChainProbe, states: &[NodeState]) -> Self {
        let top = states.iter().find(|state| state.lists_voters());
        let voters = top.map(|top| voter_ids(probe, top)).unwrap_or_default();
        let mut view = Self::unobserved(probe, &voters);
        let Some(top) = top.filter(|_| probe.joins_network || view.others().next().is_some())
        else {
            return view;
        };
        let (peers, mut signatures) = join(
            Peers::read(runner, probe, states, top),
            Signatures::read(runner, probe, top),
        )
        .await;
        let doubtful = view
            .others()
            .filter(|member| member.votes && is_doubtful(probe, &member.id, &peers, &signatures));
        let doubtful: Vec<&str> = doubtful.map(|member| member.id.as_str()).collect();
        signatures.watch(runner, probe, top, &doubtful).await;
        for member in view.members.iter_mut().filter(|member| !member.is_own) {
            let peer = peers.get(&member.id);
            member.has_forked = peer.is_some_and(|peer| peer.has_forked);
            member.height = peer.and_then(|peer| peer.height);
            let (state, reason) = if probe.is_raft() {
                raft_liveness(probe, states, &member.id)
            } else {
                liveness(probe, member, &peers, &signatures)
            };
            (member.state, member.reason) = (state, reason.to_owned());
            // Discard an outdated height. A GoQuorum node that is not a voter announces no blocks, so its peers know only the height that
            // it had when it connected.
            if !(member.votes || member.has_forked)
                && signatures.is_current
                && probe.timing.steady_period_ms().is_some()
                && peer.is_some_and(|peer| peer.is_behind)
            {
                member.height = None;
            }
            // If the member has signed a block above its announced height, use that block as its height. Validators rarely announce blocks,
            // so the announced height can be outdated. An old signature alone does not show the current height, and is not used.
            if member.state == Liveness::Alive
                && (member.height.is_some() || signatures.is_fresh(&member.id))
            {
                member.height = member.height.max(signatures.newest(&member.id));
            }
        }
        view.peers = peers;
        // If this party's node rejects a longer branch, treat every member that is ahead as forked. GoQuorum disconnects only the peer with
        // the greatest height. The other peers on that branch stay connected.
        if view.ahead_of(top.height).is_some()
            && let Some((_, Rejection::ByOwnNode)) = rejection(runner, probe, &view, top).await
        {
            for member in view
                .members
                .iter_mut()
                .filter(|member| member.height > Some(top.height))
            {
                (member.state, member.reason) = (Liveness::Down, FORKED.to_owned());
            }
        }
        view
    }

    /// Returns a view with these voter IDs, in which the state of every member is unknown.
    pub fn unobserved(probe: &ChainProbe, voters: &[String]) -> Self {
        let voting: BTreeSet<&String> = voters.iter().collect();
        let nodes = probe.nodes.all().map(|node| &node.id);
        let member = |id: &String| Member {
            id: id.clone(),
            is_own: probe.nodes.subject(id).is_ok_and(|node| !node.foreign),
            votes: voting.contains(id),
            reason: "none of your nodes responds".to_owned(),
            ..Member::default()
        };
        Self {
            members: voters
                .iter()
                .chain(nodes.filter(|id| !voting.contains(id)))
                .map(member)
                .collect(),
            needed: probe.consensus.needed(voters.len()),
            rule: probe.consensus.rule(),
            ..Self::default()
        }
    }

    /// The members that count toward the quorum.
    pub fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.votes)
    }

    /// The members that this party does not run.
    pub fn others(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| !member.is_own)
    }

    /// The voters that are known to be down.
    pub fn absent(&self) -> impl Iterator<Item = &Member> {
        self.voters()
            .filter(|member| member.state == Liveness::Down)
    }

    /// Returns the IDs of this party's voters that have not answered.
    pub fn silent_voters(&self) -> BTreeSet<String> {
        let silent = self.voters().filter(|member| member.reason == NO_RESPONSE);
        silent.map(|member| member.id.clone()).collect()
    }

    /// Returns whether so many voters are down that the rest cannot form a quorum. Voters that only lag do not count as down. Voters with
    /// an unknown state do not count as down either, so only a new block proves that a quorum exists.
    pub fn has_lost_quorum(&self) -> bool {
        let waiting = self.voters();
        let waiting = waiting.filter(|member| member.state == Liveness::CatchingUp);
        let change = Change {
            returning: waiting.map(|member| member.id.clone()).collect(),
            ..Change::default()
        };
        self.read(|view| judge(view, &change).outcome() == Outcome::Halts)
    }

    /// Checks whether enough voters would still run after `change`. Returns `None` if so. If not, passes the details to the callback
    /// `describe` and returns its result.
    pub fn refusal<T>(&self, change: &Change, describe: impl Fn(Shortage<'_>) -> T) -> Option<T> {
        self.read(|view| judge(view, change).refusal().map(describe))
    }

    fn read<T>(&self, read: impl FnOnce(&View<'_, '_>) -> T) -> T {
        let quorum = Group {
            voters: self.voters().map(|member| member.id.clone()).collect(),
            needed: self.rule,
            ..Group::default()
        };
        read(&View {
            quorums: &[quorum],
            requirements: &[],
            // Treat a running node with an incompatible encoding as unknown. Such a node can follow the chain while it is not a voter. But
            // if it were voted in, it would not count toward the quorum.
            state: &|id| match self.state(id) {
                Liveness::Alive if self.mismatch(id).is_some() => Some(Liveness::Unknown),
                state => Some(state),
            },
        })
    }

    /// Returns the member with this ID.
    pub fn member(&self, id: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// Returns the version and the encoding of a node or peer that runs Besu.
    pub fn client(&self, id: &str) -> Option<&Client> {
        self.clients.get(id)
    }

    /// Explains why the node `id` cannot work as a validator with its Besu version. Returns `None` if no version conflict is known.
    pub fn mismatch(&self, id: &str) -> Option<&Mismatch> {
        self.mismatches.get(id)
    }

    /// Returns a member's liveness. `id` may also be the address of a peer that is not a member yet.
    fn state(&self, id: &str) -> Liveness {
        match self.member(id) {
            Some(member) => member.state,
            None if self.is_connected(id) => Liveness::Alive,
            None => Liveness::Unknown,
        }
    }

    /// Returns whether `id` is alive. `id` is a member ID, or the address of a peer.
    pub fn is_alive(&self, id: &str) -> bool {
        self.state(id) == Liveness::Alive
    }

    /// Whether another operator's node is a direct peer.
    pub fn is_connected(&self, id: &str) -> bool {
        self.peers.get(id).is_some()
    }

    /// Like [`Self::is_connected`], but also true if no node lists its peers.
    pub fn may_be_connected(&self, id: &str) -> bool {
        !self.peers.are_listed || self.is_connected(id)
    }

    /// Returns this party's running voters that are not connected to the member `id`. Skips voters that have no peers at all.
    pub fn voters_without(&self, id: &str) -> impl Iterator<Item = &str> {
        let lacking =
            self.peers.of_node.iter().filter(move |(node, peers)| {
                *node != id && !peers.is_empty() && !peers.contains(id)
            });
        lacking
            .filter(|(node, _)| self.member(node).is_some_and(|member| member.votes))
            .map(|(node, _)| node.as_str())
    }

    /// Whether the nodes have listed their peers, and every peer is a node of a known party.
    pub fn has_only_known_peers(&self) -> bool {
        self.peers.are_all_known
    }

    /// Finds the node with the greatest block height among the nodes of other parties. Returns that node only if it is ahead of `height` by
    /// more than the tolerated lag.
    pub fn ahead_of(&self, height: u64) -> Option<&Member> {
        let known = self
            .others()
            .filter(|member| party_of(&member.id).is_some());
        known
            .max_by_key(|member| member.height)
            .filter(|member| member.height > Some(height.saturating_add(TOLERATED_LAG)))
    }

    /// Returns the error for a network that [has lost its quorum](Self::has_lost_quorum). `is_stopped` is true if one of this party's
    /// nodes has no pod.
    pub fn quorum_error(
        &self,
        probe: &ChainProbe,
        is_stopped: impl Fn(&str) -> bool,
    ) -> Diagnostic {
        let nodes = &probe.nodes;
        let mut absent: Vec<&Member> = self.absent().collect();
        absent.sort_by(|a, b| a.id.cmp(&b.id));
        let names: Vec<String> = absent
            .iter()
            .map(|member| nodes.describe(&member.id))
            .collect();
        let message = format!(
            "the chain has no quorum: {} of {} voters must run, and these do not respond: {}",
            self.needed,
            self.voters().count(),
            names.join(", ")
        );
        let own: Vec<&str> = absent
            .iter()
            .filter(|member| member.is_own)
            .map(|member| member.id.as_str())
            .collect();
        let hint = if own.is_empty() {
            let parties = parties(absent.iter().map(|member| member.id.as_str()));
            let who = parties.unwrap_or_else(|| "the operators of these voters".to_owned());
            format!(
                "ask {who} to start their nodes; if the nodes are running, exchange new bundles, and check the firewalls"
            )
        } else if own.iter().all(|id| is_stopped(id)) {
            nodes.command(&format!("start {}", nodes.names(&own).replace(',', "")))
        } else {
            nodes.chain_command("status")
        };
        error("quorum", "", message).hint(hint)
    }
}

/// Names the other parties that run these members, such as `alpha and beta`. `None` if there is no such party.
pub fn parties<'a>(ids: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let parties: BTreeSet<&str> = ids.into_iter().filter_map(party_of).collect();
    (!parties.is_empty()).then(|| Vec::from_iter(parties).join(" and "))
}

/// Converts a validator address to the ID that identifies the validator in the network view ([`Member::id`]).
pub fn member_id(probe: &ChainProbe, address: &str) -> String {
    match (probe.node_of(address), address.parse::<Address>()) {
        (Some(node), _) => node.id.clone(),
        (None, Ok(address)) => address.to_string(),
        (None, Err(_)) => address.to_owned(),
    }
}

fn raft_member_id(probe: &ChainProbe, member: &crate::raft_cluster::Member) -> String {
    let node = probe.node_of(&member.node_id);
    node.map_or_else(
        || format!("member {}", member.number),
        |node| node.id.clone(),
    )
}

fn voter_ids(probe: &ChainProbe, state: &NodeState) -> Vec<String> {
    let validators = state
        .validators
        .iter()
        .map(|address| member_id(probe, address));
    let members = state.raft_members.iter().filter(|member| member.votes());
    validators
        .chain(members.map(|member| raft_member_id(probe, member)))
        .collect()
}

/// Returns whether a validator's connections and its recent block signatures disagree about whether it is running. This happens just after
/// the validator has stopped or started.
fn is_doubtful(probe: &ChainProbe, id: &str, peers: &Peers, signatures: &Signatures) -> bool {
    match peers.get(id) {
        Some(peer) => !peer.has_forked && signatures.is_idle(id),
        None => signatures.newest(id).is_some() && !signs_indirectly(probe, id, signatures),
    }
}

/// Returns whether a validator is known only from its block signatures. Such a validator proposes blocks, but it is in no node list
/// (bundle) that another party has shared. This party's nodes therefore do not connect to it.
fn signs_indirectly(probe: &ChainProbe, id: &str, signatures: &Signatures) -> bool {
    probe.is_shared() && probe.nodes.subject(id).is_err() && signatures.took_last_turn(id)
}

fn liveness(
    probe: &ChainProbe,
    member: &Member,
    peers: &Peers,
    signatures: &Signatures,
) -> (Liveness, &'static str) {
    const IDLE: &str = "has signed no recent block";
    let id = member.id.as_str();
    let is_idle = member.votes && signatures.is_idle(id);
    if member.has_forked {
        return (Liveness::Down, FORKED);
    }
    if signatures.is_fresh(id) || signs_indirectly(probe, id, signatures) {
        return (Liveness::Alive, "");
    }
    match peers.get(id) {
        Some(_) if is_idle && signatures.has_advanced() => (Liveness::Down, IDLE),
        Some(peer) if is_idle && peer.is_behind => {
            (Liveness::Unknown, "connected, but may be catching up")
        }
        Some(_) => (Liveness::Alive, ""),
        None if peers.are_listed && probe.nodes.subject(id).is_ok() => {
            (Liveness::Down, NOT_CONNECTED)
        }
        None if peers.are_all_known && !probe.is_shared() => (Liveness::Down, "has no node"),
        None if is_idle => (Liveness::Down, IDLE),
        None if peers.are_listed => (Liveness::Unknown, NOT_CONNECTED),
        None => (Liveness::Unknown, "your nodes do not list their peers"),
    }
}

/// Returns a Raft member's liveness and the reason, based on the Raft connections that the other members report.
fn raft_liveness(probe: &ChainProbe, states: &[NodeState], id: &str) -> (Liveness, &'static str) {
    let entries = states.iter().flat_map(|state| &state.raft_members);
    let entries = entries.filter(|member| raft_member_id(probe, member) == id);
    match entries.map(|member| member.active).max() {
        Some(Some(true)) => (Liveness::Alive, ""),
        Some(Some(false)) => (Liveness::Down, NOT_CONNECTED),
        Some(None) => (
            Liveness::Unknown,
            "this GoQuorum version does not report its Raft connections",
        ),
        None => (Liveness::Unknown, "not a Raft member"),
    }
}
