//! What happens around each object that is applied: a line of output, the lock, and the hooks of plugins around
//! restarts.

use std::collections::BTreeSet;
use std::sync::Mutex;

use super::outcome_lines::OutcomeLines;
use super::quorum;
use crate::commands::shared::hooks::HookRun;
use crate::commands::shared::run_inputs::now_ms;
use crate::commands::{DistinctNotes, renew_lock};
use crate::ui::Printer;
use chain_cluster::ClusterError;
use chain_cluster::apply::{DownLimit, Hooks, Outcome as Done};
use chain_model::state::{ObjectId, Store, lock};
use chain_render::chain_update;

/// Prints a line for each object as kubectl does, renews the lock before writes, and calls the hooks around restarts.
pub(super) struct ApplyReporter<'a, S> {
    pub(super) hooks: HookRun<'a, S>,
    pub(super) store: &'a S,
    pub(super) printer: &'a Printer,
    pub(super) lock_request: &'a lock::LockRequest,
    pub(super) lines: OutcomeLines<'a>,
    pub(super) allow_quorum_loss: bool,
    pub(super) wait_notes: DistinctNotes,
    pub(super) lock: Mutex<LockState>,
}

/// Whether this run has the operation lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LockState {
    /// No: nothing was written yet.
    NotTaken,
    /// Yes, since the write of the head just before: it needs no renewal for the first wave.
    JustTaken,
    /// Yes, when the head was last read.
    Held,
}

impl<S: Store> ApplyReporter<'_, S> {
    /// The state until now. It is [`LockState::Held`] from here on: a run that does not get the lock ends.
    fn replace_with_held(&self) -> LockState {
        let mut lock = self
            .lock
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner);
        std::mem::replace(&mut lock, LockState::Held)
    }
}

impl<S: Store> Hooks for ApplyReporter<'_, S> {
    fn done(&self, id: &ObjectId, outcome: Done) {
        // A closed pipe must not stop a half-applied chain.
        let _ = self.lines.object(id, outcome);
    }

    fn waiting(&self, id: &ObjectId, why: &str) {
        self.wait_notes
            .waiting(self.printer, &id.to_string(), id, why);
    }

    async fn update_last(
        &self,
        _group: &str,
        members: &[ObjectId],
    ) -> Result<BTreeSet<ObjectId>, Box<dyn std::error::Error + Send + Sync>> {
        Ok(self.hooks.restarts_last(members).await?)
    }

    async fn limits(
        &self,
        _group: &str,
        members: &BTreeSet<ObjectId>,
        down: &BTreeSet<ObjectId>,
    ) -> Result<Vec<DownLimit>, Box<dyn std::error::Error + Send + Sync>> {
        Ok(quorum::limits(&self.hooks, self.allow_quorum_loss, members, down).await?)
    }

    async fn before_update(&self, _group: &str, member: &ObjectId) -> Result<(), ClusterError> {
        Ok(self.hooks.record_restart(member).await?)
    }

    fn is_gate_pending(&self, member: &ObjectId) -> bool {
        self.hooks.is_gate_pending(member)
    }

    async fn gate(
        &self,
        _group: &str,
        member: &ObjectId,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        Ok(self.hooks.gate(member).await?)
    }

    async fn fence(&self) -> Result<(), ClusterError> {
        match self.replace_with_held() {
            LockState::JustTaken => {}
            LockState::Held => {
                renew_lock(self.store, &self.lock_request.holder).await?;
            }
            LockState::NotTaken => {
                chain_update::acquire(self.store, self.lock_request, now_ms().unwrap_or_default())
                    .await?;
            }
        }
        Ok(())
    }
}
