//! Chooses the order in which nodes are stopped one at a time. The stack plugin defines the order of the node groups. Within a
//! group, plugins choose the nodes to stop last, such as a leader.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_model::state::ObjectId;

use super::Plan;
use crate::Progress;
use crate::workloads::workload_id;

/// Returns the ID of the next node to stop, chosen from the IDs in `waiting`. If `returned` is given, it is the ID of a node
/// that has just restarted. The function then first waits until that node passes its health check.
pub async fn next_to_stop(
    plan: &Plan,
    waiting: &BTreeSet<String>,
    returned: Option<&str>,
    progress: &Progress,
) -> Result<Option<String>> {
    let hooks = plan.hooks(progress);
    let returned = plan
        .own_subjects()
        .find(|node| returned == Some(node.id.as_str()));
    if let Some(member) = returned.and_then(workload_id) {
        Box::pin(hooks.gate(&member)).await?;
    }
    let waiting: Vec<(&String, ObjectId)> = plan
        .own_subjects()
        .filter(|node| waiting.contains(&node.id))
        .filter_map(|node| Some((&node.id, workload_id(node)?)))
        .collect();
    let mut members: Vec<ObjectId> = waiting.iter().map(|(_, id)| id.clone()).collect();
    let first_group = plan
        .groups
        .iter()
        .find(|group| members.iter().any(|id| group.members.contains(id)));
    if let Some(group) = first_group {
        members.retain(|id| group.members.contains(id));
    }
    let last = if members.len() > 1 {
        Box::pin(hooks.restarts_last(&members)).await?
    } else {
        BTreeSet::new()
    };
    let chosen = members
        .iter()
        .find(|id| !last.contains(id))
        .or(members.first());
    let next = waiting.iter().find(|(_, id)| Some(id) == chosen);
    Ok(next.map(|(node, _)| (*node).clone()))
}
