//! An imported genesis file selects the consensus and sets its periods.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::{Place, files};

/// The Ethereum address of the test private key with the value 1.
const VALIDATOR: &str = "7e5f4552091a69125d5dfcb7b8c2659029395bdf";

/// Creates a chain of one node from a genesis file, and returns its stored public data.
fn created(stack: &str, config: &Value, extra_data: &str, flags: &str) -> String {
    let place = Place::new();
    let genesis = json!({"config": config, "extraData": extra_data, "gasLimit": "0xffffff", "difficulty": "0x1", "alloc": {}});
    place.write("genesis.json", &genesis.to_string());
    place.write("node.key", &format!("{:064x}", 1));
    let node =
        json!({"name": "first", "services": {"client": {"options": {"nodeKeyFile": "node.key"}}}});
    place.write(
        "chain.yaml",
        &json!({"spec": {"stack": stack, "nodes": [node]}}).to_string(),
    );
    place.run(&format!(
        "create demo -f chain.yaml --client-genesis genesis.json --output-dir out {flags}"
    ));
    let stored = files(&place.path().join("out/state/demo/public")).into_values();
    let text = String::from_utf8(stored.flatten().collect()).unwrap();
    text.replace([' ', '\\'], "")
}

#[test]
fn a_besu_file_selects_ibft2_and_its_block_period() {
    let extra_data = format!("f83ea0{}d594{VALIDATOR}808400000000c0", "00".repeat(32));
    let stored = created(
        "evm",
        &json!({"chainId": 7, "ibft2": {"blockperiodseconds": 3}}),
        &extra_data,
        "",
    );
    stored.assert_contains(r#""kind":"ibft2""#);
    stored.assert_contains(r#""blockPeriodMs":3000"#);
}

#[test]
fn the_spec_and_the_nodes_get_the_current_periods_of_a_besu_file() {
    let place = Place::new();
    let config = json!({
        "chainId": 7, "qbft": {"blockperiodseconds": 3, "xemptyblockperiodseconds": 60},
        "transitions": {"qbft": [{"block": 9, "blockperiodseconds": 2}]},
    });
    let extra_data = format!("0xf83aa0{}d594{VALIDATOR}c080c0", "00".repeat(32));
    let genesis = json!({"config": config, "extraData": extra_data, "gasLimit": "0xffffff", "difficulty": "0x1", "alloc": {}});
    place.write("genesis.json", &genesis.to_string());
    place.write("chain.yaml", "spec: {stack: evm, nodes: 1, services: {client: {options: {genesis: genesis.json, generateExtraData: true}}}}");
    for verb in ["create", "apply"] {
        place.run(&format!("{verb} demo -f chain.yaml --output-dir out"));
    }
    let stored = files(&place.path().join("out")).into_values();
    let text =
        String::from_utf8_lossy(&stored.flatten().collect::<Vec<_>>()).replace([' ', '\\'], "");
    text.assert_contains(r#""blockPeriod":2"#);
    text.assert_contains(r#""emptyblockperiodseconds":60"#);
    assert!(!text.contains(r#""blockPeriod":5"#));
}

#[test]
fn a_goquorum_file_sets_the_period_of_empty_blocks() {
    let extra_data = format!("0xf83aa0{}d594{VALIDATOR}c080c0", "00".repeat(32));
    let stored = created(
        "quorum",
        &json!({"chainId": 7, "qbft": {"emptyblockperiodseconds": 97}}),
        &extra_data,
        "",
    );
    stored.assert_contains(r#""emptyBlockPeriodMs":97000"#);
}

#[test]
fn a_goquorum_file_without_a_consensus_selects_raft() {
    created(
        "quorum",
        &json!({"chainId": 7}),
        "0x",
        "--consensus-fragile",
    )
    .assert_contains(r#""kind":"raft""#);
}
