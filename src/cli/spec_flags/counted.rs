//! Merges flags such as `--orgs 3` or `--orgs a,b` into the entries that the spec already lists.
//!
//! A number is the total: existing entries are kept, new entries get the stack's next default names, and surplus entries are removed
//! from the end. A list of names keeps the existing entries with those names unchanged. The caller prints the removed entries.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use chain_diagnostic::diagnostic;
use chain_plugin_sdk::descriptor::{Descriptor, Kind};
use serde_json::{Map, Value, json};

use chain_model::spec::{NodeEntry, Nodes};
use chain_plugin_sdk::folder::KindPaths;

/// The maximum number of entries that a flag can create in a list. A chain's state could not hold this many entries with their key records
/// anyway.
const MAX_ENTRIES: usize = 20_000;

/// Merges the value of a flag such as `--orgs` into the spec. The value is a number or a list. Returns the names of the removed entries.
///
/// Fails if entries must be added and the stack has no pattern for their names.
pub(super) fn merge_into_spec(
    kinds: &mut BTreeMap<String, Value>,
    stack: &Descriptor,
    kind: &Kind,
    value: &Value,
) -> anyhow::Result<Vec<String>> {
    let path_key = KindPaths::of(stack, &kind.key).flag_key;
    let mut removed = Vec::new();
    match kinds.get_mut(&kind.key) {
        Some(Value::Array(entries)) if !entries.is_empty() => {
            removed.extend(merge(entries, kind, &path_key, value)?);
        }
        _ => {
            kinds.insert(kind.key.clone(), value.clone());
        }
    }
    let parent = stack.kinds.iter().find(|other| other.name == kind.within);
    let above = parent.and_then(|parent| kinds.get_mut(&parent.key)?.as_array_mut());
    if let (Some(above), true) = (above, value.is_u64()) {
        for entry in above {
            let name = name(entry).to_owned();
            // Update the entry's own count or list, if it has one. An entry without its own value inherits the flag's value. Do not change
            // an explicit 0, because the user set it deliberately.
            match entry.get_mut(&kind.key).filter(|own| !is_nothing(own)) {
                Some(Value::Array(own)) => {
                    let left = merge(own, kind, &path_key, value)?;
                    removed.extend(left.into_iter().map(|child| format!("{child} of {name}")));
                }
                Some(own) => *own = value.clone(),
                None => {}
            }
        }
    }
    Ok(removed)
}

/// Changes `entries` to the requested count or the requested names. Returns the names of the removed entries.
fn merge(
    entries: &mut Vec<Value>,
    kind: &Kind,
    path_key: &str,
    value: &Value,
) -> anyhow::Result<Vec<String>> {
    let before = std::mem::take(entries);
    let is_counted = |entry: &Value| !matches(&kind.uncounted, entry);
    if let Some(wanted) = value.as_array() {
        let by_name: BTreeMap<&str, &Value> =
            wanted.iter().map(|given| (name(given), given)).collect();
        // A stack may allow several entries with one name. The flag applies to all of them.
        let mut existing: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
        for entry in &before {
            existing.entry(name(entry)).or_default().push(entry);
        }
        // `NAME=VALUE` adds or changes one entry, and leaves the other entries unchanged.
        let has_value = |given: &Value| given.as_object().is_some_and(|fields| fields.len() > 1);
        if wanted.iter().any(has_value) {
            entries.extend(before.iter().map(|entry| {
                by_name.get(name(entry)).map_or_else(
                    || entry.clone(),
                    |given| merged(entry, given, [&kind.value, path_key]),
                )
            }));
            let is_new = |given: &&Value| !existing.contains_key(name(given));
            entries.extend(wanted.iter().filter(is_new).cloned());
            return Ok(Vec::new());
        }
        let stays = |entry: &&Value| by_name.contains_key(name(entry));
        let apart = before
            .iter()
            .filter(|entry| !is_counted(entry) && !stays(entry));
        entries.extend(apart.cloned());
        for given in wanted {
            match existing.get(name(given)) {
                Some(listed) => entries.extend(
                    listed
                        .iter()
                        .map(|entry| merged(entry, given, [&kind.value, path_key])),
                ),
                None => entries.push(given.clone()),
            }
        }
        let removed = before
            .iter()
            .filter(|entry| is_counted(entry) && !stays(entry));
        return Ok(removed.map(|entry| name(entry).to_owned()).collect());
    }
    let wanted = usize::try_from(value.as_u64().unwrap_or(0)).unwrap_or(usize::MAX);
    let mut removed = Vec::new();
    let mut there = 0;
    for entry in before {
        if is_counted(&entry) {
            there += 1;
            if there > wanted {
                removed.push(name(&entry).to_owned());
                continue;
            }
        }
        entries.push(entry);
    }
    if there < wanted {
        if wanted > MAX_ENTRIES {
            bail!("--{} {wanted}: expected at most {MAX_ENTRIES}", kind.flag);
        }
        let Some(pattern) = NamePattern::parse(&kind.numbered) else {
            bail!(diagnostic!("--{} {wanted}: the spec lists {there} {}, and the stack cannot generate names for more", kind.flag, kind.key).hint("pass all names, separated by commas, or add them to the list in the file"));
        };
        let plain = entries.iter().any(Value::is_string);
        let mut taken: BTreeSet<String> =
            entries.iter().map(|entry| name(entry).to_owned()).collect();
        let mut next = there;
        for _ in there..wanted {
            let fresh = loop {
                let fresh = pattern.name(next);
                next += 1;
                if taken.insert(fresh.clone()) {
                    break fresh;
                }
            };
            entries.push(if plain {
                json!(fresh)
            } else {
                json!({"name": fresh})
            });
        }
    }
    Ok(removed)
}

