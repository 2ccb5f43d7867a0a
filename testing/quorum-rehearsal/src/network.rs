//! Simulates a Quorum network: the nodes' JSON-RPC and console responses, and the state that operations save.
#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    reason = "a chain that cannot be created must fail the test"
)]

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::repair::{DISCARD_DATA, START_NODE, STOP_NODE};
use chain_rehearsal::driver::Responder;
use chain_rehearsal::{Chain, Definition, Endpoint, Exec, Failure, Http, Response, done, failure};
use quorum_formats::extra_data::bft::{Bft, Dialect, Vote};
use quorum_formats::genesis::ISTANBUL_MIX_HASH;
use quorum_formats::transaction::Signed;
use quorum_service::facts::ClientFacts;
use quorum_service::member::genesis_fields;
use quorum_service::{CHAIN, CLIENT, PRIVACY, STACK, fixture};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::ledger::Ledger;
use crate::store::{AskedNode, Store};
use crate::voters::Voters;

/// The duration of a request.
const REQUEST_MS: u64 = 10;

/// A simulated Quorum network.
#[derive(Debug, Clone)]
pub struct Network {
    /// The chain, as the host has stored it.
    pub chain: Chain,
    clients: BTreeMap<String, ClientFacts>,
    /// The address with which each node votes.
    voting: BTreeMap<String, String>,
    /// The node IDs, by the public key of each node's privacy manager.
    keys: BTreeMap<String, String>,
    /// The validators or signers.
    pub voters: Voters,
    /// The members of the Raft cluster.
    pub cluster: Cluster,
    /// Contracts and transactions.
    pub store: Store,
    /// The state that operations saved, by subject.
    pub remembered: BTreeMap<String, Value>,
    /// A copy of the operations' saved state, taken when the chain's Kubernetes objects were last rendered.
    pub rendered: BTreeMap<String, Value>,
    /// The nodes that do not respond.
    pub silent: BTreeSet<String>,
    /// The nodes of other parties that participate in consensus, but have no direct connection to this party's nodes.
    pub indirect: BTreeSet<String>,
    /// The log text that every simulated node returns.
    pub log: String,
    /// The blocks.
    pub ledger: Ledger,
    /// The nodes whose processes were terminated, in order.
    pub restarts: Vec<String>,
    /// Maps a node to a transaction that the node must discard. When the node next starts, its start script removes that transaction from
    /// the saved transaction pool.
    drop_files: BTreeMap<String, String>,
    /// The nodes that have restarted and dropped the transaction in `drop_files`. They receive it again from any running node that has
    /// not dropped it.
    dropped: BTreeSet<String>,
    /// The Raft members that lost their logs, each with its Raft ID at that time. A member crashes for as long as it uses that ID.
    lost_logs: BTreeMap<String, u16>,
    /// The rule for how many validators a block needs, such as a majority or two thirds.
    needed: Needed,
    /// If the chain joins an existing network, the addresses of that network's running validators.
    pub external: BTreeSet<String>,
    /// The simulated Unix time in milliseconds.
    pub now_ms: u64,
}

/// Returns the `nodes` entries of a spec, using the public test keys with these indexes.
fn node_entries(keys: impl Iterator<Item = u32>) -> Value {
    let entry = |key| json!({"services": {CLIENT: {"options": {"nodeKey": fixture::key(key).key_file().trim()}}}});
    keys.map(entry).collect()
}

impl Network {
    /// Creates a GoQuorum chain. `nodes` is the total number of nodes, and `founders` is the number of nodes that existed at genesis.
    fn new(nodes: u32, founders: u32, consensus: &Value, privacy: &str) -> Self {
        let services = json!({CLIENT: {"plugin": "goquorum"}, "consensus": consensus, PRIVACY: {"plugin": privacy}});
        let definition = Definition {
            namespace: "ns",
            spec: json!({"stack": STACK, "nodes": node_entries(0..founders), "services": services}),
            now_ms: fixture::BORN,
            seed: 1,
        };
        Self::of(definition, nodes, founders)
    }

