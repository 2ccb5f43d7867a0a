//! Tests importing the output of Besu's network generator and of quorum-genesis-tool. Also tests files that are recognized but not
//! converted.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::{Place, files};

/// The Ethereum addresses of the test private keys with the values 1 and 2.
const FIRST: &str = "7e5f4552091a69125d5dfcb7b8c2659029395bdf";
const SECOND: &str = "2b5ad5c4795c026514f8317c7a215e218dccd6cf";
/// The first hex digits of two public keys. They belong to the test private keys with the values 1 and 2.
const FIRST_ID: &str = "79be667ef9dcbbac55a06295ce870b07";
const SECOND_ID: &str = "c6047f9441ed7d6d3045406e95c07cd8";
const MIX_HASH: &str = "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365";

/// Keystores of the private keys 3 and 4, with the passwords "" and "two words ".
const KEYSTORES: &str = include_str!("../fixtures/quorum/keystores.json");

fn save(place: &Place, path: &str, text: &str) {
    std::fs::create_dir_all(place.path().join(path).parent().unwrap()).unwrap();
    place.write(path, text);
}

/// Returns a genesis file whose only validator has the private key 1.
fn genesis(config: &Value) -> String {
    let extra_data = format!("0xf83aa0{}d594{FIRST}c080c0", "00".repeat(32));
    let file = json!({
        "config": config, "extraData": extra_data, "gasLimit": "0xFFFF", "difficulty": "0x1", "mixHash": MIX_HASH,
        "alloc": {SECOND: {"balance": "1000"}},
    });
    format!("{file:#}")
}

fn besu_genesis() -> String {
    let qbft = json!({"blockperiodseconds": 2, "epochlength": 100, "requesttimeoutseconds": 4});
    genesis(&json!({"chainId": 77, "berlinBlock": 0, "contractSizeLimit": 64, "qbft": qbft}))
}

fn goquorum_genesis() -> String {
    let qbft = json!({"blockperiodseconds": 2, "emptyblockperiodseconds": 60, "epoch": 100});
    genesis(&json!({"chainId": 77, "isQuorum": true, "qbft": qbft}))
}

fn save_tool_output(place: &Place, root: &str) {
    let keystores: Value = serde_json::from_str(KEYSTORES).unwrap();
    let write = |path: &str, text: &str| save(place, &format!("{root}/{path}"), text);
    write("userData.json", "{\"consensus\": \"qbft\"}");
    write("besu/genesis.json", &besu_genesis());
    write("besu/config.toml", "max-peers=25\n");
    write("goQuorum/genesis.json", &goquorum_genesis());
    write("goQuorum/static-nodes.json", "[]");
    for (node, key, password) in [("validator0", 1, ""), ("member0", 2, "two words \r\n\r\n")] {
        write(&format!("{node}/nodekey"), &format!("{key:064x}"));
        write(
            &format!("{node}/accountKeystore"),
            &keystores[node].to_string(),
        );
        write(&format!("{node}/accountPassword"), password);
    }
}

/// A chain that was written to a folder, and the messages of the command.
struct Created {
    files: std::collections::BTreeMap<String, Vec<u8>>,
    messages: String,
}

impl Created {
    fn new(place: &Place, flags: &str) -> Self {
        let out = tempfile::tempdir().unwrap();
        let mut command = place.command(&format!("create trial {flags} --output-dir"));
        let output = command.arg(out.path()).output().unwrap();
        let messages = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{flags}: {messages}");
        Self {
            files: files(out.path()),
            messages,
        }
    }

    fn file(&self, name: &str) -> String {
        let suffix = format!("/trial/{name}");
        let found = self.files.iter().find(|(path, _)| path.ends_with(&suffix));
        String::from_utf8(found.expect(name).1.clone()).unwrap()
    }
}

