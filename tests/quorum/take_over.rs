//! Tests taking over a running Qubernetes or Besu Helm network, node by node and on its existing volumes, and handing it back.

use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Operator;
use super::enough::{lead, serve};
use super::plane::plane;

/// Returns the qubernetes file of the network whose objects are in the fixtures.
fn network() -> String {
    let mut text = "genesis: {consensus: istanbul, Quorum_Version: 21.10.2, Tm_Version: 21.10.2, Chain_Id: 1234}\nnodes:\n"
        .to_owned();
    text.extend((1..=4).map(|i| {
        format!(
            "- Node_UserIdent: node{i}\n  Key_Dir: key{i}\n  quorum:\n    \
             quorum: {{consensus: istanbul, Quorum_Version: 21.10.2}}\n    tm: {{Name: tessera, Tm_Version: 21.10.2}}\n"
        )
    }));
    text
}

/// Returns the pods that a node's Service selects.
fn reached(one: &Operator, node: &str) -> String {
    let labels = format!("app=qubernetes,tier=backend,name={node}-deployment");
    one.kubectl(&["get", "pods", "-o", "name", "-l"], &labels)
}

/// Runs the commands that `take-over --dry-run` suggests. They bind the `hostPath` volumes to their Kubernetes nodes.
fn bind_volumes(one: &Operator) {
    let refusal = one.fails("take-over demo --dry-run");
    let hints = refusal.lines().filter_map(|line| {
        line.strip_prefix("hint: to bind the volume to its Kubernetes node, run: ")
    });
    let script: Vec<&str> = hints.collect();
    assert_eq!(script.len(), 4, "{refusal}");
    let mut shell = assert_cmd::Command::new("sh");
    shell
        .args(["-ec", &script.join("\n")])
        .env("KUBECONFIG", &one.kubeconfig)
        .assert()
        .success();
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_network_moves_node_by_node_and_back() {
    let pods = plane().pods_folder();
    let one = Operator::new(plane(), "moves").await;
    let objects = one.home.path().join("objects.yaml");
    one.write_file(
        "objects.yaml",
        include_str!("../fixtures/quorum/qubernetes-objects.yaml"),
    );
    one.kubectl(&["apply", "-f"], objects.to_str().unwrap());
    let words = ["wait", "--for=condition=Available", "--timeout=60s"];
    one.kubectl(&[&words[..], &["--all"]].concat(), "deployment");
    let live = one.kubectl(&["get", "deployments,configmaps", "-o"], "yaml");
    one.write_file("live.yaml", &live);
    one.write_file("qubernetes.yaml", &network());
    let chain = one.run("convert qubernetes.yaml live.yaml");
    one.write_file("chain.yaml", &chain);

    // Creating the chain in the same namespace as the original network does not change that network.
    one.run("create demo -f chain.yaml --dry-run=server");
    one.run("create demo -f chain.yaml");
    bind_volumes(&one);
    let sets = one.of_chain("apps", "StatefulSet").await;
    assert_eq!(sets["demo-node1"]["spec"]["replicas"], 0);
    let spec = &sets["demo-node1"]["spec"]["template"]["spec"];
    let volumes = spec["volumes"].as_array().unwrap();
    let claim = json!({"claimName": "node1-pvc"});
    assert!(
        volumes
            .iter()
            .any(|volume| volume["persistentVolumeClaim"] == claim)
    );
    let mounted = |path: &str| -> Vec<&Value> {
        let containers = spec["containers"].as_array().unwrap().iter();
        let mounts = containers.flat_map(|container| container["volumeMounts"].as_array().unwrap());
        mounts.filter(|mount| mount["mountPath"] == path).collect()
    };
    // Check that the plugins still mount their data at the paths that the converter's patches use. With other paths, the patches would add
    // a second mount that has no volume.
    for (path, folder) in [
        ("/etc/quorum/qdata/dd", "node1/dd"),
        ("/etc/quorum/qdata/tm", "node1-tm"),
    ] {
        let mounts = mounted(path);
        assert_eq!(mounts.len(), 1, "{path}");
        assert_eq!(mounts[0]["subPath"], folder);
        assert_eq!(mounts[0]["name"], "data");
    }
    let genesis: Value = serde_json::from_str(&one.file("genesis.json").await).unwrap();
    assert_eq!(genesis["gasLimit"], "0xE0000000", "it is the one there was");
    assert!(reached(&one, "node1").starts_with("pod/node1-deployment-"));

    // Make the simulated node report a higher block number in each response.
    let height = AtomicU64::new(1);
    let port = serve(move || json!(format!("{:#x}", height.fetch_add(1, Ordering::Relaxed))));
    for node in 1..=4 {
        let pod = format!("demo-node{node}-0");
        lead(&pods, &one.admin.namespace, &pod, port);
    }
    let plan = one.run("take-over demo --dry-run");
    plan.assert_starts_with(
        "node1: would stop deployment/node1-deployment, then start statefulset/demo-node1",
    );
    // The original pods are ready, but that does not show that their nodes work.
    one.fails("take-over demo node1 --timeout 2s")
        .assert_contains("other nodes are not ready: node2 (");
    for node in 1..=4 {
        let pod = reached(&one, &format!("node{node}"));
        lead(
            &pods,
            &one.admin.namespace,
            pod.trim().trim_start_matches("pod/"),
            port,
        );
    }
    plane().stub(&one.admin.namespace, "find");
    let moved = one.run("take-over demo node1");
    assert_eq!(
        moved.lines().last(),
        Some("node1 moved to statefulset/demo-node1")
    );
    assert_eq!(reached(&one, "node1").trim(), "pod/demo-node1-0");
    assert!(reached(&one, "node2").starts_with("pod/node2-deployment-"));
    let said = one.fails("start demo --all");
    said.assert_contains("deployment/node2-deployment is still running");
    said.assert_contains("kubectl chain take-over demo");

    for point in ["4", "5", "7", "8"] {
        let killed = one
            .start("take-over demo node2", &[("CHAIN_CRASH_AT", point)])
            .wait()
            .unwrap();
        assert!(
            reached(&one, "node2").lines().count() <= 1,
            "the key runs twice after point {point}: {killed}"
        );
    }
    let (code, moved, said) = one.output("take-over demo");
    assert_eq!(code, Some(0), "{said}");
    moved.assert_contains("node1 unchanged\n");
    said.assert_contains("the original workloads are scaled to zero");
    for node in 1..=4 {
        let pod = format!("pod/demo-node{node}-0");
        assert_eq!(reached(&one, &format!("node{node}")).trim(), pod);
    }
    one.run("status demo");

    // The original pod has a random name, so the test runs no simulated node for it. Handing the node back therefore needs
    // `--allow-quorum-loss`.
    one.run("take-over demo node4 --back --allow-quorum-loss");
    assert!(reached(&one, "node4").starts_with("pod/node4-deployment-"));
    one.fails("take-over demo node9").assert_contains("node9");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_helm_installation_of_besu_keeps_its_volumes_and_services() {
    let (pods, one) = (plane().pods_folder(), Operator::new(plane(), "chart").await);
    let apply = |text: &str| {
        one.write_file("objects.yaml", text);
        one.kubectl(
            &["apply", "-f"],
            one.home.path().join("objects.yaml").to_str().unwrap(),
        );
    };
    apply(include_str!("../fixtures/quorum/besu-genesis-release.yaml"));
    for number in 1..=4 {
        let release = include_str!("../fixtures/quorum/besu-release.yaml");
        let key = STANDARD.encode(format!("{number:064x}"));
        apply(
            &release
                .replace("RELEASE", &format!("v{number}"))
                .replace("NODE_KEY", &key),
        );
    }
    one.kubectl(&["rollout", "status", "--timeout=60s"], "statefulset");
    one.write_file(
        "live.yaml",
        &one.kubectl(
            &["get", "statefulsets,configmaps,secrets,pvc", "-o"],
            "yaml",
        ),
    );
    one.run("create demo -f live.yaml");
    bind_volumes(&one);
    let sets = one.of_chain("apps", "StatefulSet").await;
    let pod = &sets["demo-v1"]["spec"]["template"]["spec"];
    pod["volumes"]
        .to_string()
        .assert_contains(r#""claimName":"data-besu-node-v1-0""#);
    let mut mounts = pod["containers"][0]["volumeMounts"]
        .as_array()
        .unwrap()
        .iter();
    let data = mounts
        .find(|mount| mount["mountPath"] == "/var/lib/besu")
        .unwrap();
    assert_eq!(data.get("subPath"), None);
    assert!(one.of_chain("", "PersistentVolumeClaim").await.is_empty());

    let old_pods = || {
        one.kubectl(
            &["get", "pods", "-o", "name", "-l"],
            "app.kubernetes.io/name=besu-statefulset",
        )
    };
    let policy = r#"{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Delete"}}}"#;
    one.kubectl(&["patch", "statefulset/besu-node-v4", "-p"], policy);
    one.fails("take-over demo")
        .assert_contains("Kubernetes deletes the PVC of statefulset/besu-node-v4");
    one.kubectl(
        &["patch", "statefulset/besu-node-v4", "-p"],
        &policy.replace("Delete", "Retain"),
    );

    let height = AtomicU64::new(1);
    let port = serve(move || json!(format!("{:#x}", height.fetch_add(1, Ordering::Relaxed))));
    let answer = |pod: &str| lead(&pods, &one.admin.namespace, pod, port);
    for number in 1..=4 {
        answer(&format!("demo-v{number}-0"));
    }
    // Start simulated nodes for all validators except `v2`. The pod of `v2` is ready, but its node does not answer.
    for number in [1, 3, 4] {
        answer(&format!("besu-node-v{number}-0"));
    }
    one.fails("take-over demo v1 --timeout 2s")
        .assert_contains("other nodes are not ready: v2 (");
    assert_eq!(old_pods().lines().count(), 4);

    one.run("take-over demo v2");
    let targets = one.kubectl(
        &["get", "service/besu-node-v2", "-o"],
        "jsonpath={.spec.ports[*].targetPort}",
    );
    assert_eq!(targets, "8545 30303");
    let selected = one.kubectl(
        &["get", "pods", "-o", "name", "-l"],
        "app.kubernetes.io/release=v2",
    );
    assert_eq!(selected.trim(), "pod/demo-v2-0");
    one.fails("take-over demo v2 --back --timeout 15s")
        .assert_contains("v2 is running, but has not caught up");
    answer("besu-node-v2-0");
    one.run("take-over demo v2 --back");
    answer("demo-v2-0");

    let (code, _, notes) = one.output("take-over demo");
    assert_eq!(code, Some(0), "{notes}");
    notes.assert_contains("kubectl delete secrets -l 'owner=helm,name in (v1,v2,v3,v4)'");
    assert_eq!(old_pods(), "");
    one.run("delete demo --purge -y --allow-data-loss");
    assert_eq!(
        one.kubectl(&["get", "pvc", "-o"], "name").lines().count(),
        4
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_of_its_own_takes_nobodys_place() {
    let one = Operator::new(plane(), "own").await;
    one.run("create own --stack quorum --nodes 1");
    let said = one.fails("take-over own");
    said.assert_contains("use the `convert` command");
}
