//! Tests for converting a running network's objects into a chain that reuses its volumes and keys.

use serde_json::{Value, json};

use super::super::{Converter, QUBERNETES};
use super::*;
use chain_plugin_sdk::{Blob, Convert as _};

const OBJECTS: &str =
    include_str!("../../../../../../tests/fixtures/quorum/qubernetes-objects.yaml");

/// Returns the network's file with this node count and client version.
fn network(nodes: u32, version: &str) -> String {
    let mut text = format!(
        "genesis: {{consensus: istanbul, Quorum_Version: {version}, Tm_Version: 21.10.2, Chain_Id: 1234}}\n\
         k8s: {{service: {{type: NodePort, Ingress: {{Strategy: OneToMany}}}}}}\nnodes:\n"
    );
    text.extend((1..=nodes).map(|i| {
        format!(
            "- Node_UserIdent: node{i}\n  Key_Dir: key{i}\n  quorum:\n    \
             quorum: {{consensus: istanbul, Quorum_Version: {version}}}\n    tm: {{Name: tessera, Tm_Version: 21.10.2}}\n"
        )
    }));
    text
}

fn read(files: &[&str]) -> Result<(Value, Diagnostics), Diagnostics> {
    let blob = |text: &&str| Blob {
        name: "a.yaml".to_owned(),
        bytes: text.as_bytes().to_vec(),
    };
    let (json, notes) = Converter::read(QUBERNETES, files.iter().map(blob).collect())?;
    Ok((serde_json::from_str(&json).unwrap(), notes))
}

#[test]
fn a_running_network_keeps_volumes_keys_genesis_and_names() {
    let (chain, notes) = read(&[&network(4, "21.10.2"), OBJECTS]).unwrap();
    let spec = &chain["spec"];
    let node = &spec["nodes"][1];
    assert_eq!(node["storage"], json!({"claim": "node2-pvc"}));
    let client = &node["services"]["client"]["options"];
    let key = client["nodeKey"].as_str().unwrap();
    assert_eq!(
        NodeKey::parse(key).unwrap().address().digits(),
        "6571d97f340c8495b661a823f2c2145ca47d63c2"
    );
    let account: Value = serde_json::from_str(client["accountKey"].as_str().unwrap()).unwrap();
    assert_eq!(
        account["address"],
        "ca843569e3427144cead5e4d5999a3d0ccf92b8e"
    );
    let privacy = node["services"]["privacy"]["options"]["key"].as_str();
    assert!(privacy.unwrap().contains("unlocked"));
    assert!(node.get("options").is_none(), "it is in the genesis block");
    let genesis = spec["services"]["client"]["options"]["genesis"].as_str();
    assert_eq!(
        Summary::parse(genesis.unwrap()).unwrap().chain_id,
        Some(1234)
    );

    // The chain is stopped, and the existing Services and Ingress are not duplicated.
    assert_eq!(spec["stopped"], true);
    assert_eq!(spec["expose"], json!({"type": "ClusterIP"}));
    assert_eq!(spec["options"], json!({"networkPolicy": false}));
    assert_eq!(
        spec["patches"][1],
        json!({
            "target": {"kind": "StatefulSet", "name": "{chain}-node2"},
            "patch": {
                "metadata": {"annotations": {"chain.dev/replaces": "deployment/node2-deployment"}},
                "spec": {"template": {
                    "metadata": {"labels": {"app": "qubernetes", "tier": "backend", "name": "node2-deployment"}},
                    "spec": {"containers": [
                        {"name": "quorum", "volumeMounts": [{"mountPath": "/etc/quorum/qdata/dd", "subPath": "node2/dd"}]},
                        {"name": "tessera", "volumeMounts": [{"mountPath": "/etc/quorum/qdata/tm", "subPath": "node2-tm"}]},
                    ]},
                }},
            },
        })
    );
    let said = |part: &str| notes.iter().any(|remark| remark.message.contains(part));
    assert!(said("take-over"));
}

#[test]
fn a_file_that_does_not_describe_what_runs_is_refused() {
    let refused = |files: &[&str]| {
        let faults = read(files).unwrap_err();
        let messages: Vec<String> = faults.into_iter().map(|fault| fault.message).collect();
        messages.join("\n")
    };
    let said = refused(&[&network(1, "22.7.0"), OBJECTS]);
    assert_eq!(
        said,
        "node1 runs quorumengineering/quorum:21.10.2, but the file specifies quorumengineering/quorum:22.7.0"
    );
    let said = refused(&[&network(5, "21.10.2"), OBJECTS]);
    assert_eq!(said, "deployment node5-deployment not found");
    let joined = OBJECTS.replacen("--networkid 1234", "--raftjoinexisting 3", 1);
    let said = refused(&[&network(4, "21.10.2"), &joined]);
    assert!(said.contains("has Raft ID 3"), "{said}");
    let without = OBJECTS.replace("name: node1-nodekey-config}\n", "name: gone}\n");
    let said = refused(&[&network(1, "21.10.2"), &without]);
    assert_eq!(said, "node1: the exported objects have no node key");
}

#[test]
fn a_node_that_came_later_is_no_first_validator() {
    let first = "94d8dba507e85f116b1f7e231ca8525fc9008a6966";
    let other = "940000000000000000000000000000000000000001";
    let (chain, notes) = read(&[&network(4, "21.10.2"), &OBJECTS.replace(first, other)]).unwrap();
    let listed = &chain["spec"]["nodes"];
    assert_eq!(listed[0]["options"], json!({"validator": false}));
    assert!(listed[1].get("options").is_none());
    assert!(notes.iter().any(|note| {
        note.message
            .starts_with("node1 is not in the genesis block")
    }));
}
