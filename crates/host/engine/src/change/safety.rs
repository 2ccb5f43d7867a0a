//! The checks that protect a running network. They run after planning and before the first write.

use chain_cluster::predecessor::{Predecessor, Running};
use chain_operate::operate::{BEFORE_CHANGE, about, hooks};
use chain_plugin_sdk::change::Arguments;
use chain_process::log_target::STEP;
use chain_process::text::{HINT, compose};
use chain_runtime::contract::Subject;
use serde_json::json;
use std::collections::BTreeSet;

use super::{ChangeError, Plan};
use crate::guard::{Step, one_way};
use crate::{Error, Progress, Result};
use chain_cluster::live::LiveObjects;
use chain_cluster::object_api::ApiKind;
use chain_cluster::{network_policy, spread};

impl Plan {
    /// Refuses an unsafe change. A change is unsafe if two nodes would run with the same key, if the chain would lose quorum, or if a
    /// plugin rejects the new options for the running chain. [`Engine::apply`](crate::Engine::apply) calls this first.
    pub async fn check_safety(&self, progress: &Progress) -> Result<()> {
        tracing::info!(target: STEP, "checking quorum and changed options");
        self.check_predecessors().await?;
        Box::pin(self.check_exported_ports()).await?;
        Box::pin(self.check_default_user()).await?;
        let upgrade = Box::pin(self.check_versions()).await?;
        Box::pin(self.check_quorum(progress)).await?;
        Box::pin(self.check_planned_restarts(progress)).await?;
        let ledger = Box::pin(self.check_ledger(progress)).await?;
        Box::pin(self.check_changed_options(progress)).await?;
        // Ask the data-loss guard last, because it may prompt the user for confirmation.
        let lost = Box::pin(self.lost_ledgers()).await?;
        let keys = Box::pin(self.last_keys()).await?;
        for step in keys.into_iter().chain(lost).chain(ledger).chain(upgrade) {
            self.guard(step, progress).await?;
        }
        Ok(())
    }

    /// Checks whether the plan would destroy the last copy of a key. That happens if a key Secret was deleted, and the plan stops
    /// the last pod that still has the key mounted. Returns the loss as a `Step` that the data-loss guard must approve.
    async fn last_keys(&self) -> Result<Option<Step>> {
        let stopping = &self.prepared.changes.stopping;
        let stops = |node: &str| {
            self.own_subjects()
                .any(|own| own.name == node && stopping.contains(&own.id))
        };
        let chain = (&self.chain.clusters, &self.prepared.head);
        crate::stored::key_check::last_copies(chain, &self.chain.lost_keys, stops).await
    }

    /// Checks version changes. Refuses to downgrade a node if a newer version has already opened its data. For an upgrade, returns a step
    /// for the data-loss guard to approve.
    async fn check_versions(&self) -> Result<Option<Step>> {
        if self.request.options.only_stops || self.request.scaled.is_some() {
            return Ok(None);
        }
        let (chain, resolved) = (&self.chain, &self.request.resolved);
        let moves = one_way::of_change(
            resolved,
            &self.prepared,
            &chain.store,
            Some(&chain.clusters),
        )
        .await?;
        match moves.downgrade {
            Some((message, hints)) => {
                Err(ChangeError::Downgrade(compose!("{message}{HINT}{hints}")).into())
            }
            None => Ok(moves.upgrade),
        }
    }

    /// Asks the data-loss guard to approve an irreversible step of this plan. In a dry run, the user is not prompted.
    pub(super) async fn guard(&self, step: Step, progress: &Progress) -> Result<()> {
        let intent = &self.request.intent;
        if self.request.options.dry_run {
            return intent.preview(&step, progress);
        }
        Box::pin(intent.guard(step, progress)).await
    }

    /// Returns the errors that applying the plan would cause. Runs the checks for GitOps, quorum, ledger changes and changed options.
    pub async fn refusals(&self, progress: &Progress) -> Vec<Error> {
        let results = [
            self.prepared.check_not_from_git().map_err(Error::from),
            Box::pin(self.check_exported_ports()).await,
            Box::pin(self.check_default_user()).await,
            Box::pin(self.check_versions()).await.map(drop),
            Box::pin(self.check_quorum(progress)).await,
            Box::pin(self.check_planned_restarts(progress)).await,
            Box::pin(self.check_ledger(progress)).await.map(drop),
            Box::pin(self.check_changed_options(progress)).await,
            Box::pin(self.lost_ledgers()).await.and_then(|lost| {
                lost.map_or(Ok(()), |step| self.request.intent.preview(&step, progress))
            }),
        ];
        results.into_iter().filter_map(Result::err).collect()
    }

