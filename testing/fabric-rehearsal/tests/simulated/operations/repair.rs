//! The hook `repair` brings back orderers and peers that lost their data or differ from the others.

use chain_plugin_sdk::repair::Plan;
use fabric_rehearsal::driver::{Fault, Responder as _};

use super::health::{
    ORDERER0, ORDERER1, PEER, assert_error, health, make_block, restored, running, small,
    two_parties,
};
use super::*;

fn hook(node: &str) -> &'static str {
    if node.starts_with("peer/") {
        "peer-repair"
    } else {
        "orderer-repair"
    }
}

fn try_plan(
    network: &mut Network,
    ledger: &mut Ledger,
    node: &str,
    stopped: &[&str],
) -> Result<Plan, Diagnostics> {
    let before = (ledger.summary(), ledger.blocks());
    let args = json!({"plan": true, "ready": running(ledger, stopped)});
    let report = attempt(network, ledger, hook(node), node, &args);
    assert_eq!((ledger.summary(), ledger.blocks()), before);
    Ok(serde_json::from_str(&report?.table).unwrap())
}

/// Plans and carries out a repair, as the host does. Returns the plan.
fn repair(network: &mut Network, ledger: &mut Ledger, node: &str) -> Plan {
    let plan = try_plan(network, ledger, node, &[]).unwrap();
    assert_ne!(plan.actions, [""; 0]);
    let args = json!({"ready": running(ledger, &[])});
    run_operation(network, ledger, hook(node), node, &args);
    ledger.sleep(5_000);
    plan
}

/// Asserts that the network is healthy, that the node needs no further repair, and that a transaction commits.
#[track_caller]
fn assert_repaired(network: &mut Network, ledger: &mut Ledger, node: &str) {
    assert_eq!(health(network, ledger, &[]), []);
    assert_eq!(
        try_plan(network, ledger, node, &[]).unwrap(),
        Plan::default()
    );
    run_operation(
        network,
        ledger,
        "chaincode-invoke",
        BASIC,
        &json!({"call": "add n 1"}),
    );
}

fn sequence(ledger: &Ledger) -> u64 {
    ledger.chain("mychannel").unwrap().config.sequence
}

#[test]
fn an_empty_peer_rejoins_and_gets_its_packages() {
    let (mut network, mut ledger) = brought_up(small());
    let before = ledger.summary();
    ledger.lose_volume(PEER);
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(assert_error(
        &notes,
        "missing from channel mychannel",
        "repair peer0.org1"
    ));
    let plan = repair(&mut network, &mut ledger, PEER);
    assert!(plan.losses[0].contains("private data"), "{plan:?}");
    // Approve the chaincode again. The organization's approval was private data, and was lost with this peer's volume.
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &json!({}));
    assert_eq!(ledger.summary(), before);
    assert_repaired(&mut network, &mut ledger, PEER);
}

#[test]
fn a_lost_state_database_is_rebuilt_without_a_loss() {
    let (mut network, mut ledger) = brought_up(small());
    ledger.lose_state_database(PEER);
    let notes = health(&mut network, &mut ledger, &[]);
    assert_error(&notes, "cannot open its ledger", "repair peer0.org1");
    assert_eq!(repair(&mut network, &mut ledger, PEER).losses, [""; 0]);
    assert_repaired(&mut network, &mut ledger, PEER);
}

#[test]
fn a_peer_that_is_ahead_has_forked_or_crashes_is_rebuilt_from_the_orderers() {
    let start = restored();
    for (blocks, loss) in [
        (0, "blocks 4 to 5 of channel mychannel"),
        (2, "differ from the orderers' blocks"),
        (3, "that the orderers do not have"),
    ] {
        let (mut network, mut ledger) = start.clone();
        for seconds in 0..blocks {
            make_block(&mut network, &mut ledger, 20 + seconds);
        }
        let plan = repair(&mut network, &mut ledger, PEER);
        assert!(plan.losses[0].contains(loss), "{plan:?}");
        assert!(plan.losses[1].contains("private data"), "{plan:?}");
        assert_repaired(&mut network, &mut ledger, PEER);
    }
}

