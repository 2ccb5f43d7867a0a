//! The hook `test`, the health of the transaction pool, and the operation `drop-transaction`.

use std::collections::BTreeMap;

use chain_rehearsal::{Diagnostic, Severity, Turn};
use quorum_rehearsal::driver::{FAULTS, OperationCall, run, sweep};
use quorum_rehearsal::network::Network;
use quorum_rehearsal::pool::{ENDLESS_LOOP, Transaction};
use quorum_service::gas_limit::PREVIOUS;
use serde_json::{Value, json};

/// Runs a hook, and returns its table and its notes.
fn hook(network: &mut Network, name: &'static str, args: Value) -> (Value, Vec<Diagnostic>) {
    let end = run(
        network,
        &OperationCall::new(name, "chain", args),
        &BTreeMap::new(),
    );
    let Turn::Done(report) = end.turn else {
        panic!("{end:?}")
    };
    (serde_json::from_str(&report.table).unwrap(), report.notes)
}

fn assert_commits(network: &mut Network) {
    let (commits, notes) = hook(network, "test", json!({}));
    assert!(notes.is_empty(), "{notes:?}");
    let sent = network.ledger.pool.transactions.last().unwrap();
    assert_eq!(commits[0]["transaction"], sent.hash);
    assert_eq!(commits[0]["block"], sent.block.unwrap());
}

/// Checks the first note of a hook, and returns its hint.
fn assert_note(
    network: &mut Network,
    name: &'static str,
    severity: Severity,
    text: &str,
) -> String {
    let args = if name == "test" {
        json!({"timeoutMs": 3000})
    } else {
        json!({})
    };
    let (table, mut notes) = hook(network, name, args);
    assert!(table.get(0).is_none(), "{table}");
    assert!(
        notes[0].severity == severity && notes[0].message.contains(text),
        "{notes:?}"
    );
    notes.remove(0).hint.unwrap_or_default()
}

fn assert_healthy(network: &mut Network) {
    let (_, notes) = hook(network, "health", json!({}));
    assert!(notes.is_empty(), "{notes:?}");
}

fn transaction(sender: u8, gas: u64) -> Transaction {
    Transaction {
        hash: format!("{sender:#066x}"),
        from: format!("{sender:#042x}"),
        gas,
        ..Transaction::default()
    }
}

#[test]
fn the_test_commits_with_each_consensus() {
    for mut network in [
        Network::besu(4),
        Network::voting("clique", 4, 3),
        Network::raft(3, 0),
        Network::with_empty_block_period(4, 600),
    ] {
        network.silent.insert("node/node0".to_owned());
        assert_commits(&mut network);
    }
}

#[test]
fn the_test_survives_a_lost_request() {
    let (fresh, call) = (
        Network::besu(2),
        OperationCall::new("test", "chain", json!({})),
    );
    for (request, fault) in (0..7).flat_map(|request| FAULTS.map(|fault| (request, fault))) {
        let end = run(&mut fresh.clone(), &call, &[(request, fault)].into());
        assert!(
            matches!(&end.turn, Turn::Done(report) if report.notes.is_empty()),
            "{end:?}"
        );
    }
}

#[test]
fn a_chain_with_rules_for_senders_needs_the_test_account() {
    let mut network = Network::besu(1);
    network.ledger.pool.allowed.insert(transaction(1, 0).from);
    let hint = assert_note(&mut network, "test", Severity::Warning, "not authorized");
    let account = hint
        .split(' ')
        .find(|word| word.starts_with("0x"))
        .unwrap()
        .to_lowercase();
    network.ledger.pool.allowed.insert(account.clone());
    assert_commits(&mut network);

    network.ledger.pool.min_price = 1000;
    assert_note(&mut network, "test", Severity::Warning, "minimum gas price");
    network.ledger.pool.balances.insert(account, u64::MAX);
    network.ledger.pool.ignored = true;
    assert_note(
        &mut network,
        "test",
        Severity::Error,
        "not committed in 3 s",
    );
    // The next run finds the same transaction already in the pool, as a concurrent run would.
    network.ledger.pool.ignored = false;
    assert_commits(&mut network);
    assert_eq!(network.ledger.pool.transactions.len(), 2);
}

#[test]
fn a_chain_that_cannot_be_tested_gets_a_warning() {
    let mut network = Network::joining(1, &[&transaction(1, 0).from]);
    assert_note(
        &mut network,
        "test",
        Severity::Warning,
        "exceeds the timeout",
    );
    assert_commits(&mut network);
    network.ledger.pool.ignored = true;
    for reason in ["the validators may require", "no node responds"] {
        let (_, notes) = hook(&mut network, "test", json!({"timeoutMs": 10_000}));
        assert!(
            notes[0].severity == Severity::Warning && notes[0].message.contains(reason),
            "{notes:?}"
        );
        network.silent.insert("node/node0".to_owned());
    }
}

