//! Checks that transitions go into a copy of the genesis file that `geth init` loads, and that chains without transitions are
//! unaffected.

use std::fs;

use chain_plugin_sdk::{Content, Diagnostics, Rendered, Source};
use quorum_formats::genesis::summary::Summary;
use serde_json::Value;

use super::genesis::{configured, consensus, host};
use super::pods::{args, rendered_as};
use super::*;
use crate::genesis::FILE as GENESIS;
use crate::transitions::{FILE, SCRIPT};

const CONTRACT: &str = "0x0000000000000000000000000000000000007777";

/// Creates a chain with this client image. Returns a test host with the chain's facts, and the genesis file.
fn made(kind: &str, nodes: u32, image: &str) -> (TestHost, String) {
    let host = host(&consensus(kind, nodes), nodes);
    let (_, facts, _, text) = configured(&host, nodes, &json!({}), image).unwrap();
    let file = Item {
        name: GENESIS.to_owned(),
        bytes: text.clone().into_bytes(),
        secret: false,
        media: "application/json".to_owned(),
    };
    let host = host
        .fact(CHAIN, CLIENT, &json!(facts))
        .kept(CHAIN, CLIENT, &[file]);
    (host, text)
}

fn render(
    kind: &str,
    options: &Value,
    subject: &str,
    images: [&str; 2],
) -> Result<Rendered, Diagnostics> {
    let nodes = if kind == "istanbul" { 7 } else { 4 };
    let (host, _) = made(kind, nodes, images[0]);
    let call = TestHost::call(subject, CLIENT, options, &[("quorum", images[1])]);
    session(nodes, 0).render(&host.at(&call))
}

/// Renders the copy of the genesis file that contains the given transitions (`all`), and returns its `config`.
fn config(kind: &str, all: &Value, images: [&str; 2]) -> Result<Value, Diagnostics> {
    let rendered = render(kind, &json!({"transitions": all}), CHAIN, images)?;
    let mut files = rendered.files.iter();
    let file = files.find(|file| file.name == FILE).unwrap();
    let Content::Bytes(bytes) = &file.content else {
        panic!("{:?}", file.content)
    };
    let text = std::str::from_utf8(bytes).unwrap();
    let nodes = if kind == "istanbul" { 7 } else { 4 };
    let (_, before) = made(kind, nodes, images[0]);
    let hash = |text: &str| Summary::parse(text).unwrap().hash;
    assert_eq!(hash(text), hash(&before));
    let file: Value = from_str(text).unwrap();
    Ok(file["config"].clone())
}

const NEWEST: [&str; 2] = [IMAGE.1, IMAGE.1];

#[test]
fn transitions_follow_those_of_the_genesis_file_in_the_order_of_their_blocks() {
    let all = json!([
        {"block": 900, "gasLimit": 900_000_000, "contractSize": 64, "validatorContract": CONTRACT},
        {"block": 500, "blockPeriod": 2, "emptyBlockPeriod": 60},
    ]);
    assert_eq!(
        config("qbft", &all, NEWEST).unwrap()["transitions"],
        json!([
            {"block": 0, "contractsizelimit": 32, "miner.gaslimit": 100_000_000},
            {"block": 500, "blockperiodseconds": 2, "emptyblockperiodseconds": 60},
            {
                "block": 900, "contractsizelimit": 64, "miner.gaslimit": 900_000_000,
                "validatorcontractaddress": CONTRACT, "validatorselectionmode": "contract",
            },
        ])
    );
    let change = json!([{"block": 500, "consensus": "qbft", "emptyBlockPeriod": 60}]);
    assert_eq!(
        config("istanbul", &change, NEWEST).unwrap()["transitions"][1],
        json!({"block": 500, "algorithm": "qbft", "emptyblockperiodseconds": 60})
    );
}

#[test]
fn a_chain_of_an_older_client_keeps_its_limit_of_contracts_where_it_is() {
    let images = ["quorum:22.4.0", IMAGE.1];
    let all = json!([{"block": 500, "contractSize": 64}]);
    let changed = config("qbft", &all, images).unwrap();
    assert_eq!(
        changed["maxCodeSizeConfig"],
        json!([{"block": 0, "size": 32}, {"block": 500, "size": 64}])
    );
    // The client rejects removing all transitions, so an empty list becomes one transition that changes nothing.
    let none = config("qbft", &json!([]), images).unwrap();
    assert_eq!(
        none["transitions"],
        json!([{"block": 9_007_199_254_740_991_u64}])
    );
}

