//! Checks that the `test` hook commits a transaction if and only if applications can, and that `health` agrees.

use chain_plugin_sdk::test_transaction::Commit;
use chain_rehearsal::{Severity, TextAssertions as _};

use super::health::{
    ORDERER0, ORDERER1, PEER, assert_error, health, make_block, running, small, two_parties,
};
use super::*;

fn test(network: &mut Network, ledger: &mut Ledger) -> Report {
    let (before, start_ms) = (ledger.summary(), ledger.clock_ms());
    let report = run_operation(
        network,
        ledger,
        "test",
        "chain",
        &json!({"timeoutMs": 3000}),
    );
    assert_eq!(ledger.summary(), before);
    assert!(ledger.clock_ms() - start_ms < 15_000);
    report
}

#[track_caller]
fn assert_commits(network: &mut Network, ledger: &mut Ledger) {
    let blocks = ledger.blocks();
    let report = test(network, ledger);
    assert_eq!(report.notes, []);
    let commits: Vec<Commit> = serde_json::from_str(&report.table).unwrap();
    assert_eq!(commits.len(), network.of_kind("channel").count());
    assert_eq!(ledger.blocks(), blocks + commits.len() as u64);
    for commit in commits {
        let entry = &ledger.chain(&commit.ledger).unwrap().entries
            [usize::try_from(commit.block).unwrap()][0];
        assert_eq!((&entry.id, entry.code), (&commit.transaction, 0));
    }
}

#[track_caller]
fn assert_note(network: &mut Network, ledger: &mut Ledger, severity: Severity, text: &str) {
    let Report { notes, table, .. } = test(network, ledger);
    assert_eq!((notes.len(), table.as_str()), (1, "[]"), "{notes:?}");
    notes[0].message.assert_contains(text);
    assert_eq!(notes[0].severity, severity);
}

fn invoke(network: &mut Network, ledger: &mut Ledger, chaincode: &str, call: &str) {
    run_operation(
        network,
        ledger,
        "chaincode-invoke",
        chaincode,
        &json!({"call": call}),
    );
}

fn changed(change: impl FnOnce(&mut Value)) -> (Network, Ledger) {
    let mut kinds = kinds(1, 1);
    change(&mut kinds);
    brought_up(Spec::new(Release::V2_5, Orderers::Raft, &kinds))
}

#[test]
fn each_channel_commits_one_transaction_in_every_release() {
    let with_empty_channel = changed(|kinds| {
        kinds["channels"] = json!([{"name": "mychannel"}, {"name": "empty"}]);
        kinds["chaincodes"][0]["channel"] = json!("mychannel");
    });
    for (mut network, mut ledger) in [with_empty_channel, brought_up(bft()), brought_up(solo())] {
        assert_commits(&mut network, &mut ledger);
        is_clean(&ledger, "test");
    }
}

#[test]
fn chaincodes_without_a_read_only_function_are_not_committed() {
    let (mut network, mut ledger) = changed(|kinds| {
        kinds["chaincodes"] =
            json!([{"name": "basic", "image": "a:1"}, {"name": "other", "image": "b:1"}]);
    });
    invoke(&mut network, &mut ledger, BASIC, "put api writes");
    invoke(&mut network, &mut ledger, "chaincode/other", "put api none");
    assert_commits(&mut network, &mut ledger);
}

#[test]
fn a_halted_channel_is_an_error() {
    let (mut network, healthy) = brought_up(small());
    let mut assert_halted = |damage: fn(&mut Ledger), text| {
        let mut ledger = healthy.clone();
        damage(&mut ledger);
        assert_note(&mut network, &mut ledger, Severity::Error, text);
    };
    assert_halted(|ledger| ledger.stop(PEER), "(unavailable: peer0.org1)");
    assert_halted(
        |ledger| {
            ledger.stop(ORDERER0);
            ledger.stop(ORDERER1);
        },
        "no Raft leader",
    );
    assert_halted(
        |ledger| ledger.isolate("peer/peer0.org2"),
        "peer0.org2 did not commit block 4",
    );
    assert_halted(
        |ledger| ledger.slow_down(PEER, 1, 66_000),
        "peer0.org1 has only 1 of 4 blocks",
    );
    assert_halted(
        |ledger| ledger.peers.get_mut(PEER).unwrap().servers = Some([].into()),
        "peer0.org1: cannot call chaincode basic",
    );
}

#[test]
fn only_the_policy_of_the_chaincode_decides() {
    let (mut network, mut ledger) = changed(|kinds| {
        kinds["chaincodes"][0]["policy"] = json!("OR('Org1MSP.peer','Org2MSP.peer')");
    });
    let mut without_api = ledger.clone();
    ledger.stop(PEER);
    assert_commits(&mut network, &mut ledger);
    invoke(&mut network, &mut without_api, BASIC, "put api none");
    without_api.stop(PEER);
    assert_note(
        &mut network,
        &mut without_api,
        Severity::Warning,
        "LifecycleEndorsement",
    );
}

