//! The hook `status`: the height of a node's chain, and whether it advances.
//!
//! Polls `controller.RPCService/GetBlockNumber` over gRPC for a little longer than a block takes. Only the height shows
//! whether a chain has stopped; the number of peers does not.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, error};
use cita_cloud_formats::sys_config::SysConfig;
use cita_cloud_service::facts::ChainFacts;
use cita_cloud_service::{CHAIN, rpc};
use plugin_pods::operation::step;

use crate::options::Extra;

/// The columns of `kubectl chain status` that it fills.
pub const COLUMNS: [&str; 2] = ["HEIGHT", "ADVANCING"];

/// Milliseconds between two requests.
const POLL_INTERVAL_MS: u32 = 2000;

/// Most seconds for which a node is watched, however long the block interval is.
const MAX_WATCHED_SECONDS: u64 = 80;

/// Intervals that a block may take where validators propose in turn: the round of one that is down has to time out first,
/// which makes four with `consensus_overlord`.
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
        .any(|it| it.role == "consensus" && it.plugin != "consensus_raft");
    let intervals = if in_turn { INTERVALS_IN_TURN } else { 1 };
    Ok(AsyncOperation::new(what.now_ms, move |runner| async move {
        Ok(watch(&runner, &what.subject, interval.into(), intervals).await)
    }))
}

/// Watches a node for so many `intervals`. `interval` is that of the genesis, in seconds.
async fn watch(runner: &StepRunner, node: &str, mut interval: u64, intervals: u64) -> Report {
    let ask = |says: &str, method: &str| runner.act(step(node, says, 5000, rpc::call(method, &[])));
    // The interval is rounded up by at most one second, and a proposal may take one more.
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
            // The super admin may have changed it.
            let answer = ask("querying the block interval", rpc::GET_SYSTEM_CONFIG).await;
            let config = rpc::system_config(&answer).ok();
            interval = config.map_or(interval, |it| it.block_interval);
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

/// The report. With a reason it is an error: the node does not work as it should.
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
