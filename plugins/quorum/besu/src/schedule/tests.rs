//! Scheduled forks go into a copy of the genesis file.

use chain_plugin_sdk::{Content, Plugin as _, TestHost};
use quorum_service::fixture;

use super::*;
use crate::Besu;
use crate::options::CONTAINER;
use crate::transitions::tests::rendered;

const IMAGE: &str = "hyperledger/besu:26.8.0";
const TIME: u64 = 1_800_000_000;

fn berlin() -> Value {
    json!({"chainId": 7, "berlinBlock": 0, "qbft": {"blockperiodseconds": 5}})
}

fn config(original: &Value, options: &Value) -> Result<Value, String> {
    let rendered = rendered(original, "qbft", options, CHAIN, IMAGE);
    let files = rendered
        .map_err(|mut faults| faults.remove(0).message)?
        .files;
    let file = files.iter().find(|file| file.name.starts_with("genesis"));
    let Content::Bytes(bytes) = &file.unwrap().content else {
        panic!("{file:?}")
    };
    Ok(config_of(std::str::from_utf8(bytes).unwrap()))
}

#[test]
fn a_berlin_chain_gets_all_forks_at_one_time_with_free_gas_and_no_cap() {
    let transitions =
        json!([{"time": TIME + 60, "blockPeriod": 1}, {"block": 9, "blockPeriod": 2}]);
    let options = json!({"osakaTime": TIME, "transitions": transitions});
    let expected = json!({
        "chainId": 7, "berlinBlock": 0, "zeroBaseFee": true,
        "shanghaiTime": TIME, "cancunTime": TIME, "pragueTime": TIME, "osakaTime": TIME,
        "qbft": {"blockperiodseconds": 5, "pertxgaslimit": 0},
        "transitions": {"qbft": [
            {"block": 9, "blockperiodseconds": 2}, {"block": TIME + 60, "blockperiodseconds": 1},
        ]},
    });
    assert_eq!(config(&berlin(), &options).unwrap(), expected);
}

#[test]
fn earlier_times_and_a_base_fee_stay_as_they_are() {
    let shanghai = json!({"londonBlock": 1, "shanghaiTime": 7, "qbft": {"perTxGasLimit": 9}});
    let options = json!({"cancunTime": TIME, "osakaTime": TIME + 1});
    let expected = json!({
        "londonBlock": 1, "shanghaiTime": 7, "cancunTime": TIME, "pragueTime": TIME + 1, "osakaTime": TIME + 1,
        "qbft": {"pertxgaslimit": 9},
    });
    assert_eq!(config(&shanghai, &options).unwrap(), expected);
}

#[test]
fn times_that_besu_would_misread_are_refused() {
    let early = json!([{"time": TIME - 1, "blockPeriod": 2}]);
    let contract = json!([{"time": TIME, "validatorContract": format!("0x{:040}", 7)}]);
    for (options, reason) in [
        (
            json!({"cancunTime": TIME, "osakaTime": TIME - 1}),
            "osaka cannot activate before cancun",
        ),
        (json!({"transitions": early}), "by block number"),
        (json!({"osakaTime": TIME, "transitions": early}), "precedes"),
        (
            json!({"osakaTime": TIME, "transitions": contract}),
            "`validatorContract`",
        ),
    ] {
        let message = config(&berlin(), &options).unwrap_err();
        assert!(message.contains(reason), "{message}");
    }
    let message = config(&json!({"osakaTime": 0}), &json!({"pragueTime": TIME})).unwrap_err();
    assert!(message.contains("already activates prague"), "{message}");
}

#[test]
fn an_image_that_cannot_run_a_scheduled_fork_is_refused() {
    let (options, image) = (json!({"osakaTime": TIME}), "hyperledger/besu:26.6.1");
    let faults = rendered(&berlin(), "qbft", &options, "node/node0", image).unwrap_err();
    assert_eq!(
        faults[0].message,
        "fork osaka requires Besu 26.7.0 or later, found 26.6.1"
    );
}

#[test]
fn a_fork_without_a_time_changes_no_file_and_warns() {
    let rendered = rendered(&berlin(), "qbft", &json!({"fork": "osaka"}), CHAIN, IMAGE).unwrap();
    assert!(
        rendered
            .files
            .iter()
            .all(|file| !file.name.starts_with("genesis"))
    );
    assert!(
        rendered.notes[0]
            .hint
            .as_ref()
            .unwrap()
            .contains("`osakaTime`")
    );
}

#[test]
fn a_party_that_joins_needs_the_times_of_the_bundle() {
    let facts = json!({"forkTimes": {"osaka": TIME}});
    let host = TestHost::new().fact("node/node1", CLIENT, &facts);
    let session = Besu::open(fixture::with_foreign_nodes("p2p", "192.0.2.1:30303")).unwrap();
    let provision = |options: Value| {
        let call = TestHost::call("node/node0", CLIENT, &options, &[(CONTAINER, IMAGE)]);
        session.provision(&host.at(&call))
    };
    let hint = provision(json!({})).unwrap_err().remove(0).hint;
    assert_eq!(hint.unwrap(), "add `--client-osaka-time 1800000000`");
    let own: Value =
        serde_json::from_str(&provision(json!({"osakaTime": TIME})).unwrap().facts).unwrap();
    assert_eq!(own["forkTimes"], facts["forkTimes"]);
}

#[test]
fn a_block_number_after_the_first_time_based_fork_is_reported() {
    let is_misread = |fork: u64, block: u64| {
        misread_transition(
            &json!({"shanghaiTime": fork, "transitions": {"qbft": [{"block": block}]}}),
        )
        .is_some()
    };
    assert!(is_misread(0, 300));
    assert!(!is_misread(0, FIRST_TIME) && !is_misread(FIRST_TIME, 300) && !is_misread(0, 1));
}