#[test]
fn a_besu_config_file_keeps_its_genesis_and_gets_new_validators() {
    let place = Place::new();
    for (consensus, end) in [("qbft", "c080c0"), ("ibft2", "808400000000c0")] {
        // The file has a duplicate JSON field and a very large number. Besu's JSON parser, Jackson, accepts the duplicate and keeps all
        // digits, so the converter must too.
        let text = format!(
            r#"{{"note": 1, "note": 2, "genesis": {{
              "config": {{"chainId": 77, "berlinBlock": 0, "eip155Block": 0, "{consensus}": {{"blockperiodseconds": 3}}}},
              "extraData": "0x00", "gasLimit": "0x47b760", "difficulty": "0x1", "mixHash": "{MIX_HASH}",
              "alloc": {{"{FIRST}": {{"balance": "90000000000000000000001"}}}}}},
              "blockchain": {{"nodes": {{"generate": true, "count": 2, "size": 1}}}}}}"#
        );
        place.write("network.json", &text);
        let created = Created::new(&place, "-f network.json");
        let file: Value = serde_json::from_str(&created.file("genesis.json")).unwrap();
        assert_eq!(file["config"][consensus], json!({"blockperiodseconds": 3}));
        assert_eq!(file["alloc"][FIRST]["balance"], "90000000000000000000001");
        let extra_data = file["extraData"].as_str().unwrap();
        // In the RLP-encoded `extraData`, the bytes `ea94` start a list of two addresses.
        assert!(
            extra_data.contains("00ea94") && extra_data.ends_with(end),
            "{extra_data}"
        );
        for part in [
            "blockchain.nodes.size have no effect",
            "genesis.extraData has no effect",
            "genesis: config.eip155Block has no effect",
        ] {
            created.messages.assert_contains(part);
        }
    }
}

#[test]
fn an_unusable_besu_config_file_is_refused() {
    let place = Place::new();
    let qbft = json!({"qbft": {}});
    let one = json!({"generate": true, "count": 1});
    for (config, nodes, part) in [
        (&qbft, &json!({"keys": ["0x01"]}), "nodes need private keys"),
        (&qbft, &json!({"generate": true}), "at least 1"),
        (&qbft, &json!({"generate": "yes"}), "true or false"),
        (&json!({"clique": {}}), &one, "neither `qbft` nor `ibft2`"),
        (
            &json!({"qbft": {}, "ecCurve": "secp256r1"}),
            &one,
            "only secp256k1",
        ),
    ] {
        let file = json!({"genesis": {"config": config}, "blockchain": {"nodes": nodes}});
        place.write("qbftConfigFile.json", &file.to_string());
        place
            .refused("convert qbftConfigFile.json", 1)
            .assert_contains(part);
    }
}

#[test]
fn the_output_of_besus_generator_keeps_its_keys() {
    let place = Place::new();
    // The output of quorum-genesis-tool also has a folder named `besu`. This folder must not be mistaken for that output.
    save(&place, "besu/genesis.json", &besu_genesis());
    let said = place.refused("convert besu", 1);
    said.assert_contains("this is a Besu genesis file");
    save(
        &place,
        &format!("besu/keys/0x{FIRST}/key.priv"),
        &format!("0x{:064x} \r\n\r\n", 1),
    );
    save(
        &place,
        &format!("besu/keys/0x{SECOND}/secret"),
        &format!("0x{:064x}", 2),
    );
    save(&place, "besu/keys/0xabc/key.pub", &"0".repeat(130));
    let created = Created::new(&place, "-f besu");
    assert_eq!(created.file("genesis.json"), besu_genesis());
    assert!(created.file("node0/node-id").starts_with(SECOND_ID));
    assert!(created.file("node1/node-id").starts_with(FIRST_ID));
    created.messages.assert_contains("node0 is not a validator");
    created
        .messages
        .assert_contains("no node is created for 0xabc");

    // Simulate `convert besu > besu/chain.yaml`: the shell creates the empty output file before it runs the command.
    place.write("besu/chain.yaml", "");
    place.write("besu/chain.yaml", &place.run("convert besu"));
    let saved = Created::new(&place, "-f besu");
    saved
        .messages
        .assert_contains("genesis.json: another file describes the chain");
    assert_eq!(saved.file("node1/node-id"), created.file("node1/node-id"));
}

