//! A simulated chain for tests of operations, with a simulated clock.
//!
//! It models these behaviors of the real services:
//! - A block is produced in every interval while a quorum of validators takes part.
//! - A controller answers without a quorum, but fetches no blocks while its consensus service crashes.
//! - `network_zenoh` counts the node itself as a peer.
//! - A Raft follower that lost its log crashes for as long as the same leader leads.
//! - Stopping the Raft leader pauses the chain for an election.

use crate::fixture;
use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::repair::{DISCARD_DATA, START_NODE, STOP_NODE};
use chain_plugin_sdk::{
    Act, Diagnostics, Failure, Host, Outcome, Report, Request, Response, Step, TestHost, Topology,
    Turn,
};
use cita_cloud_formats::protobuf::{
    BlockHeader, BlockNumber, CompactBlock, Hash, Message as _, NetworkStatusResponse,
    RawTransaction, SystemConfig,
};
use serde_json::{Value, json};

use crate::chain_info::hex;
use crate::{rpc, v6};

/// Milliseconds that an election takes.
pub const ELECTION_MS: u64 = 20_000;

/// The function that starts an operation.
pub type Start = fn(Topology, &Request, &dyn Host) -> Result<AsyncOperation, Diagnostics>;

/// A simulated failure of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Stopped,
    /// The pod exists, but its ports are closed.
    Unreachable,
    /// The controller crashes, because its state does not match its blocks.
    BrokenState,
    Isolated,
    /// The controller accepts no further block.
    Stuck,
    /// The node's blocks differ from this height on.
    Forked(u64),
}

#[derive(Debug, Clone, Default)]
pub struct Node {
    pub height: u64,
    pub fault: Option<Fault>,
    /// Whether the node has lost Raft log entries that it had acknowledged to the current leader.
    pub has_lost_log: bool,
    /// The state that operations have saved about the node.
    pub state: Value,
}

#[derive(Debug)]
pub struct Network {
    pub release: &'static str,
    pub consensus: &'static str,
    pub executor: &'static str,
    /// The hash of the last transaction, and the block that will contain it.
    pub transaction: Option<(Vec<u8>, u64)>,
    /// The stack's options.
    pub options: Value,
    pub nodes: Vec<Node>,
    /// The number of nodes that belong to the local party. These nodes come first in `nodes`, and the remaining nodes belong to another
    /// party.
    pub own: usize,
    /// The node indexes of the validators. An index may refer to a node that does not exist.
    pub validators: Vec<usize>,
    pub interval: u64,
    pub emergency_brake: bool,
    pub leader: usize,
    pub now_ms: u64,
    pub last_block_ms: u64,
    /// No block is produced before this time.
    pub paused_until_ms: u64,
    /// A log of the operation steps that modified the simulated chain, such as `stop-node node1`.
    pub changes: Vec<String>,
    /// Injects one failure. With `Some(n)`, the first `n` steps that modify the chain succeed, and the next such step fails.
    pub fails_after: Option<usize>,
    pub requests: usize,
}

fn address(index: usize) -> Vec<u8> {
    vec![u8::try_from(index + 1).unwrap(); 20]
}

impl Network {
    /// Creates a healthy 6.7 Raft chain at block 100, led by node0.
    pub fn new(nodes: usize) -> Self {
        let node = Node {
            height: 100,
            ..Node::default()
        };
        Self {
            release: v6::RELEASE,
            consensus: "consensus_raft",
            executor: "executor_evm",
            transaction: None,
            options: json!({}),
            nodes: vec![node; nodes],
            own: usize::MAX,
            validators: (0..nodes).collect(),
            interval: 3,
            emergency_brake: false,
            leader: 0,
            now_ms: 1_000_000_000,
            last_block_ms: 1_000_000_000,
            paused_until_ms: 0,
            changes: Vec::new(),
            fails_after: None,
            requests: 0,
        }
    }

    /// Sets a node's simulated problem and its height.
    pub fn with(mut self, index: usize, fault: Fault, height: u64) -> Self {
        self.nodes[index].fault = Some(fault);
        self.nodes[index].height = height;
        self
    }

    /// Empties a node's volume.
    pub fn lose_volume(&mut self, index: usize) {
        self.nodes[index].height = 0;
        self.nodes[index].has_lost_log = self.is_raft() && self.validators.contains(&index);
        if index == self.leader {
            self.elect();
        }
    }

    fn is_raft(&self) -> bool {
        self.consensus == "consensus_raft"
    }

    fn elect(&mut self) {
        self.paused_until_ms = self.now_ms + ELECTION_MS;
        self.leader = (self.leader + 1) % self.nodes.len();
        for node in &mut self.nodes {
            node.has_lost_log = false;
        }
    }

