//! A model of a network: the answers of its nodes at the JSON-RPC port and in the console, and the state that operations stored.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::repair::{DISCARD_DATA, START_NODE, STOP_NODE};
use chain_plugin_sdk::{Act, Exec, Failure, Http, Response, TestHost, Topology};
use quorum_service::facts::{ClientFacts, text};
use quorum_service::{CHAIN, CLIENT, CONSENSUS, PRIVACY, fixture};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::ledger::{GENESIS, Ledger};
use crate::store::{AskedNode, Store};
use crate::voters::Voters;

/// A model of a Quorum network.
#[derive(Debug, Clone)]
pub struct Network {
    /// The chain with its nodes.
    pub topology: Topology,
    facts: Vec<(String, String, Value)>,
    clients: BTreeMap<String, ClientFacts>,
    /// Addresses by which nodes vote.
    voting: BTreeMap<String, String>,
    /// Nodes by the keys of their privacy managers.
    keys: BTreeMap<String, String>,
    /// The validators or signers.
    pub voters: Voters,
    /// The members of the Raft cluster.
    pub cluster: Cluster,
    /// Contracts and transactions.
    pub store: Store,
    /// What operations remembered, by subject.
    pub remembered: BTreeMap<String, Value>,
    /// What operations had remembered when the chain was last rendered.
    pub rendered: BTreeMap<String, Value>,
    /// Nodes that do not answer.
    pub silent: BTreeSet<String>,
    /// The blocks.
    pub ledger: Ledger,
    /// The nodes whose processes were terminated, in order.
    pub restarts: Vec<String>,
    /// Raft members without their logs, with the Raft IDs under which they crash.
    lost_logs: BTreeMap<String, u16>,
    /// How many voters a block needs.
    needed: Needed,
    /// The time.
    pub now_ms: u64,
}

fn consensus(kind: &str, identity: &str, members: &[String]) -> Value {
    json!({
        "kind": kind, "blockPeriodMs": 1000, "identity": identity, "members": members,
        "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"},
    })
}

impl Network {
    /// A chain of `nodes` nodes, the last `late` of which were added after its creation.
    fn new(nodes: u32, late: u32, members_method: &str) -> Self {
        let client = |index: u32| (format!("node/node{index}"), fixture::client(index));
        let clients: BTreeMap<String, ClientFacts> = (0..nodes).map(client).collect();
        let facts = clients.iter().map(|(id, client)| {
            let facts = serde_json::from_str(&text(client)).unwrap_or_default();
            (id.clone(), CLIENT.to_owned(), facts)
        });
        let chain = json!({"chainId": 1, "networkId": 1, "genesisHash": GENESIS, "membersMethod": members_method});
        let facts = facts.chain([(CHAIN.to_owned(), CLIENT.to_owned(), chain)]);
        let mut ledger = Ledger::default();
        (ledger.height, ledger.time_ms) = (5, fixture::BORN);
        Self {
            topology: fixture::topology(nodes, late),
            facts: facts.collect(),
            clients,
            voting: BTreeMap::new(),
            keys: BTreeMap::new(),
            voters: Voters::default(),
            cluster: Cluster::default(),
            store: Store::default(),
            remembered: BTreeMap::new(),
            rendered: BTreeMap::new(),
            silent: BTreeSet::new(),
            ledger,
            restarts: Vec::new(),
            lost_logs: BTreeMap::new(),
            needed: Needed::Majority,
            now_ms: fixture::BORN,
        }
    }

