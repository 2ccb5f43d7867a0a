//! Tests the admin operations against a simulated controller that accepts the super admin's transactions.

use crate::fixture;
use chain_plugin_sdk::{Act, Response, TestHost};
use cita_cloud_formats::account::Account;
use cita_cloud_formats::protobuf::{Message as _, RawTransaction};

use super::*;

/// The settings of a small chain.
struct Chain {
    admin: [u8; 20],
    interval: u64,
    validators: Vec<[u8; 20]>,
    brake: bool,
    release: &'static str,
    consensus: &'static str,
    /// A node that does not respond.
    down: &'static str,
    /// The state that the operations saved for the chain.
    state: Value,
    /// The data (facts) that the KMS plugin has published about the chain. Each simulated apply updates this field from `state`.
    facts: Value,
    /// How many times the chain was applied.
    applied: u32,
}

impl Chain {
    fn config(&self) -> Vec<u8> {
        let config = SystemConfig {
            admin: self.admin.to_vec(),
            block_interval: self.interval,
            validators: self.validators.iter().map(Vec::from).collect(),
            emergency_brake: self.brake,
            validators_pre_hash: vec![0; 33],
            ..SystemConfig::default()
        };
        config.encode_to_vec()
    }

    /// Applies a transaction, as the controller does when it commits the block.
    fn take(&mut self, raw: &[u8]) {
        let signed = RawTransaction::decode(raw).unwrap().utxo_tx.unwrap();
        assert_eq!(signed.witnesses[0].sender, self.admin, "the sender");
        let change = signed.transaction.unwrap();
        let output = change.output;
        match change.lock_id {
            1003 => {
                self.interval = u32::from_be_bytes(output.try_into().unwrap()).into();
            }
            1004 => {
                self.validators = output
                    .chunks(20)
                    .map(|chunk| chunk.try_into().unwrap())
                    .collect();
            }
            1005 => self.brake = !output.is_empty(),
            other => panic!("lock {other:?}"),
        }
    }
}

fn signer() -> Signer {
    let account = Account::from_private(&[7; 32]).unwrap();
    Signer {
        family: Family::Sm,
        private: [7; 32],
        address: *account.address().as_bytes(),
    }
}

fn chain() -> Chain {
    Chain {
        admin: signer().address,
        interval: 3,
        validators: vec![[0; 20], [1; 20], [2; 20]],
        brake: false,
        release: "v5.0.0",
        consensus: "consensus_raft",
        down: "",
        state: json!({}),
        facts: json!({}),
        applied: 0,
    }
}

fn request(operation: &str, args: &Value) -> Request {
    fixture::request(operation, "chain", "kms", args)
}

fn topology(release: &str) -> Topology {
    let mut all = TestHost::topology(&[
        ("chain", "chain"),
        ("node", "node/node0"),
        ("node", "node/node1"),
        ("node", "node/node2"),
    ]);
    release.clone_into(&mut all.release);
    all
}

/// Runs an operation. The validator addresses are 0909… (node0), 0101… (node1) and 0202… (node2).
/// A change is committed in the block after the next one.
fn run(chain: &mut Chain, operation: &str, args: &Value) -> Result<String, String> {
    let mut host = TestHost::new().fact("chain", "kms", &chain.facts);
    for (node, byte) in [
        ("node/node0", "09"),
        ("node/node1", "01"),
        ("node/node2", "02"),
    ] {
        let facts = json!({"address": format!("0x{}", byte.repeat(20)), "keyId": 1});
        host = host.fact(node, "kms", &facts);
    }
    let mut all = topology(chain.release);
    let consensus = json!({"role": "consensus", "instance": "consensus", "plugin": chain.consensus, "version": "1", "ports": []});
    all.extra = json!({"services": [consensus]}).to_string();
    let first = |faults: Diagnostics| faults[0].message.clone();
    let mut run = AdminOperation::start(all, &request(operation, args), &host, || Ok(signer()))
        .map_err(first)?;
    let mut turn = run.next(Vec::new());
    let mut now = 0;
    let mut sent: Option<Vec<u8>> = None;
    loop {
        let steps = match turn {
            Turn::Done(report) => {
                return Ok(report.notes.iter().fold(report.text, |text, diagnostic| {
                    text + "\n" + &diagnostic.message
                }));
            }
            Turn::Failed(faults) => return Err(first(faults)),
            Turn::Steps(steps) => steps,
        };
        let mut outcomes = Vec::new();
        for step in steps {
            let body = match step.act {
                Act::Sleep(ms) => {
                    assert_eq!(step.says.is_empty(), now > 0, "a wait is told once");
                    now += u64::from(ms);
                    if let Some(raw) = sent.take_if(|_| now >= chain.interval * 2000) {
                        chain.take(&raw);
                    }
                    Vec::new()
                }
                Act::Http(http) if http.path == rpc::GET_BLOCK_NUMBER => vec![8, 7],
                Act::Http(http) if http.path == rpc::GET_NETWORK_STATUS => vec![8, 4],
                Act::Http(http) if http.path == rpc::GET_BLOCK_HASH => vec![0x0a, 1, 1],
                Act::Http(http) if http.path == rpc::GET_SYSTEM_CONFIG => chain.config(),
                Act::Http(http) if http.path == rpc::SEND_RAW_TRANSACTION => {
                    sent = Some(http.body[5..].to_vec());
                    vec![0x0a, 1, 1]
                }
                Act::Remember(state) => {
                    chain.state = serde_json::from_str(&state).unwrap();
                    Vec::new()
                }
                Act::Amend(_) => {
                    chain.facts = chain.state.clone();
                    chain.applied += 1;
                    Vec::new()
                }
                other => panic!("{other:?}"),
            };
            let mut frame = vec![0];
            frame.extend(u32::try_from(body.len()).unwrap().to_be_bytes());
            frame.extend(body);
            let response = Response {
                code: if step.on == chain.down { 503 } else { 200 },
                body: frame,
                more: "{}".to_owned(),
            };
            outcomes.push(Outcome {
                at_ms: now,
                answer: Ok(response),
            });
        }
        turn = run.next(outcomes);
    }
}

