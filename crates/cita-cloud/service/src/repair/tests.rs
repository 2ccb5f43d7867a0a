//! Tests the `repair` hook against the simulator.

use chain_plugin_sdk::Diagnostic;

use super::*;
use crate::health;
use crate::simulator::{Fault, Network};

/// Plans a repair of node1 and carries it out, as the host does.
fn repair(network: &mut Network, lost_volumes: &[&str]) -> Result<Plan, Diagnostics> {
    let args = |plan: bool| json!({"plan": plan, "lostVolumes": lost_volumes});
    let changes = network.changes.len();
    let report = network.run(start, "node/node1", &args(true))?;
    assert_eq!(network.changes.len(), changes, "a plan changes nothing");
    let plan: Plan = serde_json::from_str(&report.table).unwrap();
    if !plan.actions.is_empty() {
        network.run(start, "node/node1", &args(false))?;
    }
    Ok(plan)
}

/// Runs the general health check and the Raft log check, and returns their errors and warnings.
fn problems(network: &mut Network) -> Vec<Diagnostic> {
    let args = json!({"running": network.running()});
    let mut notes = network.run(health::start, "chain", &args).unwrap().notes;
    // Ignore notes about a node that is still catching up, because the host waits for such a node.
    notes.retain(|note| note.code != "behind");
    notes.extend(network.run(raft::check_logs, "chain", &args).unwrap().notes);
    notes
}

#[test]
fn a_raft_follower_that_lost_its_volume_needs_an_election() {
    // Also test with an empty list of lost volumes, because the host does not notice if a user replaces a volume manually.
    for lost_volumes in [&["data"][..], &[]] {
        let mut network = Network::new(4);
        network.lose_volume(1);
        assert_eq!(
            problems(&mut network).pop().unwrap().hint.as_deref(),
            Some("kubectl chain repair node1 --chain test-chain -n default")
        );
        assert!(
            repair(&mut network, lost_volumes)
                .unwrap()
                .losses
                .is_empty()
        );
        assert_eq!(
            network.changes,
            ["stop-node node1", "terminate node0", "start-node node1"]
        );
        assert!(problems(&mut network).is_empty());
        assert_eq!(repair(&mut network, &[]).unwrap(), Plan::default());
    }
}

#[test]
fn the_first_validator_of_v4_must_not_keep_a_raft_cluster_of_its_own() {
    let steps = [
        "reset-raft node1",
        "stop-node node1",
        "terminate node0",
        "start-node node1",
    ];
    for (validators, expected) in [([1, 0, 2], &steps[..]), ([0, 1, 2], &steps[1..])] {
        let mut network = Network {
            release: RELEASE,
            validators: validators.into(),
            ..Network::new(3)
        };
        // In one of the test cases, make the first attempt to reset Raft fail. This simulates a container that is not running yet.
        network.fails_after = (validators[0] == 1).then_some(0);
        network.lose_volume(1);
        repair(&mut network, &["data"]).unwrap();
        assert_eq!(network.changes, expected);
    }
}

#[test]
fn a_broken_state_of_v4_is_rebuilt_even_after_an_interruption() {
    let mut network = Network::new(3).with(1, Fault::Unreachable, 100);
    network.release = RELEASE;
    assert_eq!(repair(&mut network, &[]).unwrap(), Plan::default());
    network.nodes[1].fault = Some(Fault::BrokenState);
    network.fails_after = Some(0);
    repair(&mut network, &[]).unwrap_err();
    network.nodes[1].fault = Some(Fault::Stopped);
    let plan = repair(&mut network, &[]).unwrap();
    assert_eq!(
        plan.actions[0],
        "rebuild the state of node1 from its blocks"
    );
    assert_eq!(network.changes, ["discard-data node1", "start-node node1"]);
}

#[test]
fn overlord_validators_and_nodes_without_a_vote_recover_by_themselves() {
    let overlord = Network {
        consensus: "consensus_overlord",
        ..Network::new(4)
    };
    let observer = Network {
        validators: vec![0, 2, 3],
        ..Network::new(4)
    };
    for mut network in [overlord, observer] {
        network.lose_volume(1);
        assert_eq!(repair(&mut network, &["data"]).unwrap(), Plan::default());
        assert!(problems(&mut network).is_empty());
    }
}

#[test]
fn a_forked_node_loses_its_blocks_and_a_stuck_node_loses_nothing() {
    for (fault, height, losses) in [(Fault::Forked(50), 150, 1), (Fault::Stuck, 40, 0)] {
        let mut network = Network::new(4).with(1, fault, height);
        assert_eq!(repair(&mut network, &[]).unwrap().losses.len(), losses);
        assert_eq!(
            network.changes,
            ["discard-data node1", "terminate node0", "start-node node1"]
        );
        assert!(problems(&mut network).is_empty());
    }
}

#[test]
fn a_node_of_the_majority_keeps_its_data() {
    let mut network = Network::new(4).with(2, Fault::Forked(50), 150);
    assert_eq!(repair(&mut network, &[]).unwrap(), Plan::default());
}

#[test]
fn an_interrupted_repair_is_completed_by_the_next_one() {
    for completed_steps in 0..2 {
        let mut network = Network::new(4).with(1, Fault::Forked(50), 60);
        network.fails_after = Some(completed_steps);
        repair(&mut network, &[]).unwrap_err();
        network.nodes[1].fault = Some(Fault::Stopped);
        repair(&mut network, &[]).unwrap();
        assert_eq!(network.nodes[1].height, 0);
        assert!(problems(&mut network).is_empty());
    }
}

#[test]
fn older_releases_keep_keys_on_the_volume_so_nothing_is_discarded() {
    let mut network = Network::new(4).with(1, Fault::Forked(50), 60);
    network.release = "v5.0.0";
    let message = repair(&mut network, &[]).unwrap_err().remove(0).message;
    assert!(message.contains("holds keys"), "{message}");
    network.nodes[1].fault = Some(Fault::Stuck);
    assert_eq!(repair(&mut network, &[]).unwrap(), Plan::default());
    assert!(network.changes.is_empty());
}

#[test]
fn a_lost_volume_needs_another_node_with_the_blocks() {
    let mut network = Network::new(2).with(0, Fault::Stopped, 100);
    network.lose_volume(1);
    let message = repair(&mut network, &["data"])
        .unwrap_err()
        .remove(0)
        .message;
    assert!(message.contains("no other node responds"), "{message}");

    let args = json!({"plan": true, "lostVolumes": ["data"]});
    let report = Network::new(1).run(start, "node/node0", &args).unwrap();
    assert!(report.table.contains("all blocks"), "{}", report.table);
}