/// A pattern such as `org{1}`, which names entries by their number.
pub(super) struct NamePattern<'a> {
    before: &'a str,
    first: usize,
    after: &'a str,
}

impl<'a> NamePattern<'a> {
    /// Parses a pattern such as `org{1}`. The number in braces is the number of the first entry.
    pub(super) fn parse(pattern: &'a str) -> Option<Self> {
        let (before, rest) = pattern.split_once('{')?;
        let (first, after) = rest.split_once('}')?;
        Some(Self {
            before,
            first: first.parse().ok()?,
            after,
        })
    }

    pub(super) fn name(&self, index: usize) -> String {
        let number = self.first.saturating_add(index);
        format!("{}{number}{}", self.before, self.after)
    }
}

/// Returns the name of an entry, which is either a string or a map with `name`.
pub(super) fn name(entry: &Value) -> &str {
    let named = entry.get("name").and_then(Value::as_str);
    named.or(entry.as_str()).unwrap_or("an unnamed entry")
}

/// Merges an entry from a flag (`value`) into the existing entry in the spec (`there`), and returns the result. The flag's fields take
/// precedence.
fn merged(there: &Value, value: &Value, exclusive: [&str; 2]) -> Value {
    let Some(value) = value.as_object().filter(|fields| fields.len() > 1) else {
        return there.clone();
    };
    let mut all: Map<String, Value> = there.as_object().cloned().unwrap_or_default();
    // The two fields in `exclusive` cannot both be set. If the flag sets either field, remove both from the existing entry.
    if exclusive.iter().any(|key| value.contains_key(*key)) {
        all.retain(|key, _| !exclusive.contains(&key.as_str()));
    }
    all.extend(value.clone());
    Value::Object(all)
}

/// Returns whether `entry` has all the field values of `pattern`. An empty pattern matches nothing.
pub(super) fn matches(pattern: &Value, entry: &Value) -> bool {
    let Some(pattern) = pattern.as_object().filter(|fields| !fields.is_empty()) else {
        return false;
    };
    pattern.iter().all(|(key, wanted)| {
        let there = entry.get(key).unwrap_or(&Value::Null);
        there == wanted || (is_nothing(there) && is_nothing(wanted))
    })
}

fn is_nothing(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::Array(list) => list.is_empty(),
        _ => false,
    }
}

/// Resizes a list of nodes. The stack names the new nodes later. Returns the names of the removed nodes.
pub(super) fn resize(nodes: &mut Vec<NodeEntry>, count: usize) -> Vec<String> {
    let removed = nodes.split_off(count.min(nodes.len()));
    nodes.resize(count, NodeEntry::default());
    let named = removed.into_iter().enumerate().map(|(index, node)| {
        let number = nodes.len() + index + 1;
        node.name.unwrap_or_else(|| format!("entry {number}"))
    });
    named.collect()
}

