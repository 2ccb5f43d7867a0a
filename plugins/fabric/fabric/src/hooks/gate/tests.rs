//! Tests when a restarted node counts as recovered.

use fabric_transaction::metrics::read;

use super::*;

fn gate(is_founding_consenter: bool) -> Gate {
    let subject = fabric_service::fixture::subjects(fabric_service::fixture::Size::default())
        .into_iter()
        .find(|subject| subject.kind == kind::ORDERER)
        .unwrap();
    let other = |n: u32| OtherNode {
        id: format!("orderer/orderer{n}.orderer"),
        is_orderer: true,
        is_expired: false,
        listener: Listener::default(),
    };
    Gate {
        subject,
        listener: Listener::default(),
        channels: vec![NodeChannel {
            name: "a".to_owned(),
            is_founding_consenter,
        }],
        others: vec![other(1), other(2)],
        logs_command: String::new(),
        patience_ms: NO_PROGRESS_MS,
    }
}

fn raft(relation: u32, active: u32, height: u64) -> Metrics {
    read(&format!(
            "ledger_blockchain_height{{channel=\"a\"}} {height}\nparticipation_consensus_relation{{channel=\"a\"}} {relation}\nparticipation_status{{channel=\"a\"}} 1\nconsensus_etcdraft_active_nodes{{channel=\"a\"}} {active}\nconsensus_etcdraft_cluster_size{{channel=\"a\"}} 3\n"
        ))
        .unwrap()
}

fn snapshot(mine: Metrics, others: &[Metrics]) -> Snapshot {
    let others = others.iter().enumerate().map(|(at, metrics)| {
        let id = format!("orderer/orderer{}.orderer", at + 1);
        (id, metrics.clone())
    });
    Snapshot {
        mine,
        others: others.collect(),
        expired: BTreeSet::new(),
    }
}

fn why(gate: &Gate, snapshot: Snapshot) -> Option<String> {
    let mut targets = TargetHeights::default();
    targets.record(Some(&snapshot));
    gate.missing(&snapshot, &targets).map(|not_ready| {
        assert_eq!(not_ready.channel_without_quorum, None);
        not_ready.why
    })
}

#[test]
fn an_orderer_is_back_when_it_takes_part_again_and_has_all_blocks() {
    let gate = gate(true);
    let both = [raft(1, 3, 9), raft(1, 3, 8)];
    assert_eq!(why(&gate, snapshot(raft(1, 3, 9), &both)), None);
    for (mine, word) in [
        (raft(1, 0, 9), "sees no leader"),
        (
            raft(1, 2, 9),
            "2 orderers are active in channel a, although 3",
        ),
        (raft(1, 3, 8), "8 of 9 blocks"),
        (raft(2, 3, 9), "its TLS key has changed"),
    ] {
        let said = why(&gate, snapshot(mine, &both)).unwrap();
        assert!(said.contains(word), "{word}: {said}");
    }
    // The check does not wait for an orderer that was stopped on purpose.
    assert_eq!(why(&gate, snapshot(raft(1, 2, 9), &both[..1])), None);
    // The check also ignores a channel that the node never joined.
    assert_eq!(why(&gate, snapshot(Metrics::default(), &both)), None);
}

#[test]
fn one_that_comes_from_1_4_is_back_under_a_leader_that_counts_nobody() {
    let old = |leads: u32| {
        read(&format!(
                "ledger_blockchain_height{{channel=\"a\"}} 9\nconsensus_etcdraft_is_leader{{channel=\"a\"}} {leads}\n"
            ))
            .unwrap()
    };
    let gate = gate(false);
    let under = |leads: u32| why(&gate, snapshot(raft(1, 0, 9), &[old(leads), old(0)]));
    assert_eq!(under(1), None);
    assert!(under(0).unwrap().contains("sees no leader"));
    let behind = snapshot(raft(1, 0, 8), &[old(1), old(0)]);
    assert!(why(&gate, behind).unwrap().contains("8 of 9 blocks"));
}

#[test]
fn one_that_follows_by_right_needs_blocks_only() {
    let gate = gate(false);
    assert_eq!(why(&gate, snapshot(raft(2, 0, 9), &[raft(1, 3, 9)])), None);
    let said = why(&gate, snapshot(raft(2, 0, 3), &[raft(1, 3, 9)])).unwrap();
    assert!(said.contains("3 of 9 blocks"), "{said}");
}

#[test]
fn with_bft_it_must_know_a_leader() {
    let bft = |leader: u32| {
        read(&format!(
                "ledger_blockchain_height{{channel=\"a\"}} 5\nparticipation_consensus_relation{{channel=\"a\"}} 1\nparticipation_status{{channel=\"a\"}} 1\nconsensus_BFT_leader_id{{channel=\"a\"}} {leader}\nconsensus_BFT_cluster_size{{channel=\"a\"}} 4\n"
            ))
            .unwrap()
    };
    let gate = gate(true);
    assert_eq!(why(&gate, snapshot(bft(2), &[bft(2), bft(2)])), None);
    let said = why(&gate, snapshot(bft(0), &[bft(2), bft(2)])).unwrap();
    assert!(said.contains("sees no leader"), "{said}");
}

#[test]
fn while_others_still_run_raft_nobody_waits_for_a_leader_of_bft() {
    let bft = read(
            "participation_consensus_relation{channel=\"a\"} 1\nparticipation_status{channel=\"a\"} 1\nconsensus_BFT_leader_id{channel=\"a\"} 0\n",
        )
        .unwrap();
    let gate = gate(true);
    let mixed = [bft.clone(), raft(1, 0, 9)];
    assert_eq!(why(&gate, snapshot(bft.clone(), &mixed)), None);
    let changed = [bft.clone(), bft.clone()];
    assert!(why(&gate, snapshot(bft, &changed)).is_some());
}

/// Orderers with expired certificates still serve metrics, but can never join the orderers with renewed certificates.
#[test]
fn orderers_with_expired_certificates_are_not_waited_for() {
    let gate = gate(true);
    let missing = |active: u32, expired: &[u32]| {
        let mut snapshot = snapshot(raft(1, active, 9), &[raft(1, active, 9), raft(1, 0, 12)]);
        let ids = expired
            .iter()
            .map(|n| format!("orderer/orderer{n}.orderer"));
        snapshot.expired = ids.collect();
        let mut targets = TargetHeights::default();
        targets.record(Some(&snapshot));
        gate.missing(&snapshot, &targets)
            .map(|not_ready| not_ready.channel_without_quorum)
    };
    assert_eq!(missing(0, &[1, 2]), Some(Some("a".to_owned())));
    // Two renewed orderers are a quorum, and must elect a leader.
    assert_eq!(missing(0, &[2]), Some(None));
    assert_eq!(missing(2, &[2]), None);
}
