//! Replaces the pods of running nodes in the same order as a rolling update: a few of each group at a time, with health checks
//! in between, and without losing quorum.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::apply;
use chain_cluster::object_api::identify;
use chain_model::state::ObjectId;
use serde_json::Value;

use super::ChangeError;
use super::downtime;
use super::lost_ledgers;
use super::quorum::restarts;
use super::reporter::ApplyReporter;
use super::rollout::Rollout;
use super::safety;
use crate::event::change::ChangeEvent;
use crate::workloads::workload_id;

impl Rollout<'_> {
    /// Restarts the pods of the subjects with these IDs.
    pub async fn restart(self, wanted: &BTreeSet<String>) -> Result<()> {
        let mut workloads = BTreeSet::new();
        let selected = self
            .plan
            .own_subjects()
            .filter(|subject| wanted.contains(&subject.id));
        for subject in selected.filter(|subject| subject.workload.is_some()) {
            if self.plan.prepared.changes.stopped.contains(&subject.id) {
                self.progress
                    .emit(ChangeEvent::SkippedStopped(&subject.name));
            } else {
                workloads.extend(workload_id(subject));
            }
        }
        if workloads.is_empty() {
            return Err(ChangeError::NothingToRestart.into());
        }
        Box::pin(safety::check_hosts(self.plan, wanted, self.progress)).await?;
        Box::pin(restarts::check_restarts(
            self.plan,
            |id| workloads.contains(id),
            self.progress,
        ))
        .await?;
        Box::pin(downtime::report_downtime(
            self.plan,
            |id| workloads.contains(id),
            self.progress,
        ))
        .await?;
        if let Some(step) = Box::pin(lost_ledgers::lost_by_restart(self.plan, |id| {
            workloads.contains(id)
        }))
        .await?
        {
            safety::guard(self.plan, step, self.progress).await?;
        }
        Box::pin(self.restart_workloads(&workloads)).await
    }

    async fn restart_workloads(&self, workloads: &BTreeSet<ObjectId>) -> Result<()> {
        let reporter = ApplyReporter::start(self, false);
        let now = format!("{:.3}", jiff::Timestamp::now());
        for part in &self.plan.parts {
            let is_selected = |object: &&Value| {
                let id = identify(object, &part.cluster, &part.connection.namespace);
                id.is_ok_and(|id| workloads.contains(&id))
            };
            let objects: Vec<Value> = part.objects.iter().filter(is_selected).cloned().collect();
            if objects.is_empty() {
                continue;
            }
            let mut plan = self.plan.apply_plan(part);
            plan.objects = &objects;
            plan.options.restarted_at = Some(now.clone());
            apply::restart(&part.connection, &plan, &reporter)
                .await
                .map_err(|error| error.of_cluster(&part.cluster))?;
        }
        Ok(())
    }
}
