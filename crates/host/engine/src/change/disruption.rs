//! Builds the groups that limit how many workloads may be down at once.

use crate::workloads::workload_id;
use chain_cluster::apply::DisruptionGroup;
use chain_model::state::ObjectId;
use chain_render::Resolved;
use chain_render::chain_update::Prepared;
use chain_render::disruption::{max_unavailable, members};

pub(super) fn disruption_groups(resolved: &Resolved, prepared: &Prepared) -> Vec<DisruptionGroup> {
    let subjects = &prepared.outcome.subjects;
    let rollout = resolved.stack.plugin.descriptor.rollout.iter();
    let groups = rollout.map(|group| {
        let members: Vec<ObjectId> = members(group, subjects).filter_map(workload_id).collect();
        DisruptionGroup {
            name: group.name.clone(),
            max_unavailable: max_unavailable(group, members.len()),
            members,
        }
    });
    groups.filter(|group| !group.members.is_empty()).collect()
}
