//! Reads the hints and warnings that a plugin's schema declares for changing an option of an existing chain.

use chain_diagnostic::{Suggestion, Text, text};
use chain_model::object::{get, list};
use chain_model::state::Revision;
use chain_runtime::Note;
use serde_json::Value;

use crate::options::{LIST_FILE, properties};
use crate::resolve::{Resolved, ResolvedService};
use crate::settings::recorded_entry;

/// Returns the advice to show when a user changes this option. The text comes from `x-chain-change-hint` in the option's schema. Any
/// words after `run: ` are formatted as a command that the user can paste.
pub(super) fn hint(
    chain: &str,
    service: &ResolvedService,
    name: &str,
    value: &Value,
) -> Option<Text> {
    let hint = service
        .plugin
        .keywords()
        .options
        .get(name)?
        .change_hint
        .as_ref()?;
    let value = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    let fill = |text: &str| {
        text.replace("{chain}", chain)
            .replace("{option}", name)
            .replace("{value}", &value)
    };
    Some(hint.text(|hint| match hint.split_once("run: ") {
        Some((text, words)) => text!(
            "{}run: {}",
            fill(text),
            Suggestion::chain(words.split(' ').map(fill))
        ),
        None => fill(hint).into(),
    }))
}

/// Warns about option changes that may surprise the user. One case is an option with a limited effect, which its schema describes in
/// `x-chain-applies-to`. The other case is a list option that loses entries. Returns each warning with the name of its plugin.
pub(super) fn limited_effects(resolved: &Resolved, last: Option<&Revision>) -> Vec<(String, Note)> {
    let Some(last) = last else { return Vec::new() };
    let services = resolved
        .services
        .iter()
        .filter_map(|service| Some((service, recorded_entry(last, service)?)));
    let mut warnings = Vec::new();
    for (service, recorded) in services.chain([(&resolved.stack, &last.spec)]) {
        let changed =
            properties(&service.plugin.descriptor.options).filter_map(|(name, schema)| {
                let keywords = service.plugin.keywords().options.get(name)?;
                let scope = keywords.applies_to.as_ref()?;
                let old = recorded
                    .get("options")
                    .and_then(|options| options.get(name));
                let new = service.options.public.get(name);
                // Do not count a new option as changed if it has its default value. An upgrade or a different plugin adds such options.
                let is_changed = old != new
                    && (old.is_some()
                        || service.options.given.contains(name) && new != schema.get("default"));
                let switch = keywords.enabled_by.as_deref().unwrap_or_default();
                let is_enabled = service.options.public.get(switch)
                    != get(
                        &service.plugin.descriptor.options,
                        &["properties", switch, "default"],
                    );
                (is_changed && !is_enabled).then(|| {
                    Note::warning(
                        "limited-effect",
                        format!("option `{name}` applies only to {scope}"),
                    )
                    .hint(new.and_then(|value| hint(&resolved.chain, service, name, value)))
                })
            });
        let changed = changed.chain(lost_entries(service, recorded));
        warnings.extend(changed.map(|warning| (service.plugin.name().to_owned(), warning)));
    }
    warnings
}

/// Warns if the new value of a list option drops existing entries, and names those entries. Users often expect a flag to append to the
/// list, but the flag replaces the list.
fn lost_entries(service: &ResolvedService, recorded: &Value) -> Vec<Note> {
    let lists = properties(&service.plugin.descriptor.options);
    let lists = lists.filter(|(_, schema)| schema.get(LIST_FILE).is_some());
    let warnings = lists.filter_map(|(name, _)| {
        let new = list(service.options.public.get(name).unwrap_or_default(), &[]);
        let old = list(recorded, &["options", name]).iter();
        let lost = old.filter(|entry| !new.contains(entry));
        let lost: Vec<&str> = lost.filter_map(Value::as_str).collect();
        let message = format!(
            "this change removes {} from option `{name}`",
            lost.join(", ")
        );
        let hint = "a new value replaces the whole list; to keep an entry, list it again";
        (!lost.is_empty()).then(|| Note::warning("removed-entries", message).hint(hint))
    });
    warnings.collect()
}

/// Checks the entries of `expose.nodes`. Warns if an entry matches no node, or makes its node reachable from all addresses.
pub(super) fn exposed_nodes(
    resolved: &Resolved,
    subjects: &[chain_runtime::contract::Subject],
) -> Vec<(String, Note)> {
    let pods = subjects.iter().filter(|subject| subject.workload.is_some());
    let names: Vec<&str> = pods.map(|subject| subject.name.as_str()).collect();
    let is_balanced = resolved.spec.expose.kind.as_deref() == Some("LoadBalancer");
    let entries = resolved.spec.expose.nodes.iter();
    let notes = entries.filter_map(|(name, entry)| {
        let note = if !names.contains(&name.as_str()) {
            let message =
                format!("`expose.nodes.{name}` has no effect, because the chain has no such node");
            let hint = format!("the nodes are {}", chain_model::reasons::list(&names));
            Note::warning("unused", message).hint(hint)
        } else if is_balanced && entry.source_ranges.as_ref()?.is_empty() {
            let message =
                format!("`expose.nodes.{name}.sourceRanges` is empty, which opens {name} to all addresses");
            let hint = "list the ranges, or remove the key to use `expose.sourceRanges`; to allow all addresses, list 0.0.0.0/0";
            Note::warning("source-ranges", message).hint(hint)
        } else {
            return None;
        };
        Some((resolved.stack.plugin.name().to_owned(), note))
    });
    notes.collect()
}
