//! Starts the nodes of a restored chain in stages, so that no block in the backup is replaced.
//!
//! A backup copies the nodes at different block heights. If only nodes with older data formed a quorum, they would replace finalized blocks
//! with new blocks. So the voter with the newest data starts first. Then just enough additional voters start to form a quorum. That quorum
//! cannot decide anything without the first voter. The remaining nodes start after this quorum has caught up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_cluster::readiness::prevents_start;
use chain_cluster::{ClusterError, watch};
use chain_model::spec::Stopped;
use chain_model::state::journal::Journal;
use chain_operate::observe::is_observed;
use chain_plugin_sdk::quorum::Group;
use chain_render::stopped::stopped;
use chain_runtime::contract::Subject;
use tokio::time::Instant;

use super::checks::Stage;
use super::{Plan, RestoreError};
use crate::backup::volumes;
use chain_engine::change::{Options, Request};
use chain_engine::event::backup::BackupEvent;
use chain_engine::event::operation::OperationEvent;
use chain_engine::journal::edit_journal;
use chain_engine::operate::network_hooks::{Heights, NetworkHooks, lag, raise};
use chain_engine::stored::ChainContext;
use chain_engine::transaction::edit_head;
use chain_engine::workloads::ready_nodes;
use chain_engine::workloads::workload_id;
use chain_engine::{Engine, Interrupt, Progress};

/// Pause between two checks of the started nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Pause between two checks of a pod that does not respond.
const EXPLAIN_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for the first restored voter to respond while no other voter is running. The wait is limited because some nodes respond
/// only when they are connected to other nodes.
pub(super) const ALONE: Duration = Duration::from_mins(1);

/// The voters to start in the first and the second stage of a restore. All other nodes start afterward.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Stages {
    /// The voters of the first stage. For each consensus group, this is the voter that the backup copied last, which has the newest data.
    pub(super) newest: BTreeSet<String>,
    /// The voters of the second stage. These are the voters of the first stage, plus just enough other voters to form a quorum. Voters with
    /// newer data are chosen first.
    quorum: BTreeSet<String>,
}

impl Stages {
    /// Creates the stages. `copied` lists the nodes to start, in the order in which they were copied.
    pub(super) fn new(quorums: &[Group], copied: &[&String]) -> Self {
        let mut stages = Self::default();
        for quorum in quorums {
            let newest_first = copied.iter().rev().filter(|id| quorum.voters.contains(id));
            let mut missing = quorum.threshold();
            let until_quorum = newest_first.take_while(|id| {
                let is_needed = missing > 0;
                missing = missing.saturating_sub(quorum.weight([id]));
                is_needed
            });
            let chosen: Vec<String> = until_quorum.map(|id| (*id).clone()).collect();
            stages.newest.extend(chosen.first().cloned());
            stages.quorum.extend(chosen);
        }
        stages
    }
}

/// Starts the nodes of a restored chain.
pub(super) struct Starter<'a> {
    pub engine: &'a Engine,
    pub plan: &'a Plan,
    pub chain: &'a ChainContext,
    pub interrupt: &'a Interrupt,
    pub progress: &'a Progress,
}

