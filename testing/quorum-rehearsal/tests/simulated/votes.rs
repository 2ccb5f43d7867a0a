//! Tests voting in Istanbul, QBFT and Clique. Despite lost messages or killed processes, each voter votes once and the result is the
//! same.

use std::collections::BTreeMap;

use chain_rehearsal::Turn;
use quorum_rehearsal::driver::{OperationCall, run, sweep};
use quorum_rehearsal::network::Network;
use serde_json::json;

fn vote(operation: &'static str, who: &str) -> OperationCall {
    OperationCall::new(operation, "chain", json!({"validator": who}))
}

#[test]
fn a_validator_is_voted_in_once_by_each() {
    for kind in ["istanbul", "qbft", "clique"] {
        let snapshot = |network: &Network| {
            assert_eq!(network.voters.members.len(), 5);
            // Check that at least three of the four validators voted, each exactly once. Three votes are enough, so one vote may be lost.
            let cast = &network.voters.cast;
            assert!(
                cast.len() >= 3 && cast.values().all(|times| *times == 1),
                "{cast:?}"
            );
            assert!(network.voters.pending.values().all(BTreeMap::is_empty));
            network.voters.members.clone()
        };
        let fresh = Network::voting(kind, 5, 4);
        let call = vote("add-validator", "node4");
        let runs = sweep(&fresh, &call, true, snapshot);
        assert!(runs.unwrap_or_else(|why| panic!("{kind}: {why}")) > 1000);
    }
}

#[test]
fn a_validator_is_voted_out_once_by_each() {
    for kind in ["istanbul", "qbft", "clique"] {
        let snapshot = |network: &Network| {
            assert_eq!(network.voters.members.len(), 3);
            assert!(network.voters.cast.values().all(|cast| *cast == 1));
            assert!(network.voters.pending.values().all(BTreeMap::is_empty));
            network.voters.members.clone()
        };
        let fresh = Network::voting(kind, 4, 4);
        let call = vote("remove-validator", "node3");
        let runs = sweep(&fresh, &call, true, snapshot);
        runs.unwrap_or_else(|why| panic!("{kind}: {why}"));
    }
}

#[test]
fn what_is_so_already_is_not_voted_on() {
    for (operation, who) in [("add-validator", "node1"), ("remove-validator", "node4")] {
        let snapshot = |network: &Network| {
            assert!(network.voters.cast.is_empty());
            network.voters.members.clone()
        };
        let fresh = Network::voting("qbft", 5, 4);
        let runs = sweep(&fresh, &vote(operation, who), true, snapshot);
        runs.unwrap_or_else(|why| panic!("{operation}: {why}"));
    }
}

#[test]
fn a_node_that_is_far_behind_gets_no_vote() {
    let mut network = Network::voting("qbft", 4, 3);
    network.ledger.height = 2_000_000;
    network.ledger.stuck.insert("node/node3".to_owned(), 1030);
    let end = run(
        &mut network,
        &vote("add-validator", "node3"),
        &BTreeMap::new(),
    );
    let reason = "node3 cannot vote yet, because it is catching up (block 1030 of 2000";
    assert!(
        matches!(&end.turn, Turn::Failed(errors) if errors[0].message.starts_with(reason)),
        "{:?}",
        end.turn
    );
    assert!(network.voters.cast.is_empty());

    network.ledger.stuck.clear();
    run(
        &mut network,
        &vote("add-validator", "node3"),
        &BTreeMap::new(),
    );
    assert_eq!(network.voters.members.len(), 4);
}
