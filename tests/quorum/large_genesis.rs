//! All revisions share one copy of a large genesis file, and `stop` does not read it.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Operator;
use super::plane::plane;

/// Returns the names of the `ConfigMap`s of one type of record, and their total size.
async fn records(user: &Operator, record: &str) -> (Vec<String>, usize) {
    let mut all = user.of_chain("", "ConfigMap").await;
    all.retain(|_, map| map["metadata"]["labels"]["chain.dev/record"] == record);
    let size = all.values().map(|map| map["binaryData"].to_string().len());
    (all.keys().cloned().collect(), size.sum())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_genesis_file_is_stored_once_and_stop_does_not_read_it() {
    let user = Operator::new(plane(), "large-genesis").await;
    user.run("create c --stack evm --nodes 1 --client-chain-id 290112 --output-dir first");
    let first = std::fs::read_to_string(user.home.path().join("first/evm/c/genesis.json"));
    let mut genesis: Value = serde_json::from_str(&first.unwrap()).unwrap();
    for number in 0..9000_u128 {
        let random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        genesis["alloc"][format!("0xaaaaaaaa{random:032x}")] =
            json!({"balance": "1", "code": format!("0x{:032x}", !random)});
    }
    let genesis = format!("{genesis:#}\n");
    assert!(genesis.len() > 1 << 20);
    user.write_file("genesis.json", &genesis);
    user.write_file(
        "chain.yaml",
        "spec:
  stack: evm
  services: {client: {options: {genesis: genesis.json}}}
  nodes:
  - {name: a, services: {client: {options: {nodeKeyFile: first/evm/c/node0/nodekey}}}}
  - {name: b, options: {validator: false}}",
    );
    user.run("create c -f chain.yaml");
    let (file, size) = records(&user, "folder").await;
    assert_eq!(file.len(), 2, "one file of two parts: {file:?}");

    user.run("apply c --clients-from namespace");
    for line in ["stop c b", "start c b"] {
        let (code, _, log) = user.output(&format!("{line} -v 6"));
        assert_eq!(code, Some(0), "{log}");
        log.assert_contains("chain.c.v");
        log.assert_lacks(&file[0]);
    }
    user.run("rollback c 1");
    assert_eq!(records(&user, "folder").await.0, file);
    let (revisions, of_revisions) = records(&user, "revision").await;
    assert_eq!(revisions.len(), 5);
    assert!(of_revisions + records(&user, "public").await.1 < size / 4);

    user.run("stop c b");
    let assert_complete = || {
        let chain: Value = serde_json::from_str(&user.run("get c -o json")).unwrap();
        assert!(chain["spec"]["services"]["client"]["options"]["genesis"] == genesis);
        assert!(user.run("run genesis --chain c").trim() == genesis.trim());
        user.run("diff c");
    };
    assert_complete();
    user.write_file("passphrase", "correct horse battery staple");
    user.run("backup c -o c.age --passphrase-file passphrase --volumes none");
    user.run("delete c --purge --yes");
    assert!(user.of_chain("", "ConfigMap").await.is_empty());
    user.run("restore c.age --passphrase-file passphrase --yes");
    assert_complete();
    assert_eq!(records(&user, "folder").await.0, file);
}