    /// Advances the simulated time. A lagging node fetches ten blocks per call.
    pub fn advance(&mut self, ms: u64) {
        self.now_ms += ms;
        let voters = self
            .validators
            .iter()
            .filter_map(|index| self.nodes.get(*index));
        let working = voters.filter(|node| node.fault.is_none() && !node.has_lost_log);
        let all = self.validators.len();
        let needed = if self.is_raft() { all / 2 } else { all * 2 / 3 } + 1;
        let is_due = self.now_ms
            >= self
                .paused_until_ms
                .max(self.last_block_ms + self.interval * 1000);
        let has_block = is_due && working.count() >= needed;
        let working = self.nodes.iter().filter(|node| node.fault.is_none());
        let newest = working.map(|node| node.height).max().unwrap_or(0) + u64::from(has_block);
        if has_block {
            self.last_block_ms = self.now_ms;
        }
        let follows = |node: &&mut Node| node.fault.is_none() && !node.has_lost_log;
        for node in self.nodes.iter_mut().filter(follows) {
            node.height = newest.min(node.height + 10);
        }
    }

    /// Returns the IDs of the nodes that have a pod.
    pub fn running(&self) -> Vec<String> {
        let nodes = self.nodes.iter().enumerate();
        let running = nodes.filter(|(_, node)| node.fault != Some(Fault::Stopped));
        running
            .map(|(index, _)| format!("node/node{index}"))
            .collect()
    }

    /// Runs an operation on a subject to completion.
    pub fn run(
        &mut self,
        start: Start,
        subject: &str,
        args: &Value,
    ) -> Result<Report, Diagnostics> {
        let ids: Vec<String> = (0..self.nodes.len())
            .map(|index| format!("node/node{index}"))
            .collect();
        let mut subjects = vec![("chain", "chain")];
        subjects.extend(ids.iter().map(|id| ("node", id.as_str())));
        let mut topology = TestHost::topology(&subjects);
        for node in topology.subjects.iter_mut().skip(1).skip(self.own) {
            node.foreign = true;
        }
        self.release.clone_into(&mut topology.release);
        let services = json!([{"role": "consensus", "plugin": self.consensus}, {"role": "executor", "plugin": self.executor}]);
        topology.extra = json!({"services": services, "options": self.options}).to_string();
        let mut host = TestHost::new();
        for (index, id) in ids.iter().enumerate() {
            let address = hex(&address(index));
            let consensus = json!({"grpcPort": 1, "config": {}, "validatorAddress": address});
            host = host
                .fact(id, "consensus", &consensus)
                .fact(
                    id,
                    "kms",
                    &json!({"address": format!("0x{address}"), "keyId": 1}),
                )
                .state(id, &self.nodes[index].state);
        }
        let request = Request {
            now_ms: self.now_ms,
            ..fixture::request("", subject, "", args)
        };
        let mut operation = start(topology, &request, &host)?;
        let mut outcomes = Vec::new();
        loop {
            outcomes = match operation.next(outcomes) {
                Turn::Done(report) => return Ok(report),
                Turn::Failed(faults) => return Err(faults),
                Turn::Steps(steps) => steps.iter().map(|step| self.outcome(step)).collect(),
            };
        }
    }

    fn outcome(&mut self, step: &Step) -> Outcome {
        let response = self.carry_out(step).map(|body| Response {
            code: if matches!(step.act, Act::Http(_)) {
                200
            } else {
                0
            },
            body,
            more: "{}".to_owned(),
        });
        Outcome {
            at_ms: self.now_ms,
            answer: response.ok_or(Failure {
                kind: "refused".to_owned(),
                message: "connection refused".to_owned(),
            }),
        }
    }

    fn carry_out(&mut self, step: &Step) -> Option<Vec<u8>> {
        if let Act::Sleep(ms) = step.act {
            self.advance(ms.into());
            return Some(Vec::new());
        }
        let index: usize = step.on.strip_prefix("node/node").unwrap().parse().unwrap();
        match &step.act {
            Act::Http(http) if !http.h2 => {
                return Some(self.syncthing(index, &http.path)?.to_string().into());
            }
            Act::Http(http) => {
                self.requests += 1;
                let message = self.answer(index, &http.path, &http.body[5..])?;
                let length = u32::try_from(message.len()).unwrap().to_be_bytes();
                return Some([&[0][..], &length, &message].concat());
            }
            Act::Logs(_) if self.nodes[index].has_lost_log => {
                let line = "Thread tokio-runtime-worker panicked at to_commit 107 is out of range [last_index 5]";
                return Some(line.into());
            }
            Act::Logs(_) => {}
            Act::Remember(state) => self.nodes[index].state = serde_json::from_str(state).unwrap(),
            Act::Exec(exec) if exec.command[2].contains("invalid block") => {
                (self.nodes[index].fault == Some(Fault::BrokenState)).then_some(())?;
            }
            Act::Exec(exec) if exec.command[2].contains("conf_state") => {
                self.change("reset-raft", index)?;
            }
            Act::Exec(_) => self.change("terminate", index)?,
            Act::Other((kind, _)) => self.change(kind, index)?,
            other => panic!("{other:?}"),
        }
        Some(Vec::new())
    }

