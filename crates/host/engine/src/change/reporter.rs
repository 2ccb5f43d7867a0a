//! Defines the callbacks that run while objects are applied. They emit progress events and call plugin hooks.

use std::cell::RefCell;
use std::collections::BTreeSet;

use chain_cluster::apply::{DownLimit, Hooks, Outcome};
use chain_cluster::{ClusterError, ClusterStore, live_files};
use chain_diagnostic::with_causes;
use chain_model::state::ObjectId;
use chain_process::log_target::STEP;
use serde_json::Value;

use super::lost_ledgers;
use super::quorum::restarts;
use super::rollout::Rollout;
use super::wait;
use crate::event::change::ChangeEvent;
use crate::operate::hooks::{HookRun, subject_of};
use crate::placement::FirstPlacement;

type HookResult<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Reports each object, and calls the hooks around restarts.
pub(super) struct ApplyReporter<'a> {
    rollout: &'a Rollout<'a>,
    hooks: HookRun<'a, ClusterStore>,
    /// The workloads whose pods are ready although their nodes do not participate in the network.
    broken: RefCell<BTreeSet<ObjectId>>,
    /// The `ConfigMaps` that were updated in place.
    updated_files: RefCell<Vec<ObjectId>>,
}

impl<'a> ApplyReporter<'a> {
    /// Reports that applying begins.
    pub fn start(rollout: &'a Rollout<'a>, is_repeated: bool) -> Self {
        let objects = rollout.plan.prepared.objects.len();
        rollout.progress.emit(ChangeEvent::ApplyStarted {
            objects,
            is_repeated,
        });

        Self {
            rollout,
            hooks: rollout.plan.hooks(rollout.progress),
            broken: RefCell::default(),
            updated_files: RefCell::default(),
        }
    }

    /// Delivers the updated files to the running pods immediately. If that fails, the kubelet delivers them within 90 seconds.
    pub(crate) async fn deliver_files(&self) {
        let (plan, updated) = (&*self.rollout.plan, self.updated_files.take());
        for part in plan.parts.iter().filter(|_| !plan.request.is_scheduled) {
            let changed: Vec<_> = updated
                .iter()
                .filter(|id| id.cluster == part.cluster)
                .collect();
            let (chain, now_ms) = (
                &plan.request.resolved.chain,
                plan.prepared.revision.created_ms,
            );
            if let Err(error) = live_files::refresh(&part.connection, chain, &changed, now_ms).await
            {
                tracing::info!(target: STEP, "pods get their updated files later: {error}");
            }
        }
    }
}

impl Hooks for ApplyReporter<'_> {
    fn done(&self, id: &ObjectId, outcome: Outcome) {
        if id.kind == "ConfigMap" && outcome == Outcome::Configured {
            self.updated_files.borrow_mut().push(id.clone());
        }
        self.rollout.progress.emit(ChangeEvent::Object(id, outcome));
    }

    fn waiting(&self, id: &ObjectId, reason: &str) {
        self.rollout
            .progress
            .emit(ChangeEvent::WaitingForObject { id, reason });
    }

    async fn before_create(&self, workloads: &[(&ObjectId, &Value)]) -> Result<(), ClusterError> {
        let Rollout { plan, progress, .. } = self.rollout;
        let placement = FirstPlacement {
            clusters: &plan.chain.clusters,
            store: &plan.chain.store,
            uid: &plan.chain.uid,
            image: None,
            timeout: plan.request.options.timeout,
            interrupt: &crate::Interrupt::default(),
            progress,
        };
        Box::pin(placement.of_new_nodes(workloads)).await
    }

    async fn after_create(&self, workloads: &[&ObjectId]) {
        let Rollout { plan, progress, .. } = self.rollout;
        let options = &plan.request.options;
        if plan.prepared.previous.is_empty() || options.postpone_hooks {
            return;
        }
        if Box::pin(self.hooks.prepare_new_nodes(workloads, options.timeout)).await {
            // Wait for the new nodes to catch up, because the restarts that follow may rely on them to replace the old nodes.
            wait::follow_catch_up(plan, &|id| workloads.contains(&id), progress).await;
        }
    }

    async fn update_last(
        &self,
        _group: &str,
        members: &[ObjectId],
    ) -> HookResult<BTreeSet<ObjectId>> {
        Ok(self.hooks.restarts_last(members).await?)
    }

    async fn limits(
        &self,
        _group: &str,
        members: &BTreeSet<ObjectId>,
        down: &BTreeSet<ObjectId>,
    ) -> HookResult<Vec<DownLimit>> {
        let Rollout { plan, progress, .. } = self.rollout;
        let (limits, broken) =
            Box::pin(restarts::quorum_limits(plan, members, down, progress)).await?;
        self.broken.borrow_mut().extend(broken);
        Ok(limits)
    }

    fn is_broken(&self, member: &ObjectId) -> bool {
        self.broken.borrow().contains(member)
    }

    async fn before_update(&self, group: &str, member: &ObjectId) -> Result<(), ClusterError> {
        let Rollout { plan, progress, .. } = self.rollout;
        if let Some(node) = subject_of(&plan.prepared.outcome.subjects, member) {
            let nodes = BTreeSet::from([node.id.clone()]);
            let turn = async {
                Box::pin(restarts::wait_for_turn(
                    plan,
                    &nodes,
                    plan.request.options.timeout,
                    progress,
                ))
                .await?;
                let lost = Box::pin(lost_ledgers::lost_by_restart(plan, |id| id == member)).await?;
                lost.map_or(Ok(()), |step| plan.request.consent.check_copies(&step))
            };
            turn.await.map_err(|error| {
                error
                    .downcast()
                    .unwrap_or_else(|error| ClusterError::GroupStopped {
                        group: group.to_owned(),
                        member: node.name.clone(),
                        reason: with_causes(error.as_ref()),
                    })
            })?;
        }
        Ok(self.hooks.record_restart(member).await?)
    }

    fn is_gate_pending(&self, member: &ObjectId) -> bool {
        self.hooks.is_gate_pending(member)
    }

    async fn extend_wait(&self, member: &ObjectId) -> bool {
        let Rollout { plan, progress, .. } = self.rollout;
        wait::follow_catch_up(plan, &|id| id == member, progress).await
    }

    async fn gate(&self, _group: &str, member: &ObjectId) -> HookResult<()> {
        Ok(self.hooks.gate(member).await?)
    }
}
