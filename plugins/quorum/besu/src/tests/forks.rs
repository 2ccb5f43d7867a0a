//! The genesis file of a new chain: its fork, accounts and limits.

use chain_plugin_sdk::Severity;
use quorum_service::container::item;

use super::*;

const FUNDED: &str = "0xfe3b557e8fb62b89f4916b721be55ceb828dbd73";

/// Generates the genesis file of a new chain. Returns the file, the chain's published facts, and the diagnostics.
fn created(host: &TestHost, options: &Value, tag: &str) -> (Value, Value, Diagnostics) {
    let image = format!("hyperledger/besu:{tag}");
    let call = TestHost::call(CHAIN, CLIENT, options, &[(CONTAINER, &image)]);
    let session = Besu::open(fixture::topology(4, 0)).unwrap();
    let made = session.configure(&host.at(&call)).unwrap();
    let genesis = serde_json::from_slice(&made.files[0].bytes).unwrap();
    (genesis, from_str(&made.facts).unwrap(), made.notes)
}

/// The hashes are those that Besu 26.8.0 reports for block 0 of these files.
#[test]
fn vector_every_fork_has_the_hash_that_besu_computes() {
    let contract = json!({"code": "0x60005460005260206000f3", "nonce": 1, "storage": {"0x0": "0x2a", "0x1": "0x0"}});
    for (kind, fork, hash) in [
        (
            "qbft",
            "berlin",
            "0x571e3f75ceb82af875a354c810c2f1b3b56bac61502ec9c71a878749d7a7f433",
        ),
        (
            "qbft",
            "london",
            "0xb5b92b82517f6fa56372ce0661100057bdc312beeee2dd3f95e60c37489e06e9",
        ),
        (
            "qbft",
            "paris",
            "0xb5b92b82517f6fa56372ce0661100057bdc312beeee2dd3f95e60c37489e06e9",
        ),
        (
            "qbft",
            "shanghai",
            "0x571e3f75ceb82af875a354c810c2f1b3b56bac61502ec9c71a878749d7a7f433",
        ),
        (
            "qbft",
            "cancun",
            "0x61fd7caed4abd765573124fcb59a08ac61794a43fe79be5666c3b4e3da6190fc",
        ),
        (
            "qbft",
            "prague",
            "0xcafb3f2a7c4a4076fbfc6036644425f6bba15f262b71aca504d70e805187ba26",
        ),
        (
            "qbft",
            "osaka",
            "0xcafb3f2a7c4a4076fbfc6036644425f6bba15f262b71aca504d70e805187ba26",
        ),
        (
            "ibft2",
            "osaka",
            "0x5589c3da045f95e8b6b480eb7394af680add0fe06287eb9b92ac126fb7e89a88",
        ),
    ] {
        let address = [item(funded_account::ADDRESS, FUNDED, false)];
        let host = host(&consensus(kind), 4).kept(CHAIN, CLIENT, &address);
        let options = json!({"fork": fork, "gasLimit": 0xE000_0000_u64, "alloc": {format!("0x{:040}", 1000): contract}});
        let (genesis, facts, _) = created(&host, &options, "26.8.0");
        assert_eq!(facts["genesisHash"], hash, "{kind} {fork}: {genesis}");
    }
}

#[test]
fn a_default_chain_has_osaka_with_free_gas_and_no_cap() {
    for kind in SUPPORTED {
        let (genesis, _, notes) =
            created(&host(&consensus(kind), 4), &json!({"chainId": 7}), "26.8.0");
        let expected = json!({
            "chainId": 7, "berlinBlock": 0, "londonBlock": 0, "zeroBaseFee": true,
            "shanghaiTime": 0, "cancunTime": 0, "pragueTime": 0, "osakaTime": 0,
            kind: {"blockperiodseconds": 2, "epochlength": 30000, "requesttimeoutseconds": 4, "pertxgaslimit": 0},
        });
        assert_eq!(genesis["config"], expected);
        assert!(notes.is_empty());
    }
}

#[test]
fn the_default_fork_depends_on_the_image_and_on_the_other_options() {
    let host = host(&consensus("qbft"), 4);
    let by = |start: &str| json!({"transitions": [{start: 1_800_000_000, "blockPeriod": 2}]});
    for (options, tag, fork) in [
        (json!({}), "develop", "osaka"),
        (json!({}), "26.6.1", "prague"),
        (json!({}), "25.8.0", "cancun"),
        (json!({}), "24.3.0", "shanghai"),
        (by("block"), "26.8.0", "berlin"),
        (by("time"), "26.8.0", "osaka"),
        (
            json!({"fork": "osaka", "osakaTime": 1_800_000_000}),
            "26.8.0",
            "berlin",
        ),
    ] {
        assert_eq!(
            created(&host, &options, tag).1["fork"],
            fork,
            "{options} {tag}"
        );
    }
}

#[test]
fn keys_of_an_earlier_release_give_the_earlier_genesis_block() {
    let host =
        host(&consensus("qbft"), 4).kept("node/node0", CLIENT, &[item(keys::NODE_ID, "", false)]);
    let (_, facts, _) = created(&host, &json!({"gasLimit": 0x0047_b760}), "26.8.0");
    assert_eq!(facts["genesisHash"], HASH);
}

#[test]
fn a_contract_size_limit_that_prevents_deployments_gets_a_warning() {
    let host = host(&consensus("qbft"), 4);
    let notes = |bytes: u64| {
        let (genesis, _, notes) = created(&host, &json!({"contractSizeLimit": bytes}), "26.8.0");
        assert_eq!(genesis["config"]["contractSizeLimit"], bytes);
        notes
    };
    let small = notes(64).remove(0);
    assert_eq!(small.severity, Severity::Warning);
    assert!(small.hint.unwrap().ends_with("for 64 KiB, use 65536"));
    assert!(notes(49_152).is_empty());
    assert!(
        notes(65_536)[0]
            .message
            .contains("creation code to 49152 bytes")
    );
}

#[test]
fn the_default_gas_limit_depends_on_the_release_that_generated_the_keys() {
    for (version, limit) in [("2", 0xE000_0000_u64), ("3", 100_000_000)] {
        let keys = [
            item(keys::NODE_ID, "", false),
            item("keys-version", version, false),
        ];
        let host = host(&consensus("qbft"), 4).kept("node/node0", CLIENT, &keys);
        let (genesis, ..) = created(&host, &json!({}), "26.8.0");
        assert_eq!(genesis["gasLimit"], format!("{limit:#x}"));
    }
}

#[test]
fn only_new_nodes_with_free_gas_always_suggest_the_price_zero() {
    for (version, price, expected) in [("3", 0, true), ("3", 7, false), ("2", 0, false)] {
        let keys = [item("keys-version", version, false)];
        let host = host(&consensus("qbft"), 4).kept("node/node0", CLIENT, &keys);
        let options = json!({"minGasPrice": price});
        let call = TestHost::call("node/node0", CLIENT, &options, &[IMAGE]);
        let besu = Besu::open(fixture::topology(4, 0)).unwrap();
        let fragments = besu.render(&host.at(&call)).unwrap().fragments;
        let has_flag = fragments
            .iter()
            .any(|fragment| fragment.body.contains("--api-gas-price-blocks=0"));
        assert_eq!(has_flag, expected, "{version} {price}");
    }
}
