//! Private keys in genesis files and chaincode folders stay out of `ConfigMap` objects, records and messages.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::{Place, files};

const KEY: &str = "3b88eb260ebb85edca52277d0042691ebf008fa26784e36bd01257b61a214de6";
/// The Ethereum address of the test private key with the value 1.
const VALIDATOR: &str = "7e5f4552091a69125d5dfcb7b8c2659029395bdf";
const CREATE: &str = "create demo -f chain.yaml --output-dir out";

/// Returns a genesis file in which an account contains a private key. `field` is the name of the JSON field that holds the key.
fn genesis(field: &str) -> Value {
    json!({
        "config": {"chainId": 7, "qbft": {"blockperiodseconds": 2}}, "gasLimit": "0xffffff", "difficulty": "0x1",
        "extraData": format!("0xf83aa0{}d594{VALIDATOR}c080c0", "00".repeat(32)),
        "alloc": {"1798d0e62886e661d145621ad571c7d44e65c81c": {"balance": "5", field: KEY}},
    })
}

/// Writes a chain file that refers to the genesis file twice: in the chain's options and in the options of its node.
fn with_genesis(stack: &str, field: &str) -> Place {
    let place = Place::new();
    place.write("genesis.json", &genesis(field).to_string());
    place.write("node.key", &format!("{:064x}", 1));
    let options = json!({"nodeKeyFile": "node.key", "genesis": "genesis.json"});
    let file = json!({"spec": {
        "stack": stack,
        "services": {"client": {"options": {"genesis": "genesis.json"}}},
        "nodes": [{"name": "first", "services": {"client": {"options": options}}}],
    }});
    place.write("chain.yaml", &file.to_string());
    place
}

fn messages(place: &Place, line: &str) -> String {
    let result = place.command(line).assert().success();
    let text = String::from_utf8_lossy(&result.get_output().stderr).into_owned();
    text.assert_lacks(KEY);
    text
}

fn written(place: &Place, folder: &str) -> String {
    let contents = files(&place.path().join(folder)).into_values();
    String::from_utf8_lossy(&contents.flatten().collect::<Vec<u8>>()).into_owned()
}

fn genesis_hash(place: &Place) -> String {
    let public: Value = serde_json::from_str(&written(place, "out/state/demo/public")).unwrap();
    let hash = &public["facts"]["chain"]["client"]["genesisHash"];
    hash.as_str().unwrap().to_owned()
}

#[test]
fn a_genesis_file_loses_its_keys_and_keeps_its_hash() {
    for (stack, field) in [("evm", "privateKey"), ("quorum", "secretKey")] {
        let (place, control) = (with_genesis(stack, field), with_genesis(stack, "comment"));
        messages(&place, CREATE).assert_contains("without the private keys");
        place.run("apply demo -f chain.yaml --output-dir out");
        written(&place, "out").assert_lacks(KEY);
        control.run(CREATE);
        written(&control, "out").assert_contains(KEY);
        assert_eq!(genesis_hash(&place), genesis_hash(&control));
    }
}

#[test]
fn a_chain_that_stores_a_key_is_unchanged_and_gets_a_warning() {
    let place = with_genesis("evm", "placeholderField");
    place.run(CREATE);
    let revisions = || written(&place, "out/state/demo/revisions");
    let stored = revisions().replace("placeholderField", "privateKey");
    place.write("out/state/demo/revisions/1.json", &stored);
    let original = genesis("privateKey").to_string();
    let cleaned = original.replace(&format!(r#","privateKey":"{KEY}""#), "");
    for text in [original, cleaned] {
        place.write("genesis.json", &text);
        messages(&place, "apply demo -f chain.yaml --output-dir out")
            .assert_contains("are exposed");
        assert_eq!(revisions(), stored);
    }
}

#[test]
fn a_template_is_converted_and_created_without_its_keys() {
    let place = Place::new();
    let file = json!({"genesis": genesis("privateKey"), "blockchain": {"nodes": {"generate": true, "count": 4}}});
    place.write("qbftConfigFile.json", &file.to_string());
    place.run("convert qbftConfigFile.json").assert_lacks(KEY);
    place.run("create demo -f qbftConfigFile.json --output-dir out");
    written(&place, "out").assert_lacks(KEY);
}

#[test]
fn an_invalid_alloc_is_refused_without_its_key() {
    let place = Place::new();
    let account = json!({"privateKey": KEY});
    for alloc in [json!([account]), json!({VALIDATOR: account})] {
        let file = json!({"spec": {"stack": "evm", "services": {"client": {"options": {"alloc": alloc}}}}});
        place.write("chain.yaml", &format!("{file:#}"));
        place.refused(CREATE, 1).assert_lacks(KEY);
    }
}

#[test]
fn a_chaincode_folder_with_a_wallet_is_refused() {
    let place = Place::new();
    std::fs::create_dir(place.path().join("code")).unwrap();
    let package = json!({"name": "mill", "scripts": {"start": "fabric-chaincode-node start"}, "dependencies": {"fabric-shim": "^2.5.0"}});
    place.write("code/package.json", &package.to_string());
    place.write("code/clerk.id", &json!({"privateKey": KEY}).to_string());
    place.write(
        "chain.yaml",
        "spec: {stack: fabric, channels: [mill], chaincodes: [{name: mill, source: ./code}]}",
    );
    place.refused(CREATE, 1).assert_contains("`clerk.id`");
    place.write("code/.chainignore", "!clerk.id");
    place.run(CREATE);
    // Remove the `.chainignore` entry that explicitly allows the key file. The chain already stores this version of the folder, so the
    // exposed key causes only a warning.
    place.write("code/.chainignore", "");
    messages(&place, CREATE).assert_contains("`clerk.id` are exposed");
}

#[test]
fn another_node_key_for_an_existing_node_causes_a_warning() {
    for stack in ["evm", "quorum"] {
        let (place, apply) = (
            with_genesis(stack, "comment"),
            "apply demo -f chain.yaml --output-dir out",
        );
        place.run(CREATE);
        messages(&place, apply).assert_lacks("nodeKey");
        place.write("node.key", KEY);
        messages(&place, apply)
            .assert_contains("`nodeKey` is ignored: first already has a different key");
    }
}

#[test]
fn a_node_that_is_added_again_causes_a_warning_about_its_key() {
    let place = Place::new();
    place.run("create demo --stack evm --nodes 1 --output-dir out");
    let scale = |count| {
        messages(
            &place,
            &format!("apply demo --nodes {count} --output-dir out"),
        )
    };
    scale(2).assert_lacks("old keys");
    scale(1);
    scale(2).assert_contains("node1 was removed earlier, and gets its old keys back");
}
