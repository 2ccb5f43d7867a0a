//! `kubectl chain stop` and `start`: takes pods down and brings them back; everything else of the chain stays.

use std::time::Duration;

use anyhow::bail;
use clap::Args;

use super::Context;
use super::change::run_stored;
use super::status;
use super::wait::{self, Condition};
use crate::cli::change::{DryRun, Settings};
use chain_cluster::Connection;
use chain_cluster::vaults::KnownSecrets;
use chain_engine::change::Options;
use chain_engine::node_arguments;
use chain_engine::stop::{changed, forget_backup, is_chain, is_whole, stopped_file};
use chain_engine::stored::other_copies::CopySearch;
use chain_engine::stored::{ChainContext, key_check};
use chain_model::spec::Stopped;
use chain_process::suggestion::suggest;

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
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<std::path::PathBuf>,
}

impl Stop {
    /// Stops them.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let stored = self.who.read_chain(context).await?;
        let options = Options {
            only_stops: true,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            ..Options::default()
        };
        Box::pin(
            self.who
                .set_stopped(&stored, Settings::new(options, self.dry_run), context),
        )
        .await?;
        if self.wait && self.dry_run == DryRun::None {
            wait_for(&Condition::Terminated, &stored, self.timeout, context).await?;
        }
        Ok(true)
    }
}

impl Start {
    /// Starts them.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let stored = self.who.read_chain(context).await?;
        if self.other_copy_is_gone {
            let search = CopySearch {
                flags: &context.engine.connect,
                here: stored.clusters.of("")?,
                chain: &stored.head.chain,
                uid: &stored.head.uid,
            };
            Box::pin(search.forget_missing(&stored.head, &stored.store)).await?;
        }
        let options = Options {
            timeout: self.timeout,
            ..Options::default()
        };
        let remaining = Box::pin(self.who.set_stopped(
            &stored,
            Settings::new(options, DryRun::None),
            context,
        ))
        .await?;
        if self.wait {
            // With stopped nodes, the network may lack quorum on purpose.
            let condition = match remaining {
                Stopped::All(false) => Condition::Ready,
                _ => Condition::NodesReady,
            };
            wait_for(&condition, &stored, self.timeout, context).await?;
        } else if remaining != stored.resolved.spec.stopped.clone().unwrap_or_default() {
            let status = suggest!("status", stored.head.chain);
            let status = status.in_namespace(&stored.resolved.namespace);
            context
                .printer
                .note(&format!("to check progress, run: {status}"));
        }
        Ok(true)
    }
}

async fn wait_for(
    condition: &Condition,
    stored: &ChainContext,
    timeout: Duration,
    context: &Context,
) -> anyhow::Result<()> {
    let chain = status::Selection::named(Some(&stored.head.chain));
    let home = stored.clusters.of("")?;
    Box::pin(wait::until(condition, &chain, timeout, home, context)).await?;
    Ok(())
}

impl Selection {
    async fn read_chain(&self, context: &mut Context) -> anyhow::Result<ChainContext> {
        context.engine.catalog.add_files(&self.plugins)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = self.chain.as_deref();
        context
            .read_chain_for(&connection, chain, &self.nodes)
            .await
    }

    /// Changes the list of stopped nodes in the chain's spec, and applies that. `only_stops` tells `stop` from `start`.
    /// Returns the new list.
    async fn set_stopped(
        &self,
        stored: &ChainContext,
        mut settings: Settings,
        context: &Context,
    ) -> anyhow::Result<Stopped> {
        let (stop, writes) = (
            settings.options.only_stops,
            settings.dry_run == DryRun::None,
        );
        let current = stored.resolved.spec.stopped.clone().unwrap_or_default();
        let chain = &stored.head.chain;
        let nodes = self.selected_nodes(stop, &current, stored)?;
        if let (Some(place), true) = (&stored.from, nodes.is_none() && stop) {
            // In a namespace with a part of the chain, `--all` may be meant for that part only.
            let home = &stored.resolved.namespace;
            bail!(
                "--all would stop all of chain `{chain}`, including nodes outside namespace `{place}`\nhint: to stop the whole chain, run: {}",
                suggest!("stop", "--all", "--chain", chain).in_namespace(home)
            );
        }
        let wanted = match nodes {
            None => Stopped::All(stop),
            Some(nodes) => changed(nodes, stop, &current, &stored.topology.subjects)?,
        };
        let names = nodes.map_or_else(|| format!("chain/{chain}"), |nodes| nodes.join(", "));
        if wanted == current {
            if !stop {
                let secrets = KnownSecrets::list(&stored.clusters, &stored.head).await?;
                key_check::check(&secrets, &stored.head, stop, &context.progress)?;
            }
            if writes {
                forget_backup(nodes, stored).await?;
            }
            let word = if stop { "stopped" } else { "started" };
            context
                .printer
                .line(&format!("{names} unchanged (already {word})"))?;
            return Ok(wanted);
        }
        let file = stopped_file(stored, wanted.clone(), stop).await?;
        settings.options.command = Some(format!("{} {names}", if stop { "stop" } else { "start" }));
        run_stored(file, &settings, context).await?;
        if writes {
            forget_backup(nodes, stored).await?;
        }
        Ok(wanted)
    }

    /// The nodes that were named; none for the whole chain, which is stopped only with `--all`: its name alone may be a
    /// mistake.
    fn selected_nodes<'s>(
        &'s self,
        stop: bool,
        current: &Stopped,
        stored: &ChainContext,
    ) -> anyhow::Result<Option<&'s [String]>> {
        let subjects = &stored.topology.subjects;
        let nodes = node_arguments::without_chain(&self.nodes, &stored.head);
        let whole = nodes.is_empty() || nodes.iter().any(|name| is_chain(name, subjects));
        let chain = &stored.head.chain;
        if self.all && !whole {
            bail!(
                "--all selects the whole chain `{chain}` and cannot be combined with {}\nhint: pass either --all or node names",
                nodes.join(", ")
            );
        }
        if !whole {
            return Ok(Some(nodes));
        }
        if stop && !self.all && !is_whole(current, subjects) {
            let own = subjects.iter().filter(|it| !it.foreign);
            let pods = own.filter(|it| it.workload.is_some()).count();
            bail!(
                "`{chain}` is the whole chain: all its {pods} pods would stop\nhint: to stop the whole chain, run: {}",
                suggest!("stop", chain, "--all").in_namespace(&stored.resolved.namespace)
            );
        }
        Ok(None)
    }
}
