//! Each party observes the whole network, and a second party adds and removes its orderers.

use chain_plugin_sdk::quorum::Condition;
use chain_rehearsal::TextAssertions as _;
use fabric_channel::read::orderer_endpoints;
use fabric_rehearsal::driver::Responder as _;

use super::health::{ORDERER0, ORDERER1, assert_error, health, make_block, running};
use super::members::give_away;
use super::*;

const OF_ALPHA: [&str; 2] = ["org/orderer", "org/org1"];
const BETAS_PEER: &str = "peer/peer0.org2";
const BETAS_ORDERER: &str = "orderer/orderer0.ordb";

/// Returns two parties: alpha owns the orderers and org1, and beta owns org2.
fn parties(orderers: u32) -> (Network, Network, Ledger) {
    parties_with(Release::V2_5, Orderers::Raft, orderers)
}

fn parties_with(
    release: Release,
    consensus: Orderers,
    orderers: u32,
) -> (Network, Network, Ledger) {
    let (mut alpha, ledger) = brought_up(Spec::new(release, consensus, &kinds(orderers, 1)));
    let mut beta = alpha.clone();
    give_away(&mut alpha, &["org/org2"]);
    give_away(&mut beta, &OF_ALPHA);
    (alpha, beta, ledger)
}

fn view(party: &mut Network, ledger: &mut Ledger, args: &Value) -> Value {
    serde_json::from_str(&run_operation(party, ledger, "orderer-quorum", "chain", args).table)
        .unwrap()
}

fn member(party: &mut Network, ledger: &mut Ledger, id: &str) -> Value {
    let view = view(party, ledger, &json!({"details": true}));
    let found = view["members"]
        .as_array()
        .unwrap()
        .iter()
        .find(|member| member["id"] == id);
    found.unwrap_or_else(|| panic!("{view}")).clone()
}

fn notes(party: &mut Network, ledger: &mut Ledger) -> String {
    format!("{:?}", health(party, ledger, &[]))
}

#[test]
fn a_party_without_orderers_checks_ordering_or_reports_that_it_cannot() {
    let (_, mut beta, mut ledger) = parties(3);
    assert_eq!(health(&mut beta, &mut ledger, &[]), []);
    ledger.stop(ORDERER0);
    assert_eq!(health(&mut beta, &mut ledger, &[]), []);
    assert_eq!(member(&mut beta, &mut ledger, ORDERER0)["state"], "down");
    assert_eq!(
        member(&mut beta, &mut ledger, ORDERER1)["heights"]["mychannel"],
        4
    );
    ledger.stop(ORDERER1);
    notes(&mut beta, &mut ledger).assert_contains(
        "needs 2 of 3 orderers and has 1 (unavailable: orderer0.orderer, orderer1.orderer)",
    );
    ledger.forbids_cli = true;
    notes(&mut beta, &mut ledger).assert_contains("ordering was not checked");
    assert_eq!(member(&mut beta, &mut ledger, ORDERER0)["state"], "unknown");
}

#[test]
fn a_peer_is_compared_with_the_peers_of_other_parties() {
    let (mut alpha, mut beta, mut ledger) = parties(1);
    ledger.forbids_cli = true;
    ledger.isolate(BETAS_PEER);
    make_block(&mut alpha, &mut ledger, 11);
    notes(&mut beta, &mut ledger).assert_contains("stuck at block 4 of 5");
}

#[test]
fn endorsement_depends_on_the_observed_peers_and_the_policy_in_the_ledger() {
    let (mut alpha, _, mut ledger) = parties(1);
    let mut both = alpha.clone();
    give_away(&mut both, &[]);
    let mut stopped = ledger.clone();
    stopped.stop(BETAS_PEER);
    stopped.sleep(60_000);
    notes(&mut alpha, &mut stopped).assert_contains("unavailable: peer0.org2");
    let mut survives = |ledger: &mut Ledger, args: &Value| {
        let needs = view(&mut alpha, ledger, args)["requirements"][0]["needs"].take();
        let needs: Condition = serde_json::from_value(needs).unwrap();
        ["org1", "org2", "peer"].map(|down| needs.holds(&|id| !id.contains(down)))
    };
    let (live, stored) = (json!({"details": true}), json!({"ready": []}));
    assert_eq!(survives(&mut ledger, &live), [false; 3]);
    let any = json!({"policies": {"Endorsement": "ANY Endorsement"}});
    run_operation(&mut both, &mut ledger, "channel-update", CHANNEL, &any);
    assert_eq!(survives(&mut ledger, &live), [true, true, false]);
    assert_eq!(survives(&mut ledger, &stored), [false, true, false]);
}

