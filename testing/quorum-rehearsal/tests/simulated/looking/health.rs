//! Tests the `health` hook, and the operation that it recommends for a chain that is stuck in long rounds.

use std::collections::BTreeMap;

use chain_rehearsal::{Diagnostic, Severity, Turn};
use quorum_rehearsal::driver::{OperationCall, run, sweep};
use quorum_rehearsal::network::Network;
use serde_json::json;

const STRANGER: &str = "0x00000000000000000000000000000000000000aa";

fn notes(network: &mut Network) -> (Vec<Diagnostic>, usize) {
    let with_pod = network
        .chain
        .topology
        .subjects
        .iter()
        .map(|subject| &subject.id);
    let running: Vec<&String> = with_pod
        .filter(|id| !network.silent.contains(*id))
        .collect();
    let call = OperationCall::new("health", "chain", json!({"running": running}));
    let end = run(network, &call, &BTreeMap::new());
    let Turn::Done(report) = end.turn else {
        panic!("{end:?}")
    };
    (report.notes, end.sent)
}

/// Returns each error as `code: message => hint`.
fn errors(network: &mut Network) -> Vec<String> {
    let notes = notes(network).0.into_iter();
    let errors = notes.filter(|note| note.severity == Severity::Error);
    let line =
        |note: Diagnostic| format!("{}: {} => {}", note.code, note.message, note.hint.unwrap());
    errors.map(line).collect()
}

fn assert_error(network: &mut Network, message: &str, command: &str) {
    let errors = errors(network);
    let command = format!("kubectl chain {command} --chain demo -n ns");
    let matches = |error: &String| error.contains(message) && error.contains(&command);
    assert!(errors.len() == 1 && matches(&errors[0]), "{errors:#?}");
}

fn node(index: u32) -> String {
    format!("node/node{index}")
}

#[test]
fn a_working_network_has_no_notes_and_costs_few_requests() {
    for mut network in [
        Network::voting("qbft", 4, 4),
        Network::voting("clique", 5, 4),
        Network::raft(3, 0),
    ] {
        let (notes, requests) = notes(&mut network);
        assert!(notes.is_empty(), "{notes:?}");
        // Limit the number of requests. The health check polls each of the three nodes four times before the next block arrives.
        assert!(requests <= 22, "{requests}");
    }
}

#[test]
fn nodes_that_do_not_answer_are_an_error_only_without_a_quorum() {
    let mut network = Network::voting("qbft", 4, 4);
    network.silent.insert(node(3));
    assert_eq!(errors(&mut network), [""; 0]);
    network.silent.insert(node(2));
    assert_error(&mut network, "3 of 4 voters must run", "start node2 node3");
    network.silent.extend([node(0), node(1)]);
    let (notes, requests) = notes(&mut network);
    assert_eq!((notes.len(), requests), (1, 0));
    assert_eq!(notes[0].severity, Severity::Warning);
}

#[test]
fn slow_long_rounds_after_an_outage_end_when_the_validators_restart_together() {
    let mut network = Network::voting("qbft", 5, 4);
    network.silent.extend([node(2), node(3)]);
    (0..40).for_each(|_| network.sleep(1000));
    let restart = OperationCall::new("restart-validators", "chain", json!({}));
    let end = run(&mut network, &restart, &BTreeMap::new());
    assert!(matches!(end.turn, Turn::Failed(_)) && network.restarts.is_empty());

    // node3 stays stopped, and node4 is not a validator.
    network.silent.remove(&node(2));
    // Because one validator is down, the health check waits long enough for two consensus round changes before it reports a halt.
    let halted = "halted at block 5: no block was produced in 36 s";
    assert_error(&mut network, halted, "run restart-validators");
    let mut resumed = network.clone();
    for _ in 0..2 {
        run(&mut resumed, &restart, &BTreeMap::new());
        assert_eq!(resumed.restarts, [node(0), node(1), node(2)]);
    }
    assert_eq!(errors(&mut resumed), [""; 0]);
    let outcome = |network: &Network| (network.ledger.backed_off.len(), network.silent.clone());
    sweep(&network, &restart, false, outcome).unwrap();
}

#[test]
fn a_chain_without_empty_blocks_has_halted_only_if_transactions_are_pending() {
    let mut network = Network::with_empty_block_period(4, 600);
    network.ledger.backed_off.extend([node(0), node(1)]);
    assert_eq!(errors(&mut network), [""; 0]);
    network.ledger.pending = true;
    assert_error(
        &mut network,
        "transactions are pending",
        "run restart-validators",
    );
    network.ledger.backed_off.clear();
    assert_eq!(errors(&mut network), [""; 0]);
}

#[test]
fn a_fork_is_found_even_while_another_node_syncs_from_the_start() {
    let mut network = Network::voting("qbft", 5, 5);
    network.ledger.forked.insert(node(1), 3);
    network.ledger.stuck.extend([(node(1), 4), (node(4), 0)]);
    let message =
        "permanent: node1 has forked: its block 4 differs from that block on node0, node2, node3";
    assert_error(&mut network, message, "repair node1");
}

#[test]
fn clique_may_disagree_on_its_newest_blocks() {
    let mut network = Network::voting("clique", 4, 4);
    network.ledger.height = 50;
    network.ledger.forked.insert(node(1), 49);
    assert_eq!(errors(&mut network), [""; 0]);
    network.ledger.forked.insert(node(1), 20);
    assert_error(&mut network, "fork: node1 has forked", "repair node1");
}

