//! `restart`: replaces the pods of nodes that run, in the order in which a change of them would: a few of each group at a time,
//! with the gates of plugins in between, and as many voters as the chain needs.

use std::collections::BTreeSet;

use anyhow::bail;
use serde_json::Value;

use super::ClusterRun;
use super::disruption::workload;
use chain_cluster::apply::{self, ApplyOptions, ApplyPlan};
use chain_cluster::object_api::identify;
use chain_model::state::{ObjectId, lock};
use chain_runtime::contract::Subject;

impl ClusterRun<'_> {
    /// Restarts the pods of these subjects, given by their ids. Those that are stopped stay so.
    pub(super) async fn restart(&self, wanted: &BTreeSet<String>) -> anyhow::Result<bool> {
        let stopped = &self.prepared.changes.stopped;
        let subjects = self.prepared.outcome.subjects.iter();
        let named = subjects.filter(|it| !it.foreign && wanted.contains(&it.id));
        let (off, on): (Vec<&Subject>, Vec<&Subject>) = named
            .filter(|it| it.workload.is_some())
            .partition(|it| stopped.contains(&it.id));
        for subject in &off {
            let note = format!("skipping {}, which is stopped", subject.name);
            self.printer.note(&note);
        }
        let workloads: BTreeSet<ObjectId> = on.into_iter().filter_map(workload).collect();
        if workloads.is_empty() {
            bail!("nothing to restart: none of the selected nodes is running");
        }
        let result = Box::pin(self.restart_workloads(&workloads)).await;
        self.unlock_if_failed(result).await?;
        lock::release(&self.store, &self.lock_request.holder).await?;
        Ok(true)
    }

    async fn restart_workloads(&self, workloads: &BTreeSet<ObjectId>) -> anyhow::Result<()> {
        let (target, reporter) = (self.target(), self.reporter());
        let options = ApplyOptions {
            restarted_at: Some(format!("{:.0}", jiff::Timestamp::now())),
            ..self.options.clone()
        };
        for part in &self.parts {
            let home = &part.connection.namespace;
            let is_meant = |object: &&Value| {
                let id = identify(object, &part.cluster, home);
                id.is_ok_and(|id| workloads.contains(&id))
            };
            let objects: Vec<Value> = part.objects.iter().filter(is_meant).cloned().collect();
            if objects.is_empty() {
                continue;
            }
            let plan = ApplyPlan {
                objects: &objects,
                ..part.plan(&target, &options)
            };
            apply::restart(&part.connection, &plan, &reporter)
                .await
                .map_err(|error| error.of_cluster(&part.cluster))?;
        }
        Ok(())
    }
}
