//! Tests the `repair` hooks of the Raft and client plugins.

use std::collections::BTreeMap;

use chain_plugin_sdk::repair::Plan;
use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::Turn;
use quorum_rehearsal::driver::{OperationCall, run, sweep};
use quorum_rehearsal::network::Network;
use serde_json::{Value, json};

const BROKEN: &str = "node/node1";

fn repair(network: &mut Network, name: &'static str, args: Value) -> Result<Plan, String> {
    let call = OperationCall::new(name, BROKEN, args);
    match run(network, &call, &BTreeMap::new()).turn {
        Turn::Done(report) => Ok(serde_json::from_str(&report.table).unwrap()),
        other => Err(format!("{other:?}")),
    }
}

fn rejoin(network: &mut Network, args: Value) -> Result<Plan, String> {
    repair(network, "raft-rejoin", args)
}

fn resync(network: &mut Network, plan: bool) -> Plan {
    repair(network, "resync", json!({"plan": plan})).unwrap()
}

#[test]
fn a_member_that_lost_its_volume_runs_again_wherever_the_repair_is_interrupted() {
    let mut network = Network::raft(3, 0);
    assert_eq!(rejoin(&mut network, json!({})), Ok(Plan::default()));
    network.lose_volume(BROKEN);
    let plan = rejoin(&mut network, json!({"plan": true})).unwrap();
    assert_eq!(plan.actions[0], "remove Raft ID 2 of node1");
    assert!(!network.is_up(BROKEN) && network.cluster.removals == 0);

    let call = OperationCall::new("raft-rejoin", BROKEN, json!({"lostVolumes": ["data"]}));
    let outcome = |network: &Network| {
        let newest = json!({"number": network.cluster.highest});
        assert_eq!(network.rendered[BROKEN], newest);
        assert!(network.is_up(BROKEN));
        network.cluster.members.len()
    };
    sweep(&network, &call, true, outcome).unwrap();
}

#[test]
fn a_member_is_not_touched_while_the_others_have_no_quorum() {
    let mut network = Network::raft(3, 0);
    network.silent.insert("node/node2".to_owned());
    let error = rejoin(&mut network, json!({"lostVolumes": ["data"]})).unwrap_err();
    error.assert_contains("1 connected, 2 needed");
    assert!(network.is_up(BROKEN));
}

#[test]
fn only_a_forked_node_loses_its_blocks() {
    let mut network = Network::voting("qbft", 4, 4);
    network.ledger.forked.insert("node/node2".to_owned(), 3);
    assert_eq!(resync(&mut network, false), Plan::default());
    network.ledger.forked = [(BROKEN.to_owned(), 3)].into();
    assert_eq!(resync(&mut network, true).losses.len(), 1);
    assert!(network.is_up(BROKEN));
    resync(&mut network, false);
    assert!(network.ledger.forked.is_empty());
}

#[test]
fn a_forked_raft_member_loses_its_blocks_and_gets_a_new_id() {
    let mut network = Network::raft(3, 0);
    network.ledger.forked.insert(BROKEN.to_owned(), 3);
    let plan = rejoin(&mut network, json!({"plan": true})).unwrap();
    assert_eq!(plan.actions.len(), 2);
    resync(&mut network, false);
    rejoin(&mut network, json!({})).unwrap();
    assert!(network.is_up(BROKEN) && network.ledger.forked.is_empty());
}

#[test]
fn the_recorded_voters_follow_a_removal_and_a_repair() {
    let recorded = |network: &mut Network| {
        let call = OperationCall::new("raft-members", "chain", json!({"ready": []}));
        let end = run(network, &call, &BTreeMap::new());
        let Turn::Done(report) = end.turn else {
            panic!("{end:?}")
        };
        let table: Value = serde_json::from_str(&report.table).unwrap();
        table["quorums"][0]["voters"].as_array().unwrap().len()
    };
    for member in ["node1", "2"] {
        let mut network = Network::raft(4, 0);
        let remove = OperationCall::new("raft-remove", "chain", json!({"member": member}));
        run(&mut network, &remove, &BTreeMap::new());
        assert_eq!(recorded(&mut network), 3);
        rejoin(&mut network, json!({})).unwrap();
        assert_eq!(recorded(&mut network), 4);
    }
}