/// Merges `--nodes` into the spec. Returns the names of removed nodes.
pub(super) fn nodes(value: &mut Option<Nodes>, count: u64) -> Vec<String> {
    let most = chain_model::spec::chain_spec::MAX_NODES;
    match (value, usize::try_from(count)) {
        // An out-of-range count is rejected later, when the whole spec is validated.
        (Some(Nodes::List(list)), Ok(count)) if (1..=most).contains(&count) => resize(list, count),
        (value, _) => {
            *value = Some(Nodes::Count(count));
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stack() -> Descriptor {
        let kind = |name: &str, key: &str, numbered: &str, within: &str| Kind {
            name: name.to_owned(),
            key: key.to_owned(),
            flag: key.to_owned(),
            numbered: numbered.to_owned(),
            within: within.to_owned(),
            ..Kind::default()
        };
        let town = Kind {
            uncounted: json!({"port": true, "shops": 0}),
            ..kind("town", "towns", "town{1}", "")
        };
        Descriptor {
            kinds: vec![
                town,
                kind("shop", "shops", "shop{0}", "town"),
                kind("road", "roads", "", ""),
            ],
            ..Descriptor::default()
        }
    }

    /// Applies a flag to a spec. Returns the new spec and the names of the removed entries.
    fn after(spec: Value, flag: &str, said: Value) -> (Value, Vec<String>) {
        let stack = stack();
        let kind = stack.kinds.iter().find(|kind| kind.key == flag).unwrap();
        let mut kinds: BTreeMap<String, Value> = serde_json::from_value(spec).unwrap();
        let gone = merge_into_spec(&mut kinds, &stack, kind, &said).unwrap();
        (json!(kinds), gone)
    }

    #[test]
    fn a_number_is_so_many_in_all_and_those_with_names_stay() {
        let towns = json!({"towns": [{"name": "harbour", "port": true}, {"name": "bern", "x": 1}, {"name": "town2"}]});
        let (spec, gone) = after(towns.clone(), "towns", json!(4));
        assert_eq!(
            spec["towns"],
            json!([
                {"name": "harbour", "port": true}, {"name": "bern", "x": 1}, {"name": "town2"},
                {"name": "town3"}, {"name": "town4"},
            ])
        );
        assert!(gone.is_empty());
        assert_eq!(after(towns.clone(), "towns", json!(2)).0, towns);
        let (spec, gone) = after(towns, "towns", json!(1));
        assert_eq!(
            spec["towns"],
            json!([{"name": "harbour", "port": true}, {"name": "bern", "x": 1}])
        );
        assert_eq!(gone, ["town2"]);
        assert_eq!(
            after(json!({"towns": 2}), "towns", json!(3)).0["towns"],
            json!(3)
        );
    }

    #[test]
    fn a_number_holds_for_all_who_say_one_themselves() {
        let towns = json!({"towns": [
            {"name": "a", "shops": 2}, {"name": "b", "shops": ["shop0", "bakery"]}, {"name": "c", "shops": 0}, {"name": "d"},
        ]});
        let (spec, gone) = after(towns.clone(), "shops", json!(3));
        assert_eq!(
            spec,
            json!({"shops": 3, "towns": [
                {"name": "a", "shops": 3}, {"name": "b", "shops": ["shop0", "bakery", "shop2"]},
                {"name": "c", "shops": 0}, {"name": "d"},
            ]})
        );
        assert!(gone.is_empty());
        assert_eq!(after(towns, "shops", json!(1)).1, ["bakery of b"]);
    }

    #[test]
    fn names_keep_what_is_said_about_them() {
        let towns = json!({"towns": [{"name": "harbour", "port": true}, {"name": "a", "x": 1}, {"name": "b"}]});
        let (spec, gone) = after(towns, "towns", json!([{"name": "c"}, {"name": "a"}]));
        assert_eq!(
            spec["towns"],
            json!([{"name": "harbour", "port": true}, {"name": "c"}, {"name": "a", "x": 1}])
        );
        assert_eq!(gone, ["b"]);
    }

    #[test]
    fn an_entry_with_a_value_keeps_the_other_entries() {
        let roads = json!({"roads": ["a", {"name": "b", "x": 1}]});
        let (spec, removed) = after(
            roads,
            "roads",
            json!([{"name": "c", "x": 3}, {"name": "a", "x": 2}]),
        );
        assert_eq!(
            spec["roads"],
            json!([{"name": "a", "x": 2}, {"name": "b", "x": 1}, {"name": "c", "x": 3}])
        );
        assert!(removed.is_empty());
    }

    #[test]
    fn who_has_no_name_to_give_is_asked_for_all() {
        let stack = stack();
        let mut kinds = BTreeMap::from([("roads".to_owned(), json!([{"name": "a"}]))]);
        let fault = merge_into_spec(&mut kinds, &stack, &stack.kinds[2], &json!(2)).unwrap_err();
        assert!(
            fault
                .to_string()
                .starts_with("--roads 2: the spec lists 1 roads"),
            "{fault}"
        );
    }

    #[test]
    fn nodes_with_names_are_counted_too() {
        let named = |name: &str| NodeEntry {
            name: Some(name.to_owned()),
            ..NodeEntry::default()
        };
        let mut said = Some(Nodes::List(vec![named("a"), named("b")]));
        assert!(nodes(&mut said, 3).is_empty());
        let grown = vec![named("a"), named("b"), NodeEntry::default()];
        assert_eq!(said, Some(Nodes::List(grown)));
        assert_eq!(nodes(&mut said, 1), ["b", "entry 3"]);
        assert_eq!(said, Some(Nodes::List(vec![named("a")])));
        assert!(nodes(&mut said, 0).is_empty());
        assert_eq!(said, Some(Nodes::Count(0)), "which is refused later");
    }
}