impl Starter<'_> {
    /// Starts the nodes that ran when the chain was backed up.
    pub(super) async fn start(&self) -> Result<()> {
        let (plan, chain) = (self.plan, self.chain);
        let mut named = plan.file.spec.stopped.clone().unwrap_or_default();
        let mut left_stopped = stopped(&named, &chain.topology.subjects)?;
        let mut journal = chain.head.journal();
        let survivors = std::mem::take(&mut journal.untouched);
        let unsaved = plan.saved.unsaved_volumes().into_iter();
        let unsaved: BTreeSet<String> = unsaved.map(|volume| volume.subject).collect();
        let mut unusable = &(&unsaved - &survivors) | &plan.without_keys;
        if chain
            .head
            .subjects
            .keys()
            .any(|id| !chain.head.unsaved_keys(id).is_empty())
        {
            for node in chain.nodes().filter(|node| !survivors.contains(&node.id)) {
                let (_, workload) = volumes::workload(chain, node).await?;
                unusable.extend(
                    volumes::needs_unsaved_keys(&chain.head, &workload).then(|| node.id.clone()),
                );
            }
        }
        if !unusable.is_subset(&left_stopped) {
            left_stopped.extend(unusable.iter().cloned());
            named = Stopped::Some(left_stopped.iter().cloned().collect());
        }
        let held = std::mem::take(&mut journal.unconfirmed);
        unusable.extend(journal.held_down().cloned());
        left_stopped.extend(unusable.iter().cloned());
        let is_stopped = named == Stopped::All(true);
        // Sort the nodes by the age of their data: no data, the copies in the backup, and the surviving volumes.
        let mut copied: Vec<&String> = plan
            .saved
            .restored_nodes()
            .filter(|id| !survivors.contains(*id))
            .collect();
        let empty = journal.partial.iter().flat_map(|partial| &partial.lost);
        let empty: Vec<&String> = empty
            .filter(|id| !copied.contains(id) && !survivors.contains(*id))
            .collect();
        copied.splice(..0, empty);
        let has_older_data = !copied.is_empty();
        copied.extend(
            survivors
                .iter()
                .filter(|_| has_older_data || !plan.is_partial),
        );
        let live: Vec<&String> = copied
            .iter()
            .copied()
            .filter(|id| !left_stopped.contains(*id))
            .collect();
        // Decide which nodes must not start for the comparison of block heights with other parties. Normally, the nodes that were stopped
        // at backup time stay stopped. But if that applies to all voters that await the comparison, start them anyway, because no later
        // command makes this comparison.
        let excluded = if held.is_subset(&left_stopped) {
            &unusable
        } else {
            &left_stopped
        };
        let is_checked = !held.is_empty() && !self.accepts_data_loss().await?;
        if !is_checked || !Box::pin(self.start_shared(&copied, excluded)).await? {
            self.release(&held).await?;
            let quorums = NetworkHooks::new(chain)?.quorums(&[]).await?;
            self.start_quorum(&quorums, &live, &left_stopped).await?;
        }
        if !held.is_empty() {
            Box::pin(self.stop_again(&named, &left_stopped)).await?;
            self.release(&held).await?;
        }
        let saved = &plan.saved_head.subjects;
        let resuming = edit_head(&chain.store, |head| {
            // Restore the list of plugin hooks that were pending at backup time. These hooks are called when the nodes are running.
            for (id, record) in &mut head.subjects {
                if let Some(then) = saved.get(id).filter(|_| plan.stage != Stage::Exists) {
                    record.due.extend(then.due.iter().cloned());
                }
            }
        });
        resuming.await?;
        if is_stopped {
            self.progress
                .emit(BackupEvent::StaysStopped(&chain.resolved));
        } else {
            let options = Options {
                postpone_hooks: false,
                ..plan.options()
            };
            self.apply(named.clone(), options).await?;
        }
        edit_journal(&chain.store, Journal::end_restore).await?;
        let is_unordered = !live.is_empty() && plan.saved.heights.is_none();
        let is_mixed = has_older_data && !survivors.is_empty() && !is_stopped;
        let is_suspect = (is_unordered && self.warn_of_ignored_rules().await?) || is_mixed;
        if is_suspect || (plan.request.wait && !is_stopped) {
            let options = Options {
                wait: true,
                skip_probe: !plan.request.wait,
                test_transaction: plan.request.wait,
                ..plan.options()
            };
            let checked = self.apply(named, options).await;
            checked.inspect_err(|_| self.progress.emit(BackupEvent::Unhealthy(&chain.resolved)))?;
        }
        Ok(())
    }

    /// Starts the first quorum of voters in a network that has other parties. Fails if starting could fork the ledger. Returns false if
    /// this party cannot form a quorum alone.
    async fn start_shared(&self, copied: &[&String], excluded: &BTreeSet<String>) -> Result<bool> {
        let empty = self
            .chain
            .nodes()
            .map(|node| &node.id)
            .filter(|id| !copied.contains(id));
        let startable: Vec<&String> = empty
            .chain(copied.iter().copied())
            .filter(|id| !excluded.contains(*id))
            .collect();
        let Some(quorums) = self.check_parties(&startable).await? else {
            return Ok(false);
        };
        self.start_quorum(&quorums, &startable, excluded).await?;
        Ok(true)
    }

    /// Stops the nodes that were started only to compare block heights with other parties. `left_stopped` lists the nodes that must be
    /// stopped when the restore ends.
    async fn stop_again(&self, named: &Stopped, left_stopped: &BTreeSet<String>) -> Result<()> {
        if self
            .chain
            .reload(self.engine)
            .await?
            .running()?
            .is_disjoint(left_stopped)
        {
            return Ok(());
        }
        let options = Options {
            allow_quorum_loss: true,
            ..self.plan.options()
        };
        self.apply(named.clone(), options).await
    }

    /// Allows these nodes to start, by removing them from the list `unconfirmed` in the chain's journal. A restore puts voters on that list
    /// until their block heights have been compared with those of other parties.
    pub(super) async fn release(&self, nodes: &BTreeSet<String>) -> Result<()> {
        if !self.chain.head.journal().unconfirmed.is_disjoint(nodes) {
            edit_journal(&self.chain.store, |journal| {
                journal.unconfirmed.retain(|id| !nodes.contains(id));
            })
            .await?;
        }
        Ok(())
    }

    /// Applies the chain with these nodes stopped.
    pub(super) async fn apply(&self, stopped: Stopped, options: Options) -> Result<()> {
        let mut file = self.plan.file.clone();
        file.spec.stopped = Some(stopped);
        let request = Request::new(file, options);
        self.engine.change(request, self.progress).await.map(drop)
    }

    /// Warns that the backup may be inconsistent, if the plugins require a certain copy order or a stopped chain for backups. Call this
    /// only for a backup that did not follow such rules. Returns whether a warning was reported.
    async fn warn_of_ignored_rules(&self) -> Result<bool> {
        let rules = NetworkHooks::new(self.chain)?.backup_rules().await?;
        let reason = Some(rules.requires_stop.as_str()).filter(|reason| !reason.is_empty());
        let has_rules = reason.is_some() || !rules.order.is_empty();
        if has_rules {
            self.progress.emit(BackupEvent::MayBeInconsistent(reason));
        }
        Ok(has_rules)
    }

    /// Starts the voter with the newest data, and then enough other voters to form a quorum. Waits until all these voters have the newest
    /// blocks.
    ///
    /// `copied` lists the nodes to start, in the order in which the backup copied them. `left_stopped` lists the nodes that were stopped
    /// when the backup was made.
    async fn start_quorum(
        &self,
        quorums: &[Group],
        copied: &[&String],
        left_stopped: &BTreeSet<String>,
    ) -> Result<()> {
        let hooks = NetworkHooks::new(self.chain)?;
        let stages = Stages::new(quorums, copied);
        if stages.quorum.is_empty() {
            return Ok(());
        }
        let mut wanted = Heights::new();
        let recorded = self.plan.saved.heights.as_ref();
        for heights in stages.newest.iter().filter_map(|id| recorded?.get(id)) {
            raise(&mut wanted, heights);
        }
        for (stage, is_alone) in [(&stages.newest, true), (&stages.quorum, false)] {
            self.release(stage).await?;
            self.start_voters(stage, left_stopped).await?;
            let waiting = self.wait(&hooks, stage, &wanted, is_alone);
            for heights in self.interrupt.during(waiting).await?.values() {
                raise(&mut wanted, heights);
            }
        }
        Ok(())
    }

    /// Starts the given voters. Also starts the nodes that have no ledger, because the voters may depend on them. Does not stop any running
    /// node, except for the nodes in `left_stopped`.
    async fn start_voters(
        &self,
        voters: &BTreeSet<String>,
        left_stopped: &BTreeSet<String>,
    ) -> Result<()> {
        let stopped = self.chain.reload(self.engine).await?.stopped()?;
        let kinds: BTreeSet<&str> = self
            .subjects(voters)
            .map(|node| node.kind.as_str())
            .collect();
        let has_ledger = |node: &Subject| {
            kinds.contains(node.kind.as_str()) || is_observed(&self.chain.services, &node.kind)
        };
        let waiting = self.chain.nodes().filter(|node| {
            let is_later = has_ledger(node) && !voters.contains(&node.id);
            left_stopped.contains(&node.id) || (is_later && stopped.contains(&node.id))
        });
        let waiting = waiting.map(|node| node.id.clone()).collect();
        self.apply(Stopped::Some(waiting), self.plan.options())
            .await
    }

    fn subjects<'b>(&'b self, ids: &'b BTreeSet<String>) -> impl Iterator<Item = &'b Subject> {
        self.chain.nodes().filter(|node| ids.contains(&node.id))
    }

    /// Returns what keeps the containers of a node from starting, such as an image that cannot be pulled.
    async fn start_problem(&self, node: &Subject) -> Option<String> {
        let connection = self.chain.clusters.of(&node.cluster).ok()?;
        let workload = [workload_id(node)?];
        let states = watch::current_progress(connection, &self.chain.head.chain, &workload).await;
        let why = states.ok()?.pop()?.why?;
        prevents_start(why.text()).then(|| why.text().to_owned())
    }

    /// Waits until the voters in `stage` reach the heights in `wanted`, and returns their actual heights. If no voter can be queried, only
    /// waits until their pods are ready.
    async fn wait(
        &self,
        hooks: &NetworkHooks<'_>,
        stage: &BTreeSet<String>,
        wanted: &Heights,
        is_alone: bool,
    ) -> Result<BTreeMap<String, Heights>> {
        let (name, timeout) = (&self.chain.head.chain, self.plan.request.timeout);
        let nodes: Vec<Subject> = self.subjects(stage).cloned().collect();
        let (start, mut awaited) = (Instant::now(), BTreeSet::new());
        let (mut advanced_at, mut explained_at, mut highest) = (start, start, 0);
        loop {
            let ready = ready_nodes(&self.chain.clusters, name, &nodes).await?;
            let answers = hooks.heights(stage.iter().cloned().collect()).await?;
            let may_skip = is_alone && start.elapsed() >= ALONE.min(timeout);
            // If the nodes reported their heights to the backup, the first quorum must do so again.
            if answers.is_empty()
                && (is_alone || wanted.is_empty())
                && (ready.len() == nodes.len() || may_skip)
            {
                return Ok(answers);
            }
            let pending = nodes.iter().find_map(|node| {
                let reason = match answers.get(&node.id) {
                    None => Some("it does not respond".to_owned()),
                    // Keep waiting if the node reports no ledgers and its pod is not ready. A node can respond before it has opened its
                    // ledgers.
                    Some(heights) if heights.is_empty() && !ready.contains(&node.id) => {
                        Some("it is not ready".to_owned())
                    }
                    Some(heights) => lag(heights, wanted).map(|lag| lag.to_string()),
                };
                Some((node, reason?))
            });
            let Some((node, reason)) = pending else {
                return Ok(answers);
            };
            let blocks = answers.values().flat_map(Heights::values);
            let blocks = blocks.fold(0, |sum: u64, height| sum.saturating_add(*height));
            if blocks > highest && self.engine.hook_timeout.is_none() {
                (advanced_at, highest) = (Instant::now(), blocks);
            }
            let is_late = advanced_at.elapsed() >= timeout;
            if !answers.contains_key(&node.id)
                && (is_late || explained_at.elapsed() >= EXPLAIN_INTERVAL)
            {
                explained_at = Instant::now();
                if let Some(why) = Box::pin(self.start_problem(node)).await {
                    if is_late {
                        let (what, after) = (node.name.clone(), timeout);
                        return Err(ClusterError::NotReady { what, after, why }.into());
                    }
                    if awaited.insert(why.clone()) {
                        self.progress.emit(OperationEvent::Step {
                            subject: node,
                            text: &why,
                        });
                    }
                }
            }
            let node = &node.name;
            if is_late {
                return Err(RestoreError::BlocksMissing {
                    node: node.clone(),
                    reason,
                    chain: name.clone(),
                    home: self.chain.resolved.namespace.clone(),
                }
                .into());
            }
            if awaited.insert(node.clone()) {
                self.progress.emit(BackupEvent::WaitingForBlocks(node));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Rule;

    use super::*;

    fn ids(names: &str) -> Vec<String> {
        names.split(' ').map(ToOwned::to_owned).collect()
    }

    #[test]
    fn the_first_quorum_cannot_do_without_the_newest_voter() {
        let copied = ids("c a d b observer");
        let copied: Vec<&String> = copied.iter().collect();
        for (needed, voters, quorum) in [
            (Rule::TwoThirds, "a b c d", "a b d"),
            (Rule::Majority, "a b c", "a b"),
            (Rule::MoreThanTwoThirds, "a b c", "a b c"),
            // The voters `x`, `y` and `z` belong to another party, so they are not in the backup.
            (Rule::TwoThirds, "a b x y z", "a b"),
        ] {
            let consensus = Group {
                voters: ids(voters),
                needed,
                ..Group::default()
            };
            let stages = Stages::new(&[consensus], &copied);
            assert_eq!(Vec::from_iter(stages.newest), ["b"]);
            assert_eq!(Vec::from_iter(stages.quorum), ids(quorum));
        }
        let weighted = Group {
            voters: ids("a b c d"),
            weights: [("d".to_owned(), 4)].into(),
            ..Group::default()
        };
        let stages = Stages::new(&[weighted], &copied);
        assert_eq!(Vec::from_iter(stages.quorum), ids("b d"));
        assert_eq!(Stages::new(&[], &copied), Stages::default());
    }
}
