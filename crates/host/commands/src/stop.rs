//! Stops and starts nodes. This changes only the list of stopped nodes in the spec. It does not change the configuration of any pod.

use std::time::Duration;

use anyhow::Result;
use chain_model::spec::Stopped;
use chain_model::state::journal::Restore;
use chain_render::stopped::stopped;

use crate::node_arguments;
use chain_cluster::vaults::KnownSecrets;
use chain_engine::change;
use chain_engine::change::{Comparison, Options, Preview};
use chain_engine::event::change::ChangeEvent;
use chain_engine::status::Selection;
use chain_engine::stop_list::is_chain;
use chain_engine::stop_list::{SelectionError, changed, is_whole};
use chain_engine::stored::ChainContext;
use chain_engine::stored::key_check;
use chain_engine::stored::other_copies::CopySearch;
use chain_engine::transaction::{exclusive, report_cleanup};
use chain_engine::wait;
use chain_engine::wait::Condition;
use chain_engine::{Engine, Progress};

/// What to stop or start.
#[derive(Debug, Clone)]
pub struct Request {
    /// The names or IDs of the nodes or groups to stop or start. The first entry may be the chain's name.
    pub nodes: Vec<String>,
    /// Selects the whole chain.
    pub all: bool,
    /// Only previews the change.
    pub dry_run: Option<Comparison>,
    /// Waits until the pods have terminated, or are ready.
    pub wait: bool,
    /// The timeout of each wait.
    pub timeout: Duration,
    /// Stops nodes even if the chain loses quorum.
    pub allow_quorum_loss: bool,
    /// Confirms that a restored copy of the chain will never run again.
    pub other_copy_is_gone: bool,
}

/// The result of stopping or starting nodes.
#[derive(Debug)]
pub enum Outcome {
    /// The selected nodes were already stopped or started, as requested. The string names these nodes, or the whole chain.
    Unchanged(String),
    /// The nodes were stopped or started.
    Changed,
    /// The result of a dry run.
    Previewed(Preview),
}

/// Stops nodes, and keeps their data.
pub async fn stop(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    progress: &Progress,
) -> Result<Outcome> {
    switch(engine, chain, request, true, progress).await
}

/// Starts stopped or paused nodes.
pub async fn start(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    progress: &Progress,
) -> Result<Outcome> {
    switch(engine, chain, request, false, progress).await
}

async fn switch(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    stop: bool,
    progress: &Progress,
) -> Result<Outcome> {
    let (outcome, remaining) =
        exclusive(switch_exclusively(engine, chain, request, stop, progress)).await?;
    if request.wait && request.dry_run.is_none() {
        let condition = match remaining {
            _ if stop => Condition::Terminated,
            Stopped::All(false) => Condition::Ready,
            // Some nodes remain stopped, so wait only until the running nodes are ready. Do not wait for a healthy network, because too
            // few nodes may be running to form a quorum.
            _ => Condition::NodesReady,
        };
        let request = wait::Request {
            selection: Selection::named(Some(&chain.head.chain)),
            condition,
            timeout: request.timeout,
        };
        let home = chain.clusters.of("")?;
        let wait = || Box::pin(engine.wait(home, &request, progress));
        if let Err(error) = wait().await {
            let started = chain.reload(engine).await?;
            if stop || !engine.follow_catch_up(&started, |_| true, progress).await? {
                return Err(error);
            }
            wait().await?;
        }
    }
    Ok(outcome)
}

