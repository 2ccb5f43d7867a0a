//! Starts the nodes of a restored chain in stages, so that no block of the backup is replaced.
//!
//! The copies in a backup have different heights. If the older copies formed a quorum alone, they would create other blocks in
//! place of final ones. So the newest voter starts first, and then exactly as many voters as a quorum needs: each decision
//! then needs the newest voter. The other nodes start when this quorum has caught up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::bail;
use chain_plugin_sdk::quorum::Quorum;
use tokio::time::Instant;

use super::Restore;
use crate::commands::Context;
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::change::{ready_nodes, run_stored};
use crate::commands::shared::network_hooks::{Heights, NetworkHooks, lag, raise};
use crate::commands::{DistinctNotes, shared::interrupt::Interrupt};
use chain_model::spec::{ChainFile, Stopped};
use chain_process::suggestion::suggest;
use chain_render::observe::is_observed;
use chain_runtime::contract::Subject;

/// Pause between two checks of the started nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the newest voter may run alone without an answer. Some nodes answer only when they have peers.
const ALONE: Duration = Duration::from_mins(1);

/// The voters of the first two stages.
#[derive(Debug, Default, PartialEq, Eq)]
struct Stages {
    /// The last-copied voter of each consensus.
    newest: BTreeSet<String>,
    /// Those, and the next newest voters up to a quorum.
    quorum: BTreeSet<String>,
}

impl Stages {
    /// `copied` has the nodes that are to run, in the order in which they were copied.
    fn new(quorums: &[Quorum], copied: &[&String]) -> Self {
        let mut stages = Self::default();
        for quorum in quorums {
            let newest_first = copied.iter().rev().filter(|id| quorum.voters.contains(id));
            let needed = quorum.needed.of(quorum.voters.len());
            let chosen: Vec<String> = newest_first.take(needed).map(|id| (*id).clone()).collect();
            stages.newest.extend(chosen.first().cloned());
            stages.quorum.extend(chosen);
        }
        stages
    }
}

/// The start of one restored chain.
pub(super) struct Starter<'a> {
    pub restore: &'a Restore,
    pub context: &'a Context,
    pub chain: &'a ChainContext,
    pub file: &'a ChainFile,
    /// The heights that the backup records, by node.
    pub recorded: &'a BTreeMap<String, Heights>,
    pub interrupt: &'a Interrupt,
}

impl Starter<'_> {
    /// Starts a quorum that includes the newest copy, and waits until its members have the blocks of that copy. `copied` has the
    /// nodes in the order of the backup, and `left_stopped` those that were stopped when the backup was made.
    pub(super) async fn start_quorum(
        &self,
        copied: &[String],
        left_stopped: &BTreeSet<String>,
    ) -> anyhow::Result<()> {
        let hooks = NetworkHooks::new(self.chain)?;
        let copied: Vec<&String> = copied
            .iter()
            .filter(|id| !left_stopped.contains(*id))
            .collect();
        let stages = Stages::new(&hooks.quorums(&[]).await?, &copied);
        if stages.quorum.is_empty() {
            return Ok(());
        }
        let mut wanted = Heights::new();
        for heights in stages.newest.iter().filter_map(|id| self.recorded.get(id)) {
            raise(&mut wanted, heights);
        }
        for (stage, is_alone) in [(&stages.newest, true), (&stages.quorum, false)] {
            self.start(stage, left_stopped).await?;
            let waiting = self.wait(&hooks, stage, &wanted, is_alone);
            for heights in self.interrupt.during(waiting).await?.values() {
                raise(&mut wanted, heights);
            }
        }
        Ok(())
    }

    /// Starts `voters` and the nodes without a ledger, which voters may depend on. Nodes that run already keep running.
    async fn start(
        &self,
        voters: &BTreeSet<String>,
        left_stopped: &BTreeSet<String>,
    ) -> anyhow::Result<()> {
        let stopped = self.chain.stopped()?;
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
        let mut file = self.file.clone();
        file.spec.stopped = Some(Stopped::Some(waiting.map(|node| node.id.clone()).collect()));
        Box::pin(run_stored(self.context, file, &self.restore.change())).await?;
        Ok(())
    }

    fn subjects<'b>(&'b self, ids: &'b BTreeSet<String>) -> impl Iterator<Item = &'b Subject> {
        self.chain.nodes().filter(|node| ids.contains(&node.id))
    }

    /// Waits until the voters of a stage have the `wanted` heights, and returns their heights. If their pods are ready and none
    /// of them can be asked, readiness must do.
    async fn wait(
        &self,
        hooks: &NetworkHooks<'_>,
        stage: &BTreeSet<String>,
        wanted: &Heights,
        is_alone: bool,
    ) -> anyhow::Result<BTreeMap<String, Heights>> {
        let (name, printer) = (&self.chain.head.chain, &self.context.printer);
        let nodes: Vec<Subject> = self.subjects(stage).cloned().collect();
        let (start, progress) = (Instant::now(), DistinctNotes::default());
        loop {
            let ready = ready_nodes(&self.chain.clusters, name, &nodes).await?;
            let answers = hooks.heights(stage.iter().cloned().collect()).await?;
            let may_skip = is_alone && start.elapsed() >= ALONE.min(self.restore.timeout);
            if answers.is_empty() && (ready.len() == nodes.len() || may_skip) {
                return Ok(answers);
            }
            let pending = nodes.iter().find_map(|node| {
                let reason = match answers.get(&node.id) {
                    None => Some("it does not respond".to_owned()),
                    // A node may answer before it has opened its ledgers.
                    Some(heights) if heights.is_empty() && !ready.contains(&node.id) => {
                        Some("it is not ready".to_owned())
                    }
                    Some(heights) => lag(heights, wanted),
                };
                Some((&node.name, reason?))
            });
            let Some((node, reason)) = pending else {
                return Ok(answers);
            };
            if start.elapsed() >= self.restore.timeout {
                let namespace = &self.chain.resolved.namespace;
                bail!(
                    "{node} does not have the newest blocks of the backup ({reason}), so the other nodes were not \
                     started\nhint: check `{}`, then run the same restore again\nhint: to start all nodes anyway, which \
                     may replace those blocks, run: {}",
                    suggest!("logs", node, "--chain", name).in_namespace(namespace),
                    suggest!("start", name, "--all").in_namespace(namespace)
                );
            }
            progress.once(
                printer,
                format!("waiting for {node} to load the newest blocks of the backup"),
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Needed;

    use super::*;

    fn ids(names: &str) -> Vec<String> {
        names.split(' ').map(ToOwned::to_owned).collect()
    }

    #[test]
    fn the_first_quorum_cannot_do_without_the_newest_voter() {
        let copied = ids("c a d b observer");
        let copied: Vec<&String> = copied.iter().collect();
        for (needed, voters, quorum) in [
            (Needed::TwoThirds, "a b c d", "a b d"),
            (Needed::Majority, "a b c", "a b"),
            // Voters of another party have no copy.
            (Needed::TwoThirds, "a b x y z", "a b"),
        ] {
            let consensus = Quorum {
                voters: ids(voters),
                needed,
                ..Quorum::default()
            };
            let stages = Stages::new(&[consensus], &copied);
            assert_eq!(Vec::from_iter(stages.newest), ["b"]);
            assert_eq!(Vec::from_iter(stages.quorum), ids(quorum));
        }
        assert_eq!(Stages::new(&[], &copied), Stages::default());
    }
}
