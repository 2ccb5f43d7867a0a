//! A network with four validators: one of this party, two of alpha, and one of gamma.

use std::collections::BTreeMap;

use chain_rehearsal::{Report, TextAssertions as _, Turn};
use quorum_formats::enode::NodeId;
use quorum_rehearsal::driver::{OperationCall, run};
use quorum_rehearsal::network::Network;
use quorum_service::fixture;
use serde_json::{Value, json};

const OWN: &str = "node/node0";
const ALPHA: [&str; 2] = ["node/alpha/node0", "node/alpha/node1"];
const GAMMA: &str = "node/gamma/node0";

fn pass(network: &mut Network, seconds: u32) {
    (0..seconds).for_each(|_| network.sleep(1000));
}

/// Returns the network with GoQuorum and with Besu.
fn networks() -> [Network; 2] {
    [Network::voting("qbft", 1, 1), Network::besu(1)].map(|network| {
        let mut network = network
            .with_party("alpha", &[1, 2])
            .with_party("gamma", &[3]);
        pass(&mut network, 10);
        network
    })
}

fn turn(network: &mut Network, operation: &'static str, args: Value) -> Turn {
    let subject = if operation == "resync" { OWN } else { "chain" };
    run(
        network,
        &OperationCall::new(operation, subject, args),
        &BTreeMap::new(),
    )
    .turn
}

fn report(network: &mut Network, operation: &'static str, args: Value) -> Report {
    match turn(network, operation, args) {
        Turn::Done(report) => report,
        other => panic!("{other:?}"),
    }
}

/// Returns the message and the hint of each note.
fn notes(network: &mut Network, operation: &'static str, args: Value) -> String {
    let notes = report(network, operation, args).notes.into_iter();
    notes
        .map(|note| format!("{} => {}\n", note.message, note.hint.unwrap_or_default()))
        .collect()
}

fn view(network: &mut Network, ready: &[&str]) -> Value {
    serde_json::from_str(&report(network, "validators", json!({"ready": ready})).table).unwrap()
}

fn member(network: &mut Network, id: &str) -> Value {
    let table = view(network, &[OWN]);
    table["members"]
        .as_array()
        .unwrap()
        .iter()
        .find(|member| member["id"] == id)
        .unwrap()
        .clone()
}

#[test]
fn a_stopped_validator_is_down_at_once_even_during_a_halt() {
    for mut network in networks() {
        assert_eq!(
            member(&mut network, GAMMA),
            json!({"id": GAMMA, "state": "alive", "heights": {"": 15}})
        );
        for id in [GAMMA, ALPHA[0]] {
            network.silent.insert(id.to_owned());
            assert_eq!(
                member(&mut network, id),
                json!({"id": id, "state": "down", "reason": "not connected to your nodes"})
            );
        }
        notes(&mut network, "health", json!({})).assert_contains(
            "alpha-node0 (party alpha), gamma-node0 (party gamma) => ask alpha and gamma to start",
        );
        // The operation fails, but it restarts this party's node first, because the unreachable parties may be running the same operation.
        assert!(matches!(
            turn(&mut network, "restart-validators", json!({})),
            Turn::Failed(_)
        ));
        assert!(!network.restarts.is_empty());
        network.silent.extend([OWN.to_owned()]);
        assert_eq!(member(&mut network, ALPHA[1])["state"], "unknown");
    }
}

#[test]
fn the_old_height_of_a_non_validator_counts_only_during_a_halt() {
    let [mut network, _] = networks();
    network
        .voters
        .members
        .remove(&fixture::client(3).node_address.to_lowercase());
    network.ledger.stuck.insert(GAMMA.to_owned(), 15);
    pass(&mut network, 10);
    assert_eq!(
        member(&mut network, GAMMA),
        json!({"id": GAMMA, "state": "alive"})
    );
    network.now_ms += 600_000;
    assert_eq!(member(&mut network, GAMMA)["heights"][""], 15);
}

#[test]
fn signatures_outweigh_connections() {
    for mut network in networks() {
        network.indirect.insert(GAMMA.to_owned());
        network
            .ledger
            .passive_until
            .insert(ALPHA[0].to_owned(), u64::MAX);
        pass(&mut network, 10);
        assert_eq!(member(&mut network, GAMMA)["state"], "alive");
        assert_eq!(
            member(&mut network, ALPHA[0])["reason"],
            "has signed no recent block"
        );
    }
}

#[test]
fn a_validator_of_a_joined_network_is_alive_only_while_it_signs() {
    let validators = ["11", "22", "33"].map(|byte| format!("0x{}", byte.repeat(20)));
    let mut network = Network::joining(1, &validators.each_ref().map(String::as_str));
    assert_eq!(view(&mut network, &[])["members"][0]["state"], "unknown");
    assert_eq!(member(&mut network, &validators[0])["state"], "unknown");
    network.external.remove(&validators[2]);
    pass(&mut network, 10);
    assert_eq!(
        validators.map(|id| member(&mut network, &id)["state"].clone()),
        ["alive", "alive", "down"]
    );
}

