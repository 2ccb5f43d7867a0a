//! `kubectl chain restart`: replaces the pods of nodes, as many at a time as the chain tolerates.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::bail;
use chain_commands::rebalance;
use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use chain_cluster::Connection;
use chain_commands::node_arguments;
use chain_diagnostic::{Diagnose, diagnostic, suggest, text};
use chain_engine::change::{Options, Request};
use chain_engine::transaction::exclusive;
use chain_model::spec::Stopped;
use chain_render::stopped::{find, stopped};

/// Perform a rolling restart of nodes
///
/// The stack limits how many nodes the command restarts at the same time. Each
/// node must be ready and pass its health check before the restart continues.
/// The command refuses a restart that would break quorum. The configuration
/// does not change, and stopped nodes stay stopped.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Restart one node
  kubectl chain restart node0

  # Restart all pods of a chain
  kubectl chain restart test-chain --all

  # Spread the pods again after a drain
  kubectl chain restart test-chain --rebalance")]
pub struct Restart {
    /// Node names, or KIND/NAME for a group of nodes such as an organization,
    /// optionally after the chain name
    #[arg(value_name = "NODE", required_unless_present_any = ["all", "rebalance"])]
    pub nodes: Vec<String>,
    /// Restart all pods of the chain
    #[arg(long)]
    pub all: bool,
    /// Restart only the pods that can move to a less crowded zone or Kubernetes
    /// node, one at a time
    #[arg(long, conflicts_with = "all")]
    pub rebalance: bool,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// How long to wait for each node, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Restart the nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Restart {
    /// Restarts the selected nodes.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        exclusive(self.restart(context)).await
    }

    async fn restart(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = self.chain.as_deref();
        let stored = context
            .read_chain_for(&connection, chain, &self.nodes)
            .await?;
        let stored = context
            .engine
            .own(&stored, "restart", &context.progress)
            .await?;
        let subjects = &stored.topology.subjects;
        let nodes = node_arguments::without_chain(&self.nodes, &stored.head);
        let options = Options {
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            ..Options::default()
        };
        if self.rebalance {
            if !nodes.is_empty() {
                bail!(
                    "--rebalance selects the nodes itself and cannot be combined with {}",
                    nodes.join(", ")
                );
            }
            let (restarted, warnings) = Box::pin(rebalance::run(
                &context.engine,
                &stored,
                &options,
                &context.progress,
            ))
            .await?;
            if restarted.is_empty() {
                context.printer.note("no pod can move to a better place");
            }
            for warning in warnings {
                context.printer.warning(warning.diagnose());
            }
            return Ok(true);
        }
        let wanted = match (self.all, nodes) {
            (true, []) => Stopped::All(true),
            (true, _) => bail!(
                diagnostic!(
                    "--all selects all of chain `{}` and cannot be combined with {}",
                    stored.head.chain,
                    nodes.join(", ")
                )
                .hint("pass either --all or node names")
            ),
            (false, []) => bail!(
                diagnostic!("`{}` is a chain, not a node", stored.head.chain).hint(text!(
                    "to restart all of its nodes, run: {}",
                    suggest!("restart", stored.head.chain, "--all")
                ))
            ),
            (false, nodes) => {
                let ids = nodes.iter().map(|name| find(name, subjects));
                let ids: BTreeSet<String> = ids
                    .map(|id| id.map(ToOwned::to_owned))
                    .collect::<Result<_, _>>()?;
                Stopped::Some(ids)
            }
        };
        // Also restart everything that belongs to a selected subject, such as the nodes of an organization. `stop` selects nodes in the
        // same way.
        let subjects = stopped(&wanted, subjects)?;
        let request = Request::new(stored.file().await?, options);
        context
            .engine
            .restart(request, &subjects, &context.progress)
            .await?;
        Ok(true)
    }
}
