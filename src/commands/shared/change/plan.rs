//! What the change of an existing chain will do, printed before the first write: which nodes are added and removed, how
//! many objects change, and which hooks of plugins are called.

use super::updates::Updates;
use crate::commands::shared::hooks::HookRun;
use chain_cluster::prune::holds_data;
use chain_model::state::head::SubjectRecord;
use chain_model::state::{Head, Phase, Store};
use chain_render::chain_update::{Prepared, Verb};

/// The note for a `create` whose chain exists already, or was deleted.
pub(super) fn existing_chain_note(prepared: &Prepared, verb: Verb) -> Option<String> {
    let head = &prepared.stored.as_ref()?.head;
    let Head {
        chain,
        stack,
        release,
        ..
    } = head;
    match (head.phase, verb) {
        (Phase::Tombstone, _) => Some(format!(
            "recreating deleted chain {chain} ({stack} {release}) with its keys and volumes"
        )),
        (_, Verb::KeepRecordedSpec) => Some(format!(
            "chain {chain} already exists ({stack} {release}); its configuration is unchanged"
        )),
        _ => None,
    }
}

/// The lines of the plan; none for a new chain, or one that stays as it is.
pub(super) fn lines<S: Store>(
    prepared: &Prepared,
    no_prune: bool,
    updates: Option<&Updates>,
    hooks: &HookRun<'_, S>,
) -> Vec<String> {
    let Some(stored) = prepared.stored.as_ref().filter(|_| prepared.writes()) else {
        return Vec::new();
    };
    let mut lines = Vec::new();
    let changes = &prepared.changes;
    for (verb, ids) in [
        ("add", only_in(&prepared.head, &stored.head)),
        ("remove", only_in(&stored.head, &prepared.head)),
        ("stop", changes.stopping.iter().cloned().collect()),
        ("start", changes.starting.iter().cloned().collect()),
    ] {
        if !ids.is_empty() {
            lines.push(format!("plan: {verb} {}", ids.join(", ")));
        }
    }
    let (then, now) = (&prepared.previous, &prepared.revision.inventory);
    let left = then.difference(now);
    let (kept, deleted): (Vec<_>, Vec<_>) = left.partition(|id| no_prune || holds_data(id));
    let mut steps = Vec::new();
    for (verb, count, noun) in [
        ("create", now.difference(then).count(), "object"),
        ("update", updates.map_or(0, |it| it.objects), "object"),
        ("delete", deleted.len(), "object"),
        ("keep", kept.len(), "unused object"),
    ] {
        if count > 0 {
            let plural = if count == 1 { "" } else { "s" };
            steps.push(format!("{verb} {count} {noun}{plural}"));
        }
    }
    steps.push(updates.map_or_else(
        || "update objects and restart nodes as needed".to_owned(),
        restart_step,
    ));
    lines.push(format!("plan: {}", steps.join("; ")));
    for hook in ["before-remove", "before-add", "after-ready"] {
        let calls = hooks.planned(hook);
        lines.extend(calls.iter().map(|call| format!("plan: {hook}: run {call}")));
    }
    lines
}

/// Describes the restarts: `restart 4 nodes, one at a time`.
fn restart_step(updates: &Updates) -> String {
    match updates.restarts {
        0 => "restart no nodes".to_owned(),
        1 => "restart 1 node".to_owned(),
        count if updates.is_sequential => format!("restart {count} nodes, one at a time"),
        count => format!("restart {count} nodes in a rolling update"),
    }
}

/// Ids of the subjects that `head` has and `other` has not, or not any more.
fn only_in(head: &Head, other: &Head) -> Vec<String> {
    let is_active = |it: &SubjectRecord| !it.retired;
    let there = |id: &String| other.subjects.get(id).is_some_and(is_active);
    let own = head.subjects.iter().filter(|(_, it)| is_active(it));
    own.map(|(id, _)| id)
        .filter(|id| !there(id))
        .cloned()
        .collect()
}
