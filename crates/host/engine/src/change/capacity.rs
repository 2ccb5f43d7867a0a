//! Warns if a new chain does not fit into its cluster, and suggests a smaller chain.

use chain_cluster::capacity;
use chain_diagnostic::{Suggestion, suggest};
use chain_model::finding::{Code, Finding};
use chain_model::spec::Nodes;

use super::Plan;
use crate::workloads::workload_id;

/// Returns a warning if this command creates a new chain that needs more CPU or memory than a cluster has available. This is not
/// an error, because an autoscaler may add capacity.
pub(super) async fn check_capacity(plan: &Plan) -> Option<Finding> {
    if plan.prepared.stored.is_some() {
        return None;
    }
    let workloads = plan.own_subjects().filter(|subject| subject.kind == "node");
    let workloads: Vec<String> = workloads
        .filter_map(workload_id)
        .map(|id| id.name)
        .collect();
    for part in &plan.parts {
        let checking =
            capacity::shortage(&part.connection, &part.objects, &plan.chain.uid, &workloads);
        let Some(shortage) = checking.await else {
            continue;
        };
        let mut message = shortage.messages.join("; ");
        if !part.cluster.is_empty() {
            message = format!("cluster {:?}: {message}", part.cluster);
        }
        return Some(
            Code::Capacity
                .warning(message)
                .hint(capacity_hint(plan, shortage.fitting_nodes)),
        );
    }
    None
}

fn capacity_hint(plan: &Plan, fitting_nodes: usize) -> String {
    let (resolved, options) = (&plan.request.resolved, &plan.request.options);
    let spec = &resolved.spec;
    // Decide whether to suggest purging the chain and creating a smaller chain. Do not suggest that if the chain uses a shared
    // PVC, because a purge leaves folders there. Do not suggest it either if other parties may already know the nodes.
    let can_start_over = spec.storage.claim.is_none() && options.party.is_none();
    let is_counted = matches!(spec.nodes, Some(Nodes::Count(_))) && plan.parts.len() == 1;
    let smaller = Suggestion::repeat_with("--nodes", &fitting_nodes.to_string());
    let Some(smaller) = smaller.filter(|_| fitting_nodes > 0 && is_counted && can_start_over)
    else {
        return "add a Kubernetes node, or lower `resources` of the services in the chain file"
            .to_owned();
    };
    if options.dry_run {
        return format!("add a Kubernetes node, or run: {smaller}");
    }
    let purge = suggest!("delete", resolved.chain, "--purge").in_namespace(&resolved.namespace);
    format!(
        "add a Kubernetes node; or, to start over with a chain that fits, run `{purge}`, and then: {smaller}"
    )
}
