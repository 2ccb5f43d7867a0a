//! Pauses nodes one at a time while their data is copied. The chain keeps its quorum, and a node stops only when the previous
//! node is back. Only a consistent backup pauses all nodes together.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use super::checkpoint_copy::{Attempt, NO_RULES, report_stop};
use super::copying::Copier;
use super::nodes::{Method, Node};
use super::{Request, VolumeMethod};
use crate::backup::{BackupError, volumes};
use anyhow::Result;
use chain_cluster::ClusterError;
use chain_cluster::volume_pod;
use chain_diagnostic::{suggest, text};
use chain_engine::change;
use chain_engine::change::is_quorum_loss;
use chain_engine::change::{Options, Plan, with_descendants};
use chain_engine::event::operation::OperationEvent;
use chain_engine::event::status::StatusEvent;
use chain_engine::network_view::NetworkView;
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Interrupt, Progress, transaction};
use chain_model::state::StoreError;
use chain_model::state::lock::LockError;
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use chain_verdict::Change;
use tokio::time::Instant;

/// How many times the backup may start a paused node again and retry its copy later. The backup does this if a voter of another
/// party goes down during the pause.
const MAX_YIELDS: u32 = 2;

/// Pauses and resumes nodes of one chain.
pub(super) struct Pauses<'a> {
    pub engine: &'a Engine,
    pub chain: &'a ChainContext,
    pub request: &'a Request,
    pub progress: &'a Progress,
    /// How many running nodes have a complete copy in the archive.
    pub copied: Cell<usize>,
    /// The nodes whose checkpoints have failed during a copy.
    pub without_checkpoint: &'a RefCell<BTreeSet<String>>,
}