    /// Simulates the response of the Syncthing 1.19.2 REST API to a request for `path`. The simulator uses each node's index as its device
    /// ID.
    fn syncthing(&self, index: usize, path: &str) -> Option<Value> {
        let runs = |index: usize| {
            !matches!(
                self.nodes[index].fault,
                Some(Fault::Stopped | Fault::Unreachable)
            )
        };
        runs(index).then_some(())?;
        let (indices, newest) = (
            0..self.nodes.len(),
            self.nodes.iter().map(|node| node.height).max()?,
        );
        Some(match path.rsplit_once('=').unwrap_or((path, "")) {
            ("/rest/config/devices", _) => indices
                .map(|index| json!({"deviceID": index.to_string(), "name": format!("node{index}")}))
                .collect(),
            ("/rest/system/connections", _) => {
                let entries =
                    indices.map(|index| (index.to_string(), json!({"connected": runs(index)})));
                json!({"connections": entries.collect::<Value>()})
            }
            ("/rest/db/completion?folder=blocks&device", device) => {
                let height = self.nodes[device.parse::<usize>().ok()?].height;
                json!({"globalItems": newest + 1, "needItems": newest - height})
            }
            (_, file) => (file.parse::<u64>().ok()? <= newest).then(|| json!({}))?,
        })
    }

    fn change(&mut self, kind: &str, index: usize) -> Option<()> {
        let done = self.changes.len();
        if self.fails_after.take_if(|count| *count == done).is_some() {
            return None;
        }
        self.changes.push(format!("{kind} node{index}"));
        match kind {
            STOP_NODE => self.nodes[index].fault = Some(Fault::Stopped),
            START_NODE => self.nodes[index].fault = None,
            DISCARD_DATA => {
                self.nodes[index].fault = Some(Fault::Stopped);
                self.lose_volume(index);
            }
            _ if index == self.leader => self.elect(),
            _ => {}
        }
        Some(())
    }

    fn answer(&mut self, index: usize, method: &str, request: &[u8]) -> Option<Vec<u8>> {
        let node = &self.nodes[index];
        let height = BlockNumber::decode(request)
            .unwrap_or_default()
            .block_number;
        if matches!(
            node.fault,
            Some(Fault::Stopped | Fault::Unreachable | Fault::BrokenState)
        ) || height > node.height
        {
            return None;
        }
        let message = match method {
            rpc::GET_BLOCK_NUMBER => BlockNumber {
                block_number: node.height,
            }
            .encode_to_vec(),
            rpc::SEND_RAW_TRANSACTION => {
                let hash = RawTransaction::decode(request)
                    .ok()?
                    .normal_tx?
                    .transaction_hash;
                self.transaction = Some((hash.clone(), node.height + 1));
                Hash { hash }.encode_to_vec()
            }
            rpc::GET_TRANSACTION_BLOCK => {
                let (hash, block_number) = self.transaction.clone()?;
                let is_committed =
                    Hash { hash }.encode_to_vec() == request && block_number <= node.height;
                is_committed
                    .then_some(BlockNumber { block_number })?
                    .encode_to_vec()
            }
            rpc::GET_BLOCK_HASH => {
                let is_forked = matches!(node.fault, Some(Fault::Forked(from)) if height >= from);
                let hash = format!("{height} {is_forked}").into_bytes();
                Hash { hash }.encode_to_vec()
            }
            rpc::GET_BLOCK => {
                let header = Some(BlockHeader {
                    timestamp: self.last_block_ms,
                    proposer: address(self.leader),
                    ..BlockHeader::default()
                });
                CompactBlock { header, body: None }.encode_to_vec()
            }
            rpc::GET_SYSTEM_CONFIG => {
                let config = SystemConfig {
                    block_interval: self.interval,
                    validators: self.validators.iter().copied().map(address).collect(),
                    emergency_brake: self.emergency_brake,
                    ..SystemConfig::default()
                };
                config.encode_to_vec()
            }
            rpc::GET_NETWORK_STATUS => {
                let is_isolated = node.fault == Some(Fault::Isolated);
                let others = if is_isolated {
                    0
                } else {
                    self.running().len() - 1
                };
                let itself = u64::from(self.release == v6::RELEASE);
                let peer_count = others as u64 + itself;
                NetworkStatusResponse { peer_count }.encode_to_vec()
            }
            other => panic!("{other}"),
        };
        Some(message)
    }
}
