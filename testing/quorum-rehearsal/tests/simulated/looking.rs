//! Tests the read-only operations: console expressions and node status. They report a lost response and change nothing.

mod health;
mod restarts;

use std::collections::BTreeMap;

use chain_rehearsal::Turn;
use quorum_rehearsal::driver::{OperationCall, run, sweep};
use quorum_rehearsal::network::Network;
use serde_json::{Value, json};

fn call(operation: &'static str, args: Value) -> OperationCall {
    OperationCall::new(operation, "node/node0", args)
}

fn nothing(network: &Network) -> (usize, usize, usize) {
    let store = network.store.contracts.len();
    (store, network.voters.cast.len(), network.remembered.len())
}

#[test]
fn an_expression_is_evaluated_and_its_error_is_one() {
    let fresh = Network::voting("qbft", 1, 1);
    let what = call("exec-js", json!({"script": "eth.blockNumber"}));
    sweep(&fresh, &what, true, nothing).unwrap();
    let wrong = call("exec-js", json!({"script": "it"}));
    let end = run(&mut fresh.clone(), &wrong, &BTreeMap::new());
    let Turn::Failed(why) = end.turn else {
        panic!("{end:?}")
    };
    assert!(why[0].message.contains("ReferenceError"), "{why:?}");
}

#[test]
fn the_console_is_opened() {
    let what = call("console", json!({}));
    sweep(&Network::voting("qbft", 1, 1), &what, true, nothing).unwrap();
}

#[test]
fn a_status_is_told_also_when_answers_are_lost() {
    let what = call("status", json!({}));
    sweep(&Network::voting("qbft", 4, 4), &what, true, nothing).unwrap();
}
