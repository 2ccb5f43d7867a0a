//! Reads the state of running nodes: heights, voters, peers and pending transactions. The health check, the check between
//! restarts and the repairs use it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use chain_plugin_sdk::async_operation::{Retry, StepRunner, join_all};
use chain_plugin_sdk::{Diagnostics, Host, Subject, Topology};
use quorum_formats::besu_releases::ClientName;
use quorum_formats::commit_seals;
use quorum_formats::enode::NodeId;
use serde_json::{Value, json};

use crate::block_timing::BlockTiming;
use crate::bootnodes::joins_network;
use crate::facts::{ClientFacts, ConsensusFacts, Identity, ProposerPolicy, known};
use crate::fault::refuse_with;
use crate::members_call::MembersCall;
use crate::operation::step;
use crate::raft_cluster::{self, Member};
use crate::rpc::{self, RpcError};
use crate::voting::methods;
use crate::{CHAIN, CLIENT, CONSENSUS, Nodes, identity, proposer_order};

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

/// The maximum number of new blocks whose Besu commit seals are read. Each seal costs a public key recovery.
const MAX_RECOVERED_BLOCKS: u64 = 4;

/// What a node reports about itself.
#[derive(Debug, Clone)]
pub struct NodeState {
    /// The id of the node.
    pub id: String,
    /// The number of the node's latest block.
    pub height: u64,
    /// The timestamp of the newest block, in milliseconds since 1970. Meaningless for Raft, which counts nanoseconds.
    pub time_ms: u64,
    /// Whether the newest block has transactions.
    pub has_transactions: bool,
    /// The gas limit of the newest block.
    pub gas_limit: u64,
    /// The base fee of the newest block, in wei.
    pub base_fee: u64,
    /// The total difficulty up to the newest block, if the node reports it.
    pub total_difficulty: Option<u64>,
    /// The node's peer count, if the node reports it.
    pub peers: Option<u64>,
    /// Whether the node's pool has transactions that can go into the next block.
    pub has_pending: bool,
    /// The addresses of the validators in lower case. Empty for Raft.
    pub validators: Vec<String>,
    /// The votes that the node casts in its blocks. Each entry has a lowercase address, and `true` to add or `false` to remove that
    /// address.
    pub proposals: Vec<(String, bool)>,
    /// The members of the Raft cluster. Empty if the node is not a member.
    pub raft_members: Vec<Member>,
    /// The node's version, if it runs Besu.
    pub client: Option<ClientName>,
    /// The node's public key, if it differs from the key that the chain has stored.
    pub wrong_key: Option<NodeId>,
}

impl NodeState {
    /// Whether the node knows the voters. With Raft, only members know them.
    pub fn lists_voters(&self) -> bool {
        !self.validators.is_empty() || !self.raft_members.is_empty()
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
    /// The newest block is older than expected. The value is the block's age in milliseconds. Used if the block period is too long to wait
    /// for the next block.
    Overdue(u64),
}

/// What an operation needs to query the nodes of a chain.
#[derive(Debug)]
pub struct ChainProbe {
    /// The nodes of the chain.
    pub nodes: Nodes,
    /// The facts of the consensus.
    pub consensus: ConsensusFacts,
    /// When blocks are due.
    pub timing: BlockTiming,
    /// Whether the chain joins a running network. The nodes of that network are not listed in the chain.
    pub joins_network: bool,
    port: String,
    proposals_method: Option<String>,
    members: Option<MembersCall>,
    /// Maps each lowercase public key and address to the ID of its node.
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
            members: MembersCall::of_chain(&nodes, host).or_else(|| {
                Some(MembersCall {
                    method: votes.as_ref()?.list.clone(),
                    params: json!(["latest"]),
                    miner_is_author: false,
                })
            }),
            proposals_method: votes.map(|methods| methods.pending),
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

    /// Returns whether the consensus uses rounds, as the BFT protocols do. Each failed round makes the next round longer.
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