    /// Creates a Besu chain of `nodes` QBFT validators.
    pub fn besu(nodes: u32) -> Self {
        let services = json!({"consensus": {"plugin": "qbft", "options": {"blockPeriod": 1}}});
        let definition = Definition {
            namespace: "ns",
            spec: json!({"stack": "evm", "nodes": node_entries(0..nodes), "services": services}),
            now_ms: fixture::BORN,
            seed: 1,
        };
        let mut network = Self::of(definition, nodes, nodes).with_voters("qbft", nodes);
        network.ledger.pool.is_besu = true;
        network
    }

    /// Creates a QBFT chain that joins an existing network with the given validators. The chain's own nodes do not vote.
    pub fn joining(nodes: u32, validators: &[&str]) -> Self {
        let addresses = validators.iter().filter_map(|text| text.parse().ok());
        let extra_data = Bft::genesis(Dialect::Qbft, addresses.collect()).encode();
        let fields = genesis_fields(1, &ISTANBUL_MIX_HASH, &extra_data);
        let genesis = json!({
            "config": {"chainId": 7, "isQuorum": true, "qbft": {"blockperiodseconds": 5, "ceil2Nby3Block": 0}},
            "difficulty": fields.difficulty, "mixHash": fields.mix_hash, "extraData": fields.extra_data,
            "gasLimit": "0xe0000000", "alloc": {},
        });
        let bootnode = format!("enode://{}@192.0.2.1:30303", fixture::key(8).id());
        let options = json!({"genesis": format!("{genesis:#}"), "bootnodes": [bootnode]});
        let services = json!({CLIENT: {"plugin": "goquorum", "options": options}, "consensus": {"plugin": "qbft"}});
        let definition = Definition {
            namespace: "ns",
            spec: json!({"stack": STACK, "nodes": node_entries(0..nodes), "services": services}),
            now_ms: fixture::BORN,
            seed: 1,
        };
        let mut network = Self::of(definition, nodes, nodes).with_voters("qbft", 0);
        network.external = validators.iter().map(|&text| text.to_owned()).collect();
        network.voters.members.clone_from(&network.external);
        network
    }

    fn of(definition: Definition, nodes: u32, founders: u32) -> Self {
        let mut chain = Chain::new(definition).expect("the spec is valid");
        if nodes > founders {
            add_nodes(&mut chain, 0..nodes);
        }
        let text = |subject: &str, role, name| {
            Some(chain.facts(subject, role)?.get(name)?.as_str()?.to_owned())
        };
        let ids = || chain.of_kind("node").map(|node| node.id.clone());
        let client = |id: &str| serde_json::from_value(chain.facts(id, CLIENT)?.clone()).ok();
        let mut ledger = Ledger::default();
        (ledger.height, ledger.time_ms) = (5, fixture::BORN);
        ledger.gas_limit = quorum_service::gas_limit::DEFAULT;
        ledger.genesis_hash = text(CHAIN, CLIENT, "genesisHash").unwrap_or_default();
        Self {
            clients: ids()
                .filter_map(|id| Some((id.clone(), client(&id)?)))
                .collect(),
            voting: BTreeMap::new(),
            keys: ids()
                .filter_map(|id| Some((text(&id, PRIVACY, "publicKey")?, id)))
                .collect(),
            voters: Voters::default(),
            cluster: Cluster::default(),
            store: Store::default(),
            remembered: BTreeMap::new(),
            rendered: BTreeMap::new(),
            silent: BTreeSet::new(),
            indirect: BTreeSet::new(),
            log: String::new(),
            ledger,
            restarts: Vec::new(),
            drop_files: BTreeMap::new(),
            dropped: BTreeSet::new(),
            lost_logs: BTreeMap::new(),
            needed: Needed::Majority,
            external: BTreeSet::new(),
            now_ms: chain.now_ms,
            chain,
        }
    }

    /// Creates an `istanbul`, `qbft` or `clique` chain. `voters` is the number of nodes that vote, counted from the first node.
    pub fn voting(kind: &str, nodes: u32, voters: u32) -> Self {
        let consensus = json!({"plugin": kind, "options": {"blockPeriod": 1}});
        Self::new(nodes, voters, &consensus, "none").with_voters(kind, voters)
    }

