//! Summarizes the change of an existing chain: its nodes, its objects, and the hooks that will run.

use chain_cluster::prune::holds_data;
use chain_model::state::Head;
use chain_model::state::head::SubjectRecord;

use super::{Plan, Updates};
use crate::Progress;
use crate::operate::hooks::HookCall;

/// What a plan changes in an existing chain. Subjects, such as nodes and organizations, are listed by ID.
#[derive(Debug, Default)]
pub struct Summary {
    /// The subjects to add.
    pub add: Vec<String>,
    /// The subjects to remove.
    pub remove: Vec<String>,
    /// The subjects to stop.
    pub stop: Vec<String>,
    /// The subjects to start.
    pub start: Vec<String>,
    /// Messages about default values. There is one line for each default that changes, and one line for each image that stays the
    /// same although its default has changed.
    pub defaults: Vec<String>,
    /// The number of objects to create.
    pub create: usize,
    /// The number of objects to delete.
    pub delete: usize,
    /// The number of objects that are no longer part of the chain but are kept.
    pub keep: usize,
    /// The effect on existing objects. It is unknown for a chain in several clusters.
    pub updates: Option<Updates>,
    /// The plugin operations that will run. Each is paired with the name of the hook that triggers it, such as `after-ready`.
    pub hooks: Vec<(&'static str, HookCall)>,
}

impl Plan {
    /// Summarizes the change. Returns `None` for a new chain and for an unchanged chain. Sends no request.
    pub fn summary(&self) -> Option<Summary> {
        let prepared = &self.prepared;
        let stored = prepared.stored.as_ref().filter(|_| prepared.writes())?;
        let (before, after) = (&prepared.previous, &prepared.revision.inventory);
        let (kept, deleted): (Vec<_>, Vec<_>) = before
            .difference(after)
            .partition(|id| self.request.options.no_prune || holds_data(id));
        let mut hooks = Vec::new();
        for hook in ["before-remove", "before-add", "after-ready"] {
            let calls = self.hooks(&Progress::default()).planned(hook);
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
            updates: Updates::find(prepared, &self.parts, &self.groups),
            hooks,
        })
    }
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
