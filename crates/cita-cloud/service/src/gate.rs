//! The `gate` hook, which is the health check between restarts. It waits until a restarted node has a block that was produced after the
//! restart.
//!
//! It is not enough that all nodes have the same height. That is also true while the validators elect a leader or change rounds, and
//! restarting the next node would then prolong the pause.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner};
use chain_plugin_sdk::quorum::Pace;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Report, Request, Topology, warning};
use plugin_pods::fault::refuse_with;

use crate::chain_info::{MAX_WATCHED_INTERVAL, namespace_flag};
use crate::progress::POLL_INTERVAL_MS;
use crate::{ChainInfo, query};

/// The name of the operation.
pub const NAME: &str = "catch-up";

/// The maximum number of other nodes to query for their height.
const MAX_ASKED_NODES: usize = 4;

/// The time limit for a restarted node to fetch the blocks that it missed, in milliseconds.
const CATCH_UP_TIMEOUT_MS: u64 = 10 * 60 * 1000;

/// How many elections or round changes may pass without a block before the rollout stops.
const MAX_ROUNDS: u64 = 3;

/// Starts the hook.
#[must_use]
pub fn start(topology: Topology, request: &Request, host: &dyn Host) -> AsyncOperation {
    let chain = ChainInfo::new(topology, host);
    let node = request.subject.clone();
    AsyncOperation::new(request.now_ms, |runner| async move {
        run(&runner, &chain, &node).await
    })
}

async fn run(runner: &StepRunner, chain: &ChainInfo, node: &str) -> Result<Report, Diagnostics> {
    let name = chain.name(node);
    let others = chain.nodes.own().map(|other| &other.id);
    let others = others.filter(|id| *id != node).take(MAX_ASKED_NODES);
    let heights = query::heights(runner, others).await;
    let Some((highest, newest)) = query::highest(&heights) else {
        return Ok(report("no other node responds".to_owned(), None));
    };
    let config = query::system_config(runner, highest).await;
    let interval = config.unwrap_or_default().block_interval;
    let age_ms = query::block_age_ms(runner, highest, newest).await;

    let caught_up = wait_for_block(runner, node, newest, CATCH_UP_TIMEOUT_MS).await;
    let height = caught_up.map_err(|state| {
        let message = format!("{name} did not catch up with block {newest}: {state}");
        refuse_with(NAME, "", message, chain.command(&format!("logs {name}")))
    })?;
    if interval > MAX_WATCHED_INTERVAL {
        return Ok(report(format!("{name} is at block {height}"), None));
    }

    // If the chain had already halted before this restart, wait for only one round and then continue with a warning. The remaining restarts
    // may fix the chain, so the health check must not block them.
    let round_ms = chain.block_timeout_ms(interval);
    let was_halted = age_ms.is_some_and(|age_ms| age_ms > round_ms * MAX_ROUNDS);
    let timeout_ms = round_ms * if was_halted { 1 } else { MAX_ROUNDS };
    match wait_for_block(runner, node, newest.saturating_add(1), timeout_ms).await {
        Ok(height) => Ok(report(format!("{name} has the new block {height}"), None)),
        Err(state) if was_halted => {
            let message = format!("the chain was already halted at block {newest}; continuing");
            Ok(report(state, Some(warning(NAME, "", message))))
        }
        Err(state) => {
            let message = format!(
                "{name} received no new block within {} s of its restart: {state}; run the command again to continue",
                timeout_ms / 1000
            );
            let hint = format!(
                "kubectl chain doctor {}{}",
                chain.nodes.topology.chain,
                namespace_flag(&chain.nodes)
            );
            Err(refuse_with(NAME, "", message, hint))
        }
    }
}

/// Polls a node until its block height reaches `target`, and returns the height. If no new block arrives within the timeout, fails with a
/// description of the node's state.
async fn wait_for_block(
    runner: &StepRunner,
    node: &str,
    target: u64,
    timeout_ms: u64,
) -> Result<u64, String> {
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, timeout_ms).report_changes();
    let mut pace = Pace::default();
    loop {
        let state = match query::height(runner, node).await {
            Ok(height) if height >= target => return Ok(height),
            Ok(height) => {
                if pace.record(runner.now_ms(), height, target) {
                    retry.reset_timeout(timeout_ms);
                }
                format!("the node is at block {height}{}", pace.suffix())
            }
            Err(reason) => reason,
        };
        let progress = format!("waiting for block {target}: {state}");
        if !retry.wait(node, &progress).await {
            return Err(state);
        }
    }
}

fn report(text: String, note: Option<Diagnostic>) -> Report {
    Report {
        text,
        table: "{}".to_owned(),
        files: Vec::new(),
        notes: note.into_iter().collect(),
    }
}

#[cfg(test)]
mod tests;
