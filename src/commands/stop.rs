//! `kubectl chain stop` and `start`: takes pods down and brings them back; everything else of the chain stays.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::bail;
use clap::Args;

use super::Context;
use super::shared::chain_context::ChainContext;
use super::shared::change::{Change, DryRun, run_stored};
use super::shared::other_copies::CopySearch;
use super::shared::volume_copy::remove_left_pods;
use super::shared::{key_check, node_arguments};
use super::status::Status;
use super::wait::{self, Condition};
use chain_cluster::Connection;
use chain_cluster::vaults::KnownSecrets;
use chain_model::spec::Stopped;
use chain_model::state::store::update_head;
use chain_model::state::{Head, StoreError};
use chain_process::suggestion::suggest;
use chain_render::stopped::{find, stopped};
use chain_runtime::contract::Subject;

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
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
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
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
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
        let change = Change {
            stops: true,
            dry_run: self.dry_run,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            ..Change::plain()
        };
        Box::pin(self.who.set_stopped(&stored, change, context)).await?;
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
        let change = Change {
            timeout: self.timeout,
            ..Change::plain()
        };
        let remaining = Box::pin(self.who.set_stopped(&stored, change, context)).await?;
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
    let chain = Status {
        chain: Some(stored.head.chain.clone()),
        ..Status::default()
    };
    let home = stored.clusters.of("")?;
    Box::pin(wait::until(condition, &chain, timeout, home, context)).await?;
    Ok(())
}

impl Selection {
    async fn read_chain(&self, context: &mut Context) -> anyhow::Result<ChainContext> {
        for path in &self.plugins {
            context.engine.catalog.add_file(path)?;
        }
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = self.chain.as_deref();
        ChainContext::read_for_arguments(context, &connection, chain, &self.nodes).await
    }

    /// Changes the list of stopped nodes in the chain's spec, and applies that. `change.stops` tells `stop` from `start`.
    /// Returns the new list.
    async fn set_stopped(
        &self,
        stored: &ChainContext,
        mut change: Change,
        context: &Context,
    ) -> anyhow::Result<Stopped> {
        let (stop, writes) = (change.stops, change.dry_run == DryRun::None);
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
                key_check::check(&secrets, &stored.head, stop, &context.printer)?;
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
        if !stop {
            remove_left_pods(stored, &stored.head.stopped_for_backup()).await?;
        }
        let mut file = stored.file().await?;
        file.spec.stopped = Some(wanted.clone());
        change.command = format!("{} {names}", if stop { "stop" } else { "start" });
        Box::pin(run_stored(context, file, &change)).await?;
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

/// A backup that was killed has left nodes stopped, and the next one starts them. Not those of which the user says himself what
/// becomes of them; none is the whole chain.
async fn forget_backup(nodes: Option<&[String]>, stored: &ChainContext) -> anyhow::Result<()> {
    let left = stored.head.stopped_for_backup();
    if left.is_empty() {
        return Ok(());
    }
    let named = match nodes {
        None => Stopped::All(true),
        Some(nodes) => Stopped::Some(nodes.iter().cloned().collect()),
    };
    let named = stopped(&named, &stored.topology.subjects)?;
    let forgetting = update_head(&stored.store, |head: &mut Head| {
        for id in left.iter().filter(|id| named.contains(*id)) {
            head.mark_for_backup(id, false);
        }
        Ok::<(), StoreError>(())
    });
    forgetting.await?;
    Ok(())
}

/// The list of stopped nodes for the spec, after these nodes are stopped or started.
pub(super) fn changed(
    nodes: &[String],
    stop: bool,
    current: &Stopped,
    subjects: &[Subject],
) -> anyhow::Result<Stopped> {
    let mut ids = BTreeSet::new();
    for name in nodes {
        ids.insert(find(name, subjects)?.to_owned());
    }
    let whole = stopped(&Stopped::Some(ids.clone()), subjects)?;
    let has_pods = subjects
        .iter()
        .any(|it| whole.contains(&it.id) && it.workload.is_some());
    if !has_pods {
        bail!("{} has no pods", nodes.join(", "));
    }
    let mut now: BTreeSet<String> = match current {
        current if is_whole(current, subjects) => {
            if stop {
                return Ok(current.clone());
            }
            // The whole chain is stopped, and some nodes are started: the others stay stopped.
            let own = subjects.iter().filter(|it| !it.foreign);
            let pods = own.filter(|it| it.workload.is_some());
            pods.map(|it| it.id.clone()).collect()
        }
        Stopped::All(_) => BTreeSet::new(),
        Stopped::Some(names) => {
            let ids = names.iter().map(|name| find(name, subjects));
            ids.map(|id| id.map(ToOwned::to_owned))
                .collect::<Result<_, _>>()?
        }
    };
    if stop {
        let before = stopped(&Stopped::Some(now.clone()), subjects)?;
        now.extend(ids.into_iter().filter(|id| !before.contains(id)));
    } else {
        now.retain(|id| !whole.contains(id));
        let left = stopped(&Stopped::Some(now.clone()), subjects)?;
        if let Some(still) = ids.iter().find(|id| left.contains(*id)) {
            let stopped: Vec<&str> = now.iter().map(String::as_str).collect();
            bail!(
                "{still} cannot start alone because it belongs to a stopped group (stopped: {})\nhint: start the group instead",
                stopped.join(", ")
            );
        }
    }
    Ok(if now.is_empty() {
        Stopped::All(false)
    } else {
        Stopped::Some(now)
    })
}

/// Whether the whole chain is stopped. A spec may say that with the chain's own name, too.
fn is_whole(current: &Stopped, subjects: &[Subject]) -> bool {
    match current {
        Stopped::All(all) => *all,
        Stopped::Some(names) => names.iter().any(|name| is_chain(name, subjects)),
    }
}

/// Whether this is the name of the chain itself.
fn is_chain(name: &str, subjects: &[Subject]) -> bool {
    let mut chains = subjects.iter().filter(|it| it.kind == "chain");
    chains.any(|chain| find(name, subjects) == Ok(&chain.id))
}
