//! Preserves immutable fields in the lists that a stack adds to the spec. An example is the MSP ID in a list of organizations. The
//! stack's descriptor names these fields under `fixed`. They keep their values from the last revision, even if the chain file changes
//! them.

use chain_plugin_sdk::descriptor::Kind;
use serde_json::{Map, Value};

use crate::resolve::Resolved;
use chain_model::state::{Head, PublicData, Revision};
use chain_runtime::Note;
use chain_runtime::contract::Severity;

/// Reverts changes to immutable fields, such as an organization's MSP ID, to their values in the last revision. Returns the updated
/// spec, and a note for each reverted field. Returns `None` if no such field changed.
pub(super) fn keep_fixed_keys(
    resolved: &Resolved,
    head: &Head,
    last: &Revision,
    public: &PublicData,
) -> Option<(Resolved, Vec<(String, Note)>)> {
    let stack = &resolved.stack.plugin;
    let mut kinds = resolved.spec.kinds.clone();
    let mut notes = Vec::new();
    for kind in &stack.descriptor.kinds {
        let (Some(fixed), Some(Value::Array(entries))) = (
            stack.descriptor.fixed.get(&kind.name),
            kinds.get_mut(&kind.key),
        ) else {
            continue;
        };
        for entry in entries.iter_mut().filter_map(Value::as_object_mut) {
            let Some(name) = name(entry).map(ToOwned::to_owned) else {
                continue;
            };
            let Some(before) = last_entry(kind, &name, head, last) else {
                continue;
            };
            for key in fixed {
                // Also accept the value that a plugin has published for this field (a fact with the same name). That is the value in
                // effect, even if no chain file has ever set the field.
                let facts = public.facts.get(&format!("{}/{name}", kind.name));
                let fact = facts.and_then(|all| all.values().find_map(|facts| facts.get(key)));
                let said = entry.get(key);
                if said == before.get(key) || (said.is_some() && said == fact) {
                    continue;
                }
                notes.push((
                    stack.name().to_owned(),
                    fixed_key_note(kind, &name, key, said, fact.or(before.get(key))),
                ));
                match before.get(key) {
                    Some(value) => entry.insert(key.clone(), value.clone()),
                    None => entry.remove(key),
                };
            }
        }
    }
    if notes.is_empty() {
        return None;
    }
    let mut resolved = resolved.clone();
    resolved.spec.kinds = kinds;
    Some((resolved, notes))
}

fn name(entry: &Map<String, Value>) -> Option<&str> {
    entry.get("name")?.as_str()
}

/// Finds a list entry, such as an organization, in the spec of the last revision. `called` is the entry's name. If that spec has a
/// count instead of a list, returns an empty map for an existing entry.
fn last_entry(
    kind: &Kind,
    called: &str,
    head: &Head,
    last: &Revision,
) -> Option<Map<String, Value>> {
    if let Some(Value::Array(entries)) = last.spec.get(&kind.key) {
        let mut entries = entries.iter().filter_map(Value::as_object);
        return entries.find(|entry| name(entry) == Some(called)).cloned();
    }
    let id = format!("{}/{called}", kind.name);
    head.subjects.contains_key(&id).then(Map::new)
}

fn fixed_key_note(
    kind: &Kind,
    name: &str,
    key: &str,
    said: Option<&Value>,
    is: Option<&Value>,
) -> Note {
    let show = |value: Option<&Value>| match value {
        Some(Value::String(text)) => text.clone(),
        Some(value) => value.to_string(),
        None => "no value".to_owned(),
    };
    Note {
        path: format!("/{}", kind.key),
        ..Note::new(
            Severity::Info,
            "fixed",
            format!(
                "`{key}` of {} {name} cannot be changed: keeping {}, although the file has {}",
                kind.name,
                show(is),
                show(said)
            ),
        )
    }
}
