//! Tests votes, contracts and acceptance against a simulated chain whose connections fail at critical moments.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use chain_plugin_sdk::quorum::{Answer, Needed, Quorum};
use chain_plugin_sdk::{Act, Failure, Operate as _, Outcome, Request, Response, Turn};
use quorum_formats::contract::{deployment, set_data};
use quorum_formats::quantity::Quantity;
use serde_json::Value;

const GENESIS: &str = "0x1111111111111111111111111111111111111111111111111111111111111111";
const CONTRACT: &str = "0x1932c48b2bf8102ba33b4a6b545c32236e342f34";

/// A simulated chain with validators, pending votes and one contract.
struct Chain {
    nodes: u32,
    validators: BTreeSet<String>,
    /// Each node's pending votes: a map from address to `true` (add) or `false` (remove).
    pending: BTreeMap<String, BTreeMap<String, bool>>,
    /// The total number of votes that each node has cast.
    cast: BTreeMap<String, u32>,
    /// The nodes that can read the contract.
    readers: BTreeSet<String>,
    stored: u64,
    now_ms: u64,
    silent: BTreeSet<String>,
    lose: Vec<&'static str>,
    drop: Vec<&'static str>,
    fork: bool,
}

fn node(index: u32) -> String {
    format!("node/node{index}")
}

fn validator(index: u32) -> String {
    fixture::client(index).node_address.to_lowercase()
}

impl Chain {
    fn new(nodes: u32, validators: u32) -> Self {
        Self {
            nodes,
            validators: (0..validators).map(validator).collect(),
            pending: BTreeMap::new(),
            cast: BTreeMap::new(),
            readers: BTreeSet::new(),
            stored: 0,
            now_ms: 0,
            silent: BTreeSet::new(),
            lose: Vec::new(),
            drop: Vec::new(),
            fork: false,
        }
    }