#[test]
fn votes_are_given_and_taken_by_the_names_of_nodes() {
    let mut chain = chain();
    let said = run(&mut chain, ADD_VALIDATOR, &json!({"validator": "node0"})).unwrap();
    assert!(said.contains("4 validators"), "{said}");
    assert_eq!(chain.validators.last(), Some(&[9; 20]));
    let again = run(&mut chain, ADD_VALIDATOR, &json!({"validator": "node0"})).unwrap();
    assert!(again.contains("already"), "{again}");
    run(&mut chain, REMOVE_VALIDATOR, &json!({"validator": "node1"})).unwrap();
    assert_eq!(chain.validators, [[0; 20], [2; 20], [9; 20]]);
    let address = "0x0000000000000000000000000000000000000000";
    run(&mut chain, REMOVE_VALIDATOR, &json!({"validator": address})).unwrap();
    assert_eq!(chain.validators, [[2; 20], [9; 20]]);
}

#[test]
fn a_change_of_validators_is_recorded_once_even_after_an_interruption() {
    let mut chain = chain();
    let args = json!({"validator": "node0"});
    let expected = json!({"validators": (["00", "01", "02", "09"].map(|byte| byte.repeat(20)))});
    run(&mut chain, ADD_VALIDATOR, &args).unwrap();
    run(&mut chain, ADD_VALIDATOR, &args).unwrap();
    assert_eq!((&chain.facts, chain.applied), (&expected, 1));

    chain.facts = json!({});
    run(&mut chain, ADD_VALIDATOR, &args).unwrap();
    assert_eq!(chain.facts, expected);
}

#[test]
fn the_interval_and_the_brake_are_set() {
    let mut chain = chain();
    run(&mut chain, SET_BLOCK_INTERVAL, &json!({"seconds": 6})).unwrap();
    run(&mut chain, EMERGENCY_BRAKE, &json!({"on": true})).unwrap();
    assert_eq!((chain.interval, chain.brake), (6, true));
    run(&mut chain, EMERGENCY_BRAKE, &json!({"on": false})).unwrap();
    assert!(!chain.brake);
}

#[test]
fn what_would_harm_or_cannot_be_is_refused_with_its_reason() {
    let mut alone = chain();
    alone.validators = vec![[9; 20]];
    for (validator, why) in [("node0", "last validator"), ("node7", "neither a node")] {
        let args = json!({"validator": validator});
        let refused = run(&mut alone, REMOVE_VALIDATOR, &args).unwrap_err();
        assert!(refused.contains(why), "{refused}");
    }
    let long = json!({"validator": "ab".repeat(48)});
    let refused = run(&mut chain(), ADD_VALIDATOR, &long).unwrap_err();
    assert!(refused.contains("20 bytes"), "{refused}");
    let mut others = chain();
    others.admin = [5; 20];
    let refused = run(&mut others, SET_BLOCK_INTERVAL, &json!({"seconds": 6})).unwrap_err();
    assert!(
        refused.contains("the super admin of this chain is 0x0505"),
        "{refused}"
    );
}

#[test]
fn v4_0_0_cannot_change_who_votes() {
    let what = request(ADD_VALIDATOR, &json!({"validator": "node0"}));
    let refused =
        AdminOperation::start(topology("v4.0.0"), &what, &TestHost::new(), || Ok(signer()));
    let fault = refused.unwrap_err().remove(0);
    assert!(fault.message.contains("v4.0.0 cannot"), "{}", fault.message);
}

#[test]
fn a_list_of_which_too_few_run_is_not_sent() {
    let mut alone = chain();
    alone.validators = vec![[9; 20]];
    let mut mistyped = json!({"validator": "ab".repeat(20)});
    let refused = run(&mut alone, ADD_VALIDATOR, &mistyped).unwrap_err();
    assert!(
        refused.contains("2 of 2 validators must run: 0xabab"),
        "{refused}"
    );
    assert_eq!(alone.validators, [[9; 20]]);
    mistyped["allowQuorumLoss"] = json!(true);
    run(&mut alone, ADD_VALIDATOR, &mistyped).unwrap();
    assert_eq!(alone.validators, [[9; 20], [0xab; 20]]);
}

#[test]
fn two_of_three_are_enough_for_raft_alone() {
    let third = |consensus| {
        let mut chain = Chain {
            validators: vec![[9; 20], [1; 20]],
            down: "node/node2",
            consensus,
            ..chain()
        };
        run(&mut chain, ADD_VALIDATOR, &json!({"validator": "node2"}))
    };
    assert!(third("consensus_raft").unwrap().contains("3 validators"));
    for consensus in ["consensus_overlord", "consensus_bft"] {
        let refused = third(consensus).unwrap_err();
        assert!(
            refused.ends_with("3 of 3 validators must run: node2 does not respond"),
            "{refused}"
        );
    }
}

#[test]
fn blocks_that_are_minutes_apart_are_warned_of_and_waited_for() {
    let mut chain = Chain {
        release: "6.7",
        ..chain()
    };
    let said = run(&mut chain, SET_BLOCK_INTERVAL, &json!({"seconds": 600})).unwrap();
    assert!(said.contains("after 300 s without a block"), "{said}");
    let said = run(&mut chain, SET_BLOCK_INTERVAL, &json!({"seconds": 3})).unwrap();
    assert_eq!(said, "change committed: 3 validators, a block every 3 s");
}
