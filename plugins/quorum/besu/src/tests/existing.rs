//! Genesis files of Besu networks that are there already.

use super::*;

/// The facts about the golden network after a change of its file.
fn taken(change: impl FnOnce(&mut Value)) -> Result<Value, Diagnostics> {
    let options = json!({"chainId": 1337, "gasLimit": 0x0047_b760, "fork": "berlin"});
    let (mut file, _) = configured(&consensus("qbft"), &options).unwrap();
    change(&mut file);
    configured(&consensus("qbft"), &json!({"genesis": file.to_string()})).map(|made| made.1)
}

/// The hashes are those of the headers that `besu blocks export` of Besu 26.8.0 wrote.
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
fn other_periods_than_the_latest_of_the_file_are_refused_with_the_flags() {
    let later = json!([
        {"block": 90, "blockperiodseconds": 1},
        {"block": 50, "blockperiodseconds": 9, "xemptyblockperiodseconds": 60},
    ]);
    let faults = taken(|file| file["config"]["transitions"] = json!({"qbft": later})).unwrap_err();
    let flags = "use `--consensus-block-period 1 --consensus-empty-block-period 60`";
    assert_eq!(faults[0].hint.as_deref(), Some(flags));
}