    fn answer(&mut self, on: &str, act: &Act) -> Outcome {
        self.now_ms += 10;
        let lost = || {
            Err(Failure {
                kind: "timeout".to_owned(),
                message: "connection lost".to_owned(),
            })
        };
        let answer = match act {
            Act::Sleep(ms) => {
                self.now_ms += u64::from(*ms);
                self.count();
                Ok(response(0, ""))
            }
            Act::Http(_) if self.silent.contains(on) => lost(),
            Act::Http(http) => {
                let body: Value = serde_json::from_slice(&http.body).unwrap();
                let calls = body
                    .as_array()
                    .map_or(std::slice::from_ref(&body), Vec::as_slice);
                let take = |list: &mut Vec<&'static str>| {
                    let place = list
                        .iter()
                        .position(|method| calls.iter().any(|call| call["method"] == *method));
                    place.map(|place| list.remove(place)).is_some()
                };
                if take(&mut self.drop) {
                    lost()
                } else {
                    let reply = |call: &Value| {
                        let result =
                            self.carry_out(on, call["method"].as_str().unwrap(), &call["params"]);
                        json!({"jsonrpc": "2.0", "id": call["id"], "result": result})
                    };
                    let replies: Value = calls.iter().map(reply).collect();
                    if take(&mut self.lose) {
                        lost()
                    } else {
                        let body = if body.is_array() {
                            &replies
                        } else {
                            &replies[0]
                        };
                        Ok(response(200, &body.to_string()))
                    }
                }
            }
            Act::Exec(exec) => {
                assert_eq!(exec.container, "quorum");
                let opens = exec.command == ["sh", "/geth-helpers/geth-attach.sh"];
                assert_eq!(exec.tty, opens);
                let said = match exec.command.last().map(String::as_str) {
                    _ if opens => "",
                    Some("eth.blockNumber") => "31\n",
                    _ => "ReferenceError: nothing is not defined\n",
                };
                Ok(response(0, said))
            }
            Act::Remember(_) => Ok(response(0, "")),
            other => panic!("{other:?}"),
        };
        Outcome {
            at_ms: self.now_ms,
            answer,
        }
    }

    /// Simulates a block, which applies every vote that more than half of the validators support.
    fn count(&mut self) {
        let all: Vec<(String, bool)> = self
            .pending
            .values()
            .flatten()
            .map(|(address, vote)| (address.clone(), *vote))
            .collect();
        for (address, vote) in all {
            let alike = (0..self.nodes).filter(|index| {
                self.validators.contains(&validator(*index))
                    && self
                        .pending
                        .get(&node(*index))
                        .and_then(|votes| votes.get(&address))
                        == Some(&vote)
            });
            if alike.count() > self.validators.len() / 2 {
                if vote {
                    self.validators.insert(address);
                } else {
                    self.validators.remove(&address);
                }
            }
        }
    }

    fn carry_out(&mut self, on: &str, method: &str, params: &Value) -> Value {
        let address = || params[0].as_str().unwrap().to_lowercase();
        match method {
            "istanbul_getValidators" => json!(self.validators),
            "txpool_status"
            | "web3_clientVersion"
            | "admin_nodeInfo"
            | "admin_peers"
            | "istanbul_getSignersFromBlock" => Value::Null,
            "istanbul_candidates" => json!(self.pending.get(on).cloned().unwrap_or_default()),
            "istanbul_propose" => {
                *self.cast.entry(on.to_owned()).or_default() += 1;
                let vote = params[1].as_bool().unwrap();
                self.pending
                    .entry(on.to_owned())
                    .or_default()
                    .insert(address(), vote);
                Value::Null
            }
            "istanbul_discard" => {
                self.pending
                    .entry(on.to_owned())
                    .or_default()
                    .remove(&address());
                Value::Null
            }
            "eth_accounts" => json!([fixture::client(0).account_address]),
            "eth_getTransactionCount" => json!("0x7"),
            "eth_sendTransaction" => {
                let data = params[0]["data"].as_str().unwrap();
                if params[0].get("to").is_none() {
                    assert_eq!(data, deployment(Quantity::from(42)));
                    self.stored = 42;
                    let private = params[0].get("privateFor").is_some();
                    let sees = |index: &u32| !private || *index < 2;
                    self.readers = (0..self.nodes).filter(sees).map(node).collect();
                } else {
                    assert_eq!(params[0]["to"].as_str().unwrap().to_lowercase(), CONTRACT);
                    assert_eq!(data, set_data(Quantity::from(43)));
                    self.stored = 43;
                }
                json!("0xabc")
            }
            "eth_getTransactionReceipt" => json!({"status": "0x1", "contractAddress": CONTRACT}),
            "eth_call" if self.readers.contains(on) => json!(format!("0x{:064x}", self.stored)),
            "eth_call" => json!("0x"),
            "net_peerCount" => json!(format!("{:#x}", self.nodes - 1)),
            "eth_blockNumber" => json!("0x5"),
            "eth_getBlockByNumber" if params[0] == "0x0" => json!({"hash": GENESIS}),
            "eth_getBlockByNumber" => {
                json!({"number": "0x5", "hash": if self.fork && on == "node/node1" { "0xb" } else { "0xa" }})
            }
            other => panic!("{other}"),
        }
    }
}

fn response(code: i32, body: &str) -> Response {
    Response {
        code,
        body: body.as_bytes().to_vec(),
        more: "{}".to_owned(),
    }
}

fn host(nodes: u32, kind: &str, private: bool) -> TestHost {
    let facts = super::genesis::consensus(kind, 4);
    let chain = json!({"chainId": 1, "networkId": 1, "genesisHash": GENESIS});
    let host = fixture::host(nodes)
        .fact(CHAIN, CONSENSUS, &json!(facts))
        .fact(CHAIN, CLIENT, &chain);
    if !private {
        return host;
    }
    (0..nodes).fold(host, |host, index| {
        let key = json!({"publicKey": "BULeR8JyUWhiuuCMU/HLA0Q5pzkYT+cHII3ZKBey3Bo=", "socket": "tm.ipc"});
        host.fact(&node(index), PRIVACY, &key)
    })
}