#[test]
fn a_node_that_is_stuck_or_has_no_peers_is_an_error() {
    for mut network in [Network::voting("qbft", 4, 4), Network::raft(3, 0)] {
        network.ledger.stuck.insert(node(2), 1);
        assert_error(
            &mut network,
            "node2 is stuck at block 1 of 5",
            "restart node2",
        );
        network.ledger.isolated.insert(node(2));
        assert_error(&mut network, "node2 has no peers", "restart node2");
    }
}

#[test]
fn a_validator_without_a_node_is_an_error_unless_it_takes_part() {
    let remove = format!("run remove-validator validator={STRANGER}");
    let mut closed = Network::voting("qbft", 4, 4);
    closed.voters.members.insert(STRANGER.to_owned());
    let mut open = closed.clone().with_foreign_node("beta-node0", "beta");
    assert_error(&mut closed, "has no node", &remove);

    (0..10).for_each(|_| open.sleep(1000));
    assert!(
        notes(&mut open).0[0]
            .message
            .ends_with("is in no bundle that you have joined")
    );
    open.external.insert(STRANGER.to_owned());
    (0..5).for_each(|_| open.sleep(1000));
    // Expect `no-connection`: the external validator proposes blocks, but none of our nodes is connected to it.
    let codes = notes(&mut open).0.into_iter().map(|note| note.code);
    assert_eq!(codes.collect::<Vec<_>>(), ["no-connection"]);
}

#[test]
fn raft_needs_a_leader_a_connected_majority_and_a_node_for_each_member() {
    let mut network = Network::raft(3, 0);
    network.cluster.leaderless = true;
    assert_error(&mut network, "has no leader", "logs --all --tail 20");

    let mut network = Network::raft(3, 0);
    network.chain.topology.subjects.pop();
    network.silent.insert(node(2));
    assert_error(
        &mut network,
        "member 3 has a vote but no node",
        "run raft-remove member=3",
    );

    // Stop two of three nodes. The remaining node still reports itself as leader, but the check must report the lost quorum.
    let mut network = Network::raft(3, 0);
    network.silent.extend([node(1), node(2)]);
    assert_error(&mut network, "no quorum", "start node1 node2");
}

#[test]
fn a_raft_member_that_crashes_gets_the_hint_to_repair_it() {
    let mut network = Network::raft(3, 0);
    network.lose_volume(&node(1));
    let hint = notes(&mut network).0.remove(0).hint.unwrap();
    assert_eq!(hint, "kubectl chain repair node1 --chain demo -n ns");
}

#[test]
fn an_observer_of_another_network_needs_a_connection_to_it_and_new_blocks() {
    for nodes in [1, 2] {
        let mut network = Network::joining(nodes, &[STRANGER]);
        let (found, _) = notes(&mut network);
        assert!(found.is_empty(), "{found:?}");
        network.ledger.isolated.insert(STRANGER.to_owned());
        let logs = "logs --all --tail 20";
        assert_error(&mut network, "no block arrived from the network", logs);
        network.external.clear();
        assert_error(&mut network, "no node is connected to the network", logs);
    }
}

/// Runs the vote that each note suggests, and returns the notes' messages. Asserts that the chain is then healthy, and that the
/// `quorum` hook knows the validators without querying a node.
fn follow_votes(network: &mut Network) -> Vec<String> {
    let (found, _) = notes(network);
    for note in &found {
        assert_eq!(note.severity, Severity::Warning);
        let (command, rest) = note
            .hint
            .as_ref()
            .unwrap()
            .split_once(" validator=")
            .unwrap();
        let mut operations = ["add-validator", "remove-validator"].into_iter();
        let operation = operations.find(|name| command.ends_with(name)).unwrap();
        let args = json!({"validator": rest.split(' ').next()});
        run(
            network,
            &OperationCall::new(operation, "chain", args),
            &BTreeMap::new(),
        );
    }
    assert!(notes(network).0.is_empty());
    let [stored, live] = [json!({"ready": []}), json!({})].map(|args| {
        let call = OperationCall::new("validators", "chain", args);
        match run(network, &call, &BTreeMap::new()).turn {
            Turn::Done(report) => serde_json::from_str::<serde_json::Value>(&report.table).unwrap(),
            other => panic!("{other:?}"),
        }
    });
    assert_eq!(stored["quorums"], live["quorums"]);
    found.into_iter().map(|note| note.message).collect()
}

#[test]
fn nodes_without_a_vote_are_reported_until_the_chain_tolerates_a_failure() {
    let message =
        |name| format!("{name} does not vote, and the chain halts if its only validator fails");
    let mut network = Network::voting("qbft", 4, 1);
    assert_eq!(follow_votes(&mut network), ["node1", "node2"].map(message));
    let mut lagging = Network::voting("qbft", 3, 1);
    lagging.ledger.stuck.insert(node(2), 0);
    assert!(
        notes(&mut lagging)
            .0
            .iter()
            .all(|note| note.code == "behind")
    );
    assert!(notes(&mut Network::voting("qbft", 2, 1)).0.is_empty());
}

#[test]
fn an_unfinished_vote_is_completed_unless_it_is_harmful() {
    for (before, is_member, join, expected, after) in [
        (4, true, false, "is pending", 3),
        (3, true, false, "without fault tolerance", 3),
        (4, false, true, "without fault tolerance", 4),
        (5, false, true, "could not take part", 5),
        (4, true, true, "budget may be wrong", 4),
    ] {
        let mut network = Network::voting("qbft", before, before);
        let member = network.voters.members.first().filter(|_| is_member);
        let target = member.map_or(STRANGER, String::as_str).to_owned();
        network
            .voters
            .pending
            .insert(node(0), [(target, join)].into());
        let messages = follow_votes(&mut network);
        assert!(messages[0].ends_with(expected), "{messages:?}");
        assert_eq!(network.voters.members.len(), after);
    }
}
