//! Reads the state of running nodes: heights, voters, peers and pending transactions. The health check, the check between
//! restarts and the repairs use it.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{Retry, StepRunner, join_all};
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Subject, Topology, error};
use serde_json::{Value, json};

use crate::block_timing::BlockTiming;
use crate::bootnodes::joins_network;
use crate::facts::{ClientFacts, ConsensusFacts, ProposerPolicy, known};
use crate::fault::refuse_with;
use crate::members_call::MembersCall;
use crate::operation::step;
use crate::quorum::needed;
use crate::raft_cluster::{self, Member};
use crate::rpc::{self, RpcError};
use crate::voting::methods;
use crate::{CHAIN, CLIENT, CONSENSUS, Nodes, proposer_order};

/// The pause between two polls of a node.
pub const POLL_INTERVAL_MS: u32 = 250;

/// The time that a node has to answer.
const REQUEST_TIMEOUT_MS: u32 = 5000;

/// The longest time for which [`ChainProbe::progress`] waits for a block.
pub const MAX_WATCH_MS: u64 = 60_000;

/// How far the local clock may differ from the clocks of the nodes.
pub const CLOCK_SKEW_MS: u64 = 60_000;

/// How many nodes are polled for a new block.
const MAX_WATCHED_NODES: usize = 3;

/// What a node reports about itself.
#[derive(Debug, Clone)]
pub struct NodeState {
    /// The id of the node.
    pub id: String,
    /// The number of its newest block.
    pub height: u64,
    /// The timestamp of that block, in milliseconds since 1970. Meaningless for Raft, which counts nanoseconds.
    pub time_ms: u64,
    /// Whether that block has transactions.
    pub has_transactions: bool,
    /// The gas limit of that block.
    pub gas_limit: u64,
    /// The base fee of that block, in wei.
    pub base_fee: u64,
    /// The number of its peers, if it reports one.
    pub peers: Option<u64>,
    /// Whether its pool has transactions that can go into the next block.
    pub has_pending: bool,
    /// The addresses of the validators in lower case. Empty for Raft.
    pub validators: Vec<String>,
    /// The votes that it casts in its blocks: an address in lower case, and whether to add that address.
    pub proposals: Vec<(String, bool)>,
    /// The members of the Raft cluster. Empty if the node is not a member.
    pub raft_members: Vec<Member>,
}

/// Which voters are up. Voters that are not nodes of this party count as up.
#[derive(Debug)]
pub struct Attendance {
    /// The number of voters.
    pub voters: usize,
    /// The number of voters that a block needs.
    pub needed: usize,
    /// The ids of this party's voters that do not answer.
    pub down: Vec<String>,
}

impl Attendance {
    /// Whether enough voters are up.
    pub fn has_quorum(&self) -> bool {
        self.voters.saturating_sub(self.down.len()) >= self.needed
    }
}

/// Whether a chain produces the blocks that are due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// A new block arrived.
    Advancing,
    /// No block is due now.
    Idle,
    /// A block was due, and none arrived within this many milliseconds.
    Stalled(u64),
    /// The block period is too long to wait for, and the newest block is this many milliseconds old, which is more than expected.
    Overdue(u64),
}

/// What an operation needs to query the nodes of a chain.
#[derive(Debug)]
pub struct ChainProbe {
    /// The nodes.
    pub nodes: Nodes,
    /// The facts of the consensus.
    pub consensus: ConsensusFacts,
    /// When blocks are due.
    pub timing: BlockTiming,
    /// The JSON-RPC method that counts the recent blocks of each validator.
    pub activity_method: Option<String>,
    /// Whether the chain joins a running network, whose nodes it does not know.
    pub joins_network: bool,
    port: String,
    proposals_method: Option<String>,
    members: Option<MembersCall>,
    /// The ids of nodes by their public keys and addresses, in lower case.
    identities: BTreeMap<String, String>,
}

impl ChainProbe {
    /// Reads the facts of the chain. Fails if the chain has never been applied.
    pub fn new(topology: Topology, host: &dyn Host) -> Result<Self, Diagnostics> {
        let port = rpc::port(&topology);
        let nodes = Nodes::new(topology);
        let consensus: ConsensusFacts = known(host, CHAIN, CONSENSUS).ok_or_else(|| {
            let message = "the consensus of the chain is unknown";
            refuse_with("consensus", "", message, nodes.chain_command("apply"))
        })?;
        let pace = nodes.own().find_map(|node| known(host, &node.id, CLIENT));
        let votes = methods(host, consensus.identity);
        Ok(Self {
            timing: BlockTiming::of(&consensus, pace.unwrap_or_default()),
            joins_network: joins_network(&nodes, host),
            identities: identities(&nodes, host),
            members: MembersCall::of(host),
            proposals_method: votes.as_ref().map(|methods| methods.pending.clone()),
            activity_method: votes.and_then(|methods| methods.activity),
            nodes,
            consensus,
            port,
        })
    }

    /// Whether other operators run nodes of the network.
    pub fn is_shared(&self) -> bool {
        self.joins_network || self.nodes.all().any(|node| node.foreign)
    }