fn request(operation: &str, subject: &str, args: &Value) -> Request {
    fixture::request(CLIENT, operation, subject, args)
}

/// Runs an operation until it ends. To simulate a killed process, stops early after a maximum number of turns (`most`).
fn drive(chain: &mut Chain, host: &TestHost, mut what: Request, most: usize) -> Option<Turn> {
    what.now_ms = chain.now_ms;
    let mut run = RunningOperation::start(fixture::topology(chain.nodes, 0), what, host).unwrap();
    let mut turn = run.next(Vec::new(), host);
    for _ in 0..most {
        let Turn::Steps(steps) = &turn else {
            return Some(turn);
        };
        let outcomes = steps
            .iter()
            .map(|step| chain.answer(&step.on, &step.act))
            .collect();
        turn = run.next(outcomes, host);
    }
    None
}

fn failed(turn: Option<Turn>) -> String {
    match turn {
        Some(Turn::Failed(faults)) => faults[0].message.clone(),
        other => panic!("{other:?}"),
    }
}

fn add() -> Request {
    request("add-validator", CHAIN, &json!({"validator": "node4"}))
}

#[test]
fn whatever_is_lost_or_killed_each_votes_once_and_the_validator_is_in() {
    let host = host(5, "qbft", false);
    for kill_after in 0..9 {
        for (lose, drop) in [
            (vec![], vec![]),
            (vec!["istanbul_propose"], vec![]),
            (vec![], vec!["istanbul_propose"]),
            (vec!["istanbul_candidates"], vec!["istanbul_getValidators"]),
            (vec!["istanbul_discard"], vec!["istanbul_candidates"]),
        ] {
            let mut chain = Chain::new(5, 4);
            (chain.lose, chain.drop) = (lose, drop);
            drive(&mut chain, &host, add(), kill_after);
            let end = drive(&mut chain, &host, add(), 300);
            assert!(matches!(end, Some(Turn::Done(_))), "{kill_after}: {end:?}");
            assert!(chain.validators.contains(&validator(4)));
            assert!(
                chain.cast.values().all(|cast| *cast == 1),
                "{:?}",
                chain.cast
            );
            assert!(
                !chain.cast.contains_key(&node(4)),
                "who is no validator has no vote"
            );
        }
    }
}

#[test]
fn what_is_left_of_a_vote_is_taken_back() {
    let mut chain = Chain::new(5, 4);
    let end = drive(&mut chain, &host(5, "qbft", false), add(), 300);
    assert!(matches!(end, Some(Turn::Done(_))));
    assert!(chain.pending.values().all(BTreeMap::is_empty));
    let out = request("remove-validator", CHAIN, &json!({"validator": "node4"}));
    let end = drive(&mut chain, &host(5, "qbft", false), out, 300);
    assert!(matches!(end, Some(Turn::Done(_))));
    assert!(!chain.validators.contains(&validator(4)));
}

#[test]
fn a_minority_that_is_silent_does_not_stop_the_vote_and_a_majority_does() {
    let host = host(5, "qbft", false);
    let mut chain = Chain::new(5, 4);
    chain.silent = [node(3)].into();
    assert!(matches!(
        drive(&mut chain, &host, add(), 300),
        Some(Turn::Done(_))
    ));
    let mut chain = Chain::new(5, 4);
    chain.silent = [node(1), node(2), node(3)].into();
    let why = failed(drive(&mut chain, &host, add(), 2000));
    assert!(
        why.contains("is not yet a validator: the chain has no quorum"),
        "{why}"
    );
}

