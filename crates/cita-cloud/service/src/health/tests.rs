//! Tests the `health` hook against the simulator.

use serde_json::json;

use super::*;
use crate::simulator::{ELECTION_MS, Fault, Network};

/// Runs the health check and formats each finding as `severity code: hint`. Text that all hints share is removed.
fn check(network: &mut Network) -> Vec<String> {
    let args = json!({"running": network.running()});
    let notes = network.run(start, "chain", &args).unwrap().notes;
    let summary = |note: Diagnostic| {
        let hint = note.hint.map_or_else(String::new, |hint| {
            let arguments = hint.strip_prefix("kubectl chain").unwrap();
            let arguments = arguments.strip_suffix(" --chain test-chain -n default");
            format!(":{}", arguments.unwrap())
        });
        let is_error = note.severity == Severity::Error;
        let severity = if is_error { "error" } else { "warning" };
        format!("{severity} {}{hint}", note.code)
    };
    notes.into_iter().map(summary).collect()
}

const HEALTHY: [&str; 0] = [];

#[test]
fn a_healthy_chain_passes_within_one_block_with_linear_requests() {
    let mut network = Network::new(100);
    let started_ms = network.now_ms;
    assert_eq!(check(&mut network), HEALTHY);
    assert_eq!(network.now_ms - started_ms, 3000);
    assert!(network.requests < 420, "{}", network.requests);
}

#[test]
fn closed_ports_cause_one_warning_and_no_wait() {
    let mut network = Network::new(3);
    for index in 0..3 {
        network = network.with(index, Fault::Unreachable, 0);
    }
    let started_ms = network.now_ms;
    assert_eq!(check(&mut network), ["warning no-answer"]);
    assert_eq!(network.now_ms, started_ms);
}

#[test]
fn an_election_a_stopped_minority_and_a_node_that_catches_up_are_healthy() {
    let mut network = Network::new(5).with(1, Fault::Stopped, 100);
    network.paused_until_ms = network.now_ms + ELECTION_MS;
    network.nodes[2].height = 80;
    assert_eq!(check(&mut network), HEALTHY);
}

#[test]
fn a_node_that_advances_far_behind_is_not_healthy() {
    let mut network = Network::new(3);
    network.nodes[2].height = 10;
    assert_eq!(check(&mut network), ["error behind: wait"]);
}

#[test]
fn a_halted_chain_fails_even_if_its_newest_block_is_fresh() {
    let mut network = Network::new(4);
    network.paused_until_ms = u64::MAX;
    assert_eq!(check(&mut network), ["error halted: restart --all"]);
    network.release = "v4.0.0";
    let together = "stop --all --wait --chain test-chain -n default && kubectl chain start --all";
    assert_eq!(check(&mut network), [format!("error halted: {together}")]);

    let mut network = Network::new(3).with(2, Fault::Unreachable, 100);
    network.consensus = "consensus_overlord";
    assert_eq!(check(&mut network), ["error halted: restart node2"]);
    let mut network = network.with(1, Fault::Unreachable, 100);
    assert_eq!(check(&mut network), ["error halted: restart node1 node2"]);
}

#[test]
fn a_stopped_majority_fails_without_a_wait() {
    let network = Network::new(4).with(0, Fault::Stopped, 100);
    let mut network = network.with(1, Fault::Stopped, 100);
    let started_ms = network.now_ms;
    assert_eq!(check(&mut network), ["error no-quorum: start --all"]);
    assert_eq!(network.now_ms, started_ms);
}

#[test]
fn a_long_interval_is_checked_by_the_age_of_the_newest_block() {
    let mut network = Network::new(3);
    network.interval = 600;
    network.last_block_ms -= 590_000;
    assert_eq!(check(&mut network), HEALTHY);
    network.last_block_ms -= 200_000;
    assert_eq!(check(&mut network), ["error halted: restart --all"]);
}

#[test]
fn a_forked_node_is_found_whether_it_is_behind_or_ahead() {
    for height in [60, 100, 150] {
        let mut network = Network::new(5).with(3, Fault::Forked(50), height);
        // Add a node that has only the genesis block. It agrees with both branches, but must not hide the fork.
        network.nodes[4].height = 0;
        assert_eq!(
            check(&mut network),
            ["error permanent: repair node3", "error behind: wait"]
        );
    }
}

#[test]
fn stuck_and_isolated_nodes_are_reported_once_each() {
    for release in ["v4.0.0", "6.7"] {
        let network = Network::new(5).with(1, Fault::Stuck, 40);
        let mut network = network.with(2, Fault::Isolated, 40);
        network.release = release;
        assert_eq!(
            check(&mut network),
            [
                "error no-peers: restart node2",
                "error stuck: restart node1"
            ]
        );
    }
    assert_eq!(check(&mut Network::new(1)), HEALTHY);
}

#[test]
fn a_validator_without_a_node_fails_where_it_can_be_removed() {
    let mut network = Network::new(4);
    network.validators.push(4);
    let remove = format!("run remove-validator validator=0x{}", "05".repeat(20));
    assert_eq!(check(&mut network), [format!("error permanent: {remove}")]);
    network.release = "v4.0.0";
    assert_eq!(check(&mut network), ["warning validator-without-node"]);
}

#[test]
fn validators_of_other_parties_need_no_node_here() {
    let mut network = Network::new(3);
    network.release = "v5.0.0";
    network.options = json!({"authorities": format!("0x{}", "01".repeat(20))});
    network.validators.push(3);
    assert_eq!(check(&mut network), HEALTHY);

    network.validators.extend([4, 5]);
    network.nodes.iter_mut().for_each(|node| node.height = 0);
    assert_eq!(check(&mut network), ["warning no-block"]);
}

#[test]
fn the_emergency_brake_is_a_warning() {
    let mut network = Network::new(3);
    network.emergency_brake = true;
    let expected = "warning emergency-brake: run emergency-brake on=false";
    assert_eq!(check(&mut network), [expected]);
}

#[test]
fn nodes_without_a_vote_cause_warnings_if_their_votes_would_add_fault_tolerance() {
    let add = |node| format!("warning non-voter: run add-validator validator=node{node}");
    for (nodes, validators, expected) in
        [(4, 1, vec![add(1), add(2)]), (4, 3, vec![]), (2, 1, vec![])]
    {
        let mut network = Network::new(nodes);
        network.validators.truncate(validators);
        assert_eq!(check(&mut network), expected);
        network.release = "v4.0.0";
        assert_eq!(check(&mut network), HEALTHY);
    }
}
