//! Tests for the transition check. The chain has four nodes, a block period of five seconds, and a height of 1000.

use chain_plugin_sdk::{Act, Outcome, Response, Severity, Turn};

use super::*;
use crate::CLIENT;
use crate::fixture;

const CONTRACT: &str = "0x0000000000000000000000000000000000007777";

/// Returns a node's response to `method`.
fn answer(method: &str, validators: u32) -> Value {
    if method == "eth_blockNumber" {
        return json!("0x3e8");
    }
    let words = (0..validators).map(|index| {
        let address = fixture::client(index).node_address;
        format!("{:0>64}", address.trim_start_matches("0x").to_lowercase())
    });
    let words: String = words.collect();
    json!(format!("0x{:064x}{validators:064x}{words}", 32))
}

/// Runs the check on a change from the old transitions (`before`) to the new transitions (`after`). The parameter `validators` is the
/// number of addresses in the validator contract.
fn checked(
    before: &Value,
    after: &Value,
    more: &Value,
    validators: u32,
) -> Result<Report, Diagnostics> {
    let mut args = json!({"before": before, "ready": ["node/node0", "explorer/explorer"]});
    for (key, value) in more.as_object().into_iter().flatten() {
        args[key] = value.clone();
    }
    let mut what = fixture::request(CLIENT, NAME, CHAIN, &args);
    what.options = after.to_string();
    what.now_ms = 1_800_000_000_000;
    let facts = json!({
        "kind": "qbft", "blockPeriodMs": 5000, "identity": "node", "members": [],
        "genesis": {"difficulty": "0x1", "mixHash": "0x", "extraData": "0x"},
    });
    let host = fixture::host(4).fact(CHAIN, CONSENSUS, &facts);
    let mut run = start(fixture::topology(4, 0), &what, &host)?;
    let mut turn = run.next(Vec::new());
    loop {
        let steps = match turn {
            Turn::Done(report) => return Ok(report),
            Turn::Failed(faults) => return Err(faults),
            Turn::Steps(steps) => steps,
        };
        assert_eq!(steps.len(), 1);
        assert_eq!(steps[0].on, "node/node0");
        let Act::Http(http) = &steps[0].act else {
            panic!("over HTTP")
        };
        let asked: Value = serde_json::from_slice(&http.body).unwrap();
        let result = answer(asked["method"].as_str().unwrap(), validators);
        let body = json!({"id": 1, "result": result}).to_string();
        let response = Response {
            code: 200,
            body: body.into_bytes(),
            more: "{}".to_owned(),
        };
        turn = run.next(vec![Outcome {
            at_ms: 0,
            answer: Ok(response),
        }]);
    }
}

fn list(all: Value) -> Value {
    json!({"transitions": all})
}

fn refused(before: &Value, after: &Value) -> (String, String) {
    let fault = checked(before, after, &json!({}), 4).unwrap_err().remove(0);
    (fault.message, fault.hint.unwrap())
}

#[test]
fn a_block_that_lies_ahead_is_told_with_the_time_until_then() {
    let after = list(json!([{"block": 2000, "blockPeriod": 2}]));
    let report = checked(&json!({}), &after, &json!({}), 4).unwrap();
    assert_eq!(
        report.text,
        "from block 2000: a block every 2 s (current block 1000, in about 83 min)"
    );
    assert!(report.notes.is_empty());
    let gone = checked(&after, &list(json!([])), &json!({}), 4).unwrap();
    assert!(
        gone.text
            .starts_with("from block 2000: transition canceled (")
    );
}

#[test]
fn what_has_not_changed_asks_nobody() {
    let same = list(json!([{"block": 5, "blockPeriod": 2}]));
    let report = checked(&same, &same, &json!({"ready": []}), 4).unwrap();
    assert_eq!(report.text, "");
    // When a user runs the operation directly, there are no previous options to compare with.
    assert_eq!(
        checked(&Value::Null, &same, &json!({}), 4).unwrap().text,
        ""
    );
}

#[test]
fn a_block_in_the_past_or_before_all_nodes_have_restarted_is_refused_with_the_first_one_that_is_possible()
 {
    let at = |block: u64| list(json!([{"block": block, "blockPeriod": 2}]));
    let (message, hint) = refused(&json!({}), &at(1000));
    assert!(
        message.ends_with("the chain is already at block 1000"),
        "{message}"
    );
    assert!(hint.starts_with("use block 1049 or later"), "{hint}");
    let (message, _) = refused(&json!({}), &at(1048));
    assert!(
        message.contains("before all 4 nodes can restart"),
        "{message}"
    );
    assert!(checked(&json!({}), &at(1049), &json!({}), 4).is_ok());
    // A transition that is already active cannot be changed or removed.
    for after in [
        list(json!([])),
        list(json!([{"block": 9, "blockPeriod": 3}])),
    ] {
        let (message, _) = refused(&at(9), &after);
        assert!(
            message.contains("cannot change the transition at block 9:"),
            "{message}"
        );
    }
    let (message, hint) = refused(&at(9), &json!({}));
    assert!(message.contains("was removed"), "{message}");
    assert!(hint.contains("`transitions: []`"), "{hint}");
}

#[test]
fn who_accepts_that_the_chain_stands_still_is_warned_and_the_past_stays() {
    let loss = json!({"allowQuorumLoss": true});
    let at = |block: u64| list(json!([{"block": block, "blockPeriod": 2}]));
    let report = checked(&json!({}), &at(1010), &loss, 4).unwrap();
    assert_eq!(report.notes[0].severity, Severity::Warning);
    assert!(checked(&json!({}), &at(1000), &loss, 4).is_err());
    // No node is running.
    let nobody = json!({"ready": []});
    let fault = checked(&json!({}), &at(1010), &nobody, 4).unwrap_err();
    assert!(fault[0].message.ends_with("no node is ready"));
    let both = json!({"ready": [], "allowQuorumLoss": true});
    assert_eq!(
        checked(&json!({}), &at(1010), &both, 4)
            .unwrap()
            .notes
            .len(),
        1
    );
}

#[test]
fn a_contract_must_name_enough_nodes_of_the_chain() {
    let after = list(json!([{"block": 5000, "validatorContract": CONTRACT}]));
    assert!(checked(&json!({}), &after, &json!({}), 4).is_ok());
    let fault = checked(&json!({}), &after, &json!({}), 0).unwrap_err();
    assert!(fault[0].message.contains("lists no validators"));
    let fault = checked(&json!({}), &after, &json!({}), 7).unwrap_err();
    assert!(
        fault[0].message.contains(
            "lists 7 validators and quorum requires 5, but this chain has only 4 of them"
        ),
        "{}",
        fault[0].message
    );
}

#[test]
fn a_time_must_leave_a_minute_for_each_node() {
    let at = |time: u64| list(json!([{"time": time, "blockPeriod": 2}]));
    let report = checked(&json!({}), &at(1_800_000_240), &json!({}), 4).unwrap();
    assert_eq!(
        report.text,
        "from time 1800000240: a block every 2 s (current block 1000, in about 4 min)"
    );
    let (message, hint) = refused(&json!({}), &at(1_800_000_239));
    assert!(
        message.contains("before all 4 nodes can restart"),
        "{message}"
    );
    assert!(hint.starts_with("use time 1800000240 or later"), "{hint}");
    let (message, _) = refused(&at(1_799_999_999), &list(json!([])));
    assert!(message.ends_with("already at time 1800000000"), "{message}");
}
