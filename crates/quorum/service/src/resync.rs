//! The clients' hook `repair`: discards the blocks of a node that has forked or whose database is corrupt, so that the node downloads the chain again.
//!
//! A node that lost its volume needs no action here, because it downloads the chain by itself. The node stays stopped: the Raft
//! plugin must give it a new Raft ID first, and the host starts it after all hooks.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::repair::{Arguments, Plan, discard_data};
use chain_plugin_sdk::{Act, Diagnostics, Host, Logs, Report, Request, Topology};
use plugin_pods::descriptor::repair;
use serde_json::json;

use crate::fault::{at as fault_at, refuse_with};
use crate::fork::Fork;
use crate::operation::{perform, report, step};
use crate::probe::{ChainProbe, NodeState};
use crate::rotation::GOQUORUM;
use crate::{DATA_VOLUME, fork};

/// The name of the operation.
pub const NAME: &str = "resync";

/// The time that a step may take to stop or start a node.
pub const NODE_STEP_TIMEOUT_MS: u32 = 600_000;

/// The maximum number of log bytes to search when a node does not respond.
const MAX_LOG_BYTES: u32 = 256 << 10;
const LOG_WINDOW_MS: u64 = 600_000;
const LOG_TIMEOUT_MS: u32 = 10_000;

/// The entry for the descriptor of a client.
pub fn operation() -> Operation {
    let summary =
        "discard the blocks of a node that has forked or has a corrupt database, and sync it again";
    repair(NAME, summary, "node", false)
}

/// Returns whether Besu's or GoQuorum's log shows that the client cannot open its database.
fn shows_corruption(log: &str) -> bool {
    let mut lines = log.lines().map(str::to_lowercase);
    lines.any(|line| {
        line.contains("corrupt")
            && (line.contains("rocksdbexception") || line.starts_with("fatal:"))
    })
}

/// Returns a repair plan if the node `id` cannot start because its database is corrupt. Returns `None` if no other node can supply the
/// blocks.
async fn corrupt_database(
    runner: &StepRunner,
    probe: &ChainProbe,
    states: &[NodeState],
    id: &str,
) -> Option<Plan> {
    let (source, name) = (states.first()?, probe.nodes.name(id));
    if states.iter().any(|state| state.id == id) {
        return None;
    }
    for container in ["besu", GOQUORUM] {
        let since_ms = runner.now_ms().saturating_sub(LOG_WINDOW_MS);
        let logs = Act::Logs(Logs {
            container: container.to_owned(),
            since_ms,
            limit: MAX_LOG_BYTES,
        });
        let answer = runner.act(step(id, "", LOG_TIMEOUT_MS, logs)).await.answer;
        if answer.is_ok_and(|log| shows_corruption(&String::from_utf8_lossy(&log.body))) {
            let source = probe.nodes.name(&source.id);
            return Some(Plan {
                actions: vec![format!(
                    "discard the corrupt database of {name}, and download the chain of {source}"
                )],
                losses: vec![format!(
                    "data that exists only in the database of {name}, such as private state"
                )],
            });
        }
    }
    None
}

fn fork_plan(probe: &ChainProbe, name: &str, fork: &Fork) -> Plan {
    let (majority, height) = (probe.nodes.names(&fork.majority), fork.height);
    let evidence = if fork.is_proven {
        format!("its block {height} differs from that block on {majority}")
    } else {
        format!("it imports no block from {majority} after block {height}")
    };
    Plan {
        actions: vec![format!(
            "discard the blocks of {name}, and download the chain of {majority}"
        )],
        losses: vec![format!(
            "transactions that exist only on the fork of {name}; {evidence}"
        )],
    }
}

/// Starts the operation. `chain_data` lists the paths on the data volume that hold the client's blocks and state.
pub fn start(
    topology: Topology,
    request: Request,
    host: &dyn Host,
    chain_data: &[impl AsRef<str>],
) -> Result<AsyncOperation, Diagnostics> {
    let args: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let probe = ChainProbe::new(topology, host)?;
    let paths: Vec<String> = chain_data
        .iter()
        .map(|path| path.as_ref().to_owned())
        .collect();
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        resync(&runner, &probe, &request.subject, args.plan, &paths).await
    }))
}

async fn resync(
    runner: &StepRunner,
    probe: &ChainProbe,
    id: &str,
    plan_only: bool,
    chain_data: &[&str],
) -> Result<Report, Diagnostics> {
    let name = probe.nodes.name(id);
    let states = probe.states(runner, probe.own_ids()).await;
    let plan = match fork::of_node(runner, probe, &states, id).await {
        Some(fork) => Some(fork_plan(probe, name, &fork)),
        None if chain_data.is_empty() => None,
        None => corrupt_database(runner, probe, &states, id).await,
    };
    let Some(plan) = plan else {
        let text = format!("no fork found on {name}");
        return Ok(report(text, &json!(Plan::default()), Vec::new()));
    };
    if chain_data.is_empty() {
        let message = format!(
            "{name} has forked, but the client's plugin does not declare where it stores blocks"
        );
        return Err(refuse_with(
            NAME,
            "",
            message,
            "ask the plugin's author to add the fact `dataFolders`",
        ));
    }
    let mut text = plan.actions.join("\n");
    if !plan_only {
        text = format!("discarded the blocks of {name}");
        let discard = discard_data(DATA_VOLUME, chain_data);
        let discard = step(id, "discarding its blocks", NODE_STEP_TIMEOUT_MS, discard);
        perform(runner, discard).await?;
    }
    Ok(report(text, &json!(plan), Vec::new()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_database_that_cannot_be_opened_counts_as_corrupt() {
        assert!(shows_corruption(
            "INFO start\norg.rocksdb.RocksDBException: CURRENT file corrupted\n"
        ));
        assert!(shows_corruption(
            "Fatal: Failed to register the Ethereum service: leveldb: manifest corrupted"
        ));
        assert!(!shows_corruption(
            "org.rocksdb.RocksDBException: No space left on device"
        ));
        assert!(!shows_corruption("WARN a peer sent a corrupt block"));
    }
}
