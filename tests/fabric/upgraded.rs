//! A chaincode upgrade through the command: the old server runs until the new definition is committed.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Operator;
use super::front::Front;
use super::live::picture;
use super::plane::plane;

fn chain_file(name: &str, chaincode: &str) -> String {
    format!(
        "metadata: {{name: {name}}}
spec:
  stack: fabric
  options: {{namespaces: one}}
  orgs: [{{name: a, ordering: true, orderers: 1, peers: 1}}]
  channels: [{{name: trade}}]
  chaincodes: [{{name: kv, {chaincode}}}]
"
    )
}

async fn servers(operator: &Operator) -> Vec<String> {
    let deployments = operator.of_chain("apps", "Deployment").await;
    deployments.into_keys().collect()
}

fn sequences(front: &Front) -> Vec<i64> {
    let raised = picture(&front.ledger(), "trade").raised;
    raised.keys().map(|(_, sequence)| *sequence).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_apply_completes_an_upgrade_and_rollback_reverts_it() {
    let front = Front::of(plane(), "up");
    let operator = Operator::new(plane(), "fabricupgrade").await;
    let write = |chaincode: &str| operator.write_file("chain.yaml", &chain_file("up", chaincode));
    write("image: 'example/kv:1'");
    operator.run("create -f chain.yaml --wait");

    // If the new server cannot start, the old server stays in service, and the rollback is not blocked.
    write("image: 'example/nosuch:2', version: '2.0'");
    operator.fails("apply -f chain.yaml --wait --timeout 1s");
    assert_eq!(servers(&operator).await, ["up-kv--b-a", "up-kv-a"]);
    operator.run("rollback up --wait");
    assert_eq!(servers(&operator).await, ["up-kv-a"]);
    assert_eq!(sequences(&front), [1]);

    write("image: 'example/kv:2', version: '2.0'");
    operator.run("apply -f chain.yaml --wait");
    assert_eq!(servers(&operator).await, ["up-kv--b-a"]);
    assert_eq!(sequences(&front), [1, 2]);
    operator.run("rollback up --wait");
    assert_eq!(servers(&operator).await, ["up-kv-a"]);
    assert_eq!(sequences(&front), [1, 2, 3]);

    // Change only the endorsement policy. This must not start a new chaincode server.
    write("image: 'example/kv:1', policy: \"OR('AMSP.member')\"");
    operator.run("apply -f chain.yaml --wait");
    assert_eq!(servers(&operator).await, ["up-kv-a"]);
    assert_eq!(sequences(&front), [1, 2, 3, 4]);
}

/// Older versions did not record the `extra` field in the chain's state. Plugin hooks do not run when the chain is written to an output
/// folder. So the chain file alone determines which chaincode definition counts as committed.
#[tokio::test(flavor = "multi_thread")]
async fn a_chain_of_an_older_version_keeps_its_server_during_the_first_upgrade() {
    let operator = Operator::new(plane(), "fabricolder").await;
    let package_ids = |chaincode: &str| -> BTreeMap<String, Value> {
        operator.write_file("chain.yaml", &chain_file("old", chaincode));
        operator.run("apply -f chain.yaml --output-dir net");
        let manifests = operator.home.path().join("net/manifests/old.yaml");
        let manifests = std::fs::read_to_string(manifests).unwrap();
        let objects: Vec<Value> = serde_yaml::Deserializer::from_str(&manifests)
            .map(|document| serde::Deserialize::deserialize(document).unwrap())
            .collect();
        let objects = objects.iter();
        let servers = objects.filter(|object| object["kind"] == "Deployment");
        let entry = |server: &Value| {
            let name = server["metadata"]["name"].as_str().unwrap().to_owned();
            let container = &server["spec"]["template"]["spec"]["containers"][0];
            (name, container["env"][0]["value"].clone())
        };
        servers.map(entry).collect()
    };
    let before = package_ids("image: 'example/kv:1'");
    let path = operator.home.path().join("net/state/old/head.json");
    let mut head: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    for record in head["subjects"].as_object_mut().unwrap().values_mut() {
        record.as_object_mut().unwrap().remove("extra");
    }
    std::fs::write(&path, head.to_string()).unwrap();

    let during = package_ids("image: 'example/kv:2', version: '2.0'");
    assert_eq!(during.len(), 2, "{during:?}");
    assert_eq!(during["old-kv-a"], before["old-kv-a"]);
    let after = package_ids("image: 'example/kv:2', version: '2.0', committedVersion: '2.0'");
    assert_eq!(after.keys().collect::<Vec<_>>(), ["old-kv--b-a"]);
    assert_eq!(after["old-kv--b-a"], during["old-kv--b-a"]);
}