#[test]
fn the_last_validator_strangers_and_raft_are_refused() {
    let qbft = host(2, "qbft", false);
    let mut chain = Chain::new(2, 1);
    let out = request("remove-validator", CHAIN, &json!({"validator": "node0"}));
    assert!(failed(drive(&mut chain, &qbft, out, 300)).contains("last validator"));
    let start = |host: &TestHost, who: &str| {
        let what = request("add-validator", CHAIN, &json!({"validator": who}));
        RunningOperation::start(fixture::topology(2, 0), what, host)
            .unwrap_err()
            .remove(0)
    };
    assert_eq!(start(&qbft, "berlin").path, "/validator");
    assert!(
        start(&host(2, "raft", false), "node1")
            .message
            .contains("does not support validator voting")
    );
}

#[test]
fn contracts_are_read_by_all_and_private_ones_by_two() {
    for (private, readers) in [(false, 4), (true, 2)] {
        let mut chain = Chain::new(4, 4);
        let what = request("test-contract", "node/node0", &json!({"private": private}));
        let Some(Turn::Done(report)) = drive(&mut chain, &host(4, "qbft", private), what, 100)
        else {
            panic!("it ends")
        };
        let table: Value = from_str(&report.table).unwrap();
        assert_eq!(table["readBy"].as_array().unwrap().len(), readers);
        assert_eq!(chain.stored, 43);
    }
    let what = request("test-contract", "node/node0", &json!({"private": true}));
    let fault = RunningOperation::start(fixture::topology(4, 0), what, &host(4, "qbft", false))
        .unwrap_err();
    assert_eq!(fault[0].path, "/private");
}

#[test]
fn a_private_contract_that_a_stranger_reads_is_a_failure() {
    let mut chain = Chain::new(4, 4);
    let host = host(4, "qbft", true);
    let what = request("test-contract", "node/node0", &json!({"private": true}));
    let mut run = RunningOperation::start(fixture::topology(4, 0), what, &host).unwrap();
    let mut turn = run.next(Vec::new(), &host);
    while let Turn::Steps(steps) = &turn {
        let outcomes = steps
            .iter()
            .map(|step| chain.answer(&step.on, &step.act))
            .collect();
        chain.readers = (0..4).map(node).collect();
        turn = run.next(outcomes, &host);
    }
    assert!(failed(Some(turn)).contains("that it is not a party to"));
}

#[test]
fn acceptance_looks_at_everything_and_fails_on_a_fork() {
    let host = host(4, "qbft", true);
    let accept = || request("accept", CHAIN, &json!({}));
    let mut chain = Chain::new(4, 4);
    let Some(Turn::Done(report)) = drive(&mut chain, &host, accept(), 100) else {
        panic!("it ends")
    };
    let passed: Value = from_str(&report.table).unwrap();
    assert_eq!(passed["passed"].as_array().unwrap().len(), 3, "{passed}");
    chain.fork = true;
    let why = failed(drive(&mut chain, &host, accept(), 1000));
    assert!(why.contains("different blocks at height 5"), "{why}");
}

#[test]
fn the_console_evaluates_and_its_errors_are_errors() {
    let host = host(1, "qbft", false);
    let mut chain = Chain::new(1, 1);
    let eval = |script: &str| request("exec-js", "node/node0", &json!({"script": script}));
    let Some(Turn::Done(report)) = drive(&mut chain, &host, eval("eth.blockNumber"), 9) else {
        panic!("it ends")
    };
    assert_eq!(report.text, "31");
    assert!(failed(drive(&mut chain, &host, eval("nothing"), 9)).contains("ReferenceError"));
    let console = request("console", "node/node0", &json!({}));
    let Some(Turn::Done(report)) = drive(&mut chain, &host, console, 9) else {
        panic!("it ends")
    };
    assert_eq!(report.text, "", "what was said stands on the terminal");
}

