//! Tests rolling restarts of orderers and peers. The leader restarts last, and each node restarts only after the previous node is
//! active in its channels again.

use chain_rehearsal::Report;
use fabric_rehearsal::driver::{FAULTS, Faults};
use fabric_rehearsal::ledger::Ledger;
use fabric_rehearsal::ledger::restart::{
    CAUGHT_UP_AFTER_MS, GOSSIPS_AFTER_MS, HAS_LEADER_AFTER_MS,
};
use fabric_rehearsal::network::{Network, Orderers, Spec, kinds};
use fabric_service::Release;
use serde_json::{Value, json};

use crate::operations::{self, attempt, done};

fn run_operation(network: &mut Network, ledger: &mut Ledger, name: &str, subject: &str) -> Report {
    operations::run_operation(network, ledger, name, subject, &json!({}))
}

fn brought_up(release: Release, kind: Orderers, orderers: u32) -> (Network, Ledger) {
    operations::brought_up(Spec::new(release, kind, &kinds(orderers, 1)))
}

const ORDERER: &str = "orderer/orderer1.orderer";
const PEER: &str = "peer/peer0.org1";

#[test]
fn slow_a_gate_stands_every_fault_and_opens_no_sooner_than_the_node_is_back() {
    for (release, kind, orderers) in [
        (Release::V2_5, Orderers::Raft, 3),
        (Release::V3_1, Orderers::Bft, 4),
        (Release::V1_4, Orderers::Solo, 1),
    ] {
        let (mut network, start) = brought_up(release, kind, orderers);
        let solo = kind == Orderers::Solo;
        let orderer = if solo {
            "orderer/orderer0.orderer"
        } else {
            ORDERER
        };
        for (gate, node, back) in [
            (
                "orderer-gate",
                orderer,
                if solo { 0 } else { HAS_LEADER_AFTER_MS },
            ),
            ("peer-gate", PEER, CAUGHT_UP_AFTER_MS),
        ] {
            let before = (start.summary(), start.blocks());
            let mut passes = |faults: &Faults, told: &str| {
                let mut ledger = start.clone();
                ledger.restart(node);
                network.now_ms = ledger.clock_ms();
                let ended = done(&mut network, &mut ledger, gate, node, &json!({}), faults);
                let report = ended.unwrap_or_else(|why| panic!("{told}: {why:?}"));
                assert!(ledger.uptime_ms(node) >= back, "{told}: {}", report.text);
                assert_eq!((ledger.summary(), ledger.blocks()), before, "{told}");
                network.log.requests.len()
            };
            let requests = passes(&Faults::none(), gate);
            for fault in FAULTS {
                for at in 0..requests {
                    let told = format!("{gate} of {node}, {fault:?} at {at}");
                    passes(&Faults::one(at, fault), &told);
                }
            }
        }
    }
}

/// Peers need time to reconnect to the orderer that was just restarted. Otherwise a Gateway loses its quorum when the next orderer
/// stops.
#[test]
fn peers_get_time_to_reconnect_to_a_bft_orderer() {
    let (mut network, mut ledger) = brought_up(Release::V3_1, Orderers::Bft, 4);
    run_operation(&mut network, &mut ledger, "orderer-gate", ORDERER);
    assert_eq!(network.log.slept_ms, 15_000);
}

/// If no node was restarted, the `gate` hook succeeds after one check.
#[test]
fn a_gate_is_open_where_all_is_well() {
    let (mut network, mut ledger) = brought_up(Release::V2_5, Orderers::Raft, 3);
    for (gate, node) in [("orderer-gate", ORDERER), ("peer-gate", PEER)] {
        let report = run_operation(&mut network, &mut ledger, gate, node);
        assert!(report.text.contains("is active in its channels"));
        assert_eq!(network.log.turns, 2, "{gate}");
        assert_eq!(network.log.slept_ms, 0, "{gate}");
    }
}

/// An orderer whose TLS certificate is not in the channel is healthy, but never becomes a consenter.
#[test]
fn a_gate_says_what_is_missing_and_gives_up() {
    let (mut network, mut ledger) = brought_up(Release::V2_5, Orderers::Raft, 3);
    for chain in ledger.chains.values_mut() {
        chain.ordering.consenters.as_mut().unwrap().remove(1);
    }
    let fault = attempt(
        &mut network,
        &mut ledger,
        "orderer-gate",
        ORDERER,
        &json!({}),
    );
    let text = format!("{:?}", fault.unwrap_err());
    for part in [
        "the pod of orderer1.orderer is ready",
        "is a follower of channel mychannel",
        "kubectl chain logs orderer1.orderer",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(network.log.slept_ms >= 110_000, "{}", network.log.slept_ms);
}

#[test]
fn one_orderer_leads_and_goes_last() {
    for (release, kind, orderers) in [
        (Release::V2_5, Orderers::Raft, 3),
        (Release::V3_1, Orderers::Bft, 4),
    ] {
        let (mut network, mut ledger) = brought_up(release, kind, orderers);
        let mut later = Vec::new();
        for n in 0..orderers {
            let id = format!("orderer/orderer{n}.orderer");
            let report = run_operation(&mut network, &mut ledger, "orderer-turn", &id);
            let table: Value = serde_json::from_str(&report.table).unwrap();
            later.extend(table["later"].as_str().map(|why| (n, why.to_owned())));
        }
        let why = "it leads channel mychannel".to_owned();
        assert_eq!(later, [(0, why)], "{kind:?}");
    }
    // A single orderer is not reported as a leader.
    let (mut network, mut ledger) = brought_up(Release::V2_5, Orderers::Raft, 1);
    let id = "orderer/orderer0.orderer";
    let report = run_operation(&mut network, &mut ledger, "orderer-turn", id);
    assert_eq!(report.table, "{}");
}

/// The health check waits until the restarted peer has rejoined gossip. It waits only if the other peers know each other, because that
/// shows that gossip works.
#[test]
fn a_restarted_peer_rejoins_gossip_before_the_next_one_stops() {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &kinds(3, 2));
    let mut network = Network::new(spec).unwrap();
    let mut start = Ledger::new(&network).unwrap();
    run_operation(&mut network, &mut start, "bring-up", "chain");
    let mut check = |faults: &Faults| {
        let mut ledger = start.clone();
        ledger.restart(PEER);
        network.now_ms = ledger.clock_ms();
        done(
            &mut network,
            &mut ledger,
            "peer-gate",
            PEER,
            &json!({}),
            faults,
        )
        .unwrap();
        assert!(ledger.uptime_ms(PEER) >= GOSSIPS_AFTER_MS, "{faults:?}");
        network.log.requests.len()
    };
    let requests = check(&Faults::none());
    for fault in FAULTS {
        for at in 0..requests {
            check(&Faults::one(at, fault));
        }
    }
}
