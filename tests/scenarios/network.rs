//! The consensus of a simulated chain, and the answers of Besu, GoQuorum, CITA-Cloud and `CometBFT` nodes.

use std::collections::{BTreeMap, BTreeSet};

use cita_cloud_formats::protobuf::{
    BlockHeader, BlockNumber, CompactBlock, Hash, Message as _, NetworkStatusResponse, SystemConfig,
};
use quorum_rehearsal::cluster::Cluster;
use quorum_rehearsal::ledger::Ledger;
use quorum_rehearsal::voters::Voters;
use serde_json::{Value, json};

use super::besu::Besu;
use super::chains::{Chain, Stack};
use super::snapshot::{Snapshot, entries, name_in, text};
use crate::fabric::front::now_ms;

/// Returns the party that owns a node. The node's name must be in the format of [`Chain::member`].
pub fn party_of(node: &str) -> &str {
    node.split_once('/').map_or("alpha", |(party, _)| party)
}

/// The nodes of all parties, named by [`Chain::member`].
pub struct Network {
    chain: &'static Chain,
    /// The address or public key that identifies each node in the consensus protocol.
    pub identities: BTreeMap<String, String>,
    /// The nodes whose processes are running and working.
    pub running: BTreeSet<String>,
    /// The GoQuorum Raft members that lost their logs. The value is the cluster's highest Raft ID at the time of the loss.
    lost_logs: BTreeMap<String, u16>,
    /// The public key with which each EVM node connects.
    node_keys: BTreeMap<String, String>,
    /// The wrong public keys that some nodes report.
    pub wrong_keys: BTreeMap<String, String>,
    /// The text of the bundles that each party has received.
    pub bundles: BTreeMap<&'static str, String>,
    /// The new host of each party that has moved. Bundles that were exported before the move contain an unreachable address.
    pub hosts: BTreeMap<&'static str, String>,
    /// The party that is disconnected from the other parties.
    pub cut: Option<String>,
    /// The nodes that were still running when the network lost its quorum. The scenario reads and clears the value after each step.
    pub quorum_loss: Option<BTreeSet<String>>,
    had_quorum: bool,
    /// The nodes that were restored from an old backup, and have not fetched the later blocks.
    pub behind: BTreeSet<String>,
    /// Whether the nodes that were restored from an old backup (`behind`) have formed a quorum among themselves. They could then replace
    /// blocks that another party has.
    pub has_forked: bool,
    pub ledger: Ledger,
    /// The nodes that run without any connection to other nodes. A node stays isolated until its pod is replaced.
    pub isolated: BTreeSet<String>,
    /// The nodes that lag far behind the other nodes. A node keeps lagging until its pod is replaced.
    pub held_back: BTreeSet<String>,
    /// The Besu container with which each node last started, by node name.
    pub besu: BTreeMap<String, Besu>,
    /// Whether blocks carry no votes, so that a proposal stays pending.
    pub ignores_votes: bool,
    pub voters: Voters,
    raft: Cluster,
}

impl Network {
    pub fn new(chain: &'static Chain) -> Self {
        Self {
            chain,
            identities: BTreeMap::new(),
            running: BTreeSet::new(),
            lost_logs: BTreeMap::new(),
            node_keys: BTreeMap::new(),
            wrong_keys: BTreeMap::new(),
            bundles: BTreeMap::new(),
            hosts: BTreeMap::new(),
            cut: None,
            quorum_loss: None,
            had_quorum: false,
            behind: BTreeSet::new(),
            has_forked: false,
            ledger: Ledger::default(),
            isolated: BTreeSet::new(),
            held_back: BTreeSet::new(),
            besu: BTreeMap::new(),
            ignores_votes: false,
            voters: Voters::default(),
            raft: Cluster::default(),
        }
    }