/// Runs the `quorum` hook with these ready nodes. Returns the quorum and the number of notes.
fn quorum(chain: &mut Chain, host: &TestHost, ready: &[u32]) -> (Quorum, usize) {
    let ready: Vec<String> = ready.iter().copied().map(node).collect();
    let what = request("validators", CHAIN, &json!({"ready": ready}));
    let Some(Turn::Done(report)) = drive(chain, host, what, 100) else {
        panic!("it ends")
    };
    let mut answer: Answer = from_str(&report.table).unwrap();
    (answer.quorums.remove(0), report.notes.len())
}

#[test]
fn the_chain_says_who_is_a_validator_and_else_the_records_do() {
    let founders = host(5, "qbft", false);
    let mut chain = Chain::new(5, 5);
    let voters = |result: (Quorum, usize)| (result.0.voters.len(), result.1);
    assert_eq!(voters(quorum(&mut chain, &founders, &[0])), (5, 0));
    chain.silent = [node(0)].into();
    assert_eq!(voters(quorum(&mut chain, &founders, &[0, 1])), (5, 0));
    assert_eq!(
        voters(quorum(&mut chain, &founders, &[0])),
        (4, 0),
        "the founders"
    );
    let (of_founders, notes) = quorum(&mut chain, &founders, &[]);
    assert_eq!(of_founders.voters, [node(0), node(1), node(2), node(3)]);
    assert_eq!((of_founders.needed, notes), (Needed::TwoThirds, 0));
    let after_a_vote = founders.state(CHAIN, &json!({"validators": [validator(0), validator(4)]}));
    let (voted, _) = quorum(&mut chain, &after_a_vote, &[]);
    assert_eq!(voted.voters, [node(0), node(4)]);
}

#[test]
fn a_validator_whose_node_was_removed_is_missed_and_raft_is_for_another() {
    let mut chain = Chain::new(3, 4);
    let (found, _) = quorum(&mut chain, &host(3, "qbft", false), &[0]);
    assert_eq!((found.voters.len(), found.away.len()), (4, 1));
    assert!(found.away[0].eq_ignore_ascii_case(&validator(3)));
    let what = request("validators", CHAIN, &json!({}));
    let end = drive(&mut chain, &host(3, "raft", false), what, 9);
    let Some(Turn::Done(report)) = end else {
        panic!("it ends")
    };
    assert_eq!(report.table, r#"{"quorums":[]}"#);
}

#[test]
fn a_vote_after_which_too_few_run_is_not_cast() {
    let vote = |operation: &str, who: &str, allow: bool| {
        request(
            operation,
            CHAIN,
            &json!({"validator": who, "allowQuorumLoss": allow}),
        )
    };
    // The first case adds a validator that is down. The second removes a running validator while another is down.
    for (nodes, validators, silent, operation, who) in [
        (2, 1, 1, "add-validator", "node1"),
        (3, 3, 2, "remove-validator", "node1"),
    ] {
        let host = host(nodes, "qbft", false);
        let mut chain = Chain::new(nodes, validators);
        chain.silent = [node(silent)].into();
        let why = failed(drive(&mut chain, &host, vote(operation, who, false), 300));
        assert!(why.contains("2 of 2 validators must run"), "{why}");
        assert!(
            why.ends_with(&format!("with 1 down: node{silent}")),
            "{why}"
        );
        assert!(chain.cast.is_empty());
        let end = drive(&mut chain, &host, vote(operation, who, true), 300);
        assert!(matches!(end, Some(Turn::Done(_))), "{end:?}");
    }
}

#[test]
fn operations_that_wait_declare_timeout() {
    let operations = crate::operations::operations();
    for name in [
        "add-validator",
        "remove-validator",
        "test-contract",
        "accept",
    ] {
        let operation = operations.iter().find(|found| found.name == name).unwrap();
        let properties = &operation.args["properties"];
        assert_eq!(properties["timeout"]["default"], 180, "{name}");
    }
}
