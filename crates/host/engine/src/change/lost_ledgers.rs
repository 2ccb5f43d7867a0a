//! Protects ledgers that are stored outside a node's volume, and are lost when the pod is deleted. The data-loss guard must approve before
//! such a node is stopped, restarted or removed.

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::Result;
use chain_cluster::apply;
use chain_model::state::ObjectId;
use chain_render::arguments::MisplacedLedger;
use chain_render::expand::topology;
use chain_runtime::contract::Subject;

use super::Plan;
use super::part::Part;
use super::replicas;
use crate::consent::Step;
use crate::event::plan::Updates;
use crate::guard::Holders;
use crate::guard::off_volume::{self, Exposed};
use crate::stored::ChainContext;
use crate::workloads::workload_id;

/// Finds the ledgers that applying the plan would destroy, because they are stored inside a pod and not on a volume. Returns the
/// loss as a `Step` that the data-loss guard must approve.
pub(super) async fn lost_ledgers(plan: &Plan) -> Result<Option<Step>> {
    let exposed = exposed_nodes(plan).await?;
    if exposed.is_empty() {
        return Ok(None);
    }
    // List the live objects here, because not every plan has listed them.
    let mut parts = Vec::new();
    for part in &plan.parts {
        let live = apply::list(&part.connection, &plan.apply_plan(part)).await?;
        parts.push(Part {
            listed: Some((live, Instant::now())),
            ..part.clone()
        });
    }
    let updates = Updates::find(&plan.prepared, &parts, &plan.groups).unwrap_or_default();
    Box::pin(loss(plan, exposed, |id| updates.restarted.contains(id))).await
}

/// Finds the ledgers that a restart would destroy, because they are stored inside a pod and not on a volume. The callback
/// `restarts` selects the workloads that restart.
pub(super) async fn lost_by_restart(
    plan: &Plan,
    restarts: impl Fn(&ObjectId) -> bool,
) -> Result<Option<Step>> {
    let mut exposed = exposed_nodes(plan).await?;
    exposed.retain(|one| workload_id(&one.node).is_some_and(|id| restarts(&id)));
    Box::pin(loss(plan, exposed, restarts)).await
}

async fn exposed_nodes(plan: &Plan) -> Result<Vec<Exposed>> {
    let prepared = &plan.prepared;
    let (head, services) = (&prepared.head, &prepared.outcome.services);
    // Narrow down the nodes to check. If the workloads were already listed, their pod templates show which nodes may store a
    // ledger outside a volume. That avoids requesting the pods of the other nodes.
    let is_listed = plan.parts.iter().all(|part| part.listed.is_some());
    let is_suspect = |node: &&Subject| {
        let template =
            replicas::live_workload(plan, node).and_then(|live| live.pointer("/spec/template"));
        !is_listed || template.is_some_and(|pod| MisplacedLedger::of(services, pod).is_some())
    };
    let nodes = plan.own_subjects().chain(&prepared.changes.removed);
    let nodes: Vec<&Subject> = nodes.filter(is_suspect).collect();
    if prepared.previous.is_empty() || nodes.is_empty() {
        return Ok(Vec::new());
    }
    off_volume::find(&plan.chain.clusters, head, services, &nodes).await
}

async fn loss(
    plan: &Plan,
    mut exposed: Vec<Exposed>,
    restarts: impl Fn(&ObjectId) -> bool,
) -> Result<Option<Step>> {
    let changes = &plan.prepared.changes;
    let removed = changes.removed.iter().map(|node| node.id.clone());
    let leaving: BTreeSet<String> = removed.chain(changes.stopping.iter().cloned()).collect();
    exposed.retain(|one| {
        leaving.contains(&one.node.id) || workload_id(&one.node).is_some_and(|id| restarts(&id))
    });
    if exposed.is_empty() {
        return Ok(None);
    }
    let mut holders = Holders::up_to_date(&as_chain(plan)).await?;
    holders.nodes.extend(changes.removed.iter().cloned());
    // For each affected node, find the ledger copies that remain without that node. Checking one node at a time is enough,
    // because a restarted node catches up before the next node restarts. The rollout also repeats this check.
    let copies = exposed.iter().map(|one| {
        let mut lost = leaving.clone();
        lost.insert(one.node.id.clone());
        holders.without(&lost)
    });
    let worst = copies.max_by_key(|copies| copies.unseen().len());
    Ok(Some(off_volume::step(&exposed, worst.unwrap_or_default())))
}

/// Returns the chain as the plan would store it.
fn as_chain(plan: &Plan) -> ChainContext {
    let (prepared, resolved) = (&plan.prepared, &plan.request.resolved);
    ChainContext {
        head: prepared.head.clone(),
        public: prepared.outcome.public.clone(),
        resolved: resolved.clone(),
        services: prepared.outcome.services.clone(),
        topology: topology(resolved, prepared.outcome.subjects.clone()),
        clusters: plan.chain.clusters.clone(),
        store: plan.chain.store.clone(),
        runtime: plan.request.runtime.clone(),
        revision: prepared.revision.clone(),
        from: None,
    }
}