    /// Reads the address or public key of each new node from the snapshot. Also rereads it for the node that is starting (`starting`). On
    /// the first call, the nodes become the genesis validators.
    pub fn learn(&mut self, party: &Chain, snapshot: &Snapshot, starting: &str) {
        let (facts, is_genesis) = (&snapshot.facts, self.identities.is_empty());
        for (id, facts) in
            entries(facts).filter(|(id, _)| snapshot.head["subjects"][id].is_object())
        {
            let node = party.member(name_in(id));
            if name_in(id) != starting && self.identities.contains_key(&node) {
                continue;
            }
            self.node_keys
                .insert(node.clone(), text(&facts["client"]["nodeId"]).to_owned());
            let identity = match self.chain.stack {
                Stack::Qbft => facts["client"]["nodeAddress"].as_str(),
                Stack::Raft => facts["client"]["nodeId"].as_str(),
                Stack::Cita => facts["consensus"]["validatorAddress"].as_str(),
                Stack::Template => facts["stack"]["validatorKey"].as_str(),
                Stack::Fabric(_) => id.strip_prefix("orderer/"),
            };
            self.identities
                .extend(identity.map(|identity| (node, identity.to_lowercase())));
        }
        if is_genesis {
            self.voters.members = self.identities.values().cloned().collect();
            self.raft = Cluster::of(self.identities.values().cloned());
            self.ledger.genesis_hash = text(&facts["chain"]["client"]["genesisHash"]).into();
        }
    }

    /// Returns whether two nodes can connect. Nodes of different parties must meet two conditions. One node must dial the other node's
    /// current address. And each party must know the public key of the other party's node.
    fn can_connect(&self, one: &str, other: &str) -> bool {
        let has = |node: &str, text: &str| {
            let bundles = self.bundles.get(party_of(node));
            bundles.is_some_and(|bundles| bundles.contains(text))
        };
        let accepts = |node: &str, peer: &str| has(node, &self.node_keys[peer]);
        let dials = |node: &str, peer: &str| {
            let host = self.hosts.get(party_of(peer));
            host.is_none_or(|host| has(node, &format!("\"{host}:")))
        };
        let is_cut = [one, other]
            .map(|node| Some(party_of(node)))
            .contains(&self.cut.as_deref());
        let is_known = party_of(one) == party_of(other)
            || (accepts(one, other)
                && accepts(other, one)
                && (dials(one, other) || dials(other, one))
                && !is_cut);
        is_known && !self.isolated.contains(one) && !self.isolated.contains(other)
    }

    fn peers(&self, node: &str) -> Vec<&String> {
        let others = self
            .identities
            .keys()
            .filter(|other| *other != node && self.running.contains(*other));
        others
            .filter(|other| self.can_connect(node, other))
            .collect()
    }

    /// Returns whether every voter runs.
    pub fn is_complete(&self) -> bool {
        self.running_voters().len() == self.voters.members.len()
    }

    fn running_voters(&self) -> Vec<(String, String)> {
        let nodes = self.identities.clone().into_iter();
        let voters: Vec<_> = nodes
            .filter(|(node, identity)| {
                self.running.contains(node)
                    && self.voters.members.contains(identity)
                    && !self.ledger.isolated.contains(node)
                    && !self.isolated.contains(node)
                    && !self.held_back.contains(node)
            })
            .collect();
        let groups = (0..3).map(|group| {
            let mut members = voters.clone();
            members.retain(|(node, _)| self.besu.get(node).is_none_or(|besu| besu.groups()[group]));
            members
        });
        groups.max_by_key(Vec::len).unwrap()
    }

    fn needed(&self) -> usize {
        let voters = self.voters.members.len();
        if self.chain.is_bft() {
            (2 * voters).div_ceil(3).max(1)
        } else {
            voters / 2 + 1
        }
    }

    /// Returns whether blocks can be produced without the node `absent`.
    pub fn has_quorum_without(&self, absent: &str) -> bool {
        let voters = self.running_voters();
        voters.iter().filter(|(node, _)| node != absent).count() >= self.needed()
    }

    /// Returns whether the set of validators contains a public key that no longer belongs to any node.
    pub fn has_orphaned_vote(&self) -> bool {
        self.voters
            .members
            .iter()
            .any(|voter| self.identities.values().all(|own| own != voter))
    }

    pub fn has_quorum(&self) -> bool {
        self.has_quorum_without("")
    }

