//! Summarizes the change of an existing chain: its nodes, its objects, and the hooks that will run.

use chain_cluster::prune::holds_data;
use chain_model::state::Head;
use chain_model::state::head::SubjectRecord;

use super::Plan;
use crate::Progress;
use crate::event::plan::Summary;
use crate::event::plan::Updates;

/// Summarizes the change. Returns `None` for a new chain and for an unchanged chain. Sends no request.
pub fn summary(plan: &Plan) -> Option<Summary> {
    let prepared = &plan.prepared;
    let stored = prepared.stored.as_ref().filter(|_| prepared.writes())?;
    let (before, after) = (&prepared.previous, &prepared.revision.inventory);
    let (kept, deleted): (Vec<_>, Vec<_>) = before
        .difference(after)
        .partition(|id| plan.request.options.no_prune || holds_data(id));
    let mut hooks = Vec::new();
    for hook in ["before-remove", "before-add", "after-ready"] {
        let calls = plan.hooks(&Progress::default()).planned(hook);
        hooks.extend(calls.into_iter().map(|call| (hook, call)));
    }
    Some(Summary {
        add: only_in(&prepared.head, &stored.head),
        remove: only_in(&stored.head, &prepared.head),
        stop: prepared.changes.stopping.iter().cloned().collect(),
        start: prepared.changes.starting.iter().cloned().collect(),
        defaults: prepared.changed_defaults.clone(),
        create: after.difference(before).count(),
        delete: deleted.len(),
        keep: kept.len(),
        updates: Updates::find(prepared, &plan.parts, &plan.groups),
        hooks,
    })
}

/// Returns the IDs of the subjects that are active in `head` but not in `other`.
fn only_in(head: &Head, other: &Head) -> Vec<String> {
    let is_active = |record: &SubjectRecord| !record.retired;
    let active = head.subjects.iter().filter(|(_, record)| is_active(record));
    active
        .filter(|(id, _)| !other.subjects.get(*id).is_some_and(is_active))
        .map(|(id, _)| id.clone())
        .collect()
}
