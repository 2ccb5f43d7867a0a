//! The `status` hook, which reports a node's block height and whether it advances.
//!
//! The hook polls `controller.RPCService/GetBlockNumber` for slightly longer than one block takes. Only the height shows whether a
//! chain has halted; the peer count does not.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, error};
use cita_cloud_formats::sys_config::SysConfig;
use cita_cloud_service::facts::ChainFacts;
use cita_cloud_service::{CHAIN, rpc};
use plugin_pods::operation::step;

use crate::options::Extra;

/// The columns that the hook adds to `kubectl chain status`.
pub const COLUMNS: [&str; 2] = ["HEIGHT", "ADVANCING"];

/// Milliseconds between two requests.
const POLL_INTERVAL_MS: u32 = 2000;

/// The maximum time to watch a node, in seconds, regardless of the block interval.
const MAX_WATCHED_SECONDS: u64 = 80;

/// The maximum time to produce one block, in block intervals, if the validators take turns as proposer. The time allows for a stopped
/// proposer: `consensus_overlord` waits four intervals before it moves to the next proposer.
const INTERVALS_IN_TURN: u64 = 6;

/// Starts the hook for one node.
pub fn start(
    all: &Topology,
    what: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let interval = host
        .facts(CHAIN, "controller")
        .first()
        .and_then(|(_, text)| serde_json::from_str::<ChainFacts>(text).ok())
        .map_or(SysConfig::BLOCK_INTERVAL, |facts| facts.block_interval);
    let in_turn = Extra::of(all)?
        .services
        .iter()
        .any(|service| service.role == "consensus" && service.plugin != "consensus_raft");
    let intervals = if in_turn { INTERVALS_IN_TURN } else { 1 };
    Ok(AsyncOperation::new(what.now_ms, move |runner| async move {
        Ok(watch(&runner, &what.subject, interval.into(), intervals).await)
    }))
}

/// Watches a node's block height. `interval` is the block interval at genesis, in seconds, and `intervals` is the number of such intervals
/// to watch for.
async fn watch(runner: &StepRunner, node: &str, mut interval: u64, intervals: u64) -> Report {
    let ask = |says: &str, method: &str| runner.act(step(node, says, 5000, rpc::call(method, &[])));
    // Add two seconds to the expected time of the next block. The consensus service rounds the interval up by at most one second, and a
    // proposal may take another second.
    let due = |interval: u64| interval.saturating_mul(intervals).saturating_add(2);
    let (mut first, mut watched) = (None, 0);
    loop {
        let answer = ask("querying the block height", rpc::GET_BLOCK_NUMBER).await;
        let height = match rpc::block_number(&answer) {
            Ok(height) => height,
            Err(why) => return report(first, "unknown", Some(why)),
        };
        if height > *first.get_or_insert(height) {
            return report(Some(height), "yes", None);
        }
        if watched >= due(interval).min(MAX_WATCHED_SECONDS) {
            // Query the current block interval, because the super admin may have changed it since genesis.
            let answer = ask("querying the block interval", rpc::GET_SYSTEM_CONFIG).await;
            let config = rpc::system_config(&answer).ok();
            interval = config.map_or(interval, |settings| settings.block_interval);
        }
        if watched >= due(interval) {
            let why = format!(
                "no block was produced in {watched} s, but the block interval is {interval} s"
            );
            return report(Some(height), "no", Some(why));
        }
        if watched >= MAX_WATCHED_SECONDS {
            return report(Some(height), "unknown", None);
        }
        runner
            .sleep(node, "waiting for the next block", POLL_INTERVAL_MS)
            .await;
        watched += u64::from(POLL_INTERVAL_MS / 1000);
    }
}

/// Builds the report. If an error message (`why`) is given, the report includes it as an error.
fn report(height: Option<u64>, advancing: &str, why: Option<String>) -> Report {
    let height = height.map_or_else(|| "-".to_owned(), |height| height.to_string());
    Report {
        text: why
            .clone()
            .unwrap_or_else(|| format!("height {height}, advancing: {advancing}")),
        table: json!({"HEIGHT": height, "ADVANCING": advancing}).to_string(),
        files: Vec::new(),
        notes: why
            .map(|why| error("status", "", why))
            .into_iter()
            .collect(),
    }
}

#[cfg(test)]
mod tests;
