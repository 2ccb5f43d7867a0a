//! Checks that transitions are written to a copy of the genesis file, and that errors name each setting that Besu would ignore.

use chain_plugin_sdk::{Content, Item, Plugin as _, Rendered, Source, TestHost};
use quorum_service::{CHAIN, CLIENT, CONSENSUS, fixture};
use serde_json::from_str;

use super::*;
use crate::Besu;
use crate::options::CONTAINER;

const CONTRACT: &str = "0x0000000000000000000000000000000000007777";

pub(crate) fn rendered(
    config: &Value,
    kind: &str,
    options: &Value,
    subject: &str,
    image: &str,
) -> Result<Rendered, Diagnostics> {
    let file = json!({"config": config, "alloc": {}, "difficulty": "0x1", "gasLimit": "0x1"});
    let file = Item {
        name: genesis::FILE.to_owned(),
        bytes: file.to_string().into_bytes(),
        secret: false,
        media: "application/json".to_owned(),
    };
    let facts = json!({
        "kind": kind, "blockPeriodMs": 5000, "identity": "node", "members": [],
        "genesis": {"difficulty": "0x1", "mixHash": "0x", "extraData": "0x"},
    });
    let chain = json!({"chainId": 7, "networkId": 7, "genesisHash": "0x"});
    let host = fixture::host(2)
        .kept(CHAIN, CLIENT, &[file])
        .fact(CHAIN, CLIENT, &chain)
        .fact(CHAIN, CONSENSUS, &facts)
        .fact(
            "node/node0",
            CONSENSUS,
            &json!({"kind": kind, "founder": true}),
        );
    let call = TestHost::call(subject, CLIENT, options, &[(CONTAINER, image)]);
    let session = Besu::open(fixture::topology(2, 0)).unwrap();
    session.render(&host.at(&call))
}

const IMAGE: &str = "hyperledger/besu:26.8.0";

fn config(own: &Value, kind: &str, all: &Value, image: &str) -> Result<Value, Diagnostics> {
    let options = json!({"transitions": all});
    let rendered = rendered(own, kind, &options, CHAIN, image)?;
    let mut files = rendered.files.iter();
    let file = files.find(|file| file.name == transitions::FILE).unwrap();
    let Content::Bytes(bytes) = &file.content else {
        panic!("{:?}", file.content)
    };
    let file: Value = from_str(std::str::from_utf8(bytes).unwrap()).unwrap();
    Ok(file["config"].clone())
}

#[test]
fn transitions_have_the_names_and_the_place_of_besu() {
    let own = json!({"chainId": 7, "berlinBlock": 0, "qbft": {"blockperiodseconds": 5}});
    let all = json!([
        {"block": 900, "validatorContract": CONTRACT},
        {"block": 500, "blockPeriod": 2, "emptyBlockPeriod": 60},
    ]);
    let changed = config(&own, "qbft", &all, IMAGE).unwrap();
    let expected = json!({"qbft": [
        {"block": 500, "blockperiodseconds": 2, "emptyblockperiodseconds": 60},
        {"block": 900, "validatorselectionmode": "contract", "validatorcontractaddress": CONTRACT},
    ]});
    assert_eq!(changed["transitions"], expected);
    assert_eq!(changed["qbft"], own["qbft"]);
    let older = config(&own, "qbft", &all, "hyperledger/besu:25.8.0").unwrap();
    assert_eq!(
        older["transitions"]["qbft"][0]["xemptyblockperiodseconds"],
        60
    );
}

#[test]
fn an_entry_of_the_genesis_file_at_the_same_block_is_extended() {
    let own = json!({
        "chainId": 7, "ibft2": {},
        "Transitions": {"ibft2": [{"block": 500, "blockreward": "5"}]},
    });
    let all = json!([{"block": 500, "blockPeriod": 2}]);
    let changed = config(&own, "ibft2", &all, IMAGE).unwrap();
    assert_eq!(
        changed["transitions"]["ibft2"],
        json!([{"block": 500, "blockreward": "5", "blockperiodseconds": 2}])
    );
}

#[test]
fn what_besu_does_not_know_is_refused_by_name() {
    let own = json!({"chainId": 7, "qbft": {}});
    let timed = json!({"chainId": 7, "qbft": {}, "shanghaiTime": 7});
    let period = json!({"blockPeriod": 2});
    for (own, kind, rule, image, said) in [
        (
            &own,
            "qbft",
            json!({"gasLimit": 900_000_000}),
            IMAGE,
            "`gasLimit`",
        ),
        (
            &own,
            "qbft",
            json!({"contractSize": 64}),
            IMAGE,
            "`contractSize`",
        ),
        (
            &own,
            "ibft2",
            json!({"consensus": "qbft"}),
            IMAGE,
            "`consensus`",
        ),
        (
            &own,
            "ibft2",
            json!({"emptyBlockPeriod": 9}),
            IMAGE,
            "the chain uses ibft2",
        ),
        (
            &own,
            "qbft",
            json!({"emptyBlockPeriod": 9}),
            "hyperledger/besu:24.9.1",
            "requires Besu 24.10.0 or later",
        ),
        (
            &timed,
            "qbft",
            period,
            IMAGE,
            "schedules transitions by time",
        ),
    ] {
        let mut entry = rule;
        entry["block"] = json!(500);
        let fault = config(own, kind, &json!([entry]), image).unwrap_err();
        assert!(fault[0].message.contains(said), "{}", fault[0].message);
    }
}

#[test]
fn nodes_read_the_copy_only_while_there_are_transitions() {
    let own = json!({"chainId": 7, "qbft": {}});
    let source = |options: &Value| {
        let rendered = rendered(&own, "qbft", options, "node/node0", IMAGE).unwrap();
        let names = rendered
            .bindings
            .iter()
            .map(|binding| match &binding.source {
                Source::File(file) => file.name.clone(),
                Source::Volume(_) => String::new(),
            });
        names
            .filter(|name| name.starts_with("genesis"))
            .collect::<Vec<_>>()
    };
    let some = json!({"transitions": [{"block": 500, "blockPeriod": 2}]});
    assert_eq!(source(&json!({})), [genesis::FILE]);
    assert_eq!(source(&json!({"transitions": []})), [genesis::FILE]);
    assert_eq!(source(&some), [transitions::FILE]);
}
