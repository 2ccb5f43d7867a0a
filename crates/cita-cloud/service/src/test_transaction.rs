//! The hook `test`: commits a transfer of zero value from a test account to itself.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::test_transaction::{Arguments, Commit};
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Report, Request, Topology, error, warning};
use cita_cloud_formats::protobuf::{
    Hash, Message as _, RawTransaction, SystemConfig, Transaction, UnverifiedTransaction, Witness,
};
use cita_cloud_formats::signature;
use cita_cloud_formats::v6::Family;
use plugin_pods::fault;

use crate::chain_info::{hex, uses};
use crate::{ChainInfo, query, rpc};

/// The name of the operation.
pub const NAME: &str = "test";

/// The private key of the test account. The key is not a secret, because the account has no funds and no permissions.
const KEY: &[u8; 32] = b"kubectl chain: test transactions";
/// The lifetime of the transaction in blocks, unless the chain has a lower limit.
const LIFETIME: u64 = 80;
/// The gas limit (quota) that a transfer without data needs.
const QUOTA: u64 = 21_000;
const POLL_INTERVAL_MS: u32 = 100;

/// Returns the operation's entry for the plugin descriptor.
#[must_use]
pub fn operation() -> Operation {
    plugin_pods::descriptor::test("commit a test transaction")
}

/// Starts the hook. Fails if the arguments are invalid.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    family: Family,
) -> Result<AsyncOperation, Diagnostics> {
    let arguments: Arguments =
        serde_json::from_str(&request.args).map_err(fault::at("args", ""))?;
    let (chain, nonce) = (
        ChainInfo::new(topology, host),
        hex(&family.hash(&request.seed)),
    );
    Ok(AsyncOperation::new(
        request.now_ms,
        move |runner| async move {
            let result = commit(&runner, &chain, &arguments, family, nonce).await;
            let mut report = Report::from_table(&Vec::from_iter(&result));
            report.notes.extend(result.err());
            Ok(report)
        },
    ))
}

async fn commit(
    runner: &StepRunner,
    chain: &ChainInfo,
    arguments: &Arguments,
    family: Family,
    nonce: String,
) -> Result<Commit, Diagnostic> {
    let untested = |reason: &str| {
        warning(
            "not-tested",
            "",
            format!("no test transaction was sent: {reason}"),
        )
    };
    if !uses(&chain.nodes.topology, "executor_evm") {
        return Err(untested(
            "only executor_evm has a transaction that is known to be harmless",
        ));
    }
    let ready = chain
        .nodes
        .own()
        .map(|node| &node.id)
        .filter(|id| arguments.is_ready(id));
    let heights = query::heights(runner, ready).await;
    // Send the test transaction to the node with the lowest block height. This tests the worst case, because the Service may route an
    // application to any ready node.
    let lowest = heights.iter().min_by_key(|(_, height)| **height);
    let (node, height) = lowest.ok_or_else(|| untested("no ready node responds"))?;
    let failed = |reason: String| {
        let message = format!(
            "the test transaction failed on {}: {reason}",
            chain.name(node)
        );
        error("not-committed", "", message).hint(chain.command("doctor"))
    };
    let config = query::system_config(runner, node).await.map_err(failed)?;
    if config.emergency_brake {
        return Err(untested("the emergency brake is on")
            .hint(chain.command("run emergency-brake on=false")));
    }
    // Allow two block intervals, because the next block may have been proposed already.
    let seconds = config.block_interval.saturating_mul(2);
    if seconds > arguments.timeout_ms / 1000 {
        let retry = chain.command(&format!("test --timeout {}s", seconds.saturating_mul(2)));
        return Err(untested(&format!("a commit can take {seconds} s")).hint(retry));
    }
    let signed =
        sign(config, *height, family, nonce).ok_or_else(|| untested("the test key is invalid"))?;
    let hash = Hash {
        hash: signed.transaction_hash.clone(),
    };
    let raw = RawTransaction {
        normal_tx: Some(signed),
        utxo_tx: None,
    };
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, arguments.timeout_ms);
    rpc::answer(
        &query::send(
            runner,
            node,
            rpc::SEND_RAW_TRANSACTION,
            &raw.encode_to_vec(),
        )
        .await,
    )
    .map_err(failed)?;
    while retry.wait(node, "").await {
        let outcome = query::send(
            runner,
            node,
            rpc::GET_TRANSACTION_BLOCK,
            &hash.encode_to_vec(),
        )
        .await;
        if let Ok(block) = rpc::block_number(&outcome) {
            return Ok(Commit {
                ledger: String::new(),
                transaction: format!("0x{}", hex(&hash.hash)),
                block,
                latency_ms: retry.elapsed_ms(),
            });
        }
    }
    Err(failed(format!(
        "it was not committed within {} s",
        arguments.timeout_ms / 1000
    )))
}

fn sign(
    config: SystemConfig,
    height: u64,
    family: Family,
    nonce: String,
) -> Option<UnverifiedTransaction> {
    let sender = signature::address(family, KEY)?.to_vec();
    let transaction = Transaction {
        version: config.version,
        to: sender.clone(),
        nonce,
        quota: QUOTA,
        valid_until_block: height
            .saturating_add(config.block_limit.unwrap_or(LIFETIME).min(LIFETIME)),
        value: vec![0; 32],
        chain_id: config.chain_id,
    };
    let hash = family.hash(&transaction.encode_to_vec());
    Some(UnverifiedTransaction {
        transaction: Some(transaction),
        transaction_hash: hash.to_vec(),
        witness: Some(Witness {
            signature: signature::sign(family, KEY, &hash)?,
            sender,
        }),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::simulator::{Fault, Network};

    fn test(network: &mut Network) -> (Vec<Commit>, String) {
        let args = json!({"ready": network.running()});
        let report = network
            .run(
                |topology, request, host| start(topology, request, host, Family::Sm),
                "chain",
                &args,
            )
            .unwrap();
        (
            serde_json::from_str(&report.table).unwrap(),
            report.notes.into_iter().map(|note| note.code).collect(),
        )
    }

    #[test]
    fn the_transaction_commits_in_the_next_block_while_a_node_is_stopped() {
        let (commits, codes) = test(&mut Network::new(3).with(0, Fault::Stopped, 50));
        assert_eq!(
            (commits[0].block, commits[0].latency_ms, &*codes),
            (101, 3000, "")
        );
    }

    #[test]
    fn a_lost_quorum_or_a_stuck_node_fails_the_test() {
        for mut network in [
            Network::new(2).with(0, Fault::Stopped, 100),
            Network::new(3).with(2, Fault::Stuck, 40),
        ] {
            assert_eq!(test(&mut network), (vec![], "not-committed".into()));
        }
    }

    #[test]
    fn nothing_is_sent_if_it_could_do_harm_or_cannot_commit_by_design() {
        for mut network in [
            Network {
                executor: "executor_chaincode",
                ..Network::new(3)
            },
            Network {
                emergency_brake: true,
                ..Network::new(3)
            },
            Network {
                interval: 600,
                ..Network::new(3)
            },
        ] {
            assert_eq!(test(&mut network), (vec![], "not-tested".into()));
            assert_eq!(network.transaction, None);
        }
    }
}