    /// Refuses to restart or pause a node if its Kubernetes node is down, or if its new pod could not rejoin the network.
    pub(super) async fn check_hosts(
        &self,
        nodes: &BTreeSet<String>,
        progress: &Progress,
    ) -> Result<()> {
        let (chain, home) = (&self.prepared.head.chain, &self.chain.primary.namespace);
        let (mut outages, mut findings) = (Vec::new(), Vec::new());
        for (cluster, connection) in self.chain.clusters.all() {
            let selected = || {
                self.own_subjects()
                    .filter(|node| node.cluster == cluster && nodes.contains(&node.id))
            };
            let wanted = selected()
                .filter_map(|node| Some((ApiKind::known("", "Pod")?, node.namespace.clone())))
                .collect();
            let live = LiveObjects::list(connection, cluster, chain, &wanted).await?;
            let pods: Vec<_> = selected()
                .filter_map(|node| live.pod_of(&super::disruption::workload(node)?))
                .collect();
            let all: Vec<_> = live.iter().map(|(_, pod)| pod).collect();
            outages.extend(chain_cluster::outage::find(connection, pods.iter().copied()).await?);
            findings.extend(network_policy::check_pods(connection, cluster, chain, &pods).await?);
            findings.extend(spread::check_return(connection, &pods, &all, chain, home).await?);
        }
        crate::stored::live_nodes::refuse_outages(
            chain,
            home,
            &outages.iter().collect::<Vec<_>>(),
        )?;
        super::checks::ClusterChecks::new(self, progress)
            .report("", findings)
            .await
    }

    /// Refuses to start a node that was taken over from another tool while that tool's workload (the predecessor) is still running.
    /// Both would use the same key and volume.
    async fn check_predecessors(&self) -> Result<()> {
        // Skip the check if the request only stops nodes, which is always allowed.
        for part in self
            .parts
            .iter()
            .filter(|_| !self.request.options.only_stops)
        {
            for object in &part.objects {
                let will_run = Running::of(Some(object)) != Running::No;
                let Some(predecessor) = Predecessor::of(object).filter(|_| will_run) else {
                    continue;
                };
                let running = match predecessor.running(&part.connection).await {
                    Err(error) if error.is_forbidden() => continue,
                    running => running?,
                };
                if running != Running::No {
                    let (chain, workload) =
                        (self.request.resolved.chain.clone(), predecessor.to_string());
                    return Err(ChangeError::PredecessorRunning { chain, workload }.into());
                }
            }
        }
        Ok(())
    }

    /// Calls the hook `before-change` of each service whose options change. Fails if a plugin refuses its options.
    async fn check_changed_options(&self, progress: &Progress) -> Result<()> {
        let (request, prepared) = (&self.request, &self.prepared);
        let outcome = &prepared.outcome;
        let due: Vec<_> = hooks(&outcome.services, BEFORE_CHANGE)
            .filter_map(|(service, operation)| {
                let before = prepared.changed_options.get(&service.key())?;
                Some((service, operation, before))
            })
            .collect();
        if due.is_empty() {
            return Ok(());
        }
        let existing: Vec<Subject> = self
            .own_subjects()
            .filter(|node| node.workload.is_some() && !prepared.changes.added.contains(&node.id))
            .cloned()
            .collect();
        let ready = self.ready_nodes(&existing).await?;
        for (service, operation, before) in due {
            let kind = about(operation);
            let Some(subject) = outcome.subjects.iter().find(|subject| subject.kind == kind) else {
                continue;
            };
            let arguments = Arguments {
                before: before.clone(),
                ready: ready.iter().cloned().collect(),
                allow_quorum_loss: request.options.allow_quorum_loss,
            };
            self.call_options_hook(service, operation, subject, json!(arguments), progress)
                .await?;
        }
        Ok(())
    }
}