    /// Creates a QBFT chain with a privacy manager for each validator.
    pub fn private(nodes: u32) -> Self {
        let consensus = json!({"plugin": "qbft", "options": {"blockPeriod": 1}});
        Self::new(nodes, nodes, &consensus, "tessera").with_voters("qbft", nodes)
    }

    /// Creates a QBFT chain with a long interval between empty blocks.
    pub fn with_empty_block_period(nodes: u32, seconds: u64) -> Self {
        let consensus =
            json!({"plugin": "qbft", "options": {"blockPeriod": 1, "emptyBlockPeriod": seconds}});
        let mut network = Self::new(nodes, nodes, &consensus, "none").with_voters("qbft", nodes);
        network.ledger.on_demand = true;
        network
    }

    /// Creates a Raft chain. `late` is the number of nodes at the end of the list that have not joined the Raft cluster yet.
    pub fn raft(nodes: u32, late: u32) -> Self {
        let mut network = Self::new(nodes, nodes - late, &json!({"plugin": "raft"}), "none");
        network.ledger.on_demand = true;
        let founders = (0..nodes - late).map(|index| fixture::client(index).node_id);
        network.cluster = Cluster::of(founders);
        network
    }

    fn with_voters(mut self, kind: &str, voters: u32) -> Self {
        if kind != "clique" {
            self.needed = Needed::TwoThirds;
        }
        for (id, client) in &self.clients {
            let account = client.account_address.as_ref().filter(|_| kind == "clique");
            let address = account.unwrap_or(&client.node_address);
            self.voting.insert(id.clone(), address.to_lowercase());
        }
        let addresses = self.voting.values().cloned();
        self.voters.members = addresses.take(voters as usize).collect();
        self
    }

    /// Empties the volume of a node. A Raft member then crashes until it is started with another Raft ID.
    pub fn lose_volume(&mut self, id: &str) {
        self.ledger.forked.remove(id);
        let client = self.clients.get(id);
        if let Some(number) = client.and_then(|client| self.cluster.number(&client.node_id)) {
            self.lost_logs.insert(id.to_owned(), number);
        }
    }

    /// Returns whether the process of a node is running.
    pub fn is_up(&self, id: &str) -> bool {
        let started_with = self.rendered.get(id).and_then(|state| state.get("number"));
        let crashes = self
            .lost_logs
            .get(id)
            .is_some_and(|lost| started_with.is_none_or(|number| number == lost));
        self.clients.contains_key(id) && !self.silent.contains(id) && !crashes
    }

    /// Adds another party's node, which uses public test key 8 and is reachable at `host`.
    #[must_use]
    pub fn with_foreign_node(mut self, name: &str, host: &str) -> Self {
        add_nodes(&mut self.chain, (0..).take(self.clients.len()).chain([8]));
        let node = self
            .chain
            .topology
            .subjects
            .last_mut()
            .expect("a node was added");
        (node.name, node.foreign) = (name.to_owned(), true);
        let endpoint = |(port, number): (&str, u16)| Endpoint {
            port: port.to_owned(),
            service: String::new(),
            number: 0,
            outside: Some(format!("{host}:{number}")),
        };
        node.endpoints = [("p2p", 31001), ("raft", 31002)].map(endpoint).into();
        self
    }

    /// Adds a party with running BFT validators, which use the public test keys with these indexes.
    #[must_use]
    pub fn with_party(mut self, party: &str, keys: &[u32]) -> Self {
        let subjects = keys.iter().enumerate().map(|(index, key)| {
            let (id, client) = (format!("node/{party}/node{index}"), fixture::client(*key));
            self.voters.members.insert(client.node_address.to_lowercase());
            self.voting.insert(id.clone(), client.node_address.to_lowercase());
            self.clients.insert(id, client.clone());
            json!({
                "id": format!("node/node{index}"), "kind": "node", "name": format!("node{index}"), "parent": CHAIN, "ordinal": index,
                "endpoints": [{"port": "p2p", "address": format!("192.0.2.{key}:30303")}], "facts": {CLIENT: client},
            })
        });
        let subjects: Value = subjects.collect();
        self.chain
            .join(party, &subjects)
            .expect("the bundle is valid");
        self
    }

