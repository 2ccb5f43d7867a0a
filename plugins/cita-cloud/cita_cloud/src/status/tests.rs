//! Tests the `status` hook with simulated responses.

use super::*;
use chain_plugin_sdk::serde_json::Value;
use chain_plugin_sdk::{Act, Failure, Outcome, Response, Severity, TestHost, Turn};
use cita_cloud_service::fixture;

fn run(interval: Option<u32>) -> AsyncOperation {
    run_with("consensus_raft", interval)
}

fn run_with(consensus: &str, interval: Option<u32>) -> AsyncOperation {
    let mut host = TestHost::new();
    if let Some(interval) = interval {
        let facts = json!({"chainId": "0x1", "blockInterval": interval, "genesisHash": "0x0"});
        host = host.fact(CHAIN, "controller", &facts);
    }
    let topology = Topology {
        chain: "c".to_owned(),
        stack: "s".to_owned(),
        release: "r".to_owned(),
        subjects: Vec::new(),
        host_features: Vec::new(),
        extra: json!({"services": [{"role": "consensus", "plugin": consensus}]}).to_string(),
    };
    let request = fixture::request("status", "node/node0", "stack", &json!({}));
    start(&topology, request, &host).unwrap()
}

fn answer(body: &[u8], more: &Value) -> Outcome {
    Outcome {
        at_ms: 0,
        answer: Ok(Response {
            code: 200,
            body: body.to_vec(),
            more: more.to_string(),
        }),
    }
}

fn at(height: u8) -> Outcome {
    answer(
        &[0, 0, 0, 0, 2, 8, height],
        &json!({"trailers": {"grpc-status": "0"}}),
    )
}

/// Answers each height request with `outcome` until the run finishes. Returns the table and the number of requests.
fn play(run: AsyncOperation, outcome: impl FnMut(u32) -> Outcome) -> (Value, u32) {
    let (table, asked, _) = play_all(run, None, outcome);
    (table, asked)
}

/// Like [`play`], but also returns the errors. `interval` is the block interval that the controller reports, if any.
fn play_all(
    mut run: AsyncOperation,
    interval: Option<u8>,
    mut outcome: impl FnMut(u32) -> Outcome,
) -> (Value, u32, Vec<String>) {
    let mut turn = run.next(Vec::new());
    let mut asked = 0;
    loop {
        let steps = match turn {
            Turn::Done(report) => {
                let errors = report.notes.into_iter();
                let errors = errors.filter(|note| note.severity == Severity::Error);
                let errors = errors.map(|note| note.message).collect();
                return (serde_json::from_str(&report.table).unwrap(), asked, errors);
            }
            Turn::Failed(faults) => panic!("{faults:?}"),
            Turn::Steps(steps) => steps,
        };
        assert_eq!(steps[0].on, "node/node0");
        let outcome = match &steps[0].act {
            Act::Http(http) if http.path == rpc::GET_SYSTEM_CONFIG => {
                let frame = interval.map(|seconds| vec![0, 0, 0, 0, 2, 32, seconds]);
                answer(&frame.unwrap_or_default(), &json!({}))
            }
            Act::Http(http) => {
                assert!(http.h2 && http.port == "rpc" && http.body == [0; 5]);
                assert_eq!(http.path, "/controller.RPCService/GetBlockNumber");
                asked += 1;
                outcome(asked)
            }
            Act::Sleep(_) => answer(&[], &json!({})),
            other => panic!("{other:?}"),
        };
        turn = run.next(vec![outcome]);
    }
}

#[test]
fn a_chain_that_grows_is_seen_as_soon_as_it_does() {
    let (table, asked) = play(run(None), |asked| at(if asked < 3 { 12 } else { 13 }));
    assert_eq!(table, json!({"HEIGHT": "13", "ADVANCING": "yes"}));
    assert_eq!(asked, 3);
}

#[test]
fn a_chain_that_stands_still_is_watched_for_longer_than_a_block_takes() {
    let (table, asked) = play(run(Some(6)), |_| at(7));
    assert_eq!(table, json!({"HEIGHT": "7", "ADVANCING": "no"}));
    assert_eq!(asked, 5, "four pauses of two seconds");
    assert_eq!(play(run(Some(2)), |_| at(7)).1, 3);
    let (_, _, errors) = play_all(run(Some(6)), None, |_| at(7));
    assert_eq!(
        errors,
        ["no block was produced in 8 s, but the block interval is 6 s"]
    );
    let (_, _, errors) = play_all(run(Some(6)), None, |asked| at(u8::try_from(asked).unwrap()));
    assert!(errors.is_empty(), "{errors:?}");
}

#[test]
fn height_zero_is_an_empty_message() {
    let (table, _) = play(run(Some(1)), |_| answer(&[0, 0, 0, 0, 0], &json!({})));
    assert_eq!(table["HEIGHT"], "0");
}

#[test]
fn a_controller_that_does_not_answer_is_no_failure_of_the_command() {
    let refused = |_| Outcome {
        at_ms: 0,
        answer: Err(Failure {
            kind: "refused".to_owned(),
            message: "connection refused".to_owned(),
        }),
    };
    let (table, _, errors) = play_all(run(None), None, refused);
    assert_eq!(table, json!({"HEIGHT": "-", "ADVANCING": "unknown"}));
    assert_eq!(
        errors,
        ["the controller does not respond: connection refused"]
    );
    let status = |_| {
        answer(
            &[],
            &json!({"trailers": {"grpc-status": "14", "grpc-message": "no"}}),
        )
    };
    assert_eq!(play(run(None), status).0["ADVANCING"], "unknown");
}

#[test]
fn the_interval_that_the_super_admin_has_set_counts() {
    let (_, _, errors) = play_all(run(Some(3)), Some(20), |_| at(7));
    assert_eq!(
        errors,
        ["no block was produced in 22 s, but the block interval is 20 s"]
    );
    let (table, asked, errors) = play_all(run(Some(3)), Some(120), |_| at(7));
    assert_eq!(table, json!({"HEIGHT": "7", "ADVANCING": "unknown"}));
    assert_eq!((asked, errors.len()), (41, 0), "no block was due yet");
}

#[test]
fn the_turn_of_a_validator_that_is_down_is_no_standstill() {
    let after_10_s = |consensus| {
        play(run_with(consensus, Some(3)), |asked| {
            at(7 + u8::from(asked > 5))
        })
        .0
    };
    assert_eq!(after_10_s("consensus_overlord")["ADVANCING"], "yes");
    assert_eq!(after_10_s("consensus_raft")["ADVANCING"], "no");
}
