//! The hook `quorum` follows the consenters, and does not count an orderer that lost its ledger.

use chain_plugin_sdk::quorum::{Answer, Quorum};

use super::health::{ORDERER0, ORDERER1, PEER, health, make_block, running, small};
use super::*;

fn quorum(network: &mut Network, ledger: &mut Ledger, ready: &[String]) -> Quorum {
    let args = json!({"ready": ready});
    let table = run_operation(network, ledger, "orderer-quorum", "chain", &args).table;
    serde_json::from_str::<Answer>(&table)
        .unwrap()
        .quorums
        .remove(0)
}

#[test]
fn an_orderer_in_no_channel_is_a_voter_that_is_away() {
    for (spec, voters) in [(small(), 3), (bft(), 4)] {
        let (mut network, mut ledger) = brought_up(spec);
        let ready = running(&ledger, &[]);
        assert_eq!(quorum(&mut network, &mut ledger, &ready).away, [""; 0]);
        ledger.lose_volume(ORDERER1);
        let answer = quorum(&mut network, &mut ledger, &ready);
        assert_eq!(
            (answer.voters.len(), answer.away),
            (voters, vec![ORDERER1.to_owned()])
        );
    }
}

#[test]
fn an_added_orderer_votes_until_orderer_remove_has_run() {
    for (spec, founders) in [(small(), 3), (bft(), 4)] {
        let (mut network, mut ledger) = brought_up(spec);
        run_operation(
            &mut network,
            &mut ledger,
            "orderer-add",
            "chain",
            &json!({}),
        );
        amended(&mut network, &mut ledger);
        let added = format!("orderer/orderer{founders}.orderer");
        // Simulate a node that a rollback or a spec change is removing. The host still passes such a node to the `quorum` hook, but with
        // `workload` set to `None`.
        let answers = |network: &Network, ledger: &mut Ledger| {
            let mut removing = network.clone();
            let mut subjects = removing.topology.subjects.iter_mut();
            subjects
                .find(|subject| subject.id == added)
                .unwrap()
                .workload = None;
            let ready = running(ledger, &[&added]);
            [
                quorum(&mut removing, ledger, &ready),
                quorum(&mut network.clone(), ledger, &[]),
            ]
        };
        for answer in answers(&network, &mut ledger) {
            assert!(answer.voters.contains(&added), "{answer:?}");
            let command = "kubectl chain run orderer-remove {name} --chain demo -n home";
            assert!(
                answer.hint.ends_with(command) && !answer.follows,
                "{answer:?}"
            );
        }
        run_operation(
            &mut network,
            &mut ledger,
            "orderer-remove",
            &added,
            &json!({}),
        );
        for answer in answers(&network, &mut ledger) {
            assert_eq!(answer.voters.len(), founders, "{answer:?}");
            assert!(!answer.voters.contains(&added), "{answer:?}");
        }
    }
}

#[test]
fn a_gateway_that_counts_a_removed_bft_orderer_needs_a_restart() {
    let remedy = |network: &mut Network, ledger: &mut Ledger| {
        let mut notes = health(network, ledger, &[]).into_iter();
        notes.find(|note| note.code == "gateway-outdated")?.hint
    };
    let restart = "kubectl chain restart peer0.org1 --chain demo -n home";
    for (spec, founders, expected) in [(small(), 3, None), (bft(), 4, Some(restart))] {
        let (mut network, mut ledger) = brought_up(spec);
        let args = json!({});
        ledger.reset_counters(PEER);
        run_operation(&mut network, &mut ledger, "orderer-add", "chain", &args);
        amended(&mut network, &mut ledger);
        assert_eq!(remedy(&mut network, &mut ledger), None);

        let added = format!("orderer/orderer{founders}.orderer");
        run_operation(&mut network, &mut ledger, "orderer-remove", &added, &args);
        amended(&mut network, &mut ledger);
        make_block(&mut network, &mut ledger, 3);
        assert_eq!(remedy(&mut network, &mut ledger).as_deref(), expected);

        ledger.reset_counters(PEER);
        make_block(&mut network, &mut ledger, 1);
        assert_eq!(remedy(&mut network, &mut ledger), None);
    }
}

#[test]
fn a_gateway_without_a_quorum_of_its_bft_orderers_is_an_error() {
    let (mut network, mut ledger) = brought_up(bft());
    let args = json!({});
    for _ in 4..7 {
        run_operation(&mut network, &mut ledger, "orderer-add", "chain", &args);
        amended(&mut network, &mut ledger);
    }
    ledger.reset_counters(PEER);
    // The quorum of seven orderers is five.
    for (remaining, code) in [
        (6, "gateway-outdated"),
        (5, "gateway-outdated"),
        (4, "permanent"),
    ] {
        let last = format!("orderer/orderer{remaining}.orderer");
        run_operation(&mut network, &mut ledger, "orderer-remove", &last, &args);
        amended(&mut network, &mut ledger);
        let notes = health(&mut network, &mut ledger, &[]);
        let note = notes.iter().find(|note| note.message.contains("Gateway"));
        assert_eq!(note.map(|note| note.code.as_str()), Some(code), "{notes:?}");
    }
}

#[test]
fn a_bft_orderer_that_is_behind_does_not_hide_a_consenter_from_its_removal() {
    let (mut network, mut ledger) = brought_up(bft());
    let consenters = |ledger: &Ledger| {
        let ordering = &ledger.chain("mychannel").unwrap().ordering;
        ordering.consenters.as_ref().map(Vec::len)
    };
    ledger.isolate(ORDERER0);
    let args = json!({});
    run_operation(&mut network, &mut ledger, "orderer-add", "chain", &args);
    amended(&mut network, &mut ledger);
    assert_eq!(consenters(&ledger), Some(5));
    let added = "orderer/orderer4.orderer";
    run_operation(&mut network, &mut ledger, "orderer-remove", added, &args);
    assert_eq!(consenters(&ledger), Some(4));
}
