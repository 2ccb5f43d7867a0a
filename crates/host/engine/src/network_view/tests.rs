use chain_model::finding::Code;
use serde_json::{Value, json};

use super::*;

const BETA: &str = "node/beta/node0";
const GAMMA: &str = "node/gamma/node0";

fn nodes(ids: &str) -> Nodes {
    ids.split_whitespace().map(str::to_owned).collect()
}

/// Returns the view of a party that has joined the bundles of beta and gamma.
pub(crate) fn view_of(table: Value) -> NetworkView {
    let subject = |(id, name): (&str, &str)| Subject {
        id: id.to_owned(),
        kind: "node".to_owned(),
        name: name.to_owned(),
        parent: None,
        ordinal: 0,
        born_ms: 0,
        foreign: true,
        cluster: String::new(),
        namespace: String::new(),
        workload: None,
        endpoints: Vec::new(),
        folder: String::new(),
        extra: "{}".to_owned(),
    };
    let answer = HookAnswer {
        plugin: "p".to_owned(),
        table: serde_json::from_value(table).unwrap(),
        notes: Vec::new(),
    };
    NetworkView::new(
        vec![answer],
        &[(BETA, "beta-node0"), (GAMMA, "gamma-node0")].map(subject),
    )
}

/// Four validators, of which `a` and `b` are ours.
fn view(beta: &str, gamma: &str) -> NetworkView {
    view_of(json!({
        "quorums": [{"called": "validators", "voters": ["a", "b", BETA, GAMMA], "needed": "two-thirds"}],
        "members": [{"id": BETA, "state": beta}, {"id": GAMMA, "state": gamma}],
    }))
}

#[test]
fn a_stop_yields_only_to_voters_whose_absence_halts_the_network() {
    let halt = |state| {
        Risk::Halt(format!(
            "3 of 4 validators must run, and this leaves 2; gamma-node0 of party gamma {state}"
        ))
    };
    for (beta, gamma, down, stopping, risk) in [
        ("alive", "alive", "", "a", Risk::Concurrent),
        ("alive", "down", "", "a", halt("is down")),
        ("alive", "unknown", "", "a", halt("cannot be observed")),
        ("unknown", "unknown", "", "a", Risk::Unobserved),
        ("alive", "down", "", "observer", Risk::None),
        ("alive", "alive", "a", "a", Risk::None),
        // Waiting would not help.
        ("alive", "down", "b", "a", Risk::None),
        (
            "alive",
            "alive",
            "",
            "a b",
            Risk::Indispensable("3 of 4 validators must run, and this leaves 2".into()),
        ),
        // The rollout waits for this party's own nodes.
        ("alive", "alive", "b", "a", Risk::None),
        // A restart may be what ends a halt.
        ("down", "down", "", "a", Risk::None),
    ] {
        assert_eq!(
            view(beta, gamma).risk(&nodes(down), &nodes(stopping)),
            risk,
            "{beta} {gamma} {down}; {stopping}"
        );
    }
}

#[test]
fn a_party_may_leave_if_the_others_keep_their_quorum() {
    for (gamma, own, down, is_permanent, halts) in [
        ("alive", "a", "", true, false),
        ("down", "a", "", false, true),
        ("unknown", "a", "", false, true),
        ("unknown", "a", "a", true, false),
        ("alive", "a b", "", false, true),
        ("alive", "a b", "a b", false, false),
        ("alive", "a b", "a b", true, true),
    ] {
        let halt = view("alive", gamma).halt_without(&nodes(own), &nodes(down), is_permanent);
        assert_eq!(halt.is_some(), halts, "{gamma} {own}; {down}: {halt:?}");
    }
}

#[test]
fn absent_voters_reduce_the_tolerance_and_are_reported() {
    for (beta, gamma, spare, codes) in [
        ("alive", "alive", 1, vec![]),
        ("alive", "down", 0, vec![Code::PartyNodeDown]),
        (
            "down",
            "down",
            0,
            vec![Code::NoQuorum, Code::PartyNodeDown, Code::PartyNodeDown],
        ),
        (
            "unknown",
            "down",
            0,
            vec![Code::CheckFailed, Code::CheckFailed, Code::PartyNodeDown],
        ),
    ] {
        let view = view(beta, gamma);
        assert_eq!(view.needs.spare_voters(&|_| false), spare);
        let found: Vec<Code> = view
            .findings(&Nodes::new())
            .into_iter()
            .map(|finding| finding.code)
            .collect();
        assert_eq!(found, codes, "{beta} {gamma}");
    }
}

#[test]
fn the_voters_of_an_older_plugin_count_unless_they_are_away() {
    let view = view_of(
        json!({"quorums": [{"voters": ["a", "b", "c", BETA, GAMMA], "away": [GAMMA]}], "members": 5}),
    );
    let states: Vec<Liveness> = view
        .parties
        .members
        .iter()
        .map(|member| member.state)
        .collect();
    assert_eq!(states, [Liveness::Unknown, Liveness::Down]);
    assert!(view.is_shared && !view.has_details());
    assert_eq!(view.halt_without(&nodes("a"), &Nodes::new(), false), None);
    assert!(matches!(view.risk(&nodes("b"), &nodes("a")), Risk::Halt(_)));
}
