//! The `plan:` lines, and the output of `diff`.

use chain_engine::change::ObjectChange;
use chain_engine::event::plan::{Diff, Downtime, Summary};
use chain_model::reasons::{group_by_reason, list};
use chain_render::manifest::yaml;
use serde_json::Value;

use crate::ui::object_changes::{self, ChangedFile};
use crate::ui::{Printer, external_diff};

pub(super) fn print_summary(summary: &Summary, printer: &Printer) {
    for (verb, ids) in [
        ("add", &summary.add),
        ("remove", &summary.remove),
        ("stop", &summary.stop),
        ("start", &summary.start),
    ] {
        if !ids.is_empty() {
            printer.note(format!("plan: {verb} {}", ids.join(", ")));
        }
    }
    for line in &summary.defaults {
        printer.note(format!("plan: {}", crate::ui::sanitize::one_line(line)));
    }
    let updates = summary.updates.as_ref();
    let mut steps = Vec::new();
    for (verb, count, noun) in [
        ("create", summary.create, "object"),
        ("update", updates.map_or(0, |known| known.objects), "object"),
        ("delete", summary.delete, "object"),
        ("keep", summary.keep, "unused object"),
        (
            "restart",
            updates.map_or(0, |known| known.addon_restarts),
            "add-on pod",
        ),
    ] {
        if count > 0 {
            let plural = if count == 1 { "" } else { "s" };
            steps.push(format!("{verb} {count} {noun}{plural}"));
        }
    }
    steps.push(
        match updates.map(|known| (known.restarts, known.is_sequential)) {
            None => "update objects and restart nodes as needed".to_owned(),
            Some((0, _)) => "restart no nodes".to_owned(),
            Some((1, _)) => "restart 1 node".to_owned(),
            Some((count, true)) => format!("restart {count} nodes, one at a time"),
            Some((count, false)) => format!("restart {count} nodes in a rolling update"),
        },
    );
    printer.note(format!("plan: {}", steps.join("; ")));
    for (hook, call) in &summary.hooks {
        printer.note(format!("plan: {hook}: run {call}"));
    }
}

pub(super) fn print_downtime(downtime: &Downtime, printer: &Printer) {
    let [nodes, affected] = [&downtime.nodes, &downtime.affected]
        .map(|names| list(&names.iter().map(String::as_str).collect::<Vec<_>>()));
    let line = format!("plan: the downtime of {nodes} interrupts commits (affected: {affected})");
    if printer.is_first(&line) {
        printer.note(crate::ui::sanitize::one_line(&line));
    }
}

pub(super) fn print_upgrade(diff: &Diff, printer: &Printer) {
    let nodes: Vec<&str> = diff
        .restarts
        .iter()
        .map(|(node, _)| node.as_str())
        .collect();
    let effect = if nodes.is_empty() {
        "no node".to_owned()
    } else {
        list(&nodes)
    };
    let line = format!(
        "plan: this version of kubectl-chain renders the chain differently, which restarts {effect}"
    );
    if printer.is_first(&line) {
        printer.note(&line);
    }
}

/// Prints which pods restart and which objects are kept, and then the differences. Returns true if there are none.
pub fn print_diff(diff: &Diff, printer: &Printer) -> anyhow::Result<bool> {
    let reasons = diff
        .restarts
        .iter()
        .map(|(node, reason)| (node.as_str(), reason));
    for line in group_by_reason(reasons) {
        printer.note(format!("plan: restart {line}"));
    }
    for group in &diff.groups {
        let nodes: Vec<&str> = group.nodes.iter().map(String::as_str).collect();
        match nodes.as_slice() {
            [] => {}
            [node] => printer.note(format!("plan: restart order: {node}")),
            nodes => printer.note(format!(
                "plan: restart order: {}, at most {} at a time, waiting for each to be ready",
                list(nodes),
                group.max_unavailable
            )),
        }
    }
    for (id, holds_data) in &diff.kept {
        let reason = if *holds_data {
            "it contains data"
        } else {
            "it is not owned by this chain alone"
        };
        printer.note(format!("plan: keep {id}: {reason}"));
    }
    let files = diff
        .changes
        .iter()
        .map(as_yaml)
        .collect::<anyhow::Result<Vec<_>>>()?;
    if let Some(is_same) = external_diff::show(&files, printer)? {
        return Ok(is_same);
    }
    let text = object_changes::render(&files, printer.out_is_terminal(), printer.out_color());
    printer.data(text.as_bytes())?;
    Ok(files.is_empty())
}

fn as_yaml(change: &ObjectChange) -> anyhow::Result<ChangedFile> {
    let text = |side: Option<&Value>| side.map(yaml::value).transpose();
    Ok(ChangedFile {
        name: change.file_name(),
        live: text(change.live.as_ref())?.unwrap_or_default(),
        merged: text(change.merged.as_ref())?.unwrap_or_default(),
    })
}
