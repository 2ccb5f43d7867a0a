//! Records which nodes get an empty PVC in place of a deleted one, before the PVC is created.

use super::ClusterRun;
use crate::commands::shared::lost_volumes::{find, needs_repair};
use crate::ui::{Level, Message};
use chain_cluster::status::Fault;
use chain_model::state::Store as _;
use chain_runtime::contract::Subject;

impl ClusterRun<'_> {
    /// Marks the nodes that need `repair` in the state that this run writes, and warns about them.
    pub(super) async fn record_lost_volumes(&mut self) -> anyhow::Result<()> {
        let prepared = &self.prepared;
        let (head, outcome) = (&prepared.head, &prepared.outcome);
        let is_checked = |node: &Subject| needs_repair(&outcome.services, &node.kind);
        if head.applied == 0 || !outcome.subjects.iter().any(is_checked) {
            return Ok(());
        }
        // An interrupted run may not have created the PVCs of its revision.
        let earlier = if head.applied < head.revision {
            self.store.read_revision(head.applied).await.ok()
        } else {
            None
        };
        let applied = earlier
            .as_ref()
            .map_or(&prepared.previous, |it| &it.inventory);
        let applied = applied.intersection(&prepared.revision.inventory);
        let found = find(
            &self.clusters,
            &head.chain,
            &outcome.subjects,
            is_checked,
            applied,
        );
        let lost = match found.await {
            // The preflight checks report all missing permissions at once.
            Err(error) if error.is_forbidden() => return Ok(()),
            lost => lost?,
        };
        if lost.is_empty() {
            return Ok(());
        }
        for (node, volumes) in lost {
            self.prepared.head.mark_lost_volumes(&node, volumes);
        }
        for fault in Fault::of_lost_volumes(&self.prepared.head, &self.connection.namespace) {
            let warning = Message::new(Level::Warning, fault.message).hint(fault.hint);
            self.printer.message(&warning);
        }
        Ok(())
    }
}
