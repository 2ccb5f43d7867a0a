//! Tests Raft membership. Even if a request fails, a node is added or removed exactly once, and the stored state matches.

mod repair;

use chain_rehearsal::TextAssertions as _;
use quorum_rehearsal::driver::{OperationCall, sweep};
use quorum_rehearsal::network::Network;
use quorum_service::fixture;
use serde_json::{Value, json};

fn call(operation: &'static str, subject: &str, args: Value) -> OperationCall {
    OperationCall::new(operation, subject, args)
}

#[test]
fn a_node_that_joins_is_a_member_once_and_its_number_is_remembered() {
    let snapshot = |network: &Network| {
        assert_eq!(
            (network.cluster.additions, network.cluster.members.len()),
            (1, 4)
        );
        (network.cluster.clone(), network.remembered.clone())
    };
    let what = call("join", "node/node3", json!({}));
    let runs = sweep(&Network::raft(4, 1), &what, true, snapshot);
    assert!(runs.unwrap_or_else(|why| panic!("{why}")) > 100);
}

#[test]
fn a_node_that_leaves_has_gone_and_that_is_remembered() {
    for founder in ["node/node0", "node/node2"] {
        let snapshot = |network: &Network| {
            assert_eq!(
                (network.cluster.removals, network.cluster.members.len()),
                (1, 2)
            );
            assert_eq!(network.remembered.keys().collect::<Vec<_>>(), ["chain"]);
            (network.cluster.members.clone(), network.remembered.clone())
        };
        let what = call("leave", founder, json!({}));
        let runs = sweep(&Network::raft(3, 0), &what, true, snapshot);
        runs.unwrap_or_else(|why| panic!("{founder}: {why}"));
    }
}

#[test]
fn a_learner_is_promoted() {
    let mut fresh = Network::raft(3, 0);
    for member in fresh.cluster.members.values_mut().skip(2) {
        member.learner = true;
    }
    let snapshot = |network: &Network| {
        assert!(
            network
                .cluster
                .members
                .values()
                .all(|member| !member.learner)
        );
        network.cluster.members.clone()
    };
    for member in ["node2", "3"] {
        let what = call("raft-promote", "chain", json!({"member": member}));
        let runs = sweep(&fresh, &what, true, snapshot);
        runs.unwrap_or_else(|why| panic!("{member}: {why}"));
    }
}

#[test]
fn a_membership_is_ended_by_hand() {
    let snapshot = |network: &Network| {
        assert_eq!(network.cluster.removals, 1);
        network.cluster.members.clone()
    };
    for member in ["node1", "2"] {
        let what = call("raft-remove", "chain", json!({"member": member}));
        let runs = sweep(&Network::raft(4, 0), &what, true, snapshot);
        runs.unwrap_or_else(|why| panic!("{member}: {why}"));
    }
}

#[test]
fn another_partys_node_is_a_member_once_at_its_address() {
    let fresh = Network::raft(3, 0).with_foreign_node("beta-node0", "beta.example");
    let snapshot = |network: &Network| {
        let number = network.cluster.number(&fixture::client(8).node_id);
        assert_eq!((network.cluster.additions, number), (1, Some(4)));
        let url = &network.cluster.members.values().last().unwrap().url;
        url.assert_ends_with("@beta.example:31001?discport=0&raftport=31002");
        assert!(
            network.remembered.is_empty(),
            "its number is its own party's"
        );
        network.cluster.clone()
    };
    let what = call("raft-add", "chain", json!({"member": "beta-node0"}));
    let runs = sweep(&fresh, &what, true, snapshot);
    runs.unwrap_or_else(|why| panic!("{why}"));
}

#[test]
fn a_number_of_another_partys_is_remembered_and_rendered() {
    let snapshot = |network: &Network| {
        assert_eq!(
            network.remembered.get("node/node1"),
            Some(&json!({"number": 7}))
        );
        assert_eq!(network.rendered, network.remembered);
        network.remembered.clone()
    };
    let what = call(
        "raft-number",
        "chain",
        json!({"member": "node1", "number": 7}),
    );
    let runs = sweep(&Network::raft(3, 0), &what, true, snapshot);
    runs.unwrap_or_else(|why| panic!("{why}"));
}
