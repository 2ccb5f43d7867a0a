//! Tests for the genesis files of existing Besu networks.

use super::*;

/// Applies `change` to the reference network's genesis file, imports the file, and returns the chain's facts.
fn taken(change: impl FnOnce(&mut Value)) -> Result<Value, Diagnostics> {
    let options = json!({"chainId": 1337, "gasLimit": 0x0047_b760, "fork": "berlin"});
    let (mut file, _) = configured(&consensus("qbft"), &options).unwrap();
    change(&mut file);
    configured(&consensus("qbft"), &json!({"genesis": file.to_string()})).map(|made| made.1)
}

/// The expected hashes come from the headers that `besu blocks export` (Besu 26.8.0) wrote.
#[test]
fn vector_hash_of_block_0_under_london_and_prague() {
    let london = taken(|file| {
        file["config"]["londonBlock"] = json!(0);
        file["config"]["zeroBaseFee"] = json!(true);
    });
    assert_eq!(
        london.unwrap()["genesisHash"],
        "0xa970e2920d21b9ae6dec07f2661674c5561d2b049ccdb06f44a7f019e79585ce"
    );
    let prague = taken(|file| {
        file["config"]["londonBlock"] = json!(0);
        file["config"]["pragueTime"] = json!(0);
        file["baseFeePerGas"] = json!("0x7");
    });
    assert_eq!(
        prague.unwrap()["genesisHash"],
        "0x4ddd3b625182d85639c3c92f85705964b60b6d7680654880d9f875993e555db0"
    );
    assert!(taken(|file| file["config"]["amsterdamTime"] = json!(0)).is_err());
}

#[test]
fn a_takeover_does_not_need_the_first_validators() {
    let (mut file, _) = configured(&consensus("qbft"), &json!({})).unwrap();
    file["extraData"] = json!(EXTRA_DATA.replace("ce2d96", "000000"));
    let options = json!({"genesis": file.to_string(), "dataAtRoot": true});
    configured(&consensus("qbft"), &options).unwrap();
}

#[test]
fn other_periods_than_the_latest_of_the_file_are_refused_with_the_flags() {
    let later = json!([
        {"block": 90, "blockperiodseconds": 1},
        {"block": 50, "blockperiodseconds": 9, "xemptyblockperiodseconds": 60},
    ]);
    let faults = taken(|file| file["config"]["transitions"] = json!({"qbft": later})).unwrap_err();
    let flags = "use `--consensus-block-period 1 --consensus-empty-block-period 60`";
    assert_eq!(faults[0].hint.as_deref(), Some(flags));
}

/// The expected hash comes from the header that `besu blocks export` (Besu 26.8.0) wrote.
#[test]
fn vector_hash_of_a_file_with_unusual_spelling() {
    let extra_data = EXTRA_DATA
        .trim_start_matches("0x")
        .replace("c080c0", "c005c0");
    let file = json!({
        "config": {"chainId": "1337", "londonBlock": 0, "cancunTime": 0, "qbft": {"blockperiodseconds": "2"}},
        "difficulty": 10, "gasTarget": "077777777", "timestamp": 100, "nonce": "10", "number": "0x7", "gasUsed": "0x7",
        "mixHash": "63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365", "parentHash": "0x1", "coinbase": "abc",
        "baseFeePerGas": "010", "excessBlobGas": "10", "extraData": extra_data,
        "alloc": {
            "0x4242": {"Code": "600760005500", "nonce": 11, "storage": {"1": 10, "0x2": "0xabc", "0x3": "0x0"}},
            "43": {"balance": "0x"},
            "0x044": {"balance": "010", "comment": {"a": 1}},
        },
    });
    let (_, facts) = configured(&consensus("qbft"), &json!({"genesis": file.to_string()})).unwrap();
    assert_eq!(
        facts["genesisHash"],
        "0x9a121195843e4ef0a70795a254df906c0fba07f2406d75477c77ce7fe7532851"
    );
}

#[test]
fn a_file_with_which_no_block_is_produced_is_refused() {
    let refused = |key: &str, value: Value| {
        taken(|file| file[key] = value)
            .unwrap_err()
            .remove(0)
            .message
    };
    let listing = |validators| {
        let extra_data = Bft::genesis(Dialect::Qbft, validators).encode();
        json!(member::genesis_fields(1, &[0; 32], &extra_data).extra_data)
    };
    assert!(refused("extraData", json!(IBFT2_EXTRA_DATA)).contains("encoded for ibft2"));
    assert!(refused("extraData", listing(Vec::new())).contains("lists no validators"));
    let own = KEYS
        .iter()
        .map(|key| NodeKey::parse(key).unwrap().address());
    let others = (1..=3).map(|byte| quorum_formats::address::Address::from_bytes([byte; 20]));
    assert_eq!(
        refused("extraData", listing(own.chain(others).collect())),
        "the genesis file lists 7 validators, and this chain runs 4 of them; a block requires 5"
    );
    let by_contract = taken(|file| {
        file["extraData"] = listing(Vec::new());
        file["config"]["qbft"]["validatorcontractaddress"] = json!(IBFT2_VALIDATOR);
    });
    assert!(by_contract.is_ok());
}

#[test]
fn each_option_that_the_file_overrides_has_a_warning() {
    let (file, _) = configured(&consensus("qbft"), &json!({"fork": "cancun"})).unwrap();
    let options = json!({
        "genesis": file.to_string(), "gasLimit": 9000, "accounts": [IBFT2_VALIDATOR], "balance": "1", "fork": "berlin",
    });
    let host = host(&consensus("qbft"), 4);
    let call = TestHost::call(CHAIN, CLIENT, &options, &[IMAGE]);
    let session = Besu::open(fixture::topology(4, 0)).unwrap();
    let notes = session.configure(&host.at(&call)).unwrap().notes;
    let paths = notes
        .iter()
        .filter(|note| note.code == "genesis")
        .map(|note| note.path.as_str());
    assert_eq!(
        paths.collect::<Vec<_>>(),
        ["/gasLimit", "/accounts", "/balance", "/fork"]
    );
}

#[test]
fn values_that_besu_cannot_use_are_refused() {
    assert!(taken(|file| file["config"]["qbft"]["epochlength"] = json!(0)).is_err());
    assert!(taken(|file| file["gasLimit"] = json!("0x1000")).is_err());
    let slow = |kind| ConsensusFacts {
        block_period_ms: 15_000,
        ..consensus(kind)
    };
    assert!(configured(&slow("qbft"), &json!({})).is_ok());
    let errors = configured(&slow("ibft2"), &json!({})).unwrap_err();
    let hint = "use `--consensus-request-timeout 25`";
    assert_eq!(errors[0].hint.as_deref(), Some(hint));
}
