//! The checks that protect a running network. They run after planning and before the first write.

use anyhow::Result;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_operate::operate::{BEFORE_CHANGE, StepExecutor, hooks};
use chain_process::log_target::STEP;
use chain_runtime::contract::Subject;
use std::collections::BTreeSet;

use super::before_apply;
use super::exported;
use super::lost_ledgers;
use super::quorum;
use super::quorum::restarts;
use super::survivors;
use super::{ChangeError, OptionHooks, Plan};
use crate::Progress;
use crate::consent::Step;
use crate::guard::one_way;
use chain_cluster::live::LiveObjects;
use chain_cluster::object_api::ApiKind;
use chain_cluster::{network_policy, spread};

/// Refuses an unsafe change. A change is unsafe if two nodes would run with the same key, if the chain would lose quorum, or if a
/// plugin rejects the new options for the running chain. [`Engine::apply`](crate::Engine::apply) calls this first.
pub async fn check_safety(plan: &Plan, progress: &Progress) -> Result<()> {
    tracing::info!(target: STEP, "checking quorum and changed options");
    plan.prepared.check_not_from_git()?;
    check_predecessors(plan).await?;
    Box::pin(exported::check_exported_ports(plan)).await?;
    let upgrade = Box::pin(check_versions(plan)).await?;
    Box::pin(quorum::check_quorum(plan, progress)).await?;
    Box::pin(restarts::check_planned_restarts(plan, progress)).await?;
    if plan.request.options.dry_run {
        Box::pin(super::moved_claims::grow(plan, progress)).await?;
    }
    let ledger = Box::pin(before_apply::check_ledger(plan, progress)).await?;
    Box::pin(check_changed_options(plan, progress)).await?;
    // Ask the data-loss guard last, because it may prompt the user for confirmation.
    let lost = Box::pin(lost_ledgers::lost_ledgers(plan)).await?;
    let keys = Box::pin(last_keys(plan)).await?;
    let reverted = Box::pin(survivors::reverted_survivors(plan)).await?;
    for step in [keys, lost, reverted, ledger, upgrade]
        .into_iter()
        .flatten()
    {
        guard(plan, step, progress).await?;
    }
    Ok(())
}

/// Checks whether the plan would destroy the last copy of a key. That happens if a key Secret was deleted, and the plan stops
/// the last pod that still has the key mounted. Returns the loss as a `Step` that the data-loss guard must approve.
async fn last_keys(plan: &Plan) -> Result<Option<Step>> {
    let stopping = &plan.prepared.changes.stopping;
    let stops = |node: &str| {
        plan.own_subjects()
            .any(|own| own.name == node && stopping.contains(&own.id))
    };
    let chain = (&plan.chain.clusters, &plan.prepared.head);
    crate::stored::key_check::last_copies(chain, &plan.chain.lost_keys, stops).await
}

/// Checks version changes. Refuses to downgrade a node if a newer version has already opened its data. For an upgrade, returns a step
/// for the data-loss guard to approve.
async fn check_versions(plan: &Plan) -> Result<Option<Step>> {
    if plan.request.options.only_stops || plan.request.scaled.is_some() {
        return Ok(None);
    }
    let (chain, resolved) = (&plan.chain, &plan.request.resolved);
    let moves = one_way::of_change(
        resolved,
        &plan.prepared,
        &chain.store,
        Some(&chain.clusters),
    )
    .await?;
    match moves.downgrade {
        Some(refusal) => Err(ChangeError::Downgrade(refusal).into()),
        None => Ok(moves.upgrade),
    }
}

/// Asks the data-loss guard to approve an irreversible step of this plan. In a dry run, the user is not prompted.
pub(super) async fn guard(plan: &Plan, step: Step, progress: &Progress) -> Result<()> {
    let consent = &plan.request.consent;
    if plan.request.options.dry_run {
        return consent.preview(&step, progress);
    }
    Box::pin(consent.guard(step, progress)).await
}

/// Refuses to restart or pause a node if its Kubernetes node is down, or if its new pod could not rejoin the network.
pub(super) async fn check_hosts(
    plan: &Plan,
    nodes: &BTreeSet<String>,
    progress: &Progress,
) -> Result<()> {
    let (chain, home) = (&plan.prepared.head.chain, &plan.chain.primary.namespace);
    let (mut outages, mut findings) = (Vec::new(), Vec::new());
    for (cluster, connection) in plan.chain.clusters.all() {
        let selected = || {
            plan.own_subjects()
                .filter(|node| node.cluster == cluster && nodes.contains(&node.id))
        };
        let wanted = selected()
            .filter_map(|node| Some((ApiKind::known("", "Pod")?, node.namespace.clone())))
            .collect();
        let live = LiveObjects::list(connection, cluster, chain, &wanted).await?;
        let pods: Vec<_> = selected()
            .filter_map(|node| live.pod_of(&crate::workloads::workload_id(node)?))
            .collect();
        let all: Vec<_> = live.iter().map(|(_, pod)| pod).collect();
        outages.extend(chain_cluster::outage::find(connection, pods.iter().copied()).await?);
        findings.extend(network_policy::check_pods(connection, cluster, chain, &pods).await?);
        findings.extend(spread::check_return(connection, &pods, &all, chain, home).await?);
    }
    crate::guard::refuse_outages(chain, home, &outages.iter().collect::<Vec<_>>())?;
    super::checks::ClusterChecks::new(plan, progress)
        .report("", findings)
        .await
}

/// Refuses to start a node that was taken over from another tool while that tool's workload (the predecessor) is still running.
/// Both would use the same key and volume.
async fn check_predecessors(plan: &Plan) -> Result<()> {
    // Skip the check if the request only stops nodes, which is always allowed.
    for part in plan
        .parts
        .iter()
        .filter(|_| !plan.request.options.only_stops)
    {
        for object in &part.objects {
            let will_run = Running::of(Some(object)) != Running::No;
            let Some(predecessor) = Predecessor::of(object).filter(|_| will_run) else {
                continue;
            };
            if predecessor.running(&part.connection).await? != Running::No {
                let (chain, workload) =
                    (plan.request.resolved.chain.clone(), predecessor.to_string());
                return Err(ChangeError::PredecessorRunning { chain, workload }.into());
            }
        }
    }
    Ok(())
}

/// Calls the hook `before-change` of each service whose options change. Fails if a plugin refuses its options.
async fn check_changed_options(plan: &Plan, progress: &Progress) -> Result<()> {
    let prepared = &plan.prepared;
    let mut due = hooks(&prepared.outcome.services, BEFORE_CHANGE);
    if !due.any(|(service, _)| prepared.changed_options.contains_key(&service.key())) {
        return Ok(());
    }
    let existing: Vec<Subject> = plan
        .own_subjects()
        .filter(|node| node.workload.is_some() && !prepared.changes.added.contains(&node.id))
        .cloned()
        .collect();
    let ready = Vec::from_iter(quorum::ready_nodes(plan, &existing).await?);
    option_hooks(plan, progress).check(&ready).await
}

pub(super) fn option_hooks<'a>(
    plan: &'a Plan,
    progress: &'a Progress,
) -> OptionHooks<'a, impl StepExecutor> {
    OptionHooks {
        request: &plan.request,
        prepared: &plan.prepared,
        executor: plan.executor(progress),
        is_offline: false,
        progress,
    }
}
