//! Records which nodes get an empty PVC in place of a deleted one, before the PVC is created.

use chain_cluster::status::Fault;
use chain_model::state::Store as _;
use chain_runtime::contract::Subject;

use super::{ChangeEvent, Plan};
use crate::stored::lost_volumes::{find, needs_repair};
use crate::{Progress, Result};

impl Plan {
    /// Marks the nodes that need `repair` in the state that the plan will store, and warns about them.
    pub(super) async fn record_lost_volumes(&mut self, progress: &Progress) -> Result<()> {
        let prepared = &self.prepared;
        let (head, outcome) = (&prepared.head, &prepared.outcome);
        let is_checked = |node: &Subject| needs_repair(&outcome.services, &node.kind);
        if head.applied == 0 || !outcome.subjects.iter().any(is_checked) {
            return Ok(());
        }
        // An interrupted run may not have created the PVCs of its revision.
        let earlier = if head.applied < head.revision {
            self.chain.store.read_revision(head.applied).await.ok()
        } else {
            None
        };
        let applied = earlier
            .as_ref()
            .map_or(&prepared.previous, |revision| &revision.inventory);
        let applied = applied.intersection(&prepared.revision.inventory);
        let found = find(
            &self.chain.clusters,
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
        for problem in Fault::of_lost_volumes(&self.prepared.head, &self.chain.primary.namespace) {
            progress.emit(ChangeEvent::LostVolume(&problem));
        }
        Ok(())
    }
}