    /// Advances the simulated time. At most once per second, a block is produced if enough voters are active, and proposals take
    /// effect.
    pub fn sleep(&mut self, ms: u32) {
        self.dropped.clear();
        let second = self.now_ms / 1000;
        self.now_ms += u64::from(ms);
        if ms > 0 && self.now_ms / 1000 == second {
            return;
        }
        let voters = self
            .voting
            .iter()
            .filter(|(id, address)| self.is_up(id) && self.voters.members.contains(*address));
        let running: Vec<(String, String)> = voters
            .chain(self.external.iter().zip(&self.external))
            .map(|(id, address)| (id.clone(), address.clone()))
            .collect();
        let needed = self.needed.of(self.voters.members.len());
        if self.ledger.try_block(self.now_ms, &running, needed) {
            self.record_vote();
            self.voters.block(&self.voting);
        }
        self.cluster.apply_proposals();
        self.store.block();
    }

    /// Returns the pending votes. Each entry has the voter, the address that the vote is about, and `true` to add that address or `false`
    /// to remove it.
    fn ballots(&self) -> impl Iterator<Item = (&String, &String, bool)> {
        self.voting.iter().flat_map(|(id, voter)| {
            let proposals = self.voters.pending.get(id).into_iter().flatten();
            proposals.map(move |(address, add)| (voter, address, *add))
        })
    }

    /// If the proposer of the newest block has a pending vote, records the vote in that block.
    fn record_vote(&mut self) {
        let proposer = self.ledger.proposers.get(&self.ledger.height);
        let ballot = self.ballots().find(|(voter, ..)| Some(*voter) == proposer);
        let vote = ballot.and_then(|(_, address, add)| {
            Some(Vote {
                validator: address.parse().ok()?,
                add,
            })
        });
        if vote.is_some() {
            let extra = Bft {
                vote,
                ..Bft::genesis(Dialect::Qbft, Vec::new())
            };
            self.ledger.extra_data.insert(
                self.ledger.height,
                format!("0x{}", hex::encode(extra.encode())),
            );
        }
    }

    /// Restarts the client of a node.
    fn restart(&mut self, on: &str) {
        self.restarts.push(on.to_owned());
        self.ledger.backed_off.remove(on);
        let Some(entry) = self.drop_files.remove(on) else {
            return;
        };
        self.dropped.insert(on.to_owned());
        if self
            .clients
            .keys()
            .all(|id| self.dropped.contains(id) || !self.is_up(id))
        {
            let matches = |raw: Signed| [raw.dump_entry(), raw.journal_entry()].contains(&entry);
            self.ledger
                .pool
                .transactions
                .retain(|tx| !Signed::from_hex(&tx.hash).is_some_and(matches));
        }
    }

    fn answer(&mut self, on: &str, method: &str, params: &Value) -> Result<Value, String> {
        if let Some(answer) = self.voters.answer(on, method, params) {
            return Ok(answer);
        }
        let client = self.clients.get(on).cloned().ok_or("no such node")?;
        if let Some(answer) = self.cluster.answer(&client.node_id, method, params) {
            return answer;
        }
        let all = self.clients.keys().cloned().collect();
        let account = client.account_address.unwrap_or_default().to_lowercase();
        let asked = AskedNode {
            id: on,
            account: &account,
            keys: &self.keys,
            all: &all,
        };
        if !self.ledger.pool.knows(params)
            && let Some(answer) = self.store.answer(asked, method, params)
        {
            return answer;
        }
        if let Some(answer) = self.ledger.pool.answer(method, params) {
            return answer;
        }
        let peers = self
            .clients
            .iter()
            .filter(|(id, _)| *id != on && self.is_up(id));
        let count = peers.clone().count() + self.external.len();
        if let Some(answer) = self.ledger.answer(on, count, method, params) {
            return Ok(answer);
        }
        match method {
            "admin_peers" => Ok(peers
                .filter(|(id, _)| !self.indirect.contains(*id))
                .map(|(id, peer)| self.ledger.peer(id, &peer.enode))
                .chain(self.external.iter().map(|enode| json!({"enode": enode})))
                .collect()),
            "istanbul_getSnapshot" if !self.ledger.pool.is_besu => {
                let votes = self.ballots().map(|(validator, address, add)| json!({"validator": validator, "address": address, "authorize": add}));
                Ok(json!({"votes": votes.collect::<Vec<_>>()}))
            }
            other => Err(format!("the method {other} does not exist")),
        }
    }
}

