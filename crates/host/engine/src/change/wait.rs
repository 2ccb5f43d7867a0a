//! Waits until all workloads are ready.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_cluster::{ClusterError, watch};
use chain_diagnostic::{text, with_causes};
use chain_model::state::ObjectId;
use chain_render::chain_update::draining::is_draining;
use chain_render::expand::topology;
use chain_runtime::contract::Subject;
use futures::future::try_join_all;

use super::Plan;
use super::images::unpulled_images;
use super::quorum;
use crate::event::change::ChangeEvent;
use crate::operate::hooks::subject_of;
use crate::operate::network_hooks::{Heights, observed_heights};
use crate::workloads::workload_id;
use crate::{Progress, catch_up};

/// How long to wait before checking for nodes that are catching up.
const SHOW_AFTER: Duration = Duration::from_secs(45);

/// Reports the end of a wait when this guard is dropped. That way, the end is also reported if the wait is canceled.
struct WaitGuard<'a>(&'a Progress);

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.0.emit(ChangeEvent::WaitEnded);
    }
}

/// Waits until the workloads of the stack are ready. Fails after the timeout of the request.
pub(super) async fn wait_for_nodes(plan: &Plan, progress: &Progress) -> Result<()> {
    let addons = addon_workloads(plan);
    wait_for_workloads(plan, &|id| !addons.contains(id), progress).await
}

/// Waits until the workloads of add-ons are ready. Fails after the timeout of the request.
pub(super) async fn wait_for_addons(plan: &Plan, progress: &Progress) -> Result<()> {
    let addons = addon_workloads(plan);
    if addons.is_empty() {
        return Ok(());
    }
    wait_for_workloads(plan, &|id| addons.contains(id), progress).await
}

fn addon_workloads(plan: &Plan) -> BTreeSet<ObjectId> {
    let subjects = plan.prepared.outcome.subjects.iter();
    subjects
        .filter(|subject| chain_runtime::addon::addon_of(subject).is_some())
        .filter_map(workload_id)
        .collect()
}

/// Waits while nodes are catching up with the chain. `is_wanted` selects the nodes by workload. Returns whether the nodes have
/// caught up. If the user has set an explicit timeout, returns false without waiting.
pub(super) async fn follow_catch_up(
    plan: &Plan,
    is_wanted: &dyn Fn(&ObjectId) -> bool,
    progress: &Progress,
) -> bool {
    plan.request.hook_timeout.is_none() && show_catch_up(plan, is_wanted, progress).await
}

async fn show_catch_up(
    plan: &Plan,
    is_wanted: &dyn Fn(&ObjectId) -> bool,
    progress: &Progress,
) -> bool {
    let (changes, quiet) = (&plan.prepared.changes, Progress::default());
    let running: BTreeMap<String, ObjectId> = plan
        .own_subjects()
        .filter(|node| !changes.stopped.contains(&node.id))
        .filter_map(|node| Some((node.id.clone(), workload_id(node)?)))
        .collect();
    let asked = running.keys().cloned().collect();
    let observe = async || {
        let view = Box::pin(quorum::view(plan, changes, &asked, &quiet))
            .await
            .ok()?;
        let observed = Box::pin(heights(plan, running.keys().cloned().collect())).await;
        Some(catch_up::with_heights(view, observed.unwrap_or_default()))
    };
    let is_awaited = |id: &str| running.get(id).is_some_and(is_wanted);
    catch_up::follow(observe, is_awaited, progress).await
}

async fn heights(plan: &Plan, nodes: Vec<String>) -> Result<BTreeMap<String, Heights>> {
    let (outcome, quiet) = (&plan.prepared.outcome, Progress::default());
    let topology = topology(&plan.request.resolved, outcome.subjects.clone());
    let (scope, executor) = (
        plan.operation_scope(&topology, &outcome.public),
        plan.executor(&quiet),
    );
    Ok(observed_heights(
        &outcome.services,
        &scope,
        nodes,
        &plan.request.runtime,
        &executor,
    )
    .await?)
}

pub(super) async fn wait_for_workloads(
    plan: &Plan,
    is_wanted: &dyn Fn(&ObjectId) -> bool,
    progress: &Progress,
) -> Result<()> {
    let showing = async {
        loop {
            tokio::time::sleep(SHOW_AFTER).await;
            show_catch_up(plan, is_wanted, progress).await;
        }
    };
    let result = tokio::select! {
        result = Box::pin(wait_with_timeout(plan, is_wanted, progress)) => result,
        never = Box::pin(showing) => never,
    };
    match result {
        Err(error)
            if error.downcast_ref().is_some_and(is_late)
                && Box::pin(follow_catch_up(plan, is_wanted, progress)).await =>
        {
            Box::pin(wait_with_timeout(plan, is_wanted, progress)).await
        }
        result => result,
    }
}