    /// The public key of a node.
    pub fn public_key(&self, id: &str) -> Option<NodeId> {
        let mut identities = self.identities.iter().filter(|(_, node)| *node == id);
        identities.find_map(|(identity, _)| identity.parse().ok())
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

    /// Returns whether this party has joined a chain but the other parties have not yet added its nodes. Until they do, its nodes have no
    /// blocks.
    pub fn awaits_admission(&self, top: &NodeState) -> bool {
        top.height == 0 && !self.is_raft() && self.nodes.all().any(|node| node.foreign)
    }

    /// Returns a JSON-RPC client for the nodes' unfiltered port, which also serves the administrative APIs.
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
            ("web3_clientVersion", json!([])),
            (identity::METHOD, json!([])),
        ];
        let members = self.members.as_ref();
        calls.extend(members.map(|call| (call.method.as_str(), call.params.clone())));
        let proposals = self.proposals_method.as_deref();
        calls.extend(proposals.map(|method| (method, json!([]))));
        let request = rpc::batch(&self.port, &calls);
        let outcome = runner.act(step(id, "", REQUEST_TIMEOUT_MS, request)).await;
        let results = rpc::results(&outcome).ok()?;
        let number = |method: &str, path: &str| rpc::quantity(results.get(method)?.pointer(path)?);
        let members = members
            .and_then(|call| results.get(&call.method))
            .map(MembersCall::members);
        let members = members.as_ref();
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
            total_difficulty: number("eth_getBlockByNumber", "/totalDifficulty"),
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
            client: results
                .get("web3_clientVersion")
                .and_then(|name| ClientName::parse(name.as_str()?)),
            wrong_key: results
                .get(identity::METHOD)
                .and_then(|info| identity::wrong_key(info, self.public_key(id))),
        })
    }

    /// Queries the nodes in `ids`, and returns the states of those that answer. The result is sorted by height, greatest first.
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

    /// Checks whether the chain is producing blocks. If a block is expected, waits for it. `states` must be sorted by height, as
    /// [`Self::states`] returns them. The parameter `down` is the number of stopped voters.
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
        let always_due = self.timing.steady_period_ms().is_some() || is_overdue;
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
            // Report an idle chain if the pools are now empty. A pool can still list a transaction for a moment after the transaction was
            // committed.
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
        let signers = self.signers(runner, id, height..=height).await?;
        let missing = || RpcError::Refused(format!("block {height} has no proposer"));
        signers.into_iter().flatten().next().ok_or_else(missing)
    }

    /// The addresses that signed each of these blocks, starting with the proposer.
    pub async fn signers(
        &self,
        runner: &StepRunner,
        id: &str,
        heights: RangeInclusive<u64>,
    ) -> Result<Vec<Vec<String>>, RpcError> {
        self.signers_with_seals(runner, id, heights, MAX_RECOVERED_BLOCKS)
            .await
    }

    /// Like [`Self::signers`], but also reads Besu's commit seals of the newest blocks. The parameter `sealed` is the number of such
    /// blocks.
    pub(crate) async fn signers_with_seals(
        &self,
        runner: &StepRunner,
        id: &str,
        heights: RangeInclusive<u64>,
        sealed: u64,
    ) -> Result<Vec<Vec<String>>, RpcError> {
        const BLOCK: &str = "eth_getBlockByNumber";
        let method = match &self.members {
            _ if self.consensus.identity == Identity::Account => "clique_getSnapshot",
            Some(call) if call.miner_is_author => BLOCK,
            _ => "istanbul_getSignersFromBlock",
        };
        let numbers = heights.clone().map(|height| format!("{height:#x}"));
        let params = numbers.map(|number| {
            if method == BLOCK {
                json!([number, false])
            } else {
                json!([number])
            }
        });
        let blocks = self
            .client(runner)
            .call_each(id, method, params.collect())
            .await?;
        let last = *heights.end();
        let signers = heights.zip(&blocks).map(|(height, block)| {
            let recovered = (last - height < sealed).then(|| commit_seals::signers(block));
            let recovered = recovered.flatten().unwrap_or_default();
            // Try both spellings, because GoQuorum releases capitalize this JSON key differently.
            let proposer = [
                "/miner",
                "/author",
                "/Author",
                &format!("/recents/{height}"),
            ]
            .map(|path| block.pointer(path));
            let seals = ["committers", "Committers"]
                .into_iter()
                .filter_map(|key| block.get(key)?.as_array());
            let addresses = proposer.into_iter().flatten().chain(seals.flatten());
            addresses
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .chain(recovered.iter().map(ToString::to_string))
                .collect()
        });
        Ok(signers.collect())
    }
}

/// Maps the public key and the voting addresses of each node to the node's ID. The map keys are lowercase.
pub fn identities(nodes: &Nodes, host: &dyn Host) -> BTreeMap<String, String> {
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let by_account = consensus.is_some_and(|facts| facts.identity == Identity::Account);
    let mut identities = BTreeMap::new();
    for node in nodes.all() {
        let Some(facts) = known::<ClientFacts>(host, &node.id, CLIENT) else {
            continue;
        };
        let address = if by_account {
            facts.account_address
        } else {
            Some(facts.node_address)
        };
        for identity in address.into_iter().chain([facts.node_id]) {
            identities.insert(identity.to_ascii_lowercase(), node.id.clone());
        }
    }
    identities
}
