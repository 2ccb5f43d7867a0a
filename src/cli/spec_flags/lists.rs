//! Prevents a flag such as `--orgs` from accidentally removing or changing the existing entries of a chain.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_engine::Engine;
use chain_model::object::text;
use chain_plugin_sdk::descriptor::{Descriptor, Kind};
use chain_render::Resolved;
use chain_render::expand::expand;
use chain_runtime::contract::Subject;
use serde_json::{Value, json};

use super::counted::{NamePattern, matches, name};

/// The counts and lists in a spec, such as its organizations, by their field name.
type Kinds = BTreeMap<String, Value>;

/// A keyword in a stack's options schema. It declares that the entries of a list refer to a kind of subject, such as organizations. An
/// entry may omit the subject's name while the chain has only one subject of that kind.
const REFERS_TO: &str = "x-chain-refers-to";

/// Keeps existing entries pointing to the same subject, such as an organization. An entry may omit the subject's name while the chain has
/// only one subject of that kind. If a flag adds more subjects, this function writes the original subject's name into the existing entries.
/// `stored` holds the lists before the flag was applied.
pub(super) fn pin_references(kinds: &mut Kinds, stored: &Kinds, stack: &Descriptor) {
    for (key, before) in stored {
        let target = text(&stack.options, &[REFERS_TO, key]);
        let Some(kind) = stack.kinds.iter().find(|kind| kind.name == target) else {
            continue;
        };
        let Some(only) = only_name(stored, kind).filter(|_| only_name(kinds, kind).is_none())
        else {
            continue;
        };
        let existing: BTreeSet<&str> = before.as_array().into_iter().flatten().map(name).collect();
        for entry in kinds
            .get_mut(key)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            if !existing.contains(name(entry)) {
                continue;
            }
            if entry.is_string() {
                *entry = json!({"name": entry});
            }
            if let Some(fields) = entry.as_object_mut() {
                fields.entry(target).or_insert_with(|| json!(only));
            }
        }
    }
}

/// Returns the name of the only entry of a kind, such as the only organization. Returns `None` unless there is exactly one entry.
fn only_name(kinds: &Kinds, kind: &Kind) -> Option<String> {
    match kinds.get(&kind.key)? {
        Value::Array(entries) if entries.len() == 1 => Some(name(entries.first()?).to_owned()),
        count if count == 1 => Some(NamePattern::parse(&kind.numbered)?.name(0)),
        _ => None,
    }
}

/// Refuses a flag that would remove existing entries (`stored`) by accident. The user probably meant to add or change an entry in two
/// cases. In the first, the flag's list contains none of the existing entries. In the second, the flag has the form `NAME=VALUE` and the
/// stored value is a count.
pub(crate) fn check(stored: &Kinds, resolved: &Resolved, engine: &Engine) -> anyhow::Result<()> {
    for kind in &resolved.stack.plugin.descriptor.kinds {
        let wanted = listed(&resolved.spec.kinds, kind).unwrap_or_default();
        if wanted.is_empty() {
            continue;
        }
        let key = |entry: &&Value| name(entry).to_ascii_lowercase();
        let keys: BTreeSet<String> = wanted.iter().map(key).collect();
        let is_wanted = |old: &str| keys.contains(&old.to_ascii_lowercase());
        let (existing, sets_value): (Vec<String>, _) = match listed(stored, kind) {
            Some(entries) => (
                entries
                    .into_iter()
                    .map(|entry| name(entry).to_owned())
                    .collect(),
                false,
            ),
            None => (
                generated_names(stored, kind, resolved, engine, is_wanted).unwrap_or_default(),
                wanted.iter().any(|entry| entry.get(&kind.value).is_some()),
            ),
        };
        let removed: Vec<&str> = existing
            .iter()
            .map(String::as_str)
            .filter(|old| !is_wanted(old))
            .collect();
        let removes_all = removed.len() == existing.len();
        if removed.is_empty() || !(removes_all || sets_value) {
            continue;
        }
        let word = |entry: &&Value| match text(entry, &[&kind.value]) {
            "" => name(entry).to_owned(),
            value => format!("{}={value}", name(entry)),
        };
        let mut complete = existing.clone();
        let mut positions: BTreeMap<_, _> = existing
            .iter()
            .map(|old| old.to_ascii_lowercase())
            .zip(0..)
            .collect();
        for entry in &wanted {
            let position = *positions.entry(key(entry)).or_insert(complete.len());
            match complete.get_mut(position) {
                Some(old) => *old = word(entry),
                None => complete.push(word(entry)),
            }
        }
        let flag = format!("--{}", kind.flag);
        bail!(
            diagnostic!(
                "{flag} {} would remove {} {}: {}",
                wanted.iter().map(word).collect::<Vec<_>>().join(","),
                if removes_all {
                    "all existing"
                } else {
                    "the other"
                },
                kind.key,
                removed.join(",")
            )
            .hint(text!(
                "to keep them, run: {}",
                suggest!("apply", resolved.chain, flag, complete.join(","))
            ))
            .hint("to replace the whole list, apply a file with -f")
        );
    }
    Ok(())
}

/// Returns the entries of a kind that count toward its total. Returns `None` if the spec has no list for the kind.
fn listed<'a>(kinds: &'a Kinds, kind: &Kind) -> Option<Vec<&'a Value>> {
    let entries = kinds.get(&kind.key)?.as_array()?.iter();
    Some(
        entries
            .filter(|entry| !matches(&kind.uncounted, entry))
            .collect(),
    )
}

/// Returns the names of the existing entries when the stored spec has no list, but only a count or the default. The stack generates these
/// names. Excludes the entries that the stack always adds by itself.
fn generated_names(
    stored: &Kinds,
    kind: &Kind,
    resolved: &Resolved,
    engine: &Engine,
    is_wanted: impl Fn(&str) -> bool,
) -> Option<Vec<String>> {
    let (runtime, mut chain) = (engine.runtime().ok()?, resolved.clone());
    // Ignore an error here. The new list may be invalid because it lacks some entries, and planning the change reports that later.
    let after = expand(&chain, None, Vec::new(), 0, &runtime).ok()?;
    chain.spec.kinds.clone_from(stored);
    let before = expand(&chain, None, Vec::new(), 0, &runtime).ok()?;
    let ids: BTreeSet<&str> = after.iter().map(|new| new.id.as_str()).collect();
    let stays = |id: &str| ids.contains(id);
    let mut seen = BTreeSet::new();
    let names = before
        .iter()
        .filter(|old| old.kind == kind.name && old.parent.as_deref().is_none_or(stays))
        .filter(|old| is_wanted(entry_name(old, kind)) || !stays(&old.id))
        .map(|old| entry_name(old, kind));
    Some(
        names
            .filter(|name| seen.insert(*name))
            .map(str::to_owned)
            .collect(),
    )
}

/// Returns a subject's name without the name of its parent: `peer0` for `peer0.org1`.
fn entry_name<'a>(subject: &'a Subject, kind: &Kind) -> &'a str {
    let parent = subject
        .parent
        .as_deref()
        .filter(|_| !kind.within.is_empty());
    let short = parent.and_then(|id| {
        subject
            .name
            .strip_suffix(id.rsplit('/').next()?)?
            .strip_suffix(['.', '@', '-'])
    });
    short.unwrap_or(&subject.name)
}
