//! Tests an interrupted network bring-up: the next run reaches the same final state, and no step runs twice.

use std::process::{Child, ExitStatus};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chain_rehearsal::TextAssertions as _;
use fabric_rehearsal::driver::{Fault, Faults};

use super::Operator;
use super::front::Front;
use super::live::{Picture, picture};
use super::plane::plane;

/// Returns the command that creates the smallest network that needs every step.
fn create(chain: &str) -> String {
    format!(
        "create {chain} --stack fabric --namespaces one --orgs 2 --peers 1 --orderers 1 --channel mychannel \
         --chaincode kv=example/kv:1 --wait"
    )
}

async fn ended(child: &Mutex<Child>) -> ExitStatus {
    loop {
        if let Some(status) = child.lock().unwrap().try_wait().unwrap() {
            return status;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Creates a network without interruption. Returns the network's state, the number of requests to nodes, and the number of points at which
/// the test can crash the command.
async fn whole(chain: &str) -> (Picture, usize, usize) {
    let front = Front::of(plane(), chain);
    let one = Operator::new(plane(), chain).await;
    let points = one.home.path().join("points");
    let output = one
        .command(&create(chain))
        .env("CHAIN_CRASH_COUNT", &points)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let points = std::fs::read_to_string(points).unwrap();
    let picture = picture(&front.ledger(), "mychannel");
    (picture, front.asked().len(), points.lines().count())
}

/// The point at which the first run is interrupted.
#[derive(Debug, Clone, Copy)]
enum Stop {
    /// The process is killed at this request to a node.
    Request(usize, Fault),
    /// The process exits at this write to the API server.
    Write(usize),
}

/// Creates the network with an interrupted first run, and finishes it with a second run.
async fn stopped(chain: String, stop: Stop) -> Picture {
    let front = Front::of(plane(), &chain);
    let one = Operator::new(plane(), &chain).await;
    let line = create(&chain);
    let at = match stop {
        Stop::Write(at) => at.to_string(),
        Stop::Request(..) => String::new(),
    };
    let child = one.start(&line, &[("CHAIN_CRASH_AT", &at)]);
    let child = Arc::new(Mutex::new(child));
    if let Stop::Request(at, fault) = stop {
        front.goes_wrong(&Faults::one(at, fault), Some(Arc::clone(&child)));
    }
    let status = ended(&child).await;
    let code = match stop {
        Stop::Write(_) => Some(chain_process::crash::EXIT_CODE),
        Stop::Request(..) => None,
    };
    assert_eq!(status.code(), code, "{stop:?}: {status}");
    let (code, out, said) = one.output(&line);
    assert_eq!(code, Some(0), "{stop:?}\n{out}\n{said}");
    picture(&front.ledger(), "mychannel")
}

/// Creates the network while some connections are dropped. A single run must succeed.
async fn lossy(chain: &str, requests: usize) -> Picture {
    let front = Front::of(plane(), chain);
    let one = Operator::new(plane(), chain).await;
    let kinds = [Fault::LostBefore, Fault::LostAfter];
    let lost = (0..requests).step_by(5).zip(kinds.into_iter().cycle());
    front.goes_wrong(&Faults(lost.collect()), None);
    one.run(&create(chain));
    picture(&front.ledger(), "mychannel")
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_network_whose_run_is_stopped_is_finished_by_the_next() {
    let (wanted, requests, writes) = whole("stop").await;
    assert_eq!(lossy("stoplossy", requests).await, wanted);
    let stops = [
        Stop::Request(requests / 6, Fault::KilledAfter),
        Stop::Request(requests / 2, Fault::KilledBefore),
        Stop::Request(requests * 3 / 4, Fault::KilledAfter),
        Stop::Write(writes - 3),
    ];
    let mut runs = Vec::new();
    for (number, stop) in stops.into_iter().enumerate() {
        let run = tokio::spawn(stopped(format!("stop{number}"), stop));
        runs.push((stop, run));
    }
    for (stop, run) in runs {
        assert_eq!(run.await.unwrap(), wanted, "{stop:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timeout_ends_the_wait_for_silent_nodes_and_the_next_run_goes_on() {
    let one = Operator::new(plane(), "fabricsilent").await;
    // Set a short timeout. No simulated nodes answer in this test, so the plugin would otherwise retry for minutes.
    let mut said = one.fails(&format!("{} --timeout 3s", create("silent")));
    // On a busy machine, the timeout can expire before the pods are ready.
    for _ in 0..10 {
        if said.contains("after-ready:") {
            break;
        }
        said = one.fails("apply silent --timeout 3s");
    }
    said.assert_contains("timed out after 3 s");
    let _front = Front::of(plane(), "silent");
    one.run("apply silent --wait");
    one.run(r#"run chaincode-invoke kv --chain silent call=["add","n","1"]"#);
    let said = one.run(r#"run chaincode-query kv --chain silent call=["get","n"]"#);
    assert_eq!(said.trim(), "1");
}
