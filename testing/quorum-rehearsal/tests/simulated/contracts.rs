//! Tests the `test-contract` and `accept` operations. Even if a request fails, exactly one contract is deployed, it holds the written
//! value, and only its participants can read it.

use std::collections::BTreeMap;

use chain_rehearsal::Turn;
use quorum_rehearsal::driver::{FAULTS, Fault, OperationCall, RunResult, run};
use quorum_rehearsal::network::Network;
use serde_json::{Value, json};

fn call(operation: &'static str, subject: &str, args: Value) -> OperationCall {
    OperationCall::new(operation, subject, args)
}

/// Returns how many nodes can read each contract, and asserts that every contract holds the written value.
fn readers(network: &Network) -> Vec<usize> {
    let contracts = network.store.contracts.values();
    let mut readers: Vec<usize> = contracts
        .map(|contract| {
            assert_eq!(contract.value, 43);
            contract.readers.len()
        })
        .collect();
    readers.sort_unstable();
    readers
}

/// Injects each kind of failure once at each request. If the operation then fails, reruns it undisturbed.
fn every_fault_once(what: &OperationCall, nodes: u32, wanted: &[usize]) {
    let fresh = Network::private(nodes);
    let mut network = fresh.clone();
    let RunResult { turn, sent } = run(&mut network, what, &BTreeMap::new());
    assert!(matches!(turn, Turn::Done(_)), "{turn:?}");
    assert_eq!(readers(&network), wanted);
    for at in 0..sent {
        for fault in FAULTS {
            let mut network = fresh.clone();
            let faults = [(at, fault)].into();
            let mut end = run(&mut network, what, &faults);
            if matches!(end.turn, Turn::Failed(_)) {
                end = run(&mut network, what, &BTreeMap::new());
            }
            assert!(matches!(end.turn, Turn::Done(_)), "{faults:?}: {end:?}");
            let found = readers(&network);
            // If the process was killed after its last request, no saved state remains. The rerun then starts a new test and deploys more
            // contracts.
            if (at, fault) == (sent - 1, Fault::KilledAfter) {
                assert!(found.len() > wanted.len());
            } else {
                assert_eq!(found, wanted, "{faults:?}");
            }
            assert!(
                network.remembered.values().all(Value::is_null),
                "{faults:?}"
            );
        }
    }
}

#[test]
fn a_public_contract_is_deployed_once_and_read_by_all() {
    every_fault_once(&call("test-contract", "node/node0", json!({})), 4, &[4]);
}

#[test]
fn a_private_contract_is_deployed_once_and_read_by_two() {
    let what = call("test-contract", "node/node3", json!({"private": true}));
    every_fault_once(&what, 4, &[2]);
}

#[test]
fn slow_acceptance_begins_again_and_comes_to_the_same_end() {
    let what = call("accept", "chain", json!({}));
    let fresh = Network::private(4);
    let mut network = fresh.clone();
    let RunResult { turn, sent } = run(&mut network, &what, &BTreeMap::new());
    let Turn::Done(report) = turn else {
        panic!("{turn:?}")
    };
    let table: Value = serde_json::from_str(&report.table).unwrap();
    let passed = table.get("passed").and_then(Value::as_array).unwrap();
    assert_eq!(passed.len(), 3);
    assert_eq!(readers(&network), [2, 4]);
    for at in 0..sent {
        for fault in FAULTS {
            let mut network = fresh.clone();
            let faults = [(at, fault)].into();
            let mut end = run(&mut network, &what, &faults);
            if matches!(end.turn, Turn::Failed(_)) {
                end = run(&mut network, &what, &BTreeMap::new());
            }
            assert!(matches!(end.turn, Turn::Done(_)), "{faults:?}: {end:?}");
            // A rerun may repeat a whole test that had completed, but must not leave a test half done.
            let found = readers(&network);
            assert!(
                found.contains(&2) && found.contains(&4) && found.len() <= 4,
                "{found:?}"
            );
        }
    }
}

#[test]
fn nodes_that_answer_nothing_are_told() {
    let mut network = Network::voting("qbft", 4, 4);
    network.silent.insert("node/node2".to_owned());
    let what = call("accept", "chain", json!({}));
    let end = run(&mut network, &what, &BTreeMap::new());
    let Turn::Failed(why) = end.turn else {
        panic!("{end:?}")
    };
    assert!(why[0].message.contains("node/node2"), "{why:?}");
}
