//! Waits until single nodes work again after a restart or a pause.

use std::collections::BTreeSet;

use super::Plan;
use super::quorum;
use super::wait;
use crate::operate::hooks::due;
use crate::workloads::workload_id;
use crate::{Progress, transaction};
use anyhow::Result;
use chain_model::state::ObjectId;
use chain_runtime::contract::Subject;

/// Waits until these nodes are ready and have passed their health checks.
pub async fn pass_health_checks(
    plan: &Plan,
    nodes: &BTreeSet<String>,
    progress: &Progress,
) -> Result<()> {
    let selected = plan.own_subjects().filter(|node| nodes.contains(&node.id));
    let workloads: BTreeSet<ObjectId> = selected.filter_map(workload_id).collect();
    if !workloads.is_empty() {
        wait::wait_for_workloads(plan, &|id| workloads.contains(id), progress).await?;
    }
    for id in &workloads {
        Box::pin(plan.hooks(progress).gate(id)).await?;
    }
    Ok(())
}

/// Waits until the network works, by calling the plugin hook `ready`.
pub async fn wait_until_working(plan: &Plan, progress: &Progress) -> Result<()> {
    Ok(Box::pin(plan.hooks(progress).wait_until_working()).await?)
}

/// Runs the health checks that an earlier command did not finish. If `waits` is false, skips the nodes that are not ready.
pub async fn finish_health_checks(plan: &Plan, waits: bool, progress: &Progress) -> Result<()> {
    if plan.prepared.head.unchecked_nodes().next().is_none() {
        return Ok(());
    }
    let head = transaction::current()?.read(&plan.chain.store).await?.head;
    let stopped = &plan.prepared.changes.stopped;
    // Skip a node that has lost its data, because `repair` checks it.
    let pending = head
        .unchecked_nodes()
        .filter(|id| head.lost_volumes(id).is_empty() && !stopped.contains(*id));
    let mut pending: BTreeSet<String> = pending.cloned().collect();
    if !waits {
        let nodes: Vec<Subject> = plan
            .own_subjects()
            .filter(|node| pending.contains(&node.id))
            .cloned()
            .collect();
        pending = quorum::ready_nodes(plan, &nodes).await?;
    }
    pass_health_checks(plan, &pending, progress).await
}

/// Runs the postponed plugin hook `after-ready`. The hook is postponed if a revision is applied while some nodes are stopped.
/// Does nothing until all nodes are running.
pub async fn finish_hooks(plan: &Plan, progress: &Progress) -> Result<()> {
    let (head, hooks) = (&plan.prepared.head, plan.hooks(progress));
    let is_settled = head.applied == head.revision && !head.has_failed(head.revision);
    let is_due = plan
        .prepared
        .stored
        .as_ref()
        .is_some_and(|stored| !due(&stored.head, "after-ready").is_empty());
    if is_settled && is_due && plan.prepared.changes.stopped.is_empty() {
        wait::wait_for_nodes(plan, progress).await?;
        hooks.run("after-ready").await?;
    }
    Ok(())
}
