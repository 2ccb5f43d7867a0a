//! `kubectl chain take-over`: replaces the pods of another tool with the pods of a chain that uses their volumes.

use std::time::Duration;

use chain_cluster::Connection;
use chain_commands::take_over;
use chain_commands::take_over::{Outcome, Request};
use chain_diagnostic::{diagnostic, indented, suggest};
use clap::Args;

use super::Context;
use crate::cli::change::DryRun;

/// Take over running nodes from another tool, one at a time
///
/// The chain must come from the `convert` command, so that it uses the volumes
/// and keys of the original workloads. Each node restarts once, when all other
/// nodes answer. The original workloads are scaled to zero. Use --back to
/// start them again.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Preview the takeover
  kubectl chain take-over demo --dry-run

  # Take over one node, then all other nodes
  kubectl chain take-over demo node1
  kubectl chain take-over demo

  # Return to the original workloads
  kubectl chain take-over demo --back")]
pub struct TakeOver {
    /// Nodes to take over, optionally after the chain name (default: all nodes)
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Stop the chain's pods and start the original workloads
    #[arg(long)]
    pub back: bool,
    /// Preview the changes without applying them
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true, hide_possible_values = true)]
    pub dry_run: DryRun,
    /// How long to wait for each node to stop, start and catch up
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Move a node even if other nodes are down
    #[arg(long)]
    pub allow_quorum_loss: bool,
}

impl TakeOver {
    /// Moves the nodes.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let connection = Connection::open(&context.engine.connect).await?;
        let name = self.chain.as_deref();
        let stored = context
            .read_chain_for(&connection, name, &self.nodes)
            .await?;
        let start = suggest!("start", stored.head.chain, "--all");
        let request = Request {
            nodes: self.nodes,
            back: self.back,
            dry_run: self.dry_run != DryRun::None,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
        };
        let outcome = take_over::run(&context.engine, &stored, &request, &context.progress).await?;
        if let Outcome::Complete {
            has_stopped_workloads,
        } = outcome
        {
            if has_stopped_workloads {
                context.printer.note(format!(
                    "the chain's other workloads are still stopped; to start them, run: {start}"
                ));
            }
            let retirement = take_over::helm_retirement(&stored).await?;
            if retirement.is_empty() {
                context.printer.note(
                    "the original workloads are scaled to zero; you can delete them, but keep their PVCs and Services",
                );
            } else {
                context.printer.warning(
                    "do not run `helm upgrade` or `helm uninstall` for the original releases: one starts their pods again, and \
                     the other deletes Services and volumes that the chain uses",
                );
                let commands = indented(&retirement);
                context.printer.note(diagnostic!(
                    "once you no longer need --back, retire the releases:{commands}"
                ));
            }
        }
        Ok(true)
    }
}