    /// Whether the consensus is Raft.
    pub fn is_raft(&self) -> bool {
        self.consensus.kind == "raft"
    }

    /// Whether the consensus works in rounds that get longer while no block is agreed on.
    pub fn has_rounds(&self) -> bool {
        matches!(self.consensus.kind.as_str(), "qbft" | "istanbul" | "ibft2")
    }

    /// Whether each validator proposes blocks in turn.
    pub fn takes_turns(&self) -> bool {
        !self.is_raft() && self.consensus.proposer_policy != Some(ProposerPolicy::Sticky)
    }

    /// Whether GoQuorum nodes can disagree on the order of these validators; see [`proposer_order`].
    pub fn has_ambiguous_order(&self, validators: &[String]) -> bool {
        let members = self.members.as_ref();
        members.is_some_and(|call| call.method.starts_with("istanbul_"))
            && proposer_order::is_ambiguous(validators)
    }

    /// The node with this public key or address.
    pub fn node_of(&self, identity: &str) -> Option<&Subject> {
        let id = self.identities.get(&identity.to_ascii_lowercase())?;
        self.nodes.subject(id).ok()
    }

    /// Whether a public key or an address belongs to the node `id`.
    pub fn is_identity_of(&self, identity: &str, id: &str) -> bool {
        self.node_of(identity).is_some_and(|node| node.id == id)
    }

    /// Whether `state` lists the node `id` as a validator. Always false for Raft.
    pub fn is_validator(&self, state: &NodeState, id: &str) -> bool {
        let mut validators = state.validators.iter();
        validators.any(|address| self.is_identity_of(address, id))
    }

    /// Whether this party has joined a chain and has no blocks, because the other parties have not added its nodes yet.
    pub fn awaits_admission(&self, top: &NodeState) -> bool {
        top.height == 0 && !self.is_raft() && self.nodes.all().any(|node| node.foreign)
    }

    /// A client for the port that serves all APIs.
    pub fn client(&self, runner: &StepRunner) -> rpc::Client {
        rpc::Client::new(runner.clone(), self.port.clone(), REQUEST_TIMEOUT_MS)
    }

    /// Calls one JSON-RPC method of a node.
    pub async fn call(
        &self,
        runner: &StepRunner,
        id: &str,
        method: &str,
        params: &Value,
    ) -> Result<Value, RpcError> {
        self.client(runner).call(id, "", method, params).await
    }

    /// The state of a node, from one request. `None` if the node does not answer.
    pub async fn state(&self, runner: &StepRunner, id: &str) -> Option<NodeState> {
        let mut calls = vec![
            ("eth_getBlockByNumber", json!(["latest", false])),
            ("net_peerCount", json!([])),
            ("txpool_status", json!([])),
        ];
        let members = self.members.as_ref();
        calls.extend(members.map(|call| (call.method.as_str(), call.params.clone())));
        let proposals = self.proposals_method.as_deref();
        calls.extend(proposals.map(|method| (method, json!([]))));
        let request = rpc::batch(&self.port, &calls);
        let outcome = runner.act(step(id, "", REQUEST_TIMEOUT_MS, request)).await;
        let results = rpc::results(&outcome).ok()?;
        let number = |method: &str, path: &str| rpc::quantity(results.get(method)?.pointer(path)?);
        let members = members.and_then(|call| results.get(&call.method));
        let addresses = members.and_then(Value::as_array).into_iter().flatten();
        let proposals = proposals.and_then(|method| results.get(method)?.as_object());
        let seconds = number("eth_getBlockByNumber", "/timestamp").unwrap_or_default();
        Some(NodeState {
            id: id.to_owned(),
            height: number("eth_getBlockByNumber", "/number")?,
            time_ms: seconds.saturating_mul(1000),
            has_transactions: results
                .get("eth_getBlockByNumber")?
                .pointer("/transactions/0")
                .is_some(),
            gas_limit: number("eth_getBlockByNumber", "/gasLimit").unwrap_or_default(),
            base_fee: number("eth_getBlockByNumber", "/baseFeePerGas").unwrap_or_default(),
            peers: number("net_peerCount", ""),
            has_pending: number("txpool_status", "/pending").is_some_and(|count| count > 0),
            validators: addresses
                .filter_map(|address| Some(address.as_str()?.to_ascii_lowercase()))
                .collect(),
            proposals: proposals
                .into_iter()
                .flatten()
                .filter_map(|(address, join)| Some((address.to_ascii_lowercase(), join.as_bool()?)))
                .collect(),
            raft_members: members.and_then(raft_cluster::read).unwrap_or_default(),
        })
    }