    /// Produces a block and applies votes, if the network has a quorum.
    pub fn advance(&mut self) {
        self.isolated.retain(|node| self.running.contains(node));
        for node in &self.held_back - &self.running {
            self.held_back.remove(&node);
            self.ledger.stuck.remove(&node);
        }
        if self.chain.is_shared() && self.chain.stack == Stack::Qbft {
            self.exchange_blocks();
        }
        if self.had_quorum && !self.has_quorum() {
            self.quorum_loss = Some(self.running.clone());
        }
        self.had_quorum = self.has_quorum();
        if !self.had_quorum {
            return;
        }
        self.has_forked |= self
            .running_voters()
            .iter()
            .all(|(node, _)| self.behind.contains(node));
        self.ledger.try_block(now_ms(), &self.running_voters(), 0);
        if !self.ignores_votes {
            self.voters.block(&self.identities);
        }
        if self.chain.stack == Stack::Raft {
            self.raft.apply_proposals();
            self.raft.elected = self.raft.number(&self.running_voters()[0].1);
            let members = self.raft.members.values();
            self.voters.members = members.map(|member| member.node_id.clone()).collect();
        }
    }

    /// Lets nodes that were restored from a backup fetch the missing blocks from connected nodes. Fabric orderers cannot do that.
    fn exchange_blocks(&mut self) {
        // Only the largest group of connected nodes can have a quorum.
        let group = |node: &String| {
            let near = self.peers(node).into_iter();
            let all = near.flat_map(|peer| self.peers(peer).into_iter().chain([peer]));
            all.cloned().collect::<BTreeSet<_>>()
        };
        let largest = self.running.iter().map(group).max_by_key(BTreeSet::len);
        self.ledger.isolated = &self.running - &largest.unwrap_or_default();
        for node in &self.behind & &self.running {
            if self
                .peers(&node)
                .into_iter()
                .any(|peer| !self.behind.contains(peer))
            {
                self.behind.remove(&node);
                self.ledger.stuck.remove(&node);
            }
        }
    }

    /// Freezes a running node at its current block, while the other nodes advance by two million blocks.
    pub fn hold_back(&mut self, node: &str) {
        self.held_back.insert(node.to_owned());
        self.ledger
            .stuck
            .insert(node.to_owned(), self.ledger.height);
        self.ledger.height += 2_000_000;
    }

    /// Returns the nodes that are running but do not participate in consensus.
    pub fn broken(&self) -> BTreeSet<String> {
        &self.isolated | &self.held_back
    }

    /// Returns how many more voters may fail.
    pub fn spare_voters(&self) -> usize {
        self.running_voters().len().saturating_sub(self.needed())
    }

    pub fn lose_volume(&mut self, node: &str) {
        if self.chain.stack == Stack::Raft {
            self.lost_logs.insert(node.to_owned(), self.raft.highest);
        }
    }

    /// Returns whether a node crashes at startup. Besu crashes if it rejects its arguments. A Raft member that lost its log crashes until
    /// its pod has a new Raft ID.
    pub fn crashes(&self, node: &str, pod: &Value) -> bool {
        if let Some(besu) = Besu::of(pod) {
            return !besu.starts();
        }
        self.lost_logs.get(node).is_some_and(|highest| {
            let containers = pod["spec"]["containers"].to_string();
            let (_, rest) = containers
                .split_once("--raftjoinexisting")
                .unwrap_or_default();
            let mut numbers = rest.split(|c: char| !c.is_ascii_digit());
            numbers.find_map(|digits| digits.parse().ok()) <= Some(*highest)
        })
    }

    /// Returns the response of a node to a request, or `None` if the node is down.
    pub fn answer(&mut self, node: &str, path: &str, body: &[u8]) -> Option<Vec<u8>> {
        self.running.get(node)?;
        if self.chain.stack == Stack::Cita {
            let message = self.grpc(node, name_in(path), &body[5..])?;
            let length = u32::try_from(message.len()).unwrap().to_be_bytes();
            return Some([&[0][..], &length, &message].concat());
        }
        if self.chain.stack == Stack::Template {
            return Some(
                json!({"result": self.cometbft(node, path)})
                    .to_string()
                    .into(),
            );
        }
        let mut reply =
            |call: &Value| match self.json_rpc(node, text(&call["method"]), &call["params"]) {
                Ok(result) => json!({"id": call["id"], "result": result}),
                Err(message) => {
                    json!({"id": call["id"], "error": {"code": -32000, "message": message}})
                }
            };
        let response = match serde_json::from_slice(body).ok()? {
            Value::Array(calls) => calls.iter().map(reply).collect(),
            call => reply(&call),
        };
        Some(response.to_string().into())
    }

