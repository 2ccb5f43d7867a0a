//! `kubectl chain stop` and `start`: stop and start pods, and leave the rest of the chain unchanged.

use std::time::Duration;

use chain_commands::stop;
use clap::Args;

use super::Context;
use crate::cli::change::DryRun;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::events::change::{Style, print_preview};
use chain_cluster::Connection;
use chain_commands::stop::{Outcome, Request};
use chain_diagnostic::suggest;
use chain_engine::change::Comparison;
use chain_engine::stored::ChainContext;

/// Stop nodes or a whole chain, and keep their data
///
/// Deletes the pods, and keeps volumes, keys, Services and configuration. The
/// nodes stay stopped, even after an `apply`, until you run the `start` command.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Stop one node
  kubectl chain stop node0

  # Stop two nodes of a specific chain
  kubectl chain stop test-chain node0 node1

  # Stop a whole chain
  kubectl chain stop test-chain --all")]
pub struct Stop {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub who: Selection,
    /// Only show what would change
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "server", require_equals = true)]
    pub dry_run: DryRun,
    /// Wait until the pods have terminated
    #[arg(long)]
    pub wait: bool,
    /// Timeout for each wait, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Stop nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
}

/// Start stopped nodes or a stopped chain
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Start one node
  kubectl chain start node0

  # Start all stopped nodes
  kubectl chain start test-chain --all")]
pub struct Start {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub who: Selection,
    /// Wait until the nodes are ready and, if no node stays stopped, until the
    /// network can commit transactions
    #[arg(long)]
    pub wait: bool,
    /// Timeout for each wait, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Confirm that the copy which was restored from this chain will never run again
    #[arg(long)]
    pub other_copy_is_gone: bool,
}

/// Which nodes to stop or start.
#[derive(Debug, Clone, Args)]
pub struct Selection {
    /// Nodes, or KIND/NAME for a group of nodes, optionally after the chain's name
    #[arg(value_name = "NODE", required_unless_present = "all")]
    pub nodes: Vec<String>,
    /// Select the whole chain
    #[arg(long)]
    pub all: bool,
    /// The chain, if the namespace has several
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Stop {
    /// Stops the selected nodes.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let stored = self.who.read_chain(context).await?;
        let request = Request {
            nodes: self.who.nodes,
            all: self.who.all,
            dry_run: match self.dry_run {
                DryRun::None => None,
                DryRun::Client => Some(Comparison::Client),
                DryRun::Server => Some(Comparison::Server),
            },
            wait: self.wait,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            other_copy_is_gone: false,
        };
        let printer = &context.printer;
        match Box::pin(stop::stop(
            &context.engine,
            &stored,
            &request,
            &context.progress,
        ))
        .await?
        {
            Outcome::Unchanged(names) => {
                printer.line(format!("{names} unchanged (already stopped)"))?;
            }
            Outcome::Previewed(preview) => print_preview(&preview, Style::default(), printer)?,
            Outcome::Changed => {}
        }
        Ok(true)
    }
}

impl Start {
    /// Starts the selected nodes.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let stored = self.who.read_chain(context).await?;
        let request = Request {
            nodes: self.who.nodes,
            all: self.who.all,
            dry_run: None,
            wait: self.wait,
            timeout: self.timeout,
            allow_quorum_loss: false,
            other_copy_is_gone: self.other_copy_is_gone,
        };
        let outcome = Box::pin(stop::start(
            &context.engine,
            &stored,
            &request,
            &context.progress,
        ))
        .await?;
        if let Outcome::Unchanged(names) = outcome {
            context
                .printer
                .line(format!("{names} unchanged (already started)"))?;
        } else if !self.wait {
            let status = suggest!("status", stored.head.chain);
            let status = status.in_namespace(&stored.resolved.namespace);
            context
                .printer
                .note(format!("to check progress, run: {status}"));
        }
        Ok(true)
    }
}

impl Selection {
    async fn read_chain(&self, context: &mut Context) -> anyhow::Result<ChainContext> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        context.engine.abridges_files = true;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = self.chain.as_deref();
        context
            .read_chain_for(&connection, chain, &self.nodes)
            .await
    }
}
