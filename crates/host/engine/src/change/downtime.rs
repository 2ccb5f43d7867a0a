//! Predicts whether a stop or a restart interrupts commits, so that the plan can warn about it.

use anyhow::Result;
use chain_cluster::readiness::readiness;
use chain_model::object::text;
use chain_model::state::ObjectId;
use chain_model::state::head::name_of_id;
use chain_render::quorum::NodeChanges;
use chain_runtime::contract::Subject;
use chain_verdict::Change;

use super::quorum;
use super::replicas;
use super::{Plan, with_descendants};
use crate::Progress;
use crate::event::change::ChangeEvent;
use crate::event::plan::Downtime;
use crate::network_view::{NetworkView, Nodes};
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;
use crate::workloads::workload_id;

impl Downtime {
    /// Simulates stopping each batch of nodes in `batches`, one batch at a time. Records what would fail as a result, such as
    /// endorsement on a channel. The nodes in `returning` count as running.
    fn add(&mut self, view: &NetworkView, returning: &Nodes, batches: &[Nodes]) {
        let mut change = Change {
            returning: returning
                | &view
                    .parties
                    .members
                    .iter()
                    .map(|member| member.id.clone())
                    .collect(),
            ..Change::default()
        };
        for batch in batches {
            change.stopping.clone_from(batch);
            let shortages = view.judge(&change).shortages.into_iter();
            for shortage in shortages.filter(|shortage| shortage.is_new) {
                let causes = batch.iter().filter(|id| shortage.members.contains(id));
                self.nodes
                    .extend(causes.map(|id| name_of_id(id).to_owned()));
                self.affected.insert(shortage.need.name());
            }
        }
    }

    fn report(&self, progress: &Progress) {
        if !self.affected.is_empty() {
            progress.emit(ChangeEvent::InterruptsCommits(self));
        }
    }
}

/// Warns if pausing these nodes, one at a time, would temporarily prevent the network from committing transactions.
pub async fn report_pauses(
    chain: &ChainContext,
    paused: impl IntoIterator<Item = &String>,
    progress: &Progress,
) -> Result<()> {
    let batches = paused.into_iter().map(|id| with_descendants(chain, id));
    let batches = batches.collect::<Result<Vec<_>>>()?;
    let ready = chain.ready_nodes().await?;
    let view = NetworkHooks::new(chain)?.view(&[]).await?;
    let mut downtime = Downtime::default();
    downtime.add(
        &view.with_pods(|id| ready.contains(id)),
        &Nodes::new(),
        &batches,
    );
    downtime.report(progress);
    Ok(())
}

/// Warns if the plan would temporarily prevent the network from committing transactions. Considers the nodes that the plan
/// stops, and a rolling restart of the workloads for which `restarts` returns true.
pub(super) async fn report_downtime(
    plan: &Plan,
    restarts: impl Fn(&ObjectId) -> bool,
    progress: &Progress,
) -> Result<()> {
    let changes = &plan.prepared.changes;
    let restarted = plan
        .own_subjects()
        .filter(|node| workload_id(node).is_some_and(|id| restarts(&id) && !surges(plan, &id)));
    let mut batches: Vec<Nodes> = restarted.map(|node| [node.id.clone()].into()).collect();
    if batches.is_empty() && changes.stopping.is_empty() {
        return Ok(());
    }
    let (mut downtime, none) = (Downtime::default(), Nodes::new());
    let down = unready_nodes(plan).await?;
    let view = quorum::view(plan, &NodeChanges::default(), &none, progress).await?;
    let view = view.with_pods(|id| !down.contains(id));
    downtime.add(&view, &none, std::slice::from_ref(&changes.stopping));
    let view = view.with_pods(|id| !changes.stopping.contains(id));
    downtime.add(&view, &none, &batches);
    if !changes.added.is_empty() {
        // Check the restarts again, this time counting the new nodes as running. The network may depend on the new nodes to
        // commit, for example after an organization has joined.
        batches.retain(|batch| batch.is_disjoint(&changes.added));
        downtime.add(&view, &changes.added, &batches);
    }
    downtime.report(progress);
    Ok(())
}

/// Whether a workload starts its new pod before it stops the old pod.
fn surges(plan: &Plan, id: &ObjectId) -> bool {
    let mut objects = plan.parts.iter().flat_map(|part| &part.objects);
    id.kind == "Deployment"
        && !objects.any(|object| {
            text(object, &["spec", "strategy", "type"]) == "Recreate"
                && text(object, &["metadata", "name"]) == id.name
        })
}

/// Returns the nodes that are not ready. Sends no API request if the plan has already listed the workloads.
async fn unready_nodes(plan: &Plan) -> Result<Nodes> {
    let mut nodes: Vec<Subject> = plan
        .own_subjects()
        .filter(|node| node.workload.is_some())
        .cloned()
        .collect();
    if plan.parts.iter().all(|part| part.listed.is_some()) {
        nodes.retain(|node| {
            replicas::live_workload(plan, node).is_none_or(|live| readiness(live).available == 0)
        });
    } else {
        let ready = quorum::ready_nodes(plan, &nodes).await?;
        nodes.retain(|node| !ready.contains(&node.id));
    }
    Ok(nodes.into_iter().map(|node| node.id).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_nodes_without_a_working_substitute_cause_downtime() {
        let needs = json!({
            "quorums": [{"voters": ["v0", "v1", "v2"]}],
            "requirements": [{"name": "signing", "needs": {"atLeast": 2, "of": [{"atLeast": 1, "of": ["a0", "a1"]}, "b0"]}}],
        });
        let set = |ids: &str| -> Nodes { ids.split_whitespace().map(str::to_owned).collect() };
        for (down, batches, causes) in [
            ("", "v0, v1, v2, a0, a1", ""),
            ("", "a0, a1, b0", "b0"),
            ("", "a0 a1 v0", "a0 a1"),
            ("a1 v2", "a0, a1, v0", "a0 v0"),
            ("b0", "a0, b0", ""),
        ] {
            let mut downtime = Downtime::default();
            let view = crate::network_view::tests::view_of(needs.clone());
            downtime.add(
                &view.with_pods(|id| !set(down).contains(id)),
                &Nodes::new(),
                &batches.split(',').map(set).collect::<Vec<_>>(),
            );
            assert_eq!(downtime.nodes, set(causes), "{down}; {batches}");
        }
    }
}
