//! The steps of a repair that orderers and peers share: discard data, start the node, and wait until it has caught up.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::Retry;
use chain_plugin_sdk::quorum::Pace;
use chain_plugin_sdk::repair::{DISCARD_DATA, DiscardData, start_node, stop_node};
use chain_plugin_sdk::{Act, Diagnostics};
use fabric_service::fault::refuse_with;
use serde_json::json;

use crate::client::context::{Node, OperationContext};
use crate::client::hint;
use crate::client::probe::Availability;

/// Timeout of the steps that stop a node, move its data or start it, in milliseconds.
pub const STEP_TIMEOUT_MS: u32 = 600_000;
/// How long a node may take to answer after its start, in milliseconds.
const START_TIMEOUT_MS: u64 = 300_000;
/// How long a node may go without receiving a block, in milliseconds.
/// On an idle BFT channel, an orderer notices that it is behind only after the leader's heartbeat timeout of one minute.
/// A peer also pauses for one minute if no other peer can supply a block's private data.
const NO_PROGRESS_TIMEOUT_MS: u64 = 180_000;
/// Pause between two progress messages, in milliseconds.
const REPORT_INTERVAL_MS: u64 = 15_000;
/// The initial and the maximum polling interval, in milliseconds.
const PAUSES_MS: (u32, u32) = (250, 3_000);

/// Paths to discard, by volume.
pub type Paths = BTreeMap<String, Vec<String>>;

/// Stops the node, moves the given files and directories out of the node's data folders, and starts the node again without them.
pub async fn restart_without(
    context: &OperationContext,
    node: &Node,
    volumes: Paths,
) -> Result<(), Diagnostics> {
    let (says, act) = if volumes.is_empty() {
        ("stopping", stop_node())
    } else {
        let argument = json!(DiscardData { volumes }).to_string();
        let act = Act::Other((DISCARD_DATA.to_owned(), argument));
        ("stopping and discarding unusable data", act)
    };
    context.act(node, says, STEP_TIMEOUT_MS, act).await?;
    start(context, node).await
}

/// Starts the node if it is stopped, and waits until it accepts requests or crashes for a known reason.
pub async fn start(context: &OperationContext, node: &Node) -> Result<(), Diagnostics> {
    let start = context.act(node, "starting", STEP_TIMEOUT_MS, start_node());
    start.await?;
    wait_until_serving(context, node).await
}

/// Waits until the node accepts requests or crashes for a known reason.
pub async fn wait_until_serving(
    context: &OperationContext,
    node: &Node,
) -> Result<(), Diagnostics> {
    let mut orgs = context.orgs.iter();
    let parent = context.network.subject(&node.id)?.parent.as_deref();
    let Some(org) = orgs.find(|org| Some(org.id.as_str()) == parent) else {
        return Ok(());
    };
    let mut retry = start_retry(context, START_TIMEOUT_MS)?;
    loop {
        match context.probe(org, node).await.availability {
            Availability::Serving => return Ok(()),
            _ if context.has_crashed(node).await => return Ok(()),
            _ if super::torn_log::find(context, node).await.is_some() => return Ok(()),
            // A peer rebuilds its databases before it listens, which can take hours.
            Availability::Starting(_) if node.is_peer() => retry.reset_timeout(START_TIMEOUT_MS),
            _ => {}
        }
        let state = "does not accept requests yet";
        if !retry.wait(&node.id, state).await {
            return Err(no_progress(context, node, state, START_TIMEOUT_MS));
        }
    }
}

/// Waits until the node has `target` blocks of a channel. Fails if it stops receiving blocks.
pub async fn catch_up(
    context: &OperationContext,
    node: &Node,
    channel: &str,
    target: u64,
) -> Result<(), Diagnostics> {
    let mut retry = start_retry(context, NO_PROGRESS_TIMEOUT_MS)?;
    let (mut height, mut pace) = (0, Pace::default());
    loop {
        let newer = context.ledger_height(node, channel).await.unwrap_or(0);
        if newer >= target {
            return Ok(());
        }
        if newer > height {
            height = newer;
            retry.reset_timeout(NO_PROGRESS_TIMEOUT_MS);
        }
        let state = format!("has {height} of {target} blocks of channel {channel}");
        pace.record(context.now_ms(), height, target);
        if !retry
            .wait(&node.id, &format!("{state}{}", pace.suffix()))
            .await
        {
            return Err(no_progress(context, node, &state, NO_PROGRESS_TIMEOUT_MS));
        }
    }
}

fn start_retry(context: &OperationContext, timeout_ms: u64) -> Result<Retry, Diagnostics> {
    Ok(Retry::new(context.runner()?, PAUSES_MS.0, timeout_ms)
        .backoff(|ms| (ms / 2 * 3).min(PAUSES_MS.1))
        .report_every(REPORT_INTERVAL_MS))
}

/// The error for a node that stayed in `state` until the timeout.
fn no_progress(
    context: &OperationContext,
    node: &Node,
    state: &str,
    timeout_ms: u64,
) -> Diagnostics {
    let (name, seconds) = (&node.name, timeout_ms / 1000);
    let message = format!("{name} {state}, and made no progress for {seconds} s");
    let hint = hint::command(&context.network, &format!("logs {name}"));
    refuse_with("repair", "", message, hint)
}
