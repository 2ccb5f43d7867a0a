//! The clients' hook `repair`: discards the blocks of a node that has forked, so that the node downloads the chain again.
//!
//! A node that lost its volume needs no action here, because it downloads the chain by itself. The node stays stopped: the Raft
//! plugin must give it a new Raft ID first, and the host starts it after all hooks.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::repair::{Arguments, Plan, discard_data};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use plugin_pods::descriptor::repair;
use serde_json::json;

use crate::fault::{at as fault_at, refuse_with};
use crate::operation::{perform, report, step};
use crate::probe::ChainProbe;
use crate::{DATA_VOLUME, fork};

/// The name of the operation.
pub const NAME: &str = "resync";

/// The time that a step may take to stop or start a node.
pub const NODE_STEP_TIMEOUT_MS: u32 = 600_000;

/// The entry for the descriptor of a client.
pub fn operation() -> Operation {
    let summary = "discard the blocks of a node that has forked, and sync it again";
    repair(NAME, summary, "node", false)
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
    let Some(fork) = fork::of_node(runner, probe, &states, id).await else {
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
    let majority = probe.nodes.names(&fork.majority);
    let evidence = if fork.is_proven {
        format!(
            "its block {} differs from that block on {majority}",
            fork.height
        )
    } else {
        format!(
            "it imports no block from {majority} after block {}",
            fork.height
        )
    };
    let plan = Plan {
        actions: vec![format!(
            "discard the blocks of {name}, and download the chain of {majority}"
        )],
        losses: vec![format!(
            "transactions that exist only on the fork of {name}; {evidence}"
        )],
    };
    let mut text = plan.actions.join("\n");
    if !plan_only {
        text = format!("discarded the blocks of {name}");
        let discard = discard_data(DATA_VOLUME, chain_data);
        let discard = step(id, "discarding its blocks", NODE_STEP_TIMEOUT_MS, discard);
        perform(runner, discard).await?;
    }
    Ok(report(text, &json!(plan), Vec::new()))
}