#[test]
fn the_gateway_reaches_other_parties_once_they_have_joined() {
    let ([mut first, mut second], mut ledger) = two_parties([1, 2]);
    run_operation(&mut first, &mut ledger, "bring-up", "chain", &json!({}));
    assert_note(&mut first, &mut ledger, Severity::Warning, "other parties");
    run_operation(&mut second, &mut ledger, "bring-up", "chain", &json!({}));
    assert_commits(&mut first, &mut ledger);
}

#[test]
fn a_channel_that_cannot_be_tested_is_a_warning() {
    let (mut network, mut ledger) = brought_up(alone());
    make_block(&mut network, &mut ledger, 11);
    assert_note(
        &mut network,
        &mut ledger,
        Severity::Warning,
        "batch timeout",
    );
    for node in running(&ledger, &[]) {
        ledger.stop(&node);
    }
    assert_note(
        &mut network,
        &mut ledger,
        Severity::Warning,
        "no orderer or peer responds",
    );
    assert_eq!(network.log.slept_ms, 0);
}

#[test]
fn members_and_packages_come_from_the_network() {
    let (mut network, mut ledger) = brought_up(alone());
    let other = "peer/peer0.org2";
    ledger.peers.get_mut(other).unwrap().installed.clear();
    assert_error(
        &health(&mut network, &mut ledger, &[]),
        "too few peers have announced",
        "run bring-up",
    );
    ledger.stop(other);
    network
        .topology
        .subjects
        .retain(|subject| subject.id != other);
    let text = "members without a peer in this chain: Org2MSP";
    let notes = health(&mut network, &mut ledger, &[other]);
    notes[0].message.assert_contains(text);
    assert_eq!(notes[0].severity, Severity::Error);
    assert_note(&mut network, &mut ledger, Severity::Error, text);
}

#[test]
fn a_restored_peer_is_unhealthy_while_far_behind_and_then_lacks_private_data() {
    let collection = |name, org, blocks| json!({"name": name, "policy": format!("OR('{org}.member')"), "blockToLive": blocks});
    let collections = [
        collection("kept", "Org1MSP", 0),
        collection("expired", "Org1MSP", 3),
        collection("foreign", "Org2MSP", 0),
    ];
    let (mut network, mut ledger) =
        changed(|kinds| kinds["chaincodes"][0]["collections"] = json!(collections));
    let rules = run_operation(
        &mut network,
        &mut ledger,
        "backup-order",
        "chain",
        &json!({}),
    );
    rules.notes[0]
        .message
        .assert_contains("private data that chaincode basic writes");
    for collection in ["kept", "kept", "expired", "foreign"]
        .into_iter()
        .chain(["kept"; 10])
    {
        invoke(
            &mut network,
            &mut ledger,
            BASIC,
            &format!("put {collection}$key value"),
        );
    }
    assert_eq!(health(&mut network, &mut ledger, &[]), []);

    ledger.slow_down(PEER, 4, 1_000);
    let notes = health(&mut network, &mut ledger, &[]);
    assert_eq!((notes.len(), notes[0].severity), (1, Severity::Warning));
    ledger.slow_down(PEER, 4, 8_000);
    assert_error(
        &health(&mut network, &mut ledger, &[]),
        "far behind in channel mychannel (block 5 of 18)",
        "logs peer0.org1",
    );
    assert_note(&mut network, &mut ledger, Severity::Error, "of 18 blocks");

    ledger.skip_private_data(PEER, "mychannel", 4..8);
    let notes = health(&mut network, &mut ledger, &[]);
    assert_eq!((notes.len(), notes[0].severity), (1, Severity::Warning));
    notes[0].message.assert_contains(
        "of basic/kept in channel mychannel: at least 2 of the writes in blocks 4 to 5",
    );
    assert_commits(&mut network, &mut ledger);
}

#[test]
fn the_gate_also_waits_for_the_blocks_that_came_during_a_long_catch_up() {
    let (mut network, mut ledger) = brought_up(alone());
    for node in running(&ledger, &[PEER]) {
        ledger.slow_down(&node, 3, 10_000);
    }
    ledger.slow_down(PEER, 1, 16_000);
    let start_ms = ledger.clock_ms();
    run_operation(&mut network, &mut ledger, "peer-gate", PEER, &json!({}));
    assert_eq!((ledger.clock_ms() - start_ms) / 16_000, 3);
}

#[test]
fn the_gate_has_no_time_limit_while_blocks_arrive() {
    let (mut network, mut ledger) = brought_up(alone());
    for _ in 0..20 {
        assert_commits(&mut network, &mut ledger);
    }
    ledger.slow_down(PEER, 1, 100_000);
    let start_ms = ledger.clock_ms();
    run_operation(&mut network, &mut ledger, "peer-gate", PEER, &json!({}));
    assert!(ledger.clock_ms() - start_ms >= 20 * 100_000);
}