#[test]
fn a_stopped_peer_keeps_its_blocks_until_the_user_has_seen_the_loss() {
    let (mut network, mut ledger) = restored();
    ledger.stop(PEER);
    let plan = try_plan(&mut network, &mut ledger, PEER, &[PEER]).unwrap();
    assert_eq!(plan.losses, [""; 0]);
    let (args, none) = (json!({"ready": running(&ledger, &[PEER])}), Faults::none());
    let refusal = done(&mut network, &mut ledger, hook(PEER), PEER, &args, &none).unwrap_err();
    assert_error(&refusal, "you must confirm", "repair peer0.org1");
    assert_eq!(ledger.height_of(PEER, "mychannel"), Some(6));
}

#[test]
fn health_names_the_command_that_finishes_an_interrupted_removal() {
    let (mut network, mut ledger) = brought_up(small());
    // Simulate a killed process: the operation runs, but its change to the spec is not applied.
    let args = json!({});
    run_operation(&mut network, &mut ledger, "orderer-remove", ORDERER1, &args);
    assert_error(
        &health(&mut network, &mut ledger, &[]),
        "the removal of orderer1.orderer is unfinished",
        "run orderer-remove orderer1.orderer",
    );
    // Run `repair` to check that the user can still keep the orderer instead of removing it.
    repair(&mut network, &mut ledger, ORDERER1);
    assert_repaired(&mut network, &mut ledger, ORDERER1);
}

#[test]
fn only_repair_rejoins_a_consenter_that_lost_its_ledger() {
    // The number of expected config updates: Raft needs two to give the orderer a new Raft ID, and BFT needs none.
    for (spec, updates) in [(small(), 2), (bft(), 0)] {
        let (mut network, mut ledger) = brought_up(spec);
        ledger.lose_volume(ORDERER1);
        let notes = health(&mut network, &mut ledger, &[]);
        assert_error(&notes, "missing from channel", "repair orderer1.orderer");
        for operation in ["bring-up", "orderer-add"] {
            let (args, none) = (json!({}), Faults::none());
            let refusal = done(&mut network, &mut ledger, operation, "chain", &args, &none);
            assert_error(&refusal.unwrap_err(), "has lost", "repair orderer1.orderer");
        }
        assert_eq!(repair(&mut network, &mut ledger, ORDERER1).losses, [""; 0]);
        assert_eq!(sequence(&ledger), updates);
        assert_repaired(&mut network, &mut ledger, ORDERER1);
    }
}

#[test]
fn an_orderer_that_was_joined_with_block_0_and_crashes_is_repaired() {
    let (mut network, mut ledger) = brought_up(small());
    ledger.lose_volume(ORDERER1);
    ledger.join_with_first_block(ORDERER1, "mychannel");
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(assert_error(
        &notes,
        "tocommit is out of range",
        "repair orderer1.orderer"
    ));
    repair(&mut network, &mut ledger, ORDERER1);
    assert_repaired(&mut network, &mut ledger, ORDERER1);
}

#[test]
fn an_interrupted_repair_is_finished_by_the_next_run() {
    let mut lost_orderer = brought_up(small());
    lost_orderer.1.lose_volume(ORDERER1);
    for (start, node) in [(lost_orderer, ORDERER1), (restored(), PEER)] {
        let (mut network, mut ledger) = start.clone();
        let args = json!({"ready": running(&ledger, &[node])});
        ledger.watch();
        run_operation(&mut network, &mut ledger, hook(node), node, &args);
        let mut kills = sweep::distinct_faults(&network.log, &mut ledger);
        kills.retain(|(_, fault)| matches!(fault, Fault::KilledBefore | Fault::KilledAfter));
        assert!(kills.len() > 3, "{kills:?}");
        let expected = ledger.summary();
        let failures = sweep::sweep(&start, &kills, |(mut network, mut ledger), (at, fault)| {
            let faults = Faults::one(*at, *fault);
            let result = done(&mut network, &mut ledger, hook(node), node, &args, &faults);
            let is_same = result.is_ok() && ledger.summary() == expected;
            Vec::from_iter((!is_same).then(|| format!("{fault:?} at {at}: {result:?}")))
        });
        assert_eq!(failures, [""; 0], "{node}");
    }
}

