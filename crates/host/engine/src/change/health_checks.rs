//! Waits until single nodes work again after a restart or a pause.

use std::collections::BTreeSet;

use super::Plan;
use super::disruption::workload;
use crate::operate::hooks::due;
use crate::{Progress, transaction};
use anyhow::Result;
use chain_model::state::ObjectId;
use chain_runtime::contract::Subject;

impl Plan {
    /// Waits until these nodes are ready and have passed their health checks.
    pub(crate) async fn pass_health_checks(
        &self,
        nodes: &BTreeSet<String>,
        progress: &Progress,
    ) -> Result<()> {
        let selected = self.own_subjects().filter(|node| nodes.contains(&node.id));
        let workloads: BTreeSet<ObjectId> = selected.filter_map(workload).collect();
        if !workloads.is_empty() {
            self.wait_for_workloads(&|id| workloads.contains(id), progress)
                .await?;
        }
        for id in &workloads {
            Box::pin(self.hooks(progress).gate(id)).await?;
        }
        Ok(())
    }

    /// Waits until the network works, by calling the plugin hook `ready`.
    pub(crate) async fn wait_until_working(&self, progress: &Progress) -> Result<()> {
        Ok(Box::pin(self.hooks(progress).wait_until_working()).await?)
    }

    /// Runs the health checks that an earlier command did not finish. If `waits` is false, skips the nodes that are not ready.
    pub(crate) async fn finish_health_checks(
        &self,
        waits: bool,
        progress: &Progress,
    ) -> Result<()> {
        if self.prepared.head.unchecked_nodes().next().is_none() {
            return Ok(());
        }
        let head = transaction::current()?.read(&self.chain.store).await?.head;
        let stopped = &self.prepared.changes.stopped;
        // Skip a node that has lost its data, because `repair` checks it.
        let pending = head
            .unchecked_nodes()
            .filter(|id| head.lost_volumes(id).is_empty() && !stopped.contains(*id));
        let mut pending: BTreeSet<String> = pending.cloned().collect();
        if !waits {
            let nodes: Vec<Subject> = self
                .own_subjects()
                .filter(|node| pending.contains(&node.id))
                .cloned()
                .collect();
            pending = self.ready_nodes(&nodes).await?;
        }
        self.pass_health_checks(&pending, progress).await
    }

    /// Runs the postponed plugin hook `after-ready`. The hook is postponed if a revision is applied while some nodes are stopped.
    /// Does nothing until all nodes are running.
    pub(crate) async fn finish_hooks(&self, progress: &Progress) -> Result<()> {
        let (head, hooks) = (&self.prepared.head, self.hooks(progress));
        let is_settled = head.applied == head.revision && !head.has_failed(head.revision);
        let is_due = self
            .prepared
            .stored
            .as_ref()
            .is_some_and(|stored| !due(&stored.head, "after-ready").is_empty());
        if is_settled && is_due && self.prepared.changes.stopped.is_empty() {
            self.wait_for_nodes(progress).await?;
            hooks.run("after-ready").await?;
        }
        Ok(())
    }
}
