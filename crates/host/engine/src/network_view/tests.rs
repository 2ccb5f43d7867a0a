use chain_model::finding::Code;
use chain_verdict::Outcome;
use serde_json::{Value, json};

use super::*;

const BETA: &str = "node/beta/node0";
const GAMMA: &str = "node/gamma/node0";

fn nodes(ids: &str) -> Nodes {
    ids.split_whitespace().map(str::to_owned).collect()
}

/// Builds a network view for a test. The local party has imported the bundles of the parties beta and gamma. An ID with a slash belongs to
/// one of those two parties, and any other ID belongs to the local party.
pub(crate) fn view_of(table: Value) -> NetworkView {
    let subject = |(id, name): (&str, &str)| Subject {
        id: id.to_owned(),
        kind: "node".to_owned(),
        name: name.to_owned(),
        parent: None,
        ordinal: 0,
        born_ms: 0,
        foreign: id.contains('/'),
        cluster: String::new(),
        namespace: String::new(),
        workload: Some(String::new()),
        endpoints: Vec::new(),
        folder: String::new(),
        extra: "{}".to_owned(),
    };
    let answer = HookAnswer {
        plugin: "p".to_owned(),
        table: serde_json::from_value(table).unwrap(),
        notes: Vec::new(),
    };
    let own = ["a", "b", "c", "v0", "v1", "v2", "a0", "a1", "b0"].map(|name| (name, name));
    let subjects = own
        .into_iter()
        .chain([(BETA, "beta-node0"), (GAMMA, "gamma-node0")]);
    NetworkView::new(vec![answer], &subjects.map(subject).collect::<Vec<_>>())
}

/// Builds a view with four validators. `a` and `b` belong to the local party. The arguments set the states of the other two validators.
fn view(beta: &str, gamma: &str) -> NetworkView {
    view_of(json!({
        "quorums": [{"called": "validators", "voters": ["a", "b", BETA, GAMMA], "needed": "two-thirds"}],
        "members": [{"id": BETA, "state": beta}, {"id": GAMMA, "state": gamma}],
    }))
}

fn refusal(view: &NetworkView, stopping: &str) -> Option<String> {
    let refusal = view.judge(&Change::stop(nodes(stopping))).refusal();
    refusal.map(|shortage| view.describe(&shortage))
}

#[test]
fn a_refusal_names_the_absent_voters_of_other_parties() {
    let lead = "3 of 4 validators must run, and this leaves 2; gamma-node0 of party gamma";
    assert_eq!(refusal(&view("alive", "alive"), "a"), None);
    for (state, text) in [("down", "is down"), ("unknown", "cannot be observed")] {
        assert_eq!(
            refusal(&view("alive", state), "a"),
            Some(format!("{lead} {text}"))
        );
    }
    assert_eq!(view("unknown", "unknown").unobservable().len(), 2);
    assert!(view("alive", "unknown").unobservable().is_empty());
}

fn own_view(a: Value, b: Value) -> NetworkView {
    view_of(json!({"quorums": [{"voters": ["a", "b", "c"]}], "members": [a, b]}))
}

#[test]
fn a_ready_node_that_takes_no_part_is_not_spare() {
    let view = own_view(
        json!({"id": "a", "state": "alive"}),
        json!({"id": "b", "state": "down", "reason": "no peers"}),
    );
    assert!(view.parties.members.is_empty() && !view.is_blind);
    assert_eq!(view.broken(), nodes("b"));
    let reason = "2 of 3 voters must run, and this leaves 1; b is down (no peers)";
    assert_eq!(refusal(&view, "a").as_deref(), Some(reason));
    assert_eq!(refusal(&view, "b"), None);
}

#[test]
fn a_lost_quorum_is_reported_if_a_broken_node_causes_it() {
    let view = own_view(
        json!({"id": "a", "state": "alive"}),
        json!({"id": "b", "state": "down", "reason": "no peers"}),
    )
    .with_pods(|id| id != "c");
    assert!(view.quorum_errors(|_| false, None).is_empty());
    let errors = view.quorum_errors(|id| id == "b", Some("run doctor"));
    let message = "no quorum: 2 of 3 voters must run; b is down (no peers)";
    assert_eq!(
        errors,
        [Code::NoQuorum.error(message.to_owned()).hint("run doctor")]
    );
}

#[test]
fn the_pods_decide_only_if_no_node_answers() {
    let silent = |id| json!({"id": id, "state": "unknown"});
    let view = own_view(silent("a"), silent("b"));
    assert!(view.is_blind && refusal(&view, "a").is_none());
    assert!(refusal(&view.with_pods(|id| id != "c"), "a").is_some());
    let view = own_view(json!({"id": "a", "state": "alive"}), silent("b"));
    assert_eq!(
        view.judge(&Change::stop(nodes("a"))).outcome(),
        Outcome::Unknown
    );
}

#[test]
fn absent_voters_reduce_the_tolerance_and_are_reported() {
    for (beta, gamma, spare, codes) in [
        ("alive", "alive", 1, vec![]),
        ("alive", "down", 0, vec![Code::PartyNodeDown]),
        ("alive", "unknown", 0, vec![Code::CheckFailed]),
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
        assert_eq!(view.read(chain_verdict::spare_voters), spare);
        let found: Vec<Code> = view
            .quorum_errors(|_| false, None)
            .into_iter()
            .chain(view.party_findings())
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
    assert_eq!(refusal(&view, "a"), None);
    assert!(refusal(&view.with_pods(|id| id != "b"), "a").is_some());
}
