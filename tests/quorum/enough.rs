//! Tests that neither commands nor evictions take a chain below its quorum.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Operator;
use super::plane::plane;
use crate::backup::nodes::{Node, Results};

/// Returns the spec of a chain's `PodDisruptionBudget`.
async fn budget(one: &Operator, name: &str) -> Value {
    one.of_chain("policy", "PodDisruptionBudget").await[name]["spec"].clone()
}

/// Waits until a disruption budget allows `wanted` evictions.
async fn may_go(one: &Operator, name: &str, wanted: u64) {
    let mut seen = Value::Null;
    for _ in 0..100 {
        let all = one.of_chain("policy", "PodDisruptionBudget").await;
        seen = all[name]["status"].clone();
        let is_new = seen["observedGeneration"] == all[name]["metadata"]["generation"];
        if is_new && seen["disruptionsAllowed"] == wanted {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    panic!("{wanted} of {name} should be free to go: {seen}");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_what_leaves_too_few_validators_is_refused_with_the_arithmetic_and_the_way() {
    let one = Operator::new(plane(), "enough").await;
    one.run("create r --stack quorum --consensus qbft --nodes 4 --wait");
    let spec = budget(&one, "r-validators").await;
    assert_eq!(spec["minAvailable"], 3);
    assert_eq!(spec.get("maxUnavailable"), None);
    assert_eq!(spec["unhealthyPodEvictionPolicy"], "AlwaysAllow");
    may_go(&one, "r-validators", 1).await;

    let before = one.of_chain("apps", "StatefulSet").await;
    for line in ["apply r --nodes 2", "apply r --nodes 2 --dry-run=server"] {
        let said = one.fails(line);
        said.assert_contains("4 validators, 3 must run; this leaves 2: node0, node1\n");
        said.assert_contains("run remove-validator validator=node3");
    }
    let said = one.fails("stop node0 node1");
    said.assert_contains("this leaves 2: node2, node3\n");
    assert_eq!(
        one.of_chain("apps", "StatefulSet").await.len(),
        before.len()
    );

    // The chain tolerates one node being down, and a stopped node counts as down.
    one.run("stop node3");
    assert_eq!(budget(&one, "r-validators").await, spec);
    may_go(&one, "r-validators", 0).await;
    let said = one.fails("stop node0");
    said.assert_contains("this leaves 2: node1, node2; node3 is already down");
    said.assert_contains("kubectl chain start node3 --chain r");
    // A change that restarts nodes is refused too, because the quorum check counts the stopped node as down.
    let said = one.fails("apply r --client-verbosity 4");
    said.assert_contains("3 must run, and node3 is stopped");
    one.run("apply r --client-verbosity 3");
    // A stopped node that is removed from the spec still counts as a missing voter. So removing a further node is refused.
    one.run("apply r --nodes 3 --allow-quorum-loss");
    let said = one.fails("apply r --nodes 2");
    said.assert_contains("this leaves 2: node0, node1\n");
    one.run("apply r --nodes 2 --allow-quorum-loss");
    // Nodes of a halted chain may be stopped and started.
    one.run("stop node0");
    one.run("start node0");
    one.run("apply r --nodes 4");
    one.run("stop node0 node1 --allow-quorum-loss");
    one.run("stop --all");
}

/// Starts a server that answers each JSON-RPC request with the value that the `result` callback returns. Returns the server's port.
pub(super) fn serve(result: impl Fn() -> Value + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let Ok(mut stream) = stream else { return };
            let mut asked = Vec::new();
            let mut bytes = [0; 4096];
            while !asked.ends_with(b"}") && !asked.ends_with(b"}]") {
                match stream.read(&mut bytes) {
                    Ok(count) if count > 0 => asked.extend(&bytes[..count]),
                    _ => break,
                }
            }
            let body = json!({"jsonrpc": "2.0", "id": 1, "result": result()}).to_string();
            let head = format!(
                "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
                body.len()
            );
            let _ = stream.write_all((head + &body).as_bytes());
        }
    });
    port
}

/// Routes a pod's JSON-RPC port to a local port.
pub(super) fn lead(pods: &Path, namespace: &str, pod: &str, port: u16) {
    let ports = pods.join(namespace).join(pod).join("ports");
    std::fs::create_dir_all(&ports).unwrap();
    std::fs::write(ports.join("8545"), port.to_string()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chain_itself_says_who_votes() {
    let pods = plane().pods_folder();
    let one = Operator::new(plane(), "votes").await;
    one.run("create v --stack quorum --consensus qbft --nodes 4 --wait");
    // Simulate that two validators were voted out. Those two may stop, but the remaining validators may not.
    let told = one.run("export v --party here --reach cluster");
    let told: Value = serde_yaml::from_str(&told).unwrap();
    let subjects = told["spec"]["subjects"].as_array().unwrap();
    let address = |node: &str| {
        let found = subjects
            .iter()
            .find(|subject| subject["name"] == node)
            .unwrap();
        let address = found["facts"]["client"]["nodeAddress"].as_str();
        address.unwrap().to_owned()
    };
    let results = json!({"istanbul_getValidators": [address("node0"), address("node1")]});
    let pod = pods.join(&one.admin.namespace).join("v-node0-0");
    Node::with_results(&pod, 9, Results::new(results.into())).await;
    let said = one.fails("stop node1");
    said.assert_contains("2 validators, 2 must run; this leaves 1: node0\n");
    one.run("apply v --nodes 2");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_commands_agree_about_a_lost_quorum_and_a_bad_image() {
    let user = Operator::new(plane(), "agree").await;
    user.run("create t --stack quorum --consensus qbft --nodes 4 --expose-type ClusterIP --wait");
    let (code, _, notes) = user.output("apply t --nodes 2 --dry-run");
    assert_eq!(code, Some(1), "{notes}");
    for text in [
        "plan: remove",
        "this command would fail",
        "use --dry-run=server",
        "would lose quorum",
    ] {
        notes.assert_contains(text);
    }

    user.run("stop node0 node1 --allow-quorum-loss");
    for line in ["status t", "doctor t --no-probe", "wait t --timeout=0"] {
        let (code, stdout, stderr) = user.output(line);
        assert_eq!(code, Some(1), "{line}");
        (stdout + &stderr).assert_contains("no quorum: 3 of 4 validators must run");
    }
    user.run("start t --all --wait");

    let mut apply = user.start("apply t --client-image nosuch:24.4.1", &[]);
    while !user.output("status t").1.contains("nosuch:24.4.1") {
        assert_eq!(apply.try_wait().unwrap(), None);
    }
    apply.kill().unwrap();
    apply.wait().unwrap();
    user.output("doctor t --no-probe --fix --force-unlock");
    for line in ["status t", "doctor t --no-probe"] {
        let report = user.output(line).1;
        report.assert_contains("kubectl chain rollback t");
        report.assert_lacks("kubectl chain apply");
    }
}
