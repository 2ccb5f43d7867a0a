//! Tests chains that join a running network. They join either with the network's genesis file and a bootnode, or with a file from a related
//! stack.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::Operator;
use super::plane::plane;
use crate::support::launcher;

/// The public key that belongs to the test private key with the value 1. The address of this key is the validator in [`EXTRA_DATA`].
const KEY: &str = "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798\
                   483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8";
const EXTRA_DATA: &str = "0xf83aa00000000000000000000000000000000000000000000000000000000000000000\
                          d5947e5f4552091a69125d5dfcb7b8c2659029395bdfc080c0";

fn write_genesis(folder: &Path, stack: &str) {
    let mut genesis = json!({
        "config": {"chainId": 4711, "qbft": {"blockperiodseconds": 5}},
        "gasLimit": "0x47b760", "difficulty": "0x1", "alloc": {}, "extraData": EXTRA_DATA,
        "mixHash": "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365",
    });
    if stack == "quorum" {
        genesis["config"]["isQuorum"] = json!(true);
    }
    fs::write(folder.join("genesis.json"), genesis.to_string()).unwrap();
}

/// Returns the objects of a dry run in `folder`, or its error.
fn render(folder: &Path, line: &str) -> Result<Vec<Value>, String> {
    let output = launcher::command(folder)
        .args(line.split_whitespace())
        .args(["--dry-run=client", "-o", "json"])
        .current_dir(folder)
        .output()
        .unwrap();
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    let list: Value = serde_json::from_slice(&output.stdout).unwrap();
    Ok(list["items"].as_array().unwrap().clone())
}

fn of_kind(objects: &[Value], kind: &str) -> String {
    let matching = objects.iter().filter(|object| object["kind"] == kind);
    matching.map(Value::to_string).collect()
}

#[test]
fn an_observer_reaches_its_bootnode_through_the_policy() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path();
    let spec = json!({"spec": {"nodes": [{"name": "reader", "options": {"validator": false}}]}});
    fs::write(folder.join("chain.yaml"), spec.to_string()).unwrap();
    for stack in ["evm", "quorum"] {
        write_genesis(folder, stack);
        let alone =
            format!("create net -f chain.yaml --stack {stack} --client-genesis genesis.json");
        let refusal = render(folder, &alone).unwrap_err();
        assert!(refusal.contains("--client-bootnodes"), "{refusal}");
        for (query, discovery) in [("", true), ("?discport=0", false)] {
            let line =
                format!("{alone} --client-bootnodes enode://{KEY}@boot.example:30304{query}");
            let objects = render(folder, &line).unwrap();
            let peer = format!("{KEY}@boot.example:30304?discport=0");
            assert!(of_kind(&objects, "ConfigMap").contains(&peer), "{line}");
            let policy = objects
                .iter()
                .find(|object| object["kind"] == "NetworkPolicy");
            let policy = &policy.unwrap()["spec"];
            assert_eq!(policy["egress"][2], json!({}), "{line}");
            for text in [
                policy["ingress"].to_string(),
                of_kind(&objects, "Service"),
                of_kind(&objects, "StatefulSet"),
            ] {
                assert_eq!(text.contains("UDP"), discovery, "{line}: {text}");
            }
        }
        let line = format!("{alone} --client-bootnodes enode://{KEY}@boot.example");
        let refusal = render(folder, &line).unwrap_err();
        assert!(refusal.contains("bootnode 1 is invalid"), "{refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn parties_may_use_related_stacks_but_not_different_clients() {
    let alpha = Operator::new(plane(), "related-alpha").await;
    let beta = Operator::new(plane(), "related-beta").await;
    alpha.run("create net --stack quorum --nodes 1");
    let bundle = alpha.run("export net --party alpha --reach cluster");
    beta.write_file("alpha.yaml", &bundle);
    let join = "join -f alpha.yaml --nodes 1 --stack";
    let refusal = beta.fails(&format!("{join} evm"));
    assert!(refusal.contains("--client goquorum"), "{refusal}");
    let refusal = beta.fails(&format!("{join} cita-cloud"));
    assert!(refusal.contains("must run the same stack"), "{refusal}");
    beta.run(&format!("{join} evm --client goquorum"));
    let bundle = beta.run("export net --party beta --reach cluster");
    alpha.write_file("beta.yaml", &bundle);
    alpha.run("join -f beta.yaml");
    let list = alpha.file("permissioned-nodes.json").await;
    assert_eq!(list.matches("enode://").count(), 2, "{list}");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_two_chains_join_with_the_files_of_other_tools() {
    for stack in ["evm", "quorum"] {
        let alpha = Operator::new(plane(), &format!("lists-alpha-{stack}")).await;
        let beta = Operator::new(plane(), &format!("lists-beta-{stack}")).await;
        let settings = "--nodes 1 --expose-type NodePort";
        alpha.run(&format!("create net --stack {stack} {settings}"));
        let genesis = alpha.file("genesis.json").await;
        let (_, list, messages) = alpha.output("export -o static-nodes --host alpha.example");
        assert_eq!(
            messages.contains("--Xdns-enabled"),
            stack == "evm",
            "{messages}"
        );
        beta.write_file("genesis.json", &genesis);
        beta.write_file("static-nodes.json", &list);
        let join = "join -f genesis.json -f static-nodes.json";
        for flags in [settings, settings, ""] {
            beta.run(&format!("{join} --chain net --party alpha {flags}"));
        }
        assert_eq!(beta.file("genesis.json").await, genesis);

        let (_, list, messages) = beta.output("export -o static-nodes --host 192.0.2.2");
        assert!(!messages.contains("--Xdns-enabled"), "{messages}");
        alpha.write_file("genesis.json", &genesis);
        alpha.write_file("static-nodes.json", &list);
        alpha.run(&format!("{join} --party beta"));
        let (_, plan, messages) = alpha.output("join --remove beta --chain net --dry-run=server");
        assert!(
            (plan + &messages).contains("party beta: remove node-"),
            "{messages}"
        );
    }
}