async fn switch_exclusively(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    stop: bool,
    progress: &Progress,
) -> Result<(Outcome, Stopped)> {
    let names = request.names(stop, chain)?;
    let label = names.map_or_else(
        || format!("chain/{}", chain.head.chain),
        |names| names.join(", "),
    );
    let command = format!("{} {label}", if stop { "stop" } else { "start" });
    let selection = names.map_or(Stopped::All(true), |names| {
        Stopped::Some(names.iter().cloned().collect())
    });
    let owned;
    let chain = if request.dry_run.is_some() {
        chain
    } else {
        let locked = engine.own_as_it_is(chain, &command, progress).await?;
        let selected = stopped(&selection, &locked.topology.subjects)?;
        report_cleanup(
            Box::pin(engine.clean_up(&locked, &selected, progress)).await,
            progress,
        );
        if request.other_copy_is_gone {
            let head = &locked.head;
            let search = CopySearch::new(&engine.connect, locked.clusters.of("")?, head);
            Box::pin(search.forget_missing(head, &locked.store)).await?;
        }
        owned = engine.own_as_it_is(&locked, &command, progress).await?;
        &owned
    };
    let (subjects, journal) = (&chain.topology.subjects, chain.head.journal());
    let current = chain.resolved.spec.stopped.clone().unwrap_or_default();
    let wanted = names.map_or(Ok(Stopped::All(stop)), |names| {
        changed(names, stop, &current, subjects)
    })?;
    let mut nodes = stopped(&selection, subjects)?;
    if !stop {
        chain_engine::cleanup::conflicts::check_start(chain, &nodes)?;
    }
    if names.is_none() && !stop {
        // When the whole chain is started, skip the nodes with an unfinished repair or key rotation. To start such a node, the user
        // must name it.
        nodes.retain(|id| {
            !journal.repairing.contains_key(id)
                && !journal.rotating.contains(id)
                && !journal.awaiting_rollout.contains(id)
        });
    }
    // Check that no earlier change is unfinished. Otherwise, the spec may already list the right stopped nodes although the workloads
    // have not been scaled yet.
    let is_settled =
        chain.head.applied == chain.head.revision && !journal.nodes().any(|id| nodes.contains(id));
    if wanted == current && is_settled {
        if !stop {
            let secrets = KnownSecrets::list(&chain.clusters, &chain.head).await?;
            key_check::check(&secrets, &chain.head, stop, progress)?;
            // Mark an interrupted restore as finished. The restore was killed after it had started all nodes, so no work remains.
            if names.is_none()
                && request.dry_run.is_none()
                && matches!(journal.restore, Some(Restore::Starting(_)))
            {
                chain_engine::journal::edit_journal(&chain.store, |journal| journal.restore = None)
                    .await?;
            }
        }
        return Ok((Outcome::Unchanged(label), wanted));
    }
    let options = Options {
        only_stops: stop,
        timeout: request.timeout,
        allow_quorum_loss: request.allow_quorum_loss,
        command: Some(command),
        ..Options::default()
    };
    if let Some(comparison) = request.dry_run {
        let plan =
            Box::pin(engine.plan_replicas(chain, &nodes, Some(wanted.clone()), options, progress))
                .await?;
        return Ok((
            Outcome::Previewed(change::preview(&plan, comparison).await?),
            wanted,
        ));
    }
    let plan =
        Box::pin(engine.set_stopped(chain, &nodes, wanted.clone(), options, progress)).await?;
    if !stop && chain.head.applied == chain.head.revision {
        for loss in
            Box::pin(engine.replace_lost_volumes(chain, &nodes, request.timeout, progress)).await?
        {
            progress.emit(ChangeEvent::LostVolume(&loss));
        }
    }
    change::finish_hooks(&plan, progress).await?;
    Ok((Outcome::Changed, wanted))
}

impl Request {
    /// Returns the nodes that the user has named, or `None` for the whole chain. To stop the whole chain, the user must pass `--all`,
    /// because passing only the chain's name may be a mistake.
    fn names(
        &self,
        stop: bool,
        stored: &ChainContext,
    ) -> Result<Option<&[String]>, SelectionError> {
        let subjects = &stored.topology.subjects;
        let (chain, home) = (stored.head.chain.clone(), stored.resolved.namespace.clone());
        let nodes = node_arguments::without_chain(&self.nodes, &stored.head);
        if !nodes.is_empty() && !nodes.iter().any(|name| is_chain(name, subjects)) {
            if self.all {
                return Err(SelectionError::AllWithNodes {
                    chain,
                    nodes: nodes.to_vec(),
                });
            }
            return Ok(Some(nodes));
        }
        let is_stopped = stored
            .resolved
            .spec
            .stopped
            .as_ref()
            .is_some_and(|current| is_whole(current, subjects));
        if stop && !self.all && !is_stopped {
            return Err(SelectionError::WholeChain {
                chain,
                pods: stored.nodes().count(),
                home,
            });
        }
        // Refuse to stop the whole chain from one of its secondary namespaces. The user may expect `--all` to stop only the nodes in that
        // namespace.
        match stored.from.clone().filter(|_| stop) {
            Some(place) => Err(SelectionError::OutsideNamespace { chain, place, home }),
            None => Ok(None),
        }
    }
}