    /// A chain whose first nodes vote, in `istanbul`, `qbft` or `clique`.
    pub fn voting(kind: &str, nodes: u32, voters: u32) -> Self {
        let (method, needed) = match kind {
            "clique" => ("clique_getSigners", Needed::Majority),
            _ => ("istanbul_getValidators", Needed::TwoThirds),
        };
        let mut network = Self::new(nodes, nodes - voters, method);
        network.needed = needed;
        let address = |client: &ClientFacts| match (kind, &client.account_address) {
            ("clique", Some(account)) => account.clone(),
            _ => client.node_address.clone(),
        };
        let addresses = network.clients.iter();
        network.voting = addresses
            .map(|(id, client)| (id.clone(), address(client).to_lowercase()))
            .collect();
        let members: Vec<String> = (0..voters)
            .filter_map(|index| network.voting.get(&format!("node/node{index}")).cloned())
            .collect();
        let identity = if kind == "clique" { "account" } else { "node" };
        let facts = consensus(kind, identity, &members);
        network
            .facts
            .push((CHAIN.to_owned(), CONSENSUS.to_owned(), facts));
        network.voters.members = members.into_iter().collect();
        network
    }

    /// A chain of Raft; the last `late` nodes are to join it.
    pub fn raft(nodes: u32, late: u32) -> Self {
        let mut network = Self::new(nodes, late, "raft_cluster");
        network.ledger.on_demand = true;
        let founders = (0..nodes - late).map(|index| fixture::client(index).node_id);
        network.cluster = Cluster::of(founders);
        let numbers: BTreeMap<&str, u16> = network
            .cluster
            .members
            .iter()
            .map(|(number, member)| (member.node_id.as_str(), *number))
            .collect();
        let mut facts = consensus("raft", "number", &[]);
        if let Some(facts) = facts.as_object_mut() {
            facts.insert("numbers".to_owned(), json!(numbers));
        }
        network
            .facts
            .push((CHAIN.to_owned(), CONSENSUS.to_owned(), facts));
        network
    }