#[test]
fn an_endless_loop_is_reported_and_dropped_alone() {
    for mut network in [Network::besu(2), Network::with_empty_block_period(2, 600)] {
        let endless = Transaction {
            input: ENDLESS_LOOP,
            ..transaction(2, PREVIOUS / 2)
        };
        network.ledger.gas_limit = PREVIOUS;
        network.ledger.pool.transactions = vec![transaction(1, PREVIOUS), endless.clone()];
        let hint = assert_note(&mut network, "health", Severity::Error, "endless loop");
        assert!(
            hint.contains(&format!("run drop-transaction hash={} ", endless.hash)),
            "{hint}"
        );
        let (_, notes) = hook(&mut network, "test", json!({"timeoutMs": 25_000}));
        assert_eq!(notes[0].severity, Severity::Error);

        let args = json!({"hash": endless.hash});
        for _ in 0..2 {
            hook(&mut network, "drop-transaction", args.clone());
            assert_eq!(network.restarts.len(), 2);
        }
        assert_commits(&mut network);
        assert_eq!(network.ledger.pool.transactions.len(), 3);
    }
}

#[test]
fn an_interrupted_removal_can_be_repeated() {
    let (mut network, endless) = (
        Network::besu(1),
        Transaction {
            input: ENDLESS_LOOP,
            ..transaction(2, PREVIOUS)
        },
    );
    let call = OperationCall::new("drop-transaction", "chain", json!({"hash": endless.hash}));
    network.ledger.pool.transactions.push(endless);
    sweep(&network, &call, false, |network| {
        network.ledger.pool.transactions.len()
    })
    .unwrap();
}

#[test]
fn only_executable_transactions_make_empty_blocks_an_error() {
    for (mut network, problem) in [
        (Network::besu(4), "blocks are empty"),
        (Network::with_empty_block_period(4, 600), "has halted"),
    ] {
        let priced = |sender, price| Transaction {
            price,
            ..transaction(sender, 21_000)
        };
        let after_gap = Transaction {
            nonce: 1,
            ..priced(1, 5000)
        };
        let (underpriced, unfunded) = (priced(2, 4999), priced(9, 5000));
        let pool = &mut network.ledger.pool;
        (pool.min_price, pool.transactions) = (5000, vec![after_gap, underpriced, unfunded]);
        pool.balances
            .extend((1..4).map(|sender| (priced(sender, 0).from, u64::MAX)));
        assert_healthy(&mut network);
        network.ledger.pool.transactions.push(priced(3, 5000));
        assert_healthy(&mut network.clone());
        network.ledger.pool.ignored = true;
        assert_note(&mut network, "health", Severity::Error, problem);
    }
}

#[test]
fn a_high_gas_limit_gets_a_warning_until_it_falls() {
    let mut network = Network::besu(1);
    network.ledger.gas_limit = PREVIOUS;
    let hint = assert_note(
        &mut network,
        "health",
        Severity::Warning,
        "gas limit is 3758096384",
    );
    assert!(
        hint.ends_with("--client-target-gas-limit 100000000"),
        "{hint}"
    );
    network.ledger.gas_limit_step = PREVIOUS / 1024;
    assert_healthy(&mut network);
}

#[test]
fn a_node_that_advances_far_behind_is_not_ready() {
    let mut network = Network::voting("qbft", 5, 4);
    network.ledger.height = 100;
    for (lag, severity) in [(6, Severity::Warning), (50, Severity::Error)] {
        network.ledger.lagging.insert("node/node4".to_owned(), lag);
        assert_note(&mut network, "health", severity, "node4 is catching up");
    }
}

#[test]
fn a_lost_request_does_not_hide_an_endless_loop() {
    let mut fresh = Network::besu(1);
    fresh.ledger.gas_limit = PREVIOUS;
    fresh.ledger.pool.transactions.push(Transaction {
        input: ENDLESS_LOOP,
        ..transaction(2, PREVIOUS)
    });
    let call = OperationCall::new("health", "chain", json!({}));
    // Do not inject a failure at request 0. If that request is lost, all nodes appear to be down, which is reported by the `status` hook
    // instead.
    for request in 1..run(&mut fresh.clone(), &call, &BTreeMap::new()).sent {
        let end = run(&mut fresh.clone(), &call, &[(request, FAULTS[0])].into());
        assert!(
            matches!(&end.turn, Turn::Done(report) if report.notes[0].code == "stuck-transactions"),
            "{request}: {end:?}"
        );
    }
}