    /// The states of the nodes among `ids` that answer, with the greatest height first.
    pub async fn states<'a>(
        &self,
        runner: &StepRunner,
        ids: impl IntoIterator<Item = &'a str>,
    ) -> Vec<NodeState> {
        let answers = join_all(ids.into_iter().map(|id| self.state(runner, id))).await;
        let mut states: Vec<NodeState> = answers.into_iter().flatten().collect();
        states.sort_by_key(|state| std::cmp::Reverse(state.height));
        states
    }

    /// The ids of this party's nodes.
    pub fn own_ids(&self) -> impl Iterator<Item = &str> {
        self.nodes.own().map(|node| node.id.as_str())
    }

    /// Compares the voters that the first of `states` lists with the nodes that answered.
    pub fn attendance(&self, states: &[NodeState]) -> Attendance {
        let voters = states.iter().map(|state| {
            let members = state.raft_members.iter().filter(|member| member.votes());
            let keys = members.map(|member| &member.node_id);
            state.validators.iter().chain(keys).collect::<Vec<_>>()
        });
        let voters = voters.into_iter().find(|voters| !voters.is_empty());
        let voters = voters.unwrap_or_default();
        let mut down: Vec<String> = voters
            .iter()
            .filter_map(|voter| self.node_of(voter))
            .filter(|node| !node.foreign && states.iter().all(|state| state.id != node.id))
            .map(|node| node.id.clone())
            .collect();
        down.sort();
        Attendance {
            voters: voters.len(),
            needed: needed(&self.consensus.kind).of(voters.len()),
            down,
        }
    }

    /// The error for a chain with too few running voters. `stopped` tells whether the voters that are down have no pods.
    pub fn quorum_error(&self, attendance: &Attendance, stopped: bool) -> Diagnostic {
        let down = self.nodes.names(&attendance.down);
        let message = format!(
            "the chain has no quorum: {} of {} voters must run, and these do not respond: {down}",
            attendance.needed, attendance.voters
        );
        let hint = if stopped {
            self.nodes
                .command(&format!("start {}", down.replace(',', "")))
        } else {
            self.nodes.chain_command("status")
        };
        error("quorum", "", message).hint(hint)
    }

    /// Waits for a block if one is due. `states` are ordered as [`Self::states`] returns them, and `down` voters are missing.
    pub async fn progress(
        &self,
        runner: &StepRunner,
        states: &[NodeState],
        down: usize,
    ) -> Progress {
        let Some(top) = states.first() else {
            return Progress::Idle;
        };
        let mut watched: Vec<&NodeState> = states.iter().collect();
        watched.retain(|state| state.height == top.height);
        watched.sort_by_key(|state| !state.has_pending);
        watched.truncate(MAX_WATCHED_NODES);
        let pending = watched.iter().any(|state| state.has_pending);
        let Some(gap) = self.timing.max_gap_ms(pending, down) else {
            return Progress::Idle;
        };
        let age = runner.now_ms().saturating_sub(top.time_ms);
        let idle_gap = self.timing.max_gap_ms(false, down);
        let is_overdue = idle_gap.is_some_and(|gap| age > gap.saturating_add(CLOCK_SKEW_MS));
        let always_due = self.timing.is_regular() || is_overdue;
        if gap > MAX_WATCH_MS && is_overdue {
            return Progress::Overdue(age);
        }
        if gap > MAX_WATCH_MS || !(always_due || pending) {
            return Progress::Idle;
        }
        let mut retry = Retry::new(runner, POLL_INTERVAL_MS, gap);
        while retry.wait(&top.id, "").await {
            let ids = watched.iter().map(|state| state.id.as_str());
            let now = self.states(runner, ids).await;
            if now.iter().any(|state| state.height > top.height) {
                return Progress::Advancing;
            }
            // A pool can still list a transaction for a moment after its block has arrived.
            if !always_due && now.iter().all(|state| !state.has_pending) {
                return Progress::Idle;
            }
        }
        Progress::Stalled(gap)
    }

    /// The address of the validator that proposed a block of a BFT chain, according to the node `id`.
    pub async fn proposer(
        &self,
        runner: &StepRunner,
        id: &str,
        height: u64,
    ) -> Result<String, RpcError> {
        let number = format!("{height:#x}");
        let is_miner = self
            .members
            .as_ref()
            .is_some_and(|call| call.miner_is_author);
        let (method, params, key) = if is_miner {
            ("eth_getBlockByNumber", json!([number, false]), "miner")
        } else {
            ("istanbul_getSignersFromBlock", json!([number]), "author")
        };
        let block = self.call(runner, id, method, &params).await?;
        // Releases of GoQuorum differ in the case of the key.
        let mut fields = block.as_object().into_iter().flatten();
        let address = fields.find(|(name, _)| name.eq_ignore_ascii_case(key));
        let address = address.and_then(|(_, address)| address.as_str());
        let missing = || RpcError::Refused(format!("block {height} has no proposer"));
        address.map(str::to_owned).ok_or_else(missing)
    }
}

/// The ids of all nodes by their public keys and addresses, in lower case.
pub fn identities(nodes: &Nodes, host: &dyn Host) -> BTreeMap<String, String> {
    let mut identities = BTreeMap::new();
    for node in nodes.all() {
        let Some(facts) = known::<ClientFacts>(host, &node.id, CLIENT) else {
            continue;
        };
        let keys = [facts.node_id, facts.node_address].into_iter();
        for identity in keys.chain(facts.account_address) {
            identities.insert(identity.to_ascii_lowercase(), node.id.clone());
        }
    }
    identities
}
