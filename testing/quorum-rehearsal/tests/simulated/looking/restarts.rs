//! The order of restarts, and the health check between them.

use std::collections::BTreeMap;

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Report, Turn};
use quorum_rehearsal::driver::{OperationCall, run};
use quorum_rehearsal::network::Network;
use serde_json::json;

const RESTARTED: &str = "node/node1";

fn hook(network: &mut Network, name: &'static str, node: &str) -> Result<Report, String> {
    let call = OperationCall::new(name, node, json!({}));
    match run(network, &call, &BTreeMap::new()).turn {
        Turn::Done(report) => Ok(report),
        Turn::Failed(errors) => Err(format!("{} => {:?}", errors[0].message, errors[0].hint)),
        Turn::Steps(_) => unreachable!(),
    }
}

/// Runs the health check, and returns its warnings or error, and its duration in seconds.
fn gate(network: &mut Network) -> (Result<Vec<String>, String>, u64) {
    let start = network.now_ms;
    let report = hook(network, "catch-up", RESTARTED);
    let warnings = report.map(|report| report.notes.into_iter().map(|note| note.message).collect());
    (warnings, (network.now_ms - start) / 1000)
}

#[test]
fn a_validator_with_all_blocks_passes_only_after_it_has_proposed_one() {
    let mut network = Network::voting("qbft", 4, 4);
    let end = network.now_ms + 7000;
    network
        .ledger
        .passive_until
        .insert(RESTARTED.to_owned(), end);
    let (result, seconds) = gate(&mut network);
    assert_eq!(result, Ok(Vec::new()));
    assert!((7..12).contains(&seconds), "{seconds}");
}

/// In this test, sorting the validator addresses as bytes gives a different order than sorting them as checksummed text.
#[test]
fn a_validator_that_disagrees_on_the_proposer_order_stops_the_restarts() {
    let mut network = Network::voting("qbft", 4, 4);
    network
        .ledger
        .passive_until
        .insert(RESTARTED.to_owned(), u64::MAX);
    let error = gate(&mut network).0.unwrap_err();
    error.assert_contains("run restart-validators force=true");
    let force = OperationCall::new("restart-validators", "chain", json!({"force": true}));
    let end = run(&mut network, &force, &BTreeMap::new());
    assert!(matches!(end.turn, Turn::Done(_)), "{end:?}");
    assert_eq!(network.restarts.len(), 4);
}

#[test]
fn a_node_without_a_vote_waits_for_a_new_block_only_if_one_is_due() {
    assert_eq!(
        gate(&mut Network::voting("qbft", 2, 1)),
        (Ok(Vec::new()), 1)
    );
    let mut idle = Network::with_empty_block_period(4, 600);
    assert_eq!(gate(&mut idle), (Ok(Vec::new()), 0));
}

#[test]
fn a_node_that_imports_blocks_has_no_time_limit() {
    let mut network = Network::voting("qbft", 2, 1);
    network.ledger.height += 1000;
    network.ledger.lagging.insert(RESTARTED.to_owned(), 700);
    let (result, seconds) = gate(&mut network);
    assert_eq!(result, Ok(Vec::new()));
    assert!(seconds > 600, "{seconds}");
}

#[test]
fn a_node_that_stays_behind_stops_the_restarts() {
    let mut network = Network::voting("qbft", 4, 4);
    network.ledger.stuck.insert(RESTARTED.to_owned(), 2);
    let error = gate(&mut network).0.unwrap_err();
    error.assert_starts_with("node1 did not catch up to block 5 in 600 s");
}

#[test]
fn a_halt_stops_the_restarts_only_if_the_restart_may_have_caused_it() {
    let mut network = Network::voting("qbft", 4, 4);
    let others = ["node/node2".to_owned(), "node/node3".to_owned()];
    network.ledger.backed_off.extend(others.clone());
    let error = gate(&mut network).0.unwrap_err();
    error.assert_contains("run restart-validators");
    network.now_ms += 3_600_000;
    assert!(gate(&mut network).0.unwrap()[0].ends_with("halted before the restart"));
    network.silent.extend(others);
    assert!(gate(&mut network).0.unwrap()[0].ends_with("too few voters are running"));
}

#[test]
fn readiness_suffices_where_nodes_cannot_be_reached() {
    let mut network = Network::voting("qbft", 2, 2);
    network.silent.insert(RESTARTED.to_owned());
    assert!(gate(&mut network).0.unwrap()[0].contains("does not respond"));
    network.silent.insert("node/node0".to_owned());
    assert_eq!(gate(&mut network), (Ok(Vec::new()), 0));
}

#[test]
fn a_raft_member_needs_its_peers_and_a_leader() {
    let mut network = Network::raft(3, 0);
    assert_eq!(gate(&mut network), (Ok(Vec::new()), 0));
    network.ledger.isolated.insert(RESTARTED.to_owned());
    assert_eq!(gate(&mut network).1, 90);
    network.cluster.leaderless = true;
    assert!(gate(&mut network).0.is_err());
}

#[test]
fn the_raft_leader_is_restarted_last() {
    let mut network = Network::raft(3, 0);
    let mut is_later = |node: &str| {
        let report = hook(&mut network, "raft-role", node);
        report.unwrap().table.contains("later")
    };
    assert_eq!([is_later("node/node0"), is_later(RESTARTED)], [true, false]);
}