impl Responder for Network {
    fn http(&mut self, on: &str, _: &str, http: &Http) -> Result<Response, Failure> {
        self.now_ms += REQUEST_MS;
        if !self.is_up(on) {
            return Err(failure("refused", "connection refused"));
        }
        if !matches!(
            (http.port.as_str(), http.path.as_str(), http.method.as_str()),
            ("rpc" | "rpc-proxy", "/", "POST")
        ) {
            return Ok(response(404, ""));
        }
        let body: Value = serde_json::from_slice(&http.body).unwrap_or_default();
        let down = self.clients.iter().filter(|(id, _)| !self.is_up(id));
        self.cluster.inactive = down.map(|(_, client)| client.node_id.clone()).collect();
        let mut reply = |call: &Value| {
            let method = call.get("method").and_then(Value::as_str);
            let (id, params) = (call.get("id"), call.get("params").unwrap_or(&Value::Null));
            match self.answer(on, method.unwrap_or_default(), params) {
                Ok(result) => json!({"jsonrpc": "2.0", "id": id, "result": result}),
                Err(why) => {
                    json!({"jsonrpc": "2.0", "id": id, "error": {"code": -32000, "message": why}})
                }
            }
        };
        let answer = match &body {
            Value::Array(calls) => calls.iter().map(reply).collect(),
            call => reply(call),
        };
        Ok(response(200, &answer.to_string()))
    }

    fn log(&mut self, _: &str) -> Option<String> {
        Some(self.log.clone())
    }

    /// Simulates the scripts in a node's pod. Like the real console, it prints errors but still exits with status 0.
    fn exec(&mut self, on: &str, exec: &Exec) -> Result<Response, Failure> {
        if self.silent.contains(on) {
            return Err(failure("not-found", "the pod is not there"));
        }
        let words: Vec<&str> = exec.command.iter().map(String::as_str).collect();
        match words.as_slice() {
            ["sh", "-c", "kill 1"] => {
                self.restart(on);
                Ok(response(0, ""))
            }
            ["sh", "-c", _, "drop-transaction", _] => {
                let entry = String::from_utf8_lossy(&exec.stdin).trim().to_owned();
                self.drop_files.insert(on.to_owned(), entry);
                Ok(response(0, ""))
            }
            ["sh", "/geth-helpers/geth-attach.sh"] if exec.tty => Ok(response(0, "")),
            ["sh", "/geth-helpers/geth-exec.sh", "eth.blockNumber"] => {
                Ok(response(0, &format!("{}\n", self.ledger.height)))
            }
            ["sh", "/geth-helpers/geth-exec.sh", _] => {
                Ok(response(0, "ReferenceError: it is not defined\n"))
            }
            _ => Err(failure("not-found", "no such program")),
        }
    }

    fn other(&mut self, on: &str, kind: &str, _: &str) -> Result<(), Failure> {
        if kind == START_NODE && self.silent.remove(on) {
            self.amended();
        }
        if kind == STOP_NODE || kind == DISCARD_DATA {
            self.silent.insert(on.to_owned());
        }
        if kind == DISCARD_DATA {
            self.lose_volume(on);
        }
        Ok(())
    }

    fn remembered(&mut self, subject: &str, state: &Value) {
        self.remembered.insert(subject.to_owned(), state.clone());
    }

    fn amended(&mut self) {
        self.rendered = self.remembered.clone();
    }

    fn every_step_is_a_request(&self) -> bool {
        true
    }

    fn sleep(&mut self, ms: u32) {
        Self::sleep(self, ms);
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.now_ms)
    }
}

/// Adds nodes to the spec and applies it, with a timestamp just after the last change.
fn add_nodes(chain: &mut Chain, keys: impl Iterator<Item = u32>) {
    chain.now_ms += 1;
    let patch = json!({"nodes": node_entries(keys)});
    chain.amend(&patch).expect("the spec is valid");
}

fn response(code: i32, body: &str) -> Response {
    let body = body.into();
    Response {
        code,
        body,
        ..done()
    }
}
