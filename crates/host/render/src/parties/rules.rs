//! Handles shared rules. A shared rule is an option that must have the same value for all parties of a chain. These options need their own
//! check, because the chain's fingerprint does not include them.

use std::collections::BTreeMap;

use chain_diagnostic::suggest;
use chain_model::finding::{Code, Finding};
use chain_model::object::{get, text};
use chain_model::spec::ChainSpec;
use chain_model::state::bundle::Party;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::Catalog;
use serde_json::{Map, Value, json};

use crate::exclusive::place_of;
use crate::options::properties;
use crate::profile::{self, spec_tree::SpecTree};
use crate::resolve::Resolved;
use chain_runtime::keywords::is_secret;

/// The schema keyword that marks an option as a shared rule: all parties of the chain must use the same value.
pub const KEYWORD: &str = "x-chain-shared";

/// The schema keyword that lists, for each subject kind, the spec fields that must be equal for all parties. An example is the
/// `collections` field of a Fabric chaincode.
const ENTRIES_KEYWORD: &str = "x-chain-shared-keys";

/// The key under which a bundle stores the options that all parties must share. The key is in the `facts` map of the bundle's first
/// subject. These options are not a bundle field, because earlier releases refuse unknown fields but accept any fact.
const FACT: &str = "chain.dev/rules";

/// Returns the options that must be equal for all parties, keyed by JSON pointer relative to `spec`. An unset option has the value null.
pub fn of(resolved: &Resolved) -> Map<String, Value> {
    let mut rules = Map::new();
    for service in resolved.all().filter(|service| !service.is_addon()) {
        for (name, _) in
            properties(&service.plugin.descriptor.options).filter(|(_, schema)| is_shared(schema))
        {
            let value = service
                .options
                .public
                .get(name)
                .filter(|value| !value.as_array().is_some_and(Vec::is_empty));
            rules.insert(place_of(service, name), value.cloned().unwrap_or_default());
        }
    }
    rules
}

fn is_shared(schema: &Value) -> bool {
    schema.get(KEYWORD) == Some(&Value::Bool(true)) && is_plain(schema)
}

/// Returns false if the schema allows a secret, a file path or the name of a Kubernetes object, at any depth. Only the user may set such
/// values, so they must not be copied from another party.
fn is_plain(schema: &Value) -> bool {
    match schema {
        Value::Object(keywords) => {
            !is_secret(schema)
                && !keywords.contains_key("format")
                && keywords.values().all(is_plain)
        }
        Value::Array(schemas) => schemas.iter().all(is_plain),
        _ => true,
    }
}

/// Adds the options that must be equal for all parties to the data that is exported in this party's bundle.
pub fn attach(party: &mut Party, resolved: &Resolved) {
    let rules = of(resolved);
    if let Some(first) = party.subjects.first_mut().filter(|_| !rules.is_empty()) {
        first.facts.insert(FACT.to_owned(), rules.into());
    }
}

/// Returns the shared options (rules) that a party's bundle contains. Bundles from earlier releases contain none.
fn attached(party: &Party) -> impl Iterator<Item = (&String, &Value)> {
    let first = party.subjects.first();
    first
        .and_then(|first| first.facts.get(FACT)?.as_object())
        .into_iter()
        .flatten()
}

/// Copies the shared options (rules) of another party into the spec of a new chain. Skips options that the user has set. Returns a
/// description of each copied value.
pub fn adopt(
    spec: &mut ChainSpec,
    party: &Party,
    catalog: &mut Catalog,
) -> Result<Vec<String>, serde_json::Error> {
    let mut adopted = Vec::new();
    let Some(stack) = profile::stack_of(spec, catalog) else {
        return Ok(adopted);
    };
    let (mut tree, mut copied) = (SpecTree::of_request(spec, &stack, catalog), Vec::new());
    for (path, value) in attached(party) {
        if tree
            .option(path)
            .is_some_and(|option| is_shared(option.schema))
            && tree.given(path).is_none()
            && !value.is_null()
            && tree.value(path) != *value
        {
            tree.set(path, value.clone());
            copied.push(value.clone());
            adopted.push(format!("{} is {value}", profile::key(path)));
        }
    }
    if !adopted.is_empty() {
        spec.replace_keeping_origins(tree.into_spec()?);
    }
    spec.mark_foreign(&copied.into());
    adopted.extend(adopt_entries(spec, party, &stack.descriptor));
    Ok(adopted)
}