#[test]
fn a_member_without_a_bundle_is_known_without_running_nodes() {
    let (mut alpha, _, mut ledger) = parties(1);
    alpha.topology.subjects.retain(|subject| !subject.foreign);
    make_block(&mut alpha, &mut ledger, 11);
    let offline = view(&mut alpha, &mut ledger, &json!({"ready": []}));
    assert_eq!(
        offline["members"],
        json!([{"id": "Org2MSP.peer", "party": "Org2MSP", "state": "unknown"}])
    );
    assert_eq!(alpha.log.requests.len(), 0);
    // The peer's block height must be reported even while the orderers are down, because a restore needs it then.
    ledger.stop(ORDERER0);
    assert_eq!(
        member(&mut alpha, &mut ledger, "peer0.org2:7051")["heights"]["mychannel"],
        5
    );
}

#[test]
fn both_parties_detect_a_fork_and_one_repair_ends_it() {
    let (mut alpha, mut beta, mut ledger) = parties(1);
    let backup = ledger.clone();
    for seconds in [11, 12] {
        make_block(&mut alpha, &mut ledger, seconds);
    }
    ledger.restore(&backup, &[BETAS_PEER]);
    for (seconds, at_alpha, at_beta) in [
        (
            21,
            "has 6 blocks, but the orderers have 4",
            "ahead of the orderers",
        ),
        (
            22,
            "has 6 blocks, but the orderers have 5",
            "hash of block 4",
        ),
        (23, "hash of block 5", "hash of block 5"),
        (
            24,
            "cannot get the endorsements",
            "crashes because its blocks differ",
        ),
    ] {
        notes(&mut alpha, &mut ledger).assert_contains(at_alpha);
        assert!(assert_error(
            &health(&mut beta, &mut ledger, &[])[..1],
            at_beta,
            "repair peer0.org2"
        ));
        let mut repaired = ledger.clone();
        let args = json!({"ready": running(&ledger, &[])});
        run_operation(&mut beta, &mut repaired, "peer-repair", BETAS_PEER, &args);
        repaired.sleep(5_000);
        for party in [&mut alpha, &mut beta] {
            assert_eq!(health(party, &mut repaired, &[]), []);
        }
        make_block(&mut alpha, &mut ledger, seconds);
    }
}

fn submit(alpha: &mut Network, ledger: &mut Ledger, pending: &Report) {
    pending.text.assert_contains("when the update is submitted");
    run(
        alpha,
        ledger,
        "channel-submit",
        CHANNEL,
        &json!({}),
        &pending.files,
        &Faults::none(),
    )
    .unwrap();
}

/// Adds one of beta's orderers to alpha's ordering service.
fn shared_ordering(
    release: Release,
    consensus: Orderers,
    orderers: u32,
) -> (Network, Network, Ledger) {
    let is_raft = matches!(consensus, Orderers::Raft);
    let (mut alpha, mut beta, mut ledger) = parties_with(release, consensus, orderers);
    let voters: Vec<_> = (0..orderers)
        .map(|index| format!("orderer/orderer{index}.orderer"))
        .collect();
    let orgs = json!([{"name": "orderer", "ordering": true}, {"name": "org1"}, {"name": "org2"}, {"name": "ordb", "ordering": true, "orderers": 1}]);
    beta.amend(&json!({"orgs": orgs})).unwrap();
    give_away(&mut beta, &OF_ALPHA);
    ledger.start(&beta).unwrap();
    run_operation(&mut beta, &mut ledger, "after-ready", "chain", &json!({}));
    let add = json!({"org": "ordb", "name": "orderer0"});
    for _ in 0..2 {
        let waiting = notes(&mut beta, &mut ledger);
        waiting.assert_contains("run orderer-add org=ordb name=orderer0");
        waiting.assert_lacks("Error");
        assert_eq!(
            view(&mut beta, &mut ledger, &json!({}))["quorums"][0]["voters"],
            json!(voters)
        );
        let pending = run_operation(&mut beta, &mut ledger, "orderer-add", "chain", &add);
        submit(&mut alpha, &mut ledger, &pending);
    }
    assert_eq!(
        notes(&mut beta, &mut ledger).contains("peers do not use it yet"),
        is_raft
    );
    run_operation(&mut beta, &mut ledger, "orderer-add", "chain", &add);
    for party in [&mut alpha, &mut beta] {
        assert_eq!(health(party, &mut ledger, &[]), []);
    }
    (alpha, beta, ledger)
}