async fn wait_with_timeout(
    plan: &Plan,
    is_wanted: &dyn Fn(&ObjectId) -> bool,
    progress: &Progress,
) -> Result<()> {
    let (head, outcome) = (&plan.prepared.head, &plan.prepared.outcome);
    let subjects = &outcome.subjects;
    // Do not wait for workloads that are being removed (draining). If such a workload cannot start, waiting for it would block
    // the plugin hook that completes its removal.
    let draining: BTreeSet<ObjectId> = subjects
        .iter()
        .filter(|subject| head.subjects.get(&subject.id).is_some_and(is_draining))
        .filter_map(workload_id)
        .collect();
    let inventory = plan.prepared.revision.inventory.iter();
    let expected =
        inventory.filter(|id| id.group == "apps" && !draining.contains(*id) && is_wanted(id));
    // The workload of a stopped node counts as ready, because it has no replicas. Do not show such a node as ready.
    let stopped: BTreeSet<ObjectId> = subjects
        .iter()
        .filter(|subject| plan.prepared.changes.stopped.contains(&subject.id))
        .filter_map(workload_id)
        .collect();
    let shown = expected.clone().filter(|id| !stopped.contains(*id));
    let names: Vec<String> = shown.map(|id| name_of(subjects, id)).collect();
    progress.emit(ChangeEvent::WaitStarted(&names));
    let guard = WaitGuard(progress);
    let report = |steps: &[watch::Progress]| {
        let states: Vec<_> = steps
            .iter()
            .filter(|step| !stopped.contains(&step.id))
            .map(|step| {
                (
                    name_of(subjects, &step.id),
                    step.why.as_ref().filter(|_| !step.ready),
                )
            })
            .collect();
        progress.emit(ChangeEvent::Readiness(&states));
    };
    let waits = plan.chain.clusters.all().map(|(cluster, connection)| {
        let here = expected.clone().filter(|id| id.cluster == cluster);
        let here: Vec<ObjectId> = here.cloned().collect();
        async move {
            watch::wait_ready(
                connection,
                &head.chain,
                &here,
                plan.request.options.timeout,
                report,
            )
            .await
            .map_err(|error| error.of_cluster(cluster))
        }
    });
    let result = try_join_all(waits).await;
    drop(guard);
    if let Err(error) = &result {
        let reasons = with_causes(error).to_string();
        for image in &unpulled_images(&outcome.services, &reasons) {
            progress.emit(ChangeEvent::ImageNotPulled(image));
        }
        if let Some(shortage) = &plan.preflight.shortage
            && reasons.clone().contains("Insufficient")
        {
            let mut warning = shortage.clone();
            warning.message = text!("the new chain does not fit: {}", warning.message);
            progress.emit(ChangeEvent::PreflightWarning(&warning));
        }
    }
    Ok(result.map(drop)?)
}

/// Whether a wait for workloads has reached its timeout.
fn is_late(error: &ClusterError) -> bool {
    match error {
        ClusterError::InCluster { source, .. } => is_late(source),
        _ => matches!(error, ClusterError::ManyNotReady { .. }),
    }
}

/// Returns the name of the subject that has the workload `id`, or else the name of the workload.
pub(super) fn name_of(subjects: &[Subject], id: &ObjectId) -> String {
    subject_of(subjects, id).map_or_else(|| id.name.clone(), |node| node.name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(org: &str) -> Subject {
        Subject {
            id: format!("peer/peer0.{org}"),
            kind: "peer".to_owned(),
            name: format!("peer0.{org}"),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: String::new(),
            namespace: org.to_owned(),
            workload: Some("statefulset/c-peer0".to_owned()),
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        }
    }

    #[test]
    fn workloads_of_one_name_are_told_apart_by_their_namespace() {
        let subjects = [peer("org1"), peer("org2")];
        let id = |namespace: &str, name: &str| ObjectId {
            group: "apps".to_owned(),
            kind: "StatefulSet".to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            cluster: String::new(),
        };
        assert_eq!(name_of(&subjects, &id("org2", "c-peer0")), "peer0.org2");
        assert_eq!(name_of(&subjects, &id("org1", "c-peer0")), "peer0.org1");
        assert_eq!(name_of(&subjects, &id("org3", "c-peer0")), "c-peer0");
    }
}
