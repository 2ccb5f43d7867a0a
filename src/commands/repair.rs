//! `kubectl chain repair`: brings back nodes that lost their data or whose data no longer matches the network.

use std::time::Duration;

use chain_cluster::Connection;
use chain_commands::repair;
use chain_commands::repair::{Operator, Request};
use chain_engine::consent::OperatorError;
use chain_plugin_sdk::repair::Plan;
use chain_runtime::contract::operate::Report;
use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::terminal::Stdio;
use crate::ui::{Printer, sanitize};

/// Repair a node that lost its data or its Kubernetes node
///
/// The command recreates a missing PVC and then runs the steps that the
/// consensus requires. For example, the node rejoins its channels or gets a new
/// Raft ID. The command prints its plan first, and asks for confirmation if any
/// data is deleted or cannot be recovered. It refuses to delete the last copy
/// of a ledger.
///
/// The command also replaces a pod whose Kubernetes node is down, and stops a
/// node while a pending volume expansion finishes.
///
/// Unusable data is moved to the .discarded directory on its volume. The
/// command is idempotent: if it is interrupted, run it again. The exit code is
/// 1 if the network is still unhealthy after the repair.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Preview a repair
  kubectl chain repair node2 --dry-run

  # Repair two nodes, one at a time, without confirmation
  kubectl chain repair node2 node3 --chain test-chain -y")]
pub struct Repair {
    /// Nodes to repair, optionally after the chain name
    #[arg(value_name = "NODE", required = true)]
    pub nodes: Vec<String>,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Print the plan and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Accept the deletions and losses that the plan lists
    #[arg(short, long)]
    pub yes: bool,
    /// Confirm that the Kubernetes node that is not ready is powered off. If it
    /// still runs the old pod, the node's key runs twice
    #[arg(long)]
    pub original_is_gone: bool,
    /// Delete the PVCs that no working Kubernetes node can mount
    #[arg(long)]
    pub delete_unreachable_volumes: bool,
    /// How long a node may take to stop or to become ready, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Stop the node for the repair even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    /// Image with sh, used to move data (default: the node's image)
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// Continue even if no other node has the ledger, which is then lost, and delete old data for which a volume has no room
    #[arg(long)]
    pub allow_data_loss: bool,
}

impl Repair {
    /// Repairs the nodes one after the other, and then checks the network.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        context.engine.consent = context.consent(self.yes);
        context.engine.consent.allow_data_loss = self.allow_data_loss;
        let connection = Connection::open(&context.engine.connect).await?;
        let name = self.chain.as_deref();
        let chain = context
            .read_chain_for(&connection, name, &self.nodes)
            .await?;
        let request = Request {
            nodes: &self.nodes,
            dry_run: self.dry_run,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            image: self.image.as_deref(),
            operator: &User {
                printer: &context.printer,
                command: &self,
            },
            terminal: Some(&Stdio::interactive(&context.printer)),
        };
        repair::run(&context.engine, &chain, &request, &context.progress).await?;
        Ok(true)
    }
}

/// The operator at the terminal.
struct User<'a> {
    printer: &'a Printer,
    command: &'a Repair,
}

impl Operator for User<'_> {
    fn approve(&self, node: &str, plan: &Plan) -> Result<bool, OperatorError> {
        for (label, entries) in [
            ("cannot be recovered", &plan.losses),
            ("plan", &plan.actions),
        ] {
            for entry in entries {
                let entry = sanitize::one_line(entry);
                self.printer.line(format!("{node}: {label}: {entry}"))?;
            }
        }
        // Continue without asking here. The engine asks the user for confirmation before any step that loses data.
        Ok(true)
    }

    fn confirms_power_off(&self, _host: &str) -> bool {
        self.command.original_is_gone
    }

    fn allows_deletion(&self, _claim: &str) -> bool {
        self.command.delete_unreachable_volumes
    }

    fn receive(&self, report: &Report) -> Result<(), OperatorError> {
        // Unlike `into`, this preserves the error's type, which is needed to detect a broken pipe.
        super::run::show(report, self.printer)
            .map_err(anyhow::Error::reallocate_into_boxed_dyn_error_without_backtrace)?;
        Ok(())
    }
}
