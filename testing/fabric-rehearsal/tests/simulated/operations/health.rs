//! The hook `health` reports each way in which a network stops committing, and nothing on a healthy network.

use chain_plugin_sdk::health::PERMANENT;
use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Diagnostic, Severity};
use fabric_rehearsal::driver::Responder as _;
use fabric_rehearsal::ledger::restart::VIEW_CHANGE_AFTER_MS;

use super::*;

pub const ORDERER0: &str = "orderer/orderer0.orderer";
pub const ORDERER1: &str = "orderer/orderer1.orderer";
pub const PEER: &str = "peer/peer0.org1";

/// Returns a spec with three Raft orderers, and two organizations with one peer each.
pub fn small() -> Spec {
    Spec::new(Release::V2_5, Orderers::Raft, &kinds(3, 1))
}

/// Returns the IDs of all orderers and peers except those in `stopped`.
pub fn running(ledger: &Ledger, stopped: &[&str]) -> Vec<String> {
    let ids = ledger.orderers.keys().chain(ledger.peers.keys());
    ids.filter(|id| !stopped.contains(&id.as_str()))
        .cloned()
        .collect()
}

/// Runs the `health` hook and returns its notes. The nodes listed in `stopped` have no pod.
pub fn health(network: &mut Network, ledger: &mut Ledger, stopped: &[&str]) -> Vec<Diagnostic> {
    let args = json!({"running": running(ledger, stopped)});
    run_operation(network, ledger, "health", "chain", &args).notes
}

/// Asserts that the notes consist of one error with the given text and suggested command. Returns whether the error is permanent.
#[track_caller]
pub fn assert_error(notes: &[Diagnostic], text: &str, command: &str) -> bool {
    let [note] = notes else {
        panic!("expected one note: {notes:#?}")
    };
    assert_eq!(note.severity, Severity::Error, "{note:?}");
    assert!(note.message.contains(text), "{note:?}");
    let hint = format!("kubectl chain {command} --chain demo -n home");
    assert_eq!(note.hint, Some(hint));
    note.code == PERMANENT
}

/// Adds one block through a config update, which needs no peer.
pub fn make_block(network: &mut Network, ledger: &mut Ledger, seconds: u32) {
    let args = json!({"batchTimeout": format!("{seconds}s")});
    run_operation(network, ledger, "channel-update", CHANNEL, &args);
}

/// Returns a network restored from a backup in which [`PEER`] has 6 blocks and the orderers have 4.
pub fn restored() -> (Network, Ledger) {
    let (mut network, mut ledger) = brought_up(small());
    let earlier = ledger.clone();
    for seconds in [11, 12] {
        make_block(&mut network, &mut ledger, seconds);
    }
    ledger.restore(&earlier, &[PEER]);
    (network, ledger)
}

#[test]
fn a_healthy_network_has_no_notes_and_causes_no_wait() {
    let kafka = json!({"orderers": 2, "orgs": 1, "peers": 1, "kafkas": 1, "zookeepers": 1, "channels": [{"name": "mychannel"}]});
    let kafka = Spec::new(Release::V1_4, Orderers::Kafka, &kafka);
    for spec in [raft(), alone(), bft(), solo(), kafka] {
        let (mut network, mut ledger) = brought_up(spec);
        assert_eq!(health(&mut network, &mut ledger, &[]), []);
        assert_eq!(network.log.slept_ms, 0);
        let nodes = running(&ledger, &[]).len();
        assert!(
            network.log.requests.len() <= 5 * nodes + 4,
            "{:#?}",
            network.log
        );
        assert!(network.warnings.is_empty(), "{:?}", network.warnings);
        is_clean(&ledger, "health");
    }
}

#[test]
fn silent_nodes_cause_one_warning() {
    let (mut network, mut ledger) = brought_up(alone());
    for node in running(&ledger, &[]) {
        ledger.stop(&node);
    }
    let notes = health(&mut network, &mut ledger, &[]);
    let severities: Vec<Severity> = notes.iter().map(|note| note.severity).collect();
    assert_eq!(
        (severities, network.log.slept_ms),
        (vec![Severity::Warning], 0)
    );
}

#[test]
fn a_channel_that_was_never_joined_needs_bring_up() {
    let mut network = Network::new(alone()).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    let notes = health(&mut network, &mut ledger, &[]);
    assert_error(&notes, "have not joined channel mychannel", "run bring-up");
}

#[test]
fn raft_needs_a_leader_and_a_quorum() {
    let (mut network, mut ledger) = brought_up(small());
    for orderer in ledger.orderers.clone().keys() {
        ledger.restart(orderer);
    }
    ledger.sleep(2_000);
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(!assert_error(
        &notes,
        "has no leader",
        "logs orderer0.orderer"
    ));
    ledger.sleep(2_000);
    ledger.stop(ORDERER0);
    assert_eq!(health(&mut network, &mut ledger, &[ORDERER0]), []);
    ledger.stop(ORDERER1);
    let notes = health(&mut network, &mut ledger, &[ORDERER0, ORDERER1]);
    assert_error(
        &notes,
        "needs 2 of 3 orderers and has 1",
        "start orderer0.orderer",
    );
}