#[test]
fn what_the_client_or_its_release_does_not_know_is_refused_by_name() {
    for (kind, rule, image, said) in [
        (
            "qbft",
            json!({"blockPeriod": 2}),
            "q:22.1.0",
            "requires GoQuorum 22.4.0 or later",
        ),
        (
            "qbft",
            json!({"gasLimit": 5000}),
            "q:22.4.4",
            "requires GoQuorum 22.7.0 or later",
        ),
        (
            "qbft",
            json!({"validatorContract": CONTRACT}),
            "q:22.4.1",
            "requires GoQuorum 22.4.2 or later",
        ),
        (
            "qbft",
            json!({"consensus": "qbft"}),
            IMAGE.1,
            "already uses qbft from block 0",
        ),
        (
            "istanbul",
            json!({"emptyBlockPeriod": 9}),
            IMAGE.1,
            "requires qbft",
        ),
        (
            "clique",
            json!({"blockPeriod": 2}),
            IMAGE.1,
            "has no effect with clique",
        ),
    ] {
        let mut entry = rule;
        entry["block"] = json!(500);
        let options = json!({"transitions": [entry]});
        for subject in [CHAIN, "node/node0"] {
            let fault = render(kind, &options, subject, [IMAGE.1, image]).unwrap_err();
            assert!(fault[0].message.contains(said), "{}", fault[0].message);
        }
    }
    assert!(config("clique", &json!([{"block": 5, "contractSize": 64}]), NEWEST).is_ok());
}

#[test]
fn nodes_read_the_copy_and_are_as_they_were_without_the_option() {
    let (host, _) = made("qbft", 4, IMAGE.1);
    let pod = |options: &Value| rendered_as(&host, 4, 0, "node/node0", options, IMAGE.1);
    let reads = |rendered: &Rendered, name: &str| {
        let mut bindings = rendered.bindings.iter();
        bindings.any(|binding| matches!(&binding.source, Source::File(file) if file.name == name))
    };
    let (without, with) = (
        pod(&json!({})),
        pod(&json!({"transitions": [{"block": 500, "gasLimit": 900_000_000}]})),
    );
    let of = |rendered: &Rendered| [GENESIS, FILE, SCRIPT].map(|name| reads(rendered, name));
    assert_eq!(of(&without), [true, false, false]);
    assert_eq!(of(&with), [false, true, true]);
    // The client ignores a gas limit outside the bounds that its flags set.
    assert!(args(&with).contains("--miner.gaslimit=900000000"));
    assert!(!args(&with).contains("gastarget") && !args(&without).contains("--miner.gas"));
}

#[test]
fn the_client_takes_a_list_once_and_a_refusal_ends_the_start() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::create_dir(at("bin")).unwrap();
    fs::write(at("transitions.sh"), include_str!("../transitions.sh")).unwrap();
    fs::write(
        at("start.sh"),
        "echo \"start $*\" >>\"$QUORUM_DATA_DIR/told\"\n",
    )
    .unwrap();
    let geth = "echo \"geth $3\" >>\"$QUORUM_DATA_DIR/told\"\n! grep -q past \"$4\"\n";
    pod_shell::stub(at("bin/geth"), geth);
    let start = |genesis: &str| {
        fs::write(at("genesis.json"), genesis).unwrap();
        let _ = fs::remove_file(at("told"));
        let output = pod_shell::file(at("transitions.sh"))
            .arg("--datadir")
            .env_clear()
            .env("PATH", pod_shell::path_with(at("bin")))
            .env("QUORUM_DATA_DIR", folder.path())
            .env("GENESIS_HASH", "0xaa")
            .env("CHAIN_GENESIS", at("genesis.json"))
            .output()
            .unwrap();
        let told = fs::read_to_string(at("told")).unwrap_or_default();
        (output.status.success(), told)
    };
    let (plain, taken) = ("start --datadir\n", "geth init\nstart --datadir\n");
    // On a new node, `start.sh` initializes the chain.
    assert_eq!(start("one"), (true, plain.to_owned()));
    fs::write(at("chain-genesis"), "0xaa\n").unwrap();
    assert_eq!(start("one"), (true, taken.to_owned()));
    assert_eq!(start("one"), (true, plain.to_owned()));
    assert_eq!(start("two"), (true, taken.to_owned()));
    assert_eq!(start("past"), (false, "geth init\n".to_owned()));
    // Another chain's data is left unchanged, for `start.sh` to reject.
    fs::write(at("chain-genesis"), "0xbb\n").unwrap();
    assert_eq!(start("two"), (true, plain.to_owned()));
}
