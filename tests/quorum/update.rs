//! Tests that adding or removing a node leaves the existing objects byte-for-byte unchanged.

use std::collections::BTreeMap;

use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::Operator;
use super::plane::{plane, wait_until_gone};

/// Returns an object without its status and the metadata that the server maintains.
fn content(object: &Value) -> Value {
    let mut object = object.clone();
    let metadata = object["metadata"].as_object_mut().unwrap();
    metadata.remove("resourceVersion");
    metadata.remove("managedFields");
    metadata.remove("generation");
    object.as_object_mut().unwrap().remove("status");
    object
}

async fn all(operator: &Operator) -> BTreeMap<(String, String), Value> {
    let mut all = BTreeMap::new();
    for (group, kind) in [
        ("", "ConfigMap"),
        ("", "Secret"),
        ("", "Service"),
        ("", "PersistentVolumeClaim"),
        ("apps", "StatefulSet"),
        ("networking.k8s.io", "NetworkPolicy"),
        ("policy", "PodDisruptionBudget"),
    ] {
        for (name, object) in operator.of_chain(group, kind).await {
            let record = object.pointer("/metadata/labels/chain.dev~1record");
            if record.is_none_or(|record| record == "vault") {
                all.insert((kind.to_owned(), name), content(&object));
            }
        }
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_more_changes_nothing_but_the_lists_that_name_peers() {
    let one = Operator::new(plane(), "grow").await;
    let flags = "grow --stack quorum --consensus istanbul --privacy tessera";
    one.run(&format!("create {flags} --nodes 3 --wait"));
    let genesis = one.file("genesis.json").await;
    let before = all(&one).await;
    let pods = one.of_chain("", "Pod").await;

    let shown = one.run(&format!("apply {flags} --nodes 4 --dry-run=server"));
    shown.assert_contains("created (server dry run)");
    let (code, out, told) = one.output(&format!("apply {flags} --nodes 4 --wait"));
    assert_eq!(code, Some(0), "{out}\n{told}");
    told.assert_contains("plan: add node/node3\n");
    let summary = told.lines().find(|line| line.starts_with("plan: create "));
    assert!(
        summary.is_some_and(|line| !line.contains("; delete ") && !line.contains("; keep ")),
        "{told}"
    );
    let after = all(&one).await;
    let changed: Vec<&(String, String)> = before
        .iter()
        .filter(|(id, object)| after.get(*id) != Some(object))
        .map(|(id, _)| id)
        .collect();
    for (kind, name) in &changed {
        let known = &after[&((*kind).clone(), (*name).clone())];
        let text = known["data"].to_string() + &known["spec"]["maxUnavailable"].to_string();
        assert!(
            text.contains("enode://") || text.contains("9001") || kind == "PodDisruptionBudget",
            "{kind}/{name} changed: {known}"
        );
    }
    assert_eq!(one.file("genesis.json").await, genesis);
    let grown = one.of_chain("", "Pod").await;
    let uid = |pod: &Value| pod["metadata"]["uid"].clone();
    assert!(pods.iter().all(|(name, pod)| uid(&grown[name]) == uid(pod)));
    assert!(one.file("permissioned-nodes.json").await.contains("node3"));

    // An option that only the genesis uses cannot change, and the error says so.
    let said = one.fails(&format!("apply {flags} --nodes 4 --client-chain-id 77"));
    said.assert_contains("chainId");
    said.assert_contains("cannot be changed to");

    // Removing a node deletes its objects, but keeps its key Secret and its volume.
    let said = one.run(&format!("apply {flags} --nodes 3"));
    said.assert_contains("pruned");
    let less = all(&one).await;
    let kept = |kind: &str| {
        less.keys()
            .filter(|(stored_kind, _)| stored_kind == kind)
            .count()
    };
    assert_eq!(kept("StatefulSet"), 3);
    assert_eq!(kept("PersistentVolumeClaim"), 4);
    assert_eq!(
        less.keys()
            .filter(|(kind, name)| kind == "Secret" && name.contains("node3"))
            .count(),
        1
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_stopped_stays_so_until_it_is_started() {
    let one = Operator::new(plane(), "stopped").await;
    let flags = "--stack quorum --consensus istanbul";
    one.run(&format!("create halts {flags} --nodes 3"));
    let replicas = async |name: &str| {
        let sets = one.of_chain("apps", "StatefulSet").await;
        sets[name]["spec"]["replicas"].as_u64().unwrap()
    };
    let changed = one.run("stop node1");
    let changed: Vec<&str> = changed
        .lines()
        .filter(|line| !line.ends_with(" unchanged"))
        .collect();
    assert_eq!(changed, ["statefulset.apps/halts-node1 configured"]);
    assert_eq!(replicas("halts-node1").await, 0);
    assert_eq!(replicas("halts-node0").await, 1);
    one.run("stop node1")
        .assert_contains("unchanged (already stopped)");
    // Adding a node does not start a stopped node.
    one.run(&format!("apply halts {flags} --nodes 4"));
    assert_eq!(replicas("halts-node1").await, 0);
    assert_eq!(replicas("halts-node3").await, 1);
    one.fails("stop node9").assert_contains("did you mean");
    one.run("stop --all");
    assert_eq!(replicas("halts-node0").await, 0);
    wait_until_gone(&one.admin, "halts-node0-0").await;
    one.output("status halts").1.assert_contains("Stopped");
    // Start a single node of a fully stopped chain.
    one.run("start node2");
    assert_eq!(replicas("halts-node2").await, 1);
    assert_eq!(replicas("halts-node0").await, 0);
    one.run("start --all");
    for node in 0..4 {
        assert_eq!(replicas(&format!("halts-node{node}")).await, 1);
    }
    // The `stopped` list in a file takes precedence.
    one.write_file(
        "chain.yaml",
        "metadata: {name: halts}\nspec: {stack: quorum, nodes: 4, stopped: [node0], services: {consensus: istanbul}}\n",
    );
    one.run("apply -f chain.yaml");
    assert_eq!(replicas("halts-node0").await, 0);
    one.write_file(
        "bad.yaml",
        "metadata: {name: halts}\nspec: {stack: quorum, nodes: 4, stopped: [node7], services: {consensus: istanbul}}\n",
    );
    let said = one.fails("apply -f bad.yaml");
    said.assert_contains("spec.stopped");
    said.assert_contains("did you mean");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_id_belongs_to_one_chain_of_a_namespace() {
    let one = Operator::new(plane(), "ids").await;
    let flags = "--stack quorum --nodes 1 --client-chain-id";
    one.run(&format!("create first {flags} 77"));
    let said = one.fails(&format!("create second {flags} 77"));
    said.assert_contains("first");
    said.assert_contains("quorum-chain-id/77");
    one.run(&format!("create second {flags} 78"));
}
