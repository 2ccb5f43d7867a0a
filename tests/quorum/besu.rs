//! Tests Besu chains, in the `evm` stack and as a client of `quorum`. Every supported consensus works, and every other consensus is
//! refused.

use std::path::Path;
use std::process::Output;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::Operator;
use super::plane::plane;
use crate::support::launcher;

fn create(home: &Path, line: &str) -> Output {
    launcher::command(home)
        .args(["create", "net", "--dry-run=client", "-o", "json"])
        .args(line.split_whitespace())
        .output()
        .unwrap()
}

fn objects(home: &Path, line: &str) -> Vec<Value> {
    let output = create(home, line);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{line}: {said}");
    let list: Value = serde_json::from_slice(&output.stdout).unwrap();
    list["items"].as_array().unwrap().clone()
}

/// Returns the first file in the ConfigMaps that contains `has`.
fn file(objects: &[Value], has: &str) -> String {
    let maps = objects
        .iter()
        .filter(|object| object["kind"] == "ConfigMap");
    let texts = maps.flat_map(|map| map["data"].as_object().into_iter().flatten());
    let mut texts = texts.filter_map(|(_, text)| text.as_str());
    texts.find(|text| text.contains(has)).unwrap().to_owned()
}

#[test]
fn the_stack_evm_is_besu_with_qbft_and_takes_what_the_stack_quorum_has() {
    let home = tempfile::tempdir().unwrap();
    for (line, kind) in [
        ("--stack evm", "qbft"),
        ("--stack evm --consensus ibft2", "ibft2"),
        ("--stack quorum --client besu", "qbft"),
    ] {
        let all = objects(home.path(), &format!("{line} --monitor prometheus"));
        let genesis: Value = serde_json::from_str(&file(&all, "berlinBlock")).unwrap();
        assert!(genesis["config"][kind].is_object(), "{line}: {genesis}");
        assert!(file(&all, "scrape_configs").contains("metrics_path: /metrics"));
        assert!(!file(&all, "enode://").contains("raftport"));
        let sets = all.iter().filter(|object| object["kind"] == "StatefulSet");
        assert_eq!(sets.count(), 4, "{line}");
    }
    let other = objects(home.path(), "--stack evm --client goquorum");
    assert!(file(&other, "raftport").contains("enode://"));
}

#[test]
fn what_besu_does_not_know_is_refused_with_what_is_possible() {
    let home = tempfile::tempdir().unwrap();
    for (line, said) in [
        (
            "--consensus clique",
            "besu supports qbft and ibft2, not clique",
        ),
        ("--consensus raft", "besu supports qbft and ibft2, not raft"),
        ("--consensus istanbul", "not istanbul"),
        ("--privacy tessera", "run Paladin with Besu"),
        ("--explorer cakeshop", "this client has no accounts"),
        ("--ingress one-to-many", "--ingress one-to-one"),
    ] {
        let output = create(home.path(), &format!("--stack evm {line}"));
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && stderr.contains(said),
            "{line}: {stderr}"
        );
    }
}

#[test]
fn a_chain_of_goquorum_says_in_one_line_that_its_support_has_ended() {
    let home = tempfile::tempdir().unwrap();
    let told = |line: &str| {
        let output = create(home.path(), line);
        let stderr = String::from_utf8(output.stderr).unwrap();
        stderr
            .matches("to migrate to Besu, see docs/guides/migrate-qubernetes.md")
            .count()
    };
    assert_eq!(told("--stack quorum --nodes 4"), 1);
    assert_eq!(told("--stack evm --nodes 4"), 0);
}

#[test]
fn timed_a_hundred_nodes_are_there_at_once() {
    let home = tempfile::tempdir().unwrap();
    let begun = Instant::now();
    objects(home.path(), "--stack evm --nodes 100");
    // A release build takes about 100 ms on an idle machine.
    crate::support::timing::assert_within(begun.elapsed(), Duration::from_secs(10));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_combination_is_taken_strictly_by_the_server() {
    let one = Operator::new(plane(), "evm").await;
    for consensus in ["qbft", "ibft2"] {
        for more in [
            "",
            "--ingress one-to-one --ingress-host chain.example",
            "--expose-type NodePort --client-graphql=true --client-allowed-accounts 0xce2d96dfd1061f2e4ecee4c6a73e3d73027cb943",
        ] {
            let line = format!(
                "create evm --stack evm --consensus {consensus} {more} --monitor prometheus --dry-run=client -o yaml"
            );
            one.validate_output(&line).await;
        }
    }
}

#[test]
fn a_chain_with_paid_gas_funds_a_test_account() {
    let home = tempfile::tempdir().unwrap();
    for (price, accounts) in [(0, 10), (5, 11)] {
        let all = objects(
            home.path(),
            &format!("--stack evm --client-min-gas-price {price}"),
        );
        let genesis: Value = serde_json::from_str(&file(&all, "berlinBlock")).unwrap();
        assert_eq!(genesis["alloc"].as_object().unwrap().len(), accounts);
    }
}

#[test]
fn both_clients_get_the_flags_that_keep_transactions_flowing() {
    let home = tempfile::tempdir().unwrap();
    for (line, flags) in [
        (
            "--stack evm",
            [
                "--tx-pool-max-future-by-sender=1024",
                "--rpc-http-max-active-connections=2560",
            ],
        ),
        (
            "--stack quorum",
            ["--miner.gastarget=100000000", "--miner.gaslimit=100000000"],
        ),
    ] {
        let manifests = String::from_utf8(create(home.path(), line).stdout).unwrap();
        assert!(flags.iter().all(|flag| manifests.contains(flag)), "{line}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_key_does_not_return_with_a_rebuilt_state() {
    let one = Operator::new(plane(), "revoked").await;
    let create = "create k --stack evm --nodes 1 --rpc-clients a,b";
    one.run(create);
    one.run("apply k --rpc-clients a");
    one.write_file("passphrase", "correct horse battery staple");
    one.run("backup k -o k.age --passphrase-file passphrase --volumes none");
    one.kubectl(&["delete", "configmap"], "chain-k");
    let refusal = one.fails(&format!("{create} -y"));
    assert!(refusal.contains("the keys of rpc-client/b-1 are missing"));
}