    /// The same chain with a long time between empty blocks.
    #[must_use]
    pub fn with_empty_block_period(mut self, seconds: u64) -> Self {
        let facts = self.facts.iter_mut().find(|(_, role, _)| role == CONSENSUS);
        if let Some((_, _, Value::Object(facts))) = facts {
            facts.insert("emptyBlockPeriodMs".to_owned(), json!(seconds * 1000));
        }
        self.ledger.on_demand = true;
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

    /// Whether the process of a node is running.
    pub fn is_up(&self, id: &str) -> bool {
        let started_with = self.rendered.get(id).and_then(|state| state.get("number"));
        let crashes = self
            .lost_logs
            .get(id)
            .is_some_and(|lost| started_with.is_none_or(|number| number == lost));
        self.clients.contains_key(id) && !self.silent.contains(id) && !crashes
    }

    /// The same with a privacy manager beside each node.
    #[must_use]
    pub fn private(mut self) -> Self {
        for (index, id) in self.clients.keys().enumerate() {
            // 31 zero bytes and the number of the node.
            let last = ["AA", "AE", "AI", "AM", "AQ", "AU"].get(index).copied();
            let key = format!("{}{}=", "A".repeat(41), last.unwrap_or("AY"));
            let facts = json!({"publicKey": key, "socket": "tm.ipc"});
            self.facts.push((id.clone(), PRIVACY.to_owned(), facts));
            self.keys.insert(key, id.clone());
        }
        self
    }

    /// The same with a node of another party, which is reached at `host`.
    #[must_use]
    pub fn with_foreign_node(mut self, id: &str, name: &str, host: &str) -> Self {
        let mut node = fixture::node(9, false);
        (node.id, node.name, node.foreign) = (id.to_owned(), name.to_owned(), true);
        let ports = [("p2p", 31001), ("raft", 31002)];
        node.endpoints = ports
            .map(|(port, number)| chain_plugin_sdk::Endpoint {
                port: port.to_owned(),
                service: String::new(),
                number: 0,
                outside: Some(format!("{host}:{number}")),
            })
            .into();
        self.topology.subjects.push(node);
        let facts = text(&fixture::client(8));
        let facts = serde_json::from_str(&facts).unwrap_or_default();
        self.facts.push((id.to_owned(), CLIENT.to_owned(), facts));
        self
    }

    /// The host, as an operation sees it now.
    pub fn host(&self) -> TestHost {
        let facts = self.facts.iter();
        let host = facts.fold(TestHost::new(), |host, (subject, role, facts)| {
            host.fact(subject, role, facts)
        });
        let states = self.remembered.iter();
        states.fold(host, |host, (subject, state)| host.state(subject, state))
    }

    /// Carries out a step.
    pub fn act(&mut self, on: &str, act: &Act) -> Result<Response, Failure> {
        match act {
            Act::Sleep(ms) => {
                self.sleep(*ms);
                Ok(response(0, ""))
            }
            Act::Http(http) => self.http(on, http),
            Act::Exec(exec) => self.console(on, exec),
            Act::Remember(state) => {
                let state = serde_json::from_str(state);
                let state = state.map_err(|fault| failure("invalid", &fault.to_string()))?;
                self.remembered.insert(on.to_owned(), state);
                Ok(response(0, ""))
            }
            Act::Amend(_) => {
                self.rendered = self.remembered.clone();
                Ok(response(0, ""))
            }
            Act::Other((kind, _)) if kind == START_NODE => {
                if self.silent.remove(on) {
                    self.rendered = self.remembered.clone();
                }
                Ok(response(0, ""))
            }
            Act::Other((kind, _)) if kind == STOP_NODE || kind == DISCARD_DATA => {
                self.silent.insert(on.to_owned());
                if kind == DISCARD_DATA {
                    self.lose_volume(on);
                }
                Ok(response(0, ""))
            }
            _ => Err(failure(
                "unsupported",
                "this test driver does not support it",
            )),
        }
    }

    /// Lets time pass: a block is made if enough voters take part, and proposals take effect.
    pub fn sleep(&mut self, ms: u32) {
        self.now_ms += u64::from(ms);
        let voters = self
            .voting
            .iter()
            .filter(|(id, address)| self.is_up(id) && self.voters.members.contains(*address));
        let running: Vec<(String, String)> = voters
            .map(|(id, address)| (id.clone(), address.clone()))
            .collect();
        let needed = self.needed.of(self.voters.members.len());
        if self.ledger.try_block(self.now_ms, &running, needed) {
            self.voters.block(&self.voting);
        }
        self.cluster.apply_proposals();
        self.store.block();
    }

    fn http(&mut self, on: &str, http: &Http) -> Result<Response, Failure> {
        if !self.is_up(on) {
            return Err(failure("refused", "connection refused"));
        }
        if (http.port.as_str(), http.path.as_str(), http.method.as_str()) != ("rpc", "/", "POST") {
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
        if let Some(answer) = self.store.answer(asked, method, params) {
            return answer;
        }
        let peers = self
            .clients
            .iter()
            .filter(|(id, _)| *id != on && self.is_up(id));
        if let Some(answer) = self
            .ledger
            .answer(on, peers.clone().count(), method, params)
        {
            return Ok(answer);
        }
        match method {
            "admin_peers" => Ok(peers
                .map(|(_, peer)| json!({"enode": peer.enode}))
                .collect()),
            "istanbul_status" | "clique_status" => Ok(self.ledger.activity(&self.voters.members)),
            other => Err(format!("the method {other} does not exist")),
        }
    }

    /// The console of a node, by the scripts that its pod has: it prints errors, and ends with 0 all the same.
    fn console(&mut self, on: &str, exec: &Exec) -> Result<Response, Failure> {
        if self.silent.contains(on) {
            return Err(failure("not-found", "the pod is not there"));
        }
        let words: Vec<&str> = exec.command.iter().map(String::as_str).collect();
        match words.as_slice() {
            ["sh", "-c", "kill 1"] => {
                self.restarts.push(on.to_owned());
                self.ledger.backed_off.remove(on);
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
}

/// The failure of a step: it was not carried out, or its result is unknown.
pub fn failure(kind: &str, message: &str) -> Failure {
    Failure {
        kind: kind.to_owned(),
        message: message.to_owned(),
    }
}

fn response(code: i32, body: &str) -> Response {
    Response {
        code,
        body: body.as_bytes().to_vec(),
        more: "{}".to_owned(),
    }
}