#[test]
fn bft_is_down_until_it_replaces_a_stopped_leader() {
    let (mut network, mut ledger) = brought_up(bft());
    ledger.stop(ORDERER0);
    let notes = health(&mut network, &mut ledger, &[ORDERER0]);
    assert_error(&notes, "orderer0.orderer is down", "start orderer0.orderer");
    ledger.sleep(u32::try_from(VIEW_CHANGE_AFTER_MS).unwrap());
    assert_eq!(health(&mut network, &mut ledger, &[ORDERER0]), []);
    ledger.stop(ORDERER1);
    let notes = health(&mut network, &mut ledger, &[ORDERER0, ORDERER1]);
    assert_error(
        &notes,
        "needs 3 of 4 orderers and has 2",
        "start orderer0.orderer",
    );
}

#[test]
fn a_chaincode_needs_the_peers_of_its_policy() {
    let (mut network, mut ledger) = brought_up(raft());
    let stopped = [PEER, "peer/peer1.org1"];
    assert_eq!(health(&mut network, &mut ledger, &stopped[..1]), []);
    let notes = health(&mut network, &mut ledger, &stopped);
    assert_error(
        &notes,
        "basic cannot get the endorsements",
        "start peer0.org1",
    );
}

#[test]
fn a_peer_that_is_ahead_forks_and_then_crashes() {
    let (mut network, mut ledger) = restored();
    for (seconds, text) in [
        (&[][..], "it has 6 blocks, the orderers have 4"),
        (&[21, 22], "disagree on the hash of block 5"),
        (&[23], "unexpected Previous block hash"),
    ] {
        for seconds in seconds {
            make_block(&mut network, &mut ledger, *seconds);
        }
        let notes = health(&mut network, &mut ledger, &[]);
        assert!(assert_error(&notes[..1], text, "repair peer0.org1"));
    }
}

#[test]
fn a_peer_that_stays_behind_is_an_error_and_one_that_catches_up_is_not() {
    let (mut network, mut ledger) = brought_up(small());
    ledger.restart(PEER);
    ledger.sleep(500);
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(network.log.slept_ms > 0);
    // The peer has all blocks, but has not yet discovered the other peer through gossip.
    assert!(!assert_error(
        &notes,
        "has discovered 0 of the 1 other peers",
        "logs peer0.org1"
    ));
    ledger.sleep(2_000);
    assert_eq!(health(&mut network, &mut ledger, &[]), []);
    ledger.isolate(PEER);
    make_block(&mut network, &mut ledger, 11);
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(!assert_error(
        &notes,
        "stuck at block 4 of 5",
        "repair peer0.org1"
    ));
}

#[test]
fn peers_with_external_addresses_must_discover_each_other_if_they_can_connect() {
    for (port, severity) in [(443, Severity::Error), (444, Severity::Warning)] {
        let org = |name: &str| json!({"name": name, "peers": [{"name": "peer0", "host": format!("{name}.example:{port}")}]});
        let kinds = json!({"orderers": 1, "orgs": [org("org1"), org("org2")], "channels": [{"name": "mychannel"}]});
        let (mut network, mut ledger) =
            brought_up(Spec::new(Release::V2_5, Orderers::Raft, &kinds));
        ledger.restart(PEER);
        ledger.sleep(1_600);
        let (args, faults) = (json!({"running": running(&ledger, &[])}), Faults::none());
        let mut pods = addresses::Routes(ledger);
        let report = run(
            &mut network,
            &mut pods,
            "health",
            "chain",
            &args,
            &[],
            &faults,
        );
        let note = report.unwrap().notes.remove(0);
        note.message
            .assert_contains("has discovered 0 of the 1 other peers");
        assert_eq!(note.severity, severity);
    }
}

#[test]
fn without_keys_the_metrics_still_show_a_peer_that_is_ahead() {
    let (mut network, mut ledger) = restored();
    network.may_read_secrets = false;
    let notes = health(&mut network, &mut ledger, &[]);
    assert_error(&notes[..1], "is ahead of the orderers", "repair peer0.org1");
    assert_eq!((notes.len(), notes[1].severity), (2, Severity::Warning));
}

#[test]
fn expired_certificates_are_a_permanent_error() {
    let (mut network, mut ledger) = brought_up(alone());
    ledger.is_now(network.now_ms + 20 * 365 * 86_400_000);
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(assert_error(
        &notes,
        "a CA of",
        "run cert-renew allowQuorumLoss=true"
    ));

    let spec = super::renewal::with_msp_options(alone(), json!({"validity": "1h"}));
    let (mut network, mut ledger) = brought_up(spec);
    ledger.is_now(network.now_ms + 86_400_000);
    let notes = health(&mut network, &mut ledger, &[]);
    assert!(assert_error(&notes, "certificates of", "run cert-renew"));
    assert!(notes[0].message.contains("orderer0.orderer"), "{notes:?}");
}

