//! Tests the `gate` and `before-restart` hooks against the simulator.

use serde_json::json;

use super::*;
use crate::raft;
use crate::simulator::{ELECTION_MS, Fault, Network, Start};

fn gate(network: &mut Network) -> Result<Report, Diagnostics> {
    let start: Start = |topology, request, host| Ok(start(topology, request, host));
    network.run(start, "node/node0", &json!({}))
}

#[test]
fn equal_heights_during_an_election_do_not_pass() {
    let mut network = Network::new(4);
    network.paused_until_ms = network.now_ms + ELECTION_MS;
    let report = gate(&mut network).unwrap();
    assert_eq!(report.text, "node0 has the new block 101");
    assert!(network.now_ms >= network.paused_until_ms);
}

#[test]
fn a_node_passes_after_it_has_caught_up() {
    let mut network = Network::new(4);
    network.nodes[0].height = 0;
    gate(&mut network).unwrap();
    assert!(network.nodes[0].height > 100);
}

#[test]
fn a_node_that_stays_behind_stops_the_rollout() {
    let mut network = Network::new(4).with(0, Fault::Unreachable, 0);
    let message = gate(&mut network).unwrap_err().remove(0).message;
    assert!(
        message.contains("block 100: the controller does not respond"),
        "{message}"
    );
}

#[test]
fn a_restart_that_halts_the_chain_stops_the_rollout_once() {
    let mut network = Network::new(4);
    network.paused_until_ms = u64::MAX;
    let message = gate(&mut network).unwrap_err().remove(0).message;
    assert!(message.contains("no new block within 84 s"), "{message}");

    network.advance(1000);
    let report = gate(&mut network).unwrap();
    assert!(report.notes[0].message.contains("already halted"));
}

#[test]
fn a_single_node_and_a_long_interval_cause_no_wait() {
    let slow = Network {
        interval: 600,
        ..Network::new(3)
    };
    for mut network in [Network::new(1), slow] {
        let started_ms = network.now_ms;
        gate(&mut network).unwrap();
        assert_eq!(network.now_ms, started_ms);
    }
}

#[test]
fn the_raft_leader_is_restarted_last() {
    let mut network = Network::new(3).with(2, Fault::Unreachable, 100);
    network.leader = 1;
    let start: Start = |topology, request, host| Ok(raft::restart_order(topology, request, host));
    let later = ["node/node0", "node/node1", "node/node2"].map(|node| {
        let report = network.run(start, node, &json!({})).unwrap();
        report.table.contains("later")
    });
    assert_eq!(later, [false, true, false]);
}