#[test]
fn the_output_of_quorum_genesis_tool_keeps_its_keys_with_either_client() {
    let place = Place::new();
    save_tool_output(&place, "output/first");
    let besu = Created::new(&place, "-f output");
    assert_eq!(besu.file("genesis.json"), besu_genesis());
    for part in [
        "using Besu",
        "is 64 bytes",
        "gasLimit is 65535",
        "besu/config.toml has no effect",
    ] {
        besu.messages.assert_contains(part);
    }
    let goquorum = Created::new(&place, "-f output/first --stack quorum");
    assert_eq!(goquorum.file("genesis.json"), goquorum_genesis());
    goquorum
        .messages
        .assert_contains("config.qbft.epoch has no effect");
    for created in [&besu, &goquorum] {
        assert!(created.file("validator0/node-id").starts_with(FIRST_ID));
        assert!(created.file("member0/node-id").starts_with(SECOND_ID));
    }
    for (node, address) in [
        ("validator0", "0x6813Eb9362372EEF6200f3b1dbC3f819671cBA69"),
        ("member0", "0x1efF47bc3a10a45D4B230B5d10E37751FE6AA718"),
    ] {
        assert_eq!(goquorum.file(&format!("{node}/account-address")), address);
    }
    assert_eq!(
        place.run("convert output/first/goQuorum"),
        place.run("convert output/first/userData.json --stack quorum")
    );
    save_tool_output(&place, "output/second");
    place
        .refused("convert output", 1)
        .assert_contains("has 2 networks");
}

#[test]
fn tessera_keys_select_goquorum_and_missing_keys_are_refused() {
    let place = Place::new();
    save_tool_output(&place, "net");
    place.write("net/member0/tessera.key", "{}");
    let chain = place.run("convert net");
    for part in ["stack: quorum", "tessera", "keyFile: member0/tessera.key"] {
        chain.assert_contains(part);
    }
    place.write("net/member0/passwordFile.txt", "secret");
    place
        .refused("convert net", 1)
        .assert_contains("member0/tessera.key is locked");
    std::fs::remove_file(place.path().join("net/validator0/nodekey")).unwrap();
    place
        .refused("convert net", 1)
        .assert_contains("validator0/nodekey is missing");
}

#[test]
fn helm_values_and_bevel_files_are_explained() {
    let place = Place::new();
    let bevel = |platform: &str| {
        format!("network: {{type: {platform}, config: {{consensus: ibft}}, organizations: []}}")
    };
    for (text, parts) in [
        (
            bevel("besu"),
            [
                "Bevel network.yaml for Besu",
                "--stack evm --consensus ibft2",
            ],
        ),
        (
            bevel("quorum"),
            ["for GoQuorum", "--stack quorum --consensus istanbul"],
        ),
        (bevel("fabric"), ["for Fabric", "--stack fabric"]),
        (bevel("corda"), ["for Corda", "plugin list"]),
        (
            "quorumFlags: {}".to_owned(),
            ["Helm values for a quorum-kubernetes", "--stack evm"],
        ),
        (
            "node: {goquorum: {}}".to_owned(),
            ["Helm values", "--stack quorum"],
        ),
        (
            "image: {repository: hyperledger/fabric-peer}".to_owned(),
            ["Helm values", "--stack fabric"],
        ),
        (
            "{apiVersion: v1, kind: List, items: []}".to_owned(),
            ["has no StatefulSet", "name=besu-statefulset"],
        ),
        (
            "image: {repository: nginx}".to_owned(),
            ["unknown file format", "besu-config"],
        ),
    ] {
        place.write("values.yaml", &text);
        let said = place.refused("create -f values.yaml --dry-run=client", 1);
        for part in parts {
            said.assert_contains(part);
        }
    }
}