    fn json_rpc(&mut self, node: &str, method: &str, params: &Value) -> Result<Value, String> {
        let down = self.identities.iter().filter(|(other, _)| {
            let is_cut =
                *other != node && (self.isolated.contains(*other) || self.isolated.contains(node));
            is_cut || !self.running.contains(*other)
        });
        self.raft.inactive = down.map(|(_, key)| key.clone()).collect();
        if let Some(answer) = self.raft.answer(&self.identities[node], method, params) {
            return answer;
        }
        if let Some(answer) = self.ledger.pool.answer(method, params) {
            return answer;
        }
        let client_name = |node: &str| json!(self.besu.get(node).map(Besu::client_name));
        if method == "web3_clientVersion" {
            return Ok(client_name(node));
        }
        if method == "admin_nodeInfo" {
            let key = self.wrong_keys.get(node).or(self.node_keys.get(node));
            return Ok(
                json!({"enode": key.map(|key| format!("enode://{key}@192.0.2.1:30303")), "name": client_name(node)}),
            );
        }
        if method == "admin_peers" {
            let entry = |peer: &String| {
                let enode = format!("enode://{}@192.0.2.1:30303", self.node_keys[peer]);
                let mut entry = self.ledger.peer(peer, &enode);
                entry["name"] = client_name(peer);
                entry
            };
            return Ok(self.peers(node).into_iter().map(entry).collect());
        }
        let peers = self.peers(node).len();
        let answer = self.voters.answer(node, method, params);
        let answer = answer.or_else(|| self.ledger.answer(node, peers, method, params));
        answer.ok_or_else(|| format!("the method {method} does not exist"))
    }

    fn cometbft(&self, node: &str, path: &str) -> Value {
        let height = self.ledger.stuck.get(node).unwrap_or(&self.ledger.height);
        let peer = |name| json!({"node_info": {"id": name}});
        match path {
            "/status" => {
                json!({"sync_info": {"latest_block_height": height, "catching_up": false}})
            }
            "/net_info" => {
                json!({"peers": self.peers(node).into_iter().map(peer).collect::<Value>()})
            }
            "/tx" if self.has_quorum() => json!({"height": height}),
            _ => json!({"hash": "AB"}),
        }
    }

    fn grpc(&self, node: &str, method: &str, request: &[u8]) -> Option<Vec<u8>> {
        let address = |digits: &String| hex::decode(digits).unwrap();
        let block_number = self
            .ledger
            .stuck
            .get(node)
            .copied()
            .unwrap_or(self.ledger.height);
        // Add 1, because the peer count in CITA-Cloud's network status includes the node itself.
        let peer_count = self.peers(node).len() as u64 + 1;
        Some(match method {
            "GetBlockNumber" => BlockNumber { block_number }.encode_to_vec(),
            "SendRawTransaction" => Hash::default().encode_to_vec(),
            "GetTransactionBlockNumber" if self.has_quorum() => {
                BlockNumber { block_number }.encode_to_vec()
            }
            "GetNetworkStatus" => NetworkStatusResponse { peer_count }.encode_to_vec(),
            "GetBlockHash" => Hash {
                hash: [b"block", request].concat(),
            }
            .encode_to_vec(),
            "GetBlockByNumber" => {
                let header = Some(BlockHeader {
                    timestamp: self.ledger.time_ms,
                    proposer: address(&self.running_voters().first()?.1),
                    ..BlockHeader::default()
                });
                CompactBlock { header, body: None }.encode_to_vec()
            }
            "GetSystemConfig" => SystemConfig {
                block_interval: 3,
                validators: self.voters.members.iter().map(address).collect(),
                ..SystemConfig::default()
            }
            .encode_to_vec(),
            _ => return None,
        })
    }
}