#[test]
fn a_party_does_not_remove_a_foreign_consenter_that_the_quorum_needs() {
    let (mut alpha, mut beta, mut ledger) = shared_ordering(Release::V2_5, Orderers::Raft, 2);
    let Report { files, notes, .. } = run_operation(
        &mut beta,
        &mut ledger,
        "orderer-remove",
        BETAS_ORDERER,
        &json!({}),
    );
    format!("{notes:?}").assert_contains("kubectl chain stop orderer0.ordb");
    for (name, subject, args) in [
        ("channel-submit", CHANNEL, json!({})),
        (
            "consenter-remove",
            "chain",
            json!({"address": "orderer0.ordb:7050"}),
        ),
    ] {
        for (down, is_refused) in [(ORDERER1, true), (BETAS_ORDERER, false)] {
            let mut degraded = ledger.clone();
            degraded.stop(down);
            let result = run(
                &mut alpha,
                &mut degraded,
                name,
                subject,
                &args,
                &files,
                &Faults::none(),
            );
            let text = format!("{result:?}");
            assert_eq!(result.is_err(), is_refused, "{name}: {text}");
            assert_eq!(
                text.contains("orderer1.orderer is down"),
                is_refused,
                "{name}: {text}"
            );
        }
    }
}

#[test]
fn a_second_party_adds_and_removes_an_orderer_with_fabric_3() {
    for (consensus, orderers) in [(Orderers::Raft, 2), (Orderers::Bft, 4)] {
        let (alpha, beta, ledger) = shared_ordering(Release::V3_1, consensus, orderers);
        let endpoints = orderer_endpoints("mychannel", ledger.chain("mychannel").unwrap().root());
        assert_eq!(endpoints.len(), orderers as usize + 1);
        assert!(endpoints.contains("orderer0.ordb:7050"), "{endpoints:?}");
        remove_betas_orderer(alpha, beta, ledger);
    }
}

#[test]
fn a_second_party_adds_an_orderer_and_removes_it() {
    let (mut alpha, mut beta, ledger) = shared_ordering(Release::V2_5, Orderers::Raft, 2);

    // Alpha has restored a quorum of orderers from a backup, so beta's orderer is reported as the forked node.
    let mut forked = ledger.clone();
    let mut append_block = |ledger: &mut Ledger, anchor: &str| {
        run_operation(
            &mut alpha,
            ledger,
            "anchor-set",
            CHANNEL,
            &json!({"peers": [anchor]}),
        )
        .text
        .assert_contains("updated channel");
    };
    append_block(&mut forked, "lost.example:7051");
    forked.restore(&ledger, &[BETAS_ORDERER, BETAS_PEER]);
    append_block(&mut forked, "new.example:7051");
    notes(&mut alpha, &mut forked).assert_contains("has forked");
    let plan = json!({"plan": true, "ready": running(&forked, &[])});
    run_operation(
        &mut beta,
        &mut forked,
        "orderer-repair",
        BETAS_ORDERER,
        &plan,
    )
    .table
    .assert_contains("that differ from");

    // Without the peer CLI, only Raft's metrics are available. They show how many consenters are down, but not which ones.
    for (forbids_cli, absent) in [
        (false, ORDERER0),
        (true, "consenter 2 of channel mychannel"),
    ] {
        let mut degraded = ledger.clone();
        degraded.forbids_cli = forbids_cli;
        degraded.stop(ORDERER0);
        let seen = view(&mut beta, &mut degraded, &json!({"ready": [BETAS_ORDERER]}));
        assert_eq!(seen["quorums"][0]["voters"].as_array().unwrap().len(), 3);
        assert_eq!(seen["quorums"][0]["away"], json!([absent]));
        let refusal = run(
            &mut beta,
            &mut degraded,
            "orderer-remove",
            BETAS_ORDERER,
            &json!({}),
            &[],
            &Faults::none(),
        );
        let name = absent.trim_start_matches("orderer/");
        format!("{refusal:?}").assert_contains(&format!("only 1 running ({name} is down)"));
    }
    remove_betas_orderer(alpha, beta, ledger);
}

fn remove_betas_orderer(mut alpha: Network, mut beta: Network, mut ledger: Ledger) {
    let pending = run_operation(
        &mut beta,
        &mut ledger,
        "orderer-remove",
        BETAS_ORDERER,
        &json!({}),
    );
    submit(&mut alpha, &mut ledger, &pending);
    let removed = run_operation(
        &mut beta,
        &mut ledger,
        "orderer-remove",
        BETAS_ORDERER,
        &json!({}),
    );
    removed
        .text
        .assert_contains("removed orderer orderer0.ordb");
    assert_eq!(
        ledger.chain("mychannel").unwrap().root().groups["Orderer"]
            .groups
            .len(),
        1
    );
    is_clean(&ledger, "the second party's orderer");
}