#[test]
fn both_branches_of_a_fork_report_it_and_can_be_repaired() {
    for network in networks() {
        for (shorter, height, expected) in [
            (GAMMA, 12, "block 12 of gamma-node0 (party gamma) differs"),
            (OWN, 15, "node0 is stuck at block 12"),
        ] {
            let mut network = network.clone();
            network.ledger.forked.insert(shorter.to_owned(), 8);
            network.ledger.stuck.insert(shorter.to_owned(), 12);
            assert_eq!(member(&mut network, GAMMA)["heights"][""], height);
            let found = notes(&mut network, "health", json!({}));
            found.assert_contains(expected);
            found.assert_contains("the ledger has forked");
            report(&mut network, "resync", json!({"plan": true}))
                .text
                .assert_contains("discard the blocks of node0");
        }
    }
}

#[test]
fn a_fork_is_reported_although_goquorum_drops_the_connection() {
    let [mut network, _] = networks();
    let peer = fixture::client(3)
        .node_id
        .parse::<NodeId>()
        .unwrap()
        .log_name();
    for (entry, expected) in [
        (
            "retrieved ancestor is invalid",
            "of gamma-node0 (party gamma) differs",
        ),
        (
            "Removing p2p peer req=true useless peer",
            "gamma-node0 (party gamma) keeps rejecting the blocks of node0",
        ),
    ] {
        network.log = format!("{entry} {peer}\n").repeat(2);
        network.silent.insert(GAMMA.to_owned());
        notes(&mut network, "health", json!({})).assert_contains(expected);
        report(&mut network, "resync", json!({"plan": true}))
            .text
            .assert_contains("discard the blocks of node0");
        network.silent.clear();
        notes(&mut network, "health", json!({})).assert_lacks("fork");
    }
    network.log = format!("retrieved ancestor is invalid {peer}");
    network.ledger.stuck.insert(OWN.to_owned(), 12);
    assert_eq!(
        member(&mut network, ALPHA[0])["reason"],
        "its ledger differs from yours"
    );
}

#[test]
fn a_node_that_catches_up_has_not_forked() {
    for (mut network, id) in networks().into_iter().zip([OWN, GAMMA]) {
        network.ledger.lagging.insert(id.to_owned(), 5);
        notes(&mut network, "health", json!({})).assert_lacks("fork");
        report(&mut network, "resync", json!({"plan": true}))
            .text
            .assert_contains("no fork");
    }
}

#[test]
fn votes_of_all_parties_are_counted() {
    let address = fixture::client(3).node_address;
    let args = || json!({"validator": "gamma-node0"});
    for mut network in networks() {
        for (cast, id) in (1..).zip(ALPHA) {
            let pending = report(&mut network, "remove-validator", args());
            pending
                .text
                .assert_starts_with(&format!("{cast} of 3 required votes"));
            let command = format!(
                "kubectl chain run remove-validator validator={address} --chain demo -n NAMESPACE"
            );
            assert_eq!(
                pending.notes[0].hint,
                Some(format!("ask alpha to run: {command}"))
            );
            assert_eq!(view(&mut network, &[])["waits"][0]["command"], command);
            network
                .voters
                .answer(id, "istanbul_propose", &json!([address, false]));
        }
        pass(&mut network, 1);
        assert_eq!(view(&mut network, &[OWN])["waits"], Value::Null);
        report(&mut network, "remove-validator", args())
            .text
            .assert_ends_with("is a non-validator");
        assert_eq!(view(&mut network, &[])["waits"], Value::Null);
    }
}

#[test]
fn a_vote_does_not_rely_on_an_absent_validator_of_another_party() {
    let [mut network, _] = networks();
    network
        .voters
        .members
        .remove(&fixture::client(2).node_address.to_lowercase());
    network.silent.insert(GAMMA.to_owned());
    let end = turn(
        &mut network,
        "remove-validator",
        json!({"validator": "alpha-node0"}),
    );
    format!("{end:?}").assert_contains("with 1 down: gamma-node0 (party gamma)");
    assert!(network.voters.cast.is_empty());
}

#[test]
fn a_rotation_asks_for_the_bundle_before_the_vote() {
    let address = fixture::client(0).node_address;
    for mut network in networks() {
        network.voters.members.remove(&address.to_lowercase());
        network
            .indirect
            .extend([ALPHA[0], ALPHA[1], GAMMA].map(str::to_owned));
        network.ledger.stuck.insert(OWN.to_owned(), 15);
        let found = notes(
            &mut network,
            "rotate-key",
            json!({"subject": OWN, "key": "node", "step": {"vote": {"join": true}}}),
        );
        let hints: Vec<&str> = found
            .lines()
            .map(|line| line.split_once(" => ").unwrap().1)
            .collect();
        assert_eq!(
            hints,
            [
                "kubectl chain export demo -n ns > bundle.yaml",
                "ask alpha and gamma to run: kubectl chain join -f bundle.yaml -n NAMESPACE",
                &format!(
                    "ask alpha to run: kubectl chain run add-validator validator={address} --chain demo -n NAMESPACE"
                ),
            ]
        );
    }
}