#[test]
fn a_stopped_orderer_must_start_before_another_is_repaired() {
    let (mut network, mut ledger) = brought_up(small());
    ledger.lose_volume(ORDERER1);
    ledger.stop(ORDERER0);
    let refusal = try_plan(&mut network, &mut ledger, ORDERER1, &[ORDERER0]).unwrap_err();
    assert_error(&refusal, "not running", "start orderer0.orderer");

    // An orderer without a PVC cannot start, and has no blocks to contribute.
    let args =
        json!({"plan": true, "ready": running(&ledger, &[ORDERER0]), "lostNodes": [ORDERER0]});
    let plan = run_operation(&mut network, &mut ledger, hook(ORDERER1), ORDERER1, &args).table;
    assert!(plan.contains("has lost its quorum"), "{plan}");
}

#[test]
fn without_a_quorum_the_channel_continues_from_the_remaining_orderer() {
    let (mut network, mut ledger) = brought_up(small());
    for orderer in [ORDERER0, ORDERER1] {
        ledger.lose_volume(orderer);
    }
    let plan = repair(&mut network, &mut ledger, ORDERER0);
    assert!(plan.losses[0].contains("has lost its quorum"), "{plan:?}");
    assert_eq!(repair(&mut network, &mut ledger, ORDERER1).losses, [""; 0]);
    assert_repaired(&mut network, &mut ledger, ORDERER1);
}

#[test]
fn the_only_orderer_needs_a_backup() {
    for spec in [alone(), solo()] {
        let (mut network, mut ledger) = brought_up(spec);
        ledger.lose_volume(ORDERER0);
        let notes = health(&mut network, &mut ledger, &[]);
        let refusal = try_plan(&mut network, &mut ledger, ORDERER0, &[]).unwrap_err();
        for note in [&notes[0], &refusal[0]] {
            assert!(
                note.hint
                    .as_ref()
                    .unwrap()
                    .contains("kubectl chain restore"),
                "{note:?}"
            );
        }
    }
    // `bring-up` must not rejoin the only orderer after it lost its volume. Joining with block 0 would start a second, conflicting history
    // of the channel.
    let (mut network, mut ledger) = brought_up(alone());
    ledger.lose_volume(ORDERER0);
    attempt(&mut network, &mut ledger, "bring-up", "chain", &json!({})).unwrap_err();
    assert!(ledger.orderers[ORDERER0].channels.is_empty());
}

#[test]
fn other_parties_sign_both_changes_of_the_consenters() {
    let ([mut first, mut second], mut ledger) = two_parties([1, 2]);
    for party in [&mut first, &mut second] {
        run_operation(party, &mut ledger, "bring-up", "chain", &json!({}));
    }
    let (orderer, none) = ("orderer/orderer0.org1", Faults::none());
    ledger.lose_volume(orderer);
    for _ in 0..2 {
        let args = json!({"ready": running(&ledger, &[])});
        let update = run_operation(&mut first, &mut ledger, hook(orderer), orderer, &args).files;
        let mut by_second = |operation: &str, files: &[chain_rehearsal::Blob]| {
            run(
                &mut second,
                &mut ledger,
                operation,
                CHANNEL,
                &json!({}),
                files,
                &none,
            )
            .unwrap()
        };
        let signed = by_second("channel-sign", &update).files;
        by_second("channel-submit", &signed);
    }
    ledger.sleep(5_000);
    assert_eq!(sequence(&ledger), 2);
    assert_eq!(health(&mut first, &mut ledger, &[]), []);
}

#[test]
fn a_removed_orderer_that_comes_back_with_its_old_volume_joins_from_the_newest_config() {
    let (mut network, mut ledger) = brought_up(small());
    // The orderer is down while it is removed, so its own ledger still lists it as a consenter.
    ledger.isolate(ORDERER1);
    ledger.stop(ORDERER1);
    run_operation(
        &mut network,
        &mut ledger,
        "orderer-remove",
        ORDERER1,
        &json!({}),
    );
    ledger.other(ORDERER1, "start-node", "{}").unwrap();
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &json!({}));
    ledger.sleep(5_000);
    assert_eq!(sequence(&ledger), 3);
    assert_repaired(&mut network, &mut ledger, ORDERER1);
}
