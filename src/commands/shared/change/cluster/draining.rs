//! Finishes the replacement of a subject: see [`chain_render::chain_update::draining`].

use super::ClusterRun;
use chain_model::state::Store as _;
use chain_render::chain_update::draining::{is_drained, is_draining};

impl ClusterRun<'_> {
    /// With `--wait`, makes the hook `after-ready` due for draining subjects. An earlier run may have kept them because it was
    /// waiting for other parties. The hook needs all nodes, so nothing is due while a node is stopped.
    pub(super) fn recheck_draining(&mut self) {
        if !self.change.wait || !self.prepared.changes.stopped.is_empty() {
            return;
        }
        let records = self.prepared.head.subjects.values_mut();
        for record in records.filter(|record| is_draining(record)) {
            record.due.insert("after-ready".to_owned());
        }
    }

    /// Removes the subjects that the hook `after-ready` has marked as drained, and prunes their objects.
    pub(super) async fn remove_drained(&mut self) -> anyhow::Result<()> {
        if !self.prepared.head.subjects.values().any(is_draining) {
            return Ok(());
        }
        let Some(stored) = self.store.load_head().await? else {
            return Ok(());
        };
        if stored.version.is_from_git() || !stored.head.subjects.values().any(is_drained) {
            return Ok(());
        }
        let recomputed = Box::pin(self.recompute()).await;
        self.unlock_if_failed(recomputed).await?;
        let mut reporter = self.reporter();
        reporter.lines.changes_only = true;
        Box::pin(self.apply_and_prune(reporter)).await
    }
}