#[test]
fn a_consenter_without_a_node_is_reported_until_it_is_removed() {
    let (mut network, mut ledger) = brought_up(small());
    let (orderer, address) = ("orderer/orderer2.orderer", "orderer2.orderer:7050");
    let args = json!({"address": address});
    let none = Faults::none();
    let refusal = done(
        &mut network,
        &mut ledger,
        "consenter-remove",
        "chain",
        &args,
        &none,
    );
    let hint = refusal.unwrap_err().remove(0).hint.unwrap();
    hint.assert_contains("orderer-remove orderer2.orderer");

    network.change(&kinds(2, 1)).unwrap();
    ledger.stop(orderer);
    let notes = health(&mut network, &mut ledger, &[orderer]);
    let command = format!("run consenter-remove address={address}");
    assert!(assert_error(&notes, "has no orderer", &command));
    run_operation(
        &mut network,
        &mut ledger,
        "consenter-remove",
        "chain",
        &args,
    );
    assert_eq!(health(&mut network, &mut ledger, &[orderer]), []);
}

/// Returns two parties, each with one organization that has orderers and a peer, and a ledger with the nodes of both.
pub fn two_parties(orderers: [u32; 2]) -> ([Network; 2], Ledger) {
    let org = |name: &str, orderers: u32| json!({"name": name, "ordering": true, "orderers": orderers, "peers": 1});
    let kinds = json!({
        "orgs": [org("org1", orderers[0]), org("org2", orderers[1])],
        "channels": [{"name": "mychannel"}],
    });
    let whole = Network::new(Spec::new(Release::V2_5, Orderers::Raft, &kinds)).unwrap();
    let ledger = Ledger::new(&whole).unwrap();
    let parties = ["org/org2", "org/org1"].map(|other| {
        let mut party = whole.clone();
        for subject in &mut party.topology.subjects {
            subject.foreign = subject.id == other || subject.parent.as_deref() == Some(other);
        }
        party
    });
    (parties, ledger)
}

#[test]
fn the_first_party_gets_a_warning_until_the_others_join() {
    let ([mut first, mut second], mut ledger) = two_parties([1, 2]);
    run_operation(&mut first, &mut ledger, "bring-up", "chain", &json!({}));
    let notes = health(&mut first, &mut ledger, &[]);
    assert_eq!((notes.len(), notes[0].severity), (1, Severity::Warning));
    assert!(notes[0].message.contains("other parties"), "{notes:?}");
    run_operation(&mut second, &mut ledger, "bring-up", "chain", &json!({}));
    for party in [&mut first, &mut second] {
        assert_eq!(health(party, &mut ledger, &[]), []);
    }
}

#[test]
fn a_backup_copies_peers_before_orderers_and_needs_kafka_stopped() {
    let kafka = json!({"orderers": 1, "orgs": 1, "peers": 1, "kafkas": 1, "zookeepers": 1});
    for (spec, requires_stop) in [
        (alone(), false),
        (Spec::new(Release::V1_4, Orderers::Kafka, &kafka), true),
    ] {
        let mut network = Network::new(spec).unwrap();
        let mut ledger = Ledger::new(&network).unwrap();
        let report = run_operation(
            &mut network,
            &mut ledger,
            "backup-order",
            "chain",
            &json!({}),
        );
        let answer: chain_plugin_sdk::backup::Answer = serde_json::from_str(&report.table).unwrap();
        assert_eq!(answer.order, ["peer", "orderer", "kafka", "zookeeper"]);
        assert_eq!(!answer.requires_stop.is_empty(), requires_stop);
    }
}

#[test]
fn only_peers_of_one_organization_share_a_backup() {
    let size = json!({"orderers": 3, "orgs": 2, "peers": 2});
    let mut network = Network::new(Spec::new(Release::V2_5, Orderers::Raft, &size)).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    let report = run_operation(
        &mut network,
        &mut ledger,
        "backup-order",
        "chain",
        &json!({}),
    );
    let rules: chain_plugin_sdk::backup::Rules = serde_json::from_str(&report.table).unwrap();
    assert!(rules.restore_from_newest.is_empty());
    let groups: Vec<_> = rules
        .replicas
        .iter()
        .map(|group| group.nodes.join(" "))
        .collect();
    assert_eq!(
        groups,
        [
            "peer/peer0.org1 peer/peer1.org1",
            "peer/peer0.org2 peer/peer1.org2"
        ]
    );
}

#[test]
fn observe_reports_heights_without_a_leader() {
    let (mut network, mut ledger) = brought_up(small());
    for orderer in [ORDERER1, "orderer/orderer2.orderer"] {
        ledger.stop(orderer);
    }
    let args = json!({"ready": [ORDERER0]});
    let table = run_operation(&mut network, &mut ledger, "observe", "chain", &args).table;
    let table: Value = serde_json::from_str(&table).unwrap();
    let channel = &table["nodes"][ORDERER0]["ledgers"]["mychannel"];
    assert_eq!(
        (&channel["height"], &channel["leader"]),
        (&json!(4), &Value::Null)
    );
}
