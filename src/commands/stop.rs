//! `kubectl chain stop` and `start`: takes pods down and brings them back; everything else of the chain stays.

use std::collections::BTreeSet;

use anyhow::bail;
use clap::Args;
use serde_json::json;

use super::Context;
use super::shared::chain_context::ChainContext;
use super::shared::other_copies::CopySearch;
use super::shared::volume_copy::remove_left_pods;
use super::shared::{change, key_check, node_arguments};
use crate::cluster::Connection;
use crate::cluster::vaults::KnownSecrets;
use crate::pipeline::cluster_executor::Amendment;
use crate::pipeline::stopped::{find, stopped};
use crate::plugin::contract::Subject;
use crate::spec::Stopped;
use crate::state::store::update_head;
use crate::state::{Head, StoreError};

/// Stop nodes, or a whole chain, and keep everything of theirs
///
/// Their pods go; volumes, keys, Services and files stay, and kubectl chain
/// apply does not bring the pods back: kubectl chain start does.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # One node
  kubectl chain stop node0

  # Two nodes, when the namespace has several chains
  kubectl chain stop test-chain node0 node1

  # All pods of a chain
  kubectl chain stop test-chain --all")]
pub struct Stop {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub who: Selection,
    /// Stop them even if the chain then has too few voters to go on
    #[arg(long)]
    pub allow_quorum_loss: bool,
}

/// Start nodes, or a whole chain, that were stopped
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # One node
  kubectl chain start node0

  # Everything that was stopped
  kubectl chain start test-chain --all")]
pub struct Start {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub who: Selection,
    /// Confirm that the copy which was restored from this chain will never run again
    #[arg(long)]
    pub other_copy_is_gone: bool,
}

/// Which nodes to stop or start.
#[derive(Debug, Clone, Args)]
pub struct Selection {
    /// Nodes by name, or others by kind/name, each with what is below it; the
    /// name of their chain may stand before them
    #[arg(value_name = "NODE", required_unless_present = "all")]
    pub nodes: Vec<String>,
    /// The whole chain
    #[arg(long)]
    pub all: bool,
    /// The chain, when the namespace has several
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// A plugin that is not built in
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<std::path::PathBuf>,
}

impl Stop {
    /// Stops them.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let stored = self.who.read_chain(context).await?;
        let stopping = self
            .who
            .set_stopped(&stored, true, self.allow_quorum_loss, context);
        Box::pin(stopping).await
    }
}

impl Start {
    /// Starts them.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let stored = self.who.read_chain(context).await?;
        if self.other_copy_is_gone {
            let search = CopySearch {
                flags: &context.connect,
                here: stored.clusters.of("")?,
                chain: &stored.head.chain,
                uid: &stored.head.uid,
            };
            Box::pin(search.forget_missing(&stored.head, &stored.store)).await?;
        }
        Box::pin(self.who.set_stopped(&stored, false, false, context)).await
    }
}

impl Selection {
    async fn read_chain(&self, context: &mut Context) -> anyhow::Result<ChainContext> {
        for path in &self.plugins {
            context.catalog.add_file(path)?;
        }
        let connection = Connection::open(&context.connect).await?;
        let chain = self.chain.as_deref();
        ChainContext::read_for_arguments(context, &connection, chain, &self.nodes).await
    }

    /// Changes the list of stopped nodes in the chain's spec, and applies that.
    async fn set_stopped(
        &self,
        stored: &ChainContext,
        stop: bool,
        allow_quorum_loss: bool,
        context: &Context,
    ) -> anyhow::Result<bool> {
        let current = stored.resolved.spec.stopped.clone().unwrap_or_default();
        let chain = &stored.head.chain;
        let nodes = self.selected_nodes(stop, &current, stored)?;
        if let (Some(place), true) = (&stored.from, nodes.is_none() && stop) {
            // In a namespace with a part of the chain, `--all` may be meant for that part only.
            let home = &stored.resolved.namespace;
            bail!(
                "--all would stop all of chain `{chain}`, not only what is in namespace `{place}`\nhint: if that is meant: kubectl chain stop --all --chain {chain} -n {home}"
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
            forget_backup(nodes, stored).await?;
            let word = if stop { "stopped" } else { "started" };
            context
                .printer
                .line(&format!("{names} unchanged ({word} before)"))?;
            return Ok(true);
        }
        if !stop {
            remove_left_pods(stored, &stored.head.stopped_for_backup()).await?;
        }
        let patch = json!({"stopped": wanted});
        let amendment = if stop {
            Amendment::Stop(patch)
        } else {
            Amendment::Spec(patch)
        };
        let command = format!("{} {names}", if stop { "stop" } else { "start" });
        change::amend(context, stored, &amendment, &command, allow_quorum_loss).await?;
        forget_backup(nodes, stored).await?;
        if !stop {
            context.printer.note(&format!(
                "see how it comes up: kubectl chain status {chain}"
            ));
        }
        Ok(true)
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
                "--all is the whole chain `{chain}`, and {} is a part of it\nhint: leave out one of them",
                nodes.join(", ")
            );
        }
        if !whole {
            return Ok(Some(nodes));
        }
        if stop && !self.all && !is_whole(current, subjects) {
            let own = subjects.iter().filter(|it| !it.foreign);
            let pods = own.filter(|it| it.workload.is_some()).count();
            let home = stored.from.as_ref().map(|_| &stored.resolved.namespace);
            let home = home.map(|home| format!(" -n {home}")).unwrap_or_default();
            bail!(
                "`{chain}` is the whole chain: all its {pods} pods would stop\nhint: if that is meant: kubectl chain stop {chain} --all{home}"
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
                "{still} cannot start alone, since what it belongs to is stopped: {}\nhint: start that instead",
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