/// Copies shared fields, such as a chaincode's `collections`, from another party into the entries of the spec. The values for an entry come
/// from the party's subject with the same kind and name. Skips fields that the user has set.
fn adopt_entries(spec: &mut ChainSpec, party: &Party, stack: &Descriptor) -> Vec<String> {
    let (mut adopted, mut copied) = (Vec::new(), Vec::new());
    for kind in &stack.kinds {
        let shared = get(&stack.options, &[ENTRIES_KEYWORD, &kind.key]).and_then(Value::as_object);
        let (Some(shared), Some(Value::Array(entries))) = (shared, spec.kinds.get_mut(&kind.key))
        else {
            continue;
        };
        for entry in entries.iter_mut().filter_map(Value::as_object_mut) {
            let Some(theirs) = counterpart(party, &kind.name, entry) else {
                continue;
            };
            for (key, alternatives) in shared {
                let alternatives = alternatives.as_array().into_iter().flatten();
                let mut keys = alternatives.filter_map(Value::as_str).chain([key.as_str()]);
                let is_set = |value: &&Value| {
                    ![json!(null), json!(""), json!(false), json!([])].contains(value)
                };
                if let Some(value) = theirs.get(key).filter(is_set)
                    && !keys.any(|key| entry.contains_key(key))
                {
                    adopted.push(format!(
                        "{key} of {} {} is {value}",
                        kind.name,
                        text(theirs, &["name"])
                    ));
                    entry.insert(key.clone(), value.clone());
                    copied.push(value.clone());
                }
            }
        }
    }
    spec.mark_foreign(&copied.into());
    adopted
}

/// Finds the other party's subject that corresponds to a local spec entry, and returns the subject's `extra` data. The kind and the name
/// must match. If the entry names a parent, such as a channel, the parent must match too. Returns `None` unless exactly one subject
/// matches.
fn counterpart<'a>(party: &'a Party, kind: &str, entry: &Map<String, Value>) -> Option<&'a Value> {
    let name = entry.get("name")?;
    let mut found = party.subjects.iter().filter(|subject| {
        let parent = subject.parent.as_deref().and_then(|id| id.split_once('/'));
        subject.kind == kind
            && subject.extra.get("name") == Some(name)
            && parent.is_none_or(|(key, name)| entry.get(key).is_none_or(|given| given == name))
    });
    let first = found.next()?;
    found.next().is_none().then_some(&first.extra)
}

/// Compares the options that must be equal for all parties with each party's latest bundle. Returns a warning for each difference.
pub fn differences(resolved: &Resolved, parties: &BTreeMap<String, Party>) -> Vec<Finding> {
    let shown = |value: &Value| {
        if value.is_null() {
            "not set".to_owned()
        } else {
            value.to_string()
        }
    };
    let mut findings = Vec::new();
    for (name, party) in parties {
        let rules = of(resolved);
        for (path, theirs) in attached(party) {
            let Some(ours) = rules.get(path).filter(|ours| *ours != theirs) else {
                continue;
            };
            let message = format!(
                "{} is {}, but {} in the bundle of party `{name}`",
                profile::key(path),
                shown(ours),
                shown(theirs)
            );
            let join = suggest!("join", "-f", "FILE", "--chain", resolved.chain)
                .in_namespace(&resolved.namespace);
            let hint = format!(
                "all parties need the same value; change yours, or ask `{name}` to change theirs and send a new bundle, and then run: {join}"
            );
            findings.push(Code::RulesDiffer.warning(message).hint(hint));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_and_references_are_never_shared() {
        assert!(is_shared(&json!({KEYWORD: true, "type": "integer"})));
        for schema in [
            json!({"type": "integer"}),
            json!({KEYWORD: true, "x-chain-secret": true}),
            json!({KEYWORD: true, "format": "secret-ref"}),
            json!({KEYWORD: true, "items": {"anyOf": [{"format": "file"}]}}),
        ] {
            assert!(!is_shared(&schema), "{schema}");
        }
    }
}
