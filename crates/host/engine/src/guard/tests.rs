use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use chain_diagnostic::Diagnose as _;
use chain_runtime::contract::Subject;
use serde_json::{Value, json};

use super::*;
use crate::Event;
use crate::network_view::tests::view_of;

fn consent(yes: bool, allow_data_loss: bool, answer: Option<Answer>) -> Consent {
    let confirm = answer.map(|answer| -> crate::consent::Confirm { Arc::new(move |_| Ok(answer)) });
    Consent {
        yes,
        allow_data_loss,
        confirm,
        ..Consent::default()
    }
}

fn step() -> Step {
    Step::deletion("the repair of a", vec!["deletes PVC a-data".to_owned()])
}

async fn result(consent: &Consent, step: Step) -> &'static str {
    match consent.guard(step, &Progress::default()).await {
        Ok(()) => "proceeds",
        Err(error) => match error.downcast_ref() {
            Some(Refusal::LastCopy(_)) => "last copy",
            Some(Refusal::Unconfirmed(_)) => "unconfirmed",
            Some(Refusal::Declined(_)) => "declined",
            _ => panic!("{error}"),
        },
    }
}

#[tokio::test]
async fn each_consent_decides_for_programs_scripts_and_users() {
    let callers = [None, Some(Answer::Unavailable), Some(Answer::No)];
    for (confirmation, expected) in [
        (Confirmation::Implied, ["proceeds", "proceeds", "proceeds"]),
        (Confirmation::Optional, ["proceeds", "proceeds", "declined"]),
        (
            Confirmation::Required,
            ["unconfirmed", "unconfirmed", "declined"],
        ),
    ] {
        let step = || Step {
            confirmation,
            ..step()
        };
        for (answer, expected) in callers.into_iter().zip(expected) {
            let found = result(&consent(false, false, answer), step()).await;
            assert_eq!(found, expected, "{confirmation:?} {answer:?}");
            let confirmed = consent(true, false, answer);
            assert_eq!(result(&confirmed, step()).await, "proceeds");
        }
        let user = consent(false, false, Some(Answer::Yes));
        assert_eq!(result(&user, step()).await, "proceeds");
    }
}

#[tokio::test]
async fn the_last_copy_needs_its_own_flag_and_harmless_remedies_come_first() {
    let last = || Step {
        copies: Copies::none(),
        ..step().with_remedy("wait")
    };
    let confirmed = consent(true, false, Some(Answer::Yes));
    let refusal = confirmed.guard(last(), &Progress::default()).await;
    assert_eq!(
        refusal.unwrap_err().with_hints(),
        "the repair of a would destroy the last known copy of the ledger:\n  deletes PVC a-data\n  \
         no other copy of the ledger was seen\nhint: wait\n\
         hint: if you accept the permanent loss, add --allow-data-loss"
    );
    let purge = Step {
        needs_no_copy: true,
        ..last()
    };
    assert_eq!(result(&confirmed, purge).await, "proceeds");

    let warnings = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&warnings);
    let progress = Progress::new(move |event| {
        if let Event::Change(ChangeEvent::PreflightWarning(finding)) = event {
            received.lock().unwrap().push(finding.message.clone());
        }
    });
    let allowed = consent(false, true, None);
    allowed.guard(last(), &progress).await.unwrap();
    assert_eq!(
        *warnings.lock().unwrap(),
        [chain_diagnostic::text!(
            "{} cannot be undone:{}",
            last().action,
            last().details()
        )]
    );
}

fn holders(ready: &str, answer: Option<Value>) -> Holders {
    let node = |name: &str| Subject {
        id: name.to_owned(),
        kind: if name == "c" { "other" } else { "node" }.to_owned(),
        name: name.to_owned(),
        parent: None,
        ordinal: 0,
        born_ms: 0,
        foreign: false,
        cluster: String::new(),
        namespace: String::new(),
        workload: None,
        endpoints: Vec::new(),
        folder: String::new(),
        extra: String::new(),
    };
    Holders {
        nodes: ["a", "b", "c"].map(node).into(),
        ready: ready.split(' ').map(str::to_owned).collect(),
        observed: answer
            .iter()
            .flat_map(|_| ["node", "other"].map(str::to_owned))
            .collect(),
        answer: serde_json::from_value(answer.unwrap_or(json!({}))).unwrap(),
        ..Holders::default()
    }
}

fn lines(holders: &Holders, lost: &str) -> Vec<String> {
    let lost: BTreeSet<String> = lost.split(' ').map(str::to_owned).collect();
    holders.without(&lost).lines().collect()
}

#[test]
fn only_a_node_that_reports_blocks_is_a_copy() {
    let at = |height: u64| json!({"ledgers": {"": {"height": height}}});
    let none = ["no other copy of the ledger was seen"];
    for b in [at(0), json!({"fault": "down"})] {
        let holders = holders("b", Some(json!({"nodes": {"b": b}})));
        assert_eq!(lines(&holders, "a"), none, "{b}");
    }
    let mut holders = holders("b", Some(json!({"nodes": {"b": at(7)}})));
    assert_eq!(
        lines(&holders, "a"),
        ["other copies of the ledger: b (height 7)"]
    );
    assert_eq!(lines(&holders, "a b"), none);
    assert!(lines(&holders, "gateway").is_empty());

    let members = json!({"members": [
        {"id": "node/beta/node0", "state": "alive", "heights": {"": 9}},
        {"id": "node/gamma/node0", "state": "down", "heights": {"": 9}},
    ]});
    holders.members = view_of(members).parties.members;
    assert_eq!(
        lines(&holders, "a b"),
        ["other copies of the ledger: beta-node0 of party beta (height 9)"]
    );
}

#[test]
fn a_node_that_does_not_answer_may_hold_every_ledger() {
    let trade = json!({"ledgers": {"trade": {"height": 4}}});
    let answer = json!({"called": "channel", "nodes": {"b": trade, "c": trade}});
    let mut holders = holders("b c", Some(answer));
    holders.declared = ["audit".to_owned()].into();
    assert_eq!(
        lines(&holders, "a b"),
        [
            "no other copy of channel audit was seen",
            "other copies of channel trade: c (height 4)"
        ]
    );
    assert_eq!(lines(&holders, "b").len(), 1);
}

#[test]
fn without_heights_a_ready_node_of_the_same_kind_is_a_copy() {
    assert_eq!(
        lines(&holders("b c", None), "a"),
        ["other copies of the data of a: b (ready)"]
    );
    assert_eq!(
        lines(&holders("c", None), "a"),
        ["no other copy of the data of a was seen"]
    );
}

#[test]
fn a_node_that_is_still_catching_up_cannot_replace_a_running_node() {
    let at = |height: u64| json!({"ledgers": {"": {"height": height}}});
    let answer = json!({"nodes": {"a": at(900), "b": at(899), "c": at(12)}});
    let mut holders = holders("a b c", Some(answer));
    holders.newest.insert(String::new(), 900);
    assert_eq!(
        lines(&holders, "a"),
        ["other copies of the ledger: b (height 899)"]
    );
    assert_eq!(
        lines(&holders, "a b"),
        ["no other copy of the ledger was seen"]
    );
}