impl Pauses<'_> {
    /// Copies the groups of running nodes.
    pub(super) async fn copy(&self, groups: &[Vec<&Node>], copier: &mut Copier<'_>) -> Result<()> {
        if self.request.is_consistent() {
            return Box::pin(self.copy_all(&groups.concat(), copier)).await;
        }
        for group in groups {
            Box::pin(self.copy_group(group, copier)).await?;
        }
        Ok(())
    }

    /// Copies a group of nodes, one at a time. Nodes that can be copied without stopping are copied first.
    async fn copy_group(&self, group: &[&Node], copier: &mut Copier<'_>) -> Result<()> {
        let mut stopping = Vec::new();
        for &node in group {
            if let Method::Snapshot(classes) = &node.method {
                copier.prepare(node).await?;
                let taking = Box::pin(copier.take_snapshots(&node.own, classes));
                if Box::pin(copier.copy_snapshots(&node.own, taking)).await? {
                    self.copied.update(|count| count + 1);
                    continue;
                }
                Box::pin(self.check_quorum(std::slice::from_ref(&node), &copier.order.view))
                    .await?;
            }
            stopping.push(node);
        }
        Box::pin(self.copy_each(&stopping, copier)).await
    }

    /// Copies the nodes one at a time. For each node, tries three methods in order. The first method pauses the node to take volume
    /// snapshots. The second method restarts the node to create checkpoints. The third method pauses the node for the whole copy.
    async fn copy_each(&self, nodes: &[&Node], copier: &mut Copier<'_>) -> Result<()> {
        if nodes.is_empty() {
            return Ok(());
        }
        let plan = self.plan().await?;
        let mut waiting: BTreeSet<String> = nodes.iter().map(|node| node.own.id.clone()).collect();
        while let Some(first) = waiting.first() {
            let next = change::next_to_stop(&plan, &waiting, None, self.progress).await?;
            let Some(node) = nodes
                .iter()
                .find(|node| Some(&node.own.id) == next.as_ref())
            else {
                let (node, chain) = (first.clone(), self.chain.head.chain.clone());
                return Err(BackupError::NodeRemoved { node, chain }.into());
            };
            copier.prepare(node).await?;
            let mut is_copied = false;
            if let Method::PausedSnapshot(classes) = &node.method {
                let taking = async {
                    let work = Box::pin(copier.take_snapshots(&node.own, classes));
                    if self
                        .while_paused(&plan, &[&[*node]], copier.interrupt, work)
                        .await??
                    {
                        change::wait_until_working(&plan, self.progress).await?;
                    }
                    Result::<()>::Ok(())
                };
                is_copied = Box::pin(copier.copy_snapshots(&node.own, Box::pin(taking))).await?;
            }
            if is_copied {
                self.copied.update(|count| count + 1);
            } else if Box::pin(self.copy_restarted(&plan, node, copier)).await?
                || self.copy_paused(&plan, &[&[node]], copier).await?
            {
                change::wait_until_working(&plan, self.progress).await?;
            }
            waiting.remove(&node.own.id);
        }
        Ok(())
    }

    /// Restarts a node so that it creates checkpoints, and copies these checkpoints. Returns false if the node must be paused instead.
    async fn copy_restarted(&self, plan: &Plan, node: &Node, copier: &Copier<'_>) -> Result<bool> {
        // Do not use checkpoints if the method is `Stop`. Scheduled backups are an exception: for them, `Stop` only means "no snapshots".
        if self.request.volumes == VolumeMethod::Stop && !self.engine.is_scheduled {
            return Ok(false);
        }
        let restart = async {
            let request = change::Request::new(self.chain.latest_file().await?, self.options());
            let nodes = BTreeSet::from([node.own.id.clone()]);
            self.engine.restart(request, &nodes, self.progress).await
        };
        match copier
            .copy_checkpoints(&node.own, Box::pin(restart))
            .await?
        {
            Attempt::Copied(restarted) => {
                self.copied.update(|count| count + 1);
                restarted.map(|()| true)
            }
            Attempt::Unavailable(reason) => {
                let resolved = &self.chain.resolved;
                let apply = suggest!("apply", resolved.chain).in_namespace(&resolved.namespace);
                let is_outdated =
                    reason == NO_RULES && change::declares_checkpoints(plan, &node.own.workload);
                let hint = is_outdated
                    .then(|| format!("to add the rules for the next backup, run: {apply}"));
                report_stop(&node.own, &reason, hint, self.progress);
                Ok(false)
            }
        }
    }

    /// Pauses all nodes, and copies them together. The last node in `nodes` is stopped after the others, because a restore expects
    /// its copy to contain every block.
    async fn copy_all(&self, nodes: &[&Node], copier: &mut Copier<'_>) -> Result<()> {
        let Some((last, others)) = nodes.split_last() else {
            return Ok(());
        };
        let plan = self.plan().await?;
        copier.prepare(last).await?;
        if self.copy_paused(&plan, &[others, &[last]], copier).await? {
            change::wait_until_working(&plan, self.progress).await?;
        }
        Ok(())
    }

    /// Checks in advance that each of the `nodes` can be paused without losing quorum. This lets the backup fail before it has
    /// stopped any node.
    pub(super) async fn check_quorum(&self, nodes: &[&Node], view: &NetworkView) -> Result<()> {
        if self.request.allow_quorum_loss {
            return Ok(());
        }
        let (running, others) = (self.chain.running()?, view.other_voters());
        let is_addon = |node: &&Subject| chain_runtime::addon::addon_of(node).is_some();
        let addons = self
            .chain
            .nodes()
            .filter(is_addon)
            .map(|node| node.id.clone());
        let running = &running - &addons.collect();
        for node in nodes {
            let mut change = Change::stop([node.own.id.clone()].into());
            // Refuse to pause the only running node. The quorum check would accept that pause, because it looks like `stop --all`, which is
            // allowed to halt the chain.
            if change.stopping == running && others.is_empty() {
                let (chain, node) = (self.chain.head.chain.clone(), node.own.name.clone());
                return Err(BackupError::WouldHalt { chain, node }.into());
            }
            // For a scheduled backup, count the voters of other parties as running. A scheduled backup waits for these voters before
            // each pause.
            if self.engine.is_scheduled {
                change.returning.clone_from(&others);
            }
            if view.judge(&change).refusal().is_some() {
                let (ids, quiet) = (std::slice::from_ref(&node.own.id), Progress::default());
                let planning = self
                    .engine
                    .plan_pause(self.chain, ids, self.options(), &quiet);
                return Box::pin(planning).await.map(drop);
            }
        }
        Ok(())
    }

    async fn copy_paused(
        &self,
        plan: &Plan,
        batches: &[&[&Node]],
        copier: &Copier<'_>,
    ) -> Result<bool> {
        let work = async {
            for batch in batches {
                copier.copy_together(batch.iter().copied()).await?;
            }
            Result::<()>::Ok(())
        };
        let resumed = self
            .while_paused(plan, batches, copier.interrupt, Box::pin(work))
            .await?;
        self.copied.update(|count| count + batches.concat().len());
        resumed
    }

    /// Pauses the batches of nodes in order, runs `work`, and resumes the nodes.
    ///
    /// The outer result reports a failure to pause or a failure of `work`. The inner result reports a failure to resume. On success, the
    /// value is true if all nodes were ready before the pause.
    async fn while_paused(
        &self,
        plan: &Plan,
        batches: &[&[&Node]],
        interrupt: &Interrupt,
        work: impl Future<Output = Result<()>>,
    ) -> Result<Result<bool>> {
        let members = batches.concat();
        let copying = async {
            Box::pin(self.pause_or_yield(plan, batches, interrupt)).await?;
            work.await?;
            for node in &members {
                self.check_still_paused(node).await?;
            }
            Result::<()>::Ok(())
        };
        let result = Box::pin(copying).await;
        let resumed = self.resume(&members).await;
        if result.is_err()
            && resumed.as_ref().is_err_and(|error| {
                error.is::<ClusterError>() || error.is::<StoreError>() || error.is::<LockError>()
            })
        {
            let names: Vec<&str> = members.iter().map(|node| node.own.name.as_str()).collect();
            let resolved = &self.chain.resolved;
            let fix = suggest!("doctor", resolved.chain, "--fix").in_namespace(&resolved.namespace);
            self.progress.emit(OperationEvent::HealthWarning(
                Note::warning(
                    "backup",
                    format!("{} may still be stopped", names.join(", ")),
                )
                .hint(text!("when the cluster responds again, run: {fix}")),
            ));
        }
        result?;
        Ok(resumed)
    }

    /// Pauses the batches of nodes. If a voter of another party goes down at the same time, resumes the paused nodes and waits for that
    /// voter to return.
    async fn pause_or_yield(
        &self,
        plan: &Plan,
        batches: &[&[&Node]],
        interrupt: &Interrupt,
    ) -> Result<()> {
        if self.request.allow_quorum_loss || !change::is_shared(plan, self.progress).await? {
            return self.pause(batches, interrupt).await;
        }
        let (members, start) = (batches.concat(), Instant::now());
        let nodes: BTreeSet<String> = members.iter().map(|node| node.own.id.clone()).collect();
        // Decide whether to wait if the quorum does not allow the pause yet. A backup waits if it is scheduled, or if it has already
        // copied a node. Any other backup fails immediately.
        let waits = self.engine.is_scheduled || self.copied.get() > 0;
        let mut yields = 0;
        loop {
            let deadline = if waits || yields > 0 {
                start + self.request.timeout
            } else {
                start
            };
            let depends_on_parties = interrupt
                .during(change::wait_for_margin(
                    plan,
                    &nodes,
                    deadline,
                    self.progress,
                ))
                .await?;
            let paused = self.pause(batches, interrupt).await;
            if !depends_on_parties || paused.as_ref().is_err_and(|error| !is_quorum_loss(error)) {
                return paused;
            }
            match change::check_after_stop(plan, &nodes, self.progress).await {
                Ok(()) => return paused,
                Err(error) if is_quorum_loss(&error) && yields < MAX_YIELDS => {}
                Err(error) => return Err(error),
            }
            self.progress.emit(StatusEvent::Waiting(
                "a voter of another party went down too, so the copy is postponed",
            ));
            self.resume(&members).await?;
            yields += 1;
        }
    }

    async fn pause(&self, batches: &[&[&Node]], interrupt: &Interrupt) -> Result<()> {
        let (engine, chain) = (self.engine, self.chain);
        for batch in batches.iter().filter(|batch| !batch.is_empty()) {
            interrupt.check()?;
            let ids: Vec<String> = batch.iter().map(|node| node.own.id.clone()).collect();
            engine
                .pause(chain, &ids, None, self.options(), self.progress)
                .await?;
            for Node { own, .. } in *batch {
                interrupt
                    .during(volume_pod::wait_stopped(
                        &own.connection,
                        &own.workload,
                        self.request.timeout,
                    ))
                    .await?;
            }
        }
        Ok(())
    }

    /// Resumes the paused `members`, and returns whether all of them were ready before the pause.
    async fn resume(&self, members: &[&Node]) -> Result<bool> {
        let (engine, chain) = (self.engine, self.chain);
        let paused = transaction::current()?
            .read(&chain.store)
            .await?
            .head
            .journal()
            .paused;
        let mut nodes = BTreeSet::new();
        for node in members {
            nodes.extend(with_descendants(chain, &node.own.id)?);
        }
        nodes.retain(|id| paused.contains_key(id));
        // Resume the nodes that were really paused. `nodes` is empty if the quorum check refused the pause.
        if !nodes.is_empty() {
            Box::pin(engine.resume(chain, &nodes, self.request.timeout, self.progress)).await?;
        }
        Ok(members
            .iter()
            .all(|node| paused.get(&node.own.id) == Some(&true)))
    }

    /// Fails if the node was started during the copy. Another tool can do that, because other tools ignore the chain's lock.
    async fn check_still_paused(&self, node: &Node) -> Result<()> {
        for subject in self
            .chain
            .nodes()
            .filter(|subject| subject.id == node.own.id)
        {
            let (_, workload) = volumes::workload(self.chain, subject).await?;
            if workload.pointer("/spec/replicas") != Some(&0.into()) {
                return Err(BackupError::NodeStarted(node.own.name.clone()).into());
            }
        }
        Ok(())
    }

    /// Plans the pauses. Planning succeeds even if a key Secret is missing, because the nodes that need this Secret are not paused.
    async fn plan(&self) -> Result<Plan> {
        let options = Options {
            only_stops: true,
            ..self.options()
        };
        Box::pin(self.engine.plan_nodes(self.chain, options, self.progress)).await
    }

    fn options(&self) -> Options {
        Options {
            timeout: self.request.timeout,
            allow_quorum_loss: self.request.allow_quorum_loss || self.request.is_consistent(),
            ..Options::default()
        }
    }
}
