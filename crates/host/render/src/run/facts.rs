//! Validates facts, which are the JSON data that a plugin publishes about a subject for other plugins to read.

use std::collections::{BTreeMap, HashMap};

use chain_diagnostic::diagnostic;
use serde_json::Value;

use super::PipelineError;
use crate::options::validator;
use crate::resolve::{Resolved, ResolvedService};
use chain_process::parallel;
use chain_runtime::PluginError;
use chain_runtime::contract::Subject;

/// Validates the data that plugins have published about subjects (facts). Other plugins read this data, so it must match the schema
/// that the stack defines for each role and subject kind.
pub fn check(
    resolved: &Resolved,
    services: &[ResolvedService],
    subjects: &[Subject],
    all_facts: &BTreeMap<String, BTreeMap<String, Value>>,
) -> Result<(), PipelineError> {
    let stack = &resolved.stack.plugin;
    let Some(release) = stack.descriptor.releases.get(&resolved.release) else {
        return Ok(());
    };
    let schemas = release.roles.iter().flat_map(|role| {
        let of_kinds = role.facts.iter();
        of_kinds.map(|(kind, schema)| (role.name.as_str(), kind.as_str(), schema))
    });
    let compiled = parallel::map(schemas, 2, |(role, kind, schema)| {
        let validator = validator(schema).map_err(|fault| PluginError::Refused {
            plugin: stack.name().to_owned(),
            what: format!("a facts schema for role `{role}` and kind {kind}"),
            why: fault.to_string().into(),
        })?;
        Ok(((role, kind), validator))
    });
    let validators = compiled
        .into_iter()
        .collect::<Result<HashMap<_, _>, PluginError>>()?;
    if validators.is_empty() {
        return Ok(());
    }
    let kinds: HashMap<&str, &str> = subjects
        .iter()
        .map(|subject| (subject.id.as_str(), subject.kind.as_str()))
        .collect();
    for (subject, all) in all_facts {
        let kind = kinds.get(subject.as_str()).copied().unwrap_or_default();
        for (key, facts) in all {
            let role = key.split('/').next().unwrap_or_default();
            let fault = validators
                .get(&(role, kind))
                .and_then(|validator| validator.iter_errors(facts).next());
            if let Some(fault) = fault {
                let plugin = services.iter().find(|service| service.key() == *key);
                let pointer = fault.instance_path().to_string();
                let place = if pointer.is_empty() {
                    String::new()
                } else {
                    format!("{pointer}: ")
                };
                return Err(PluginError::Refused {
                    plugin: plugin
                        .map_or_else(|| key.clone(), |service| service.plugin.name().to_owned()),
                    what: format!("facts about {subject}"),
                    why: diagnostic!(
                        "{place}{fault} (schema of stack `{}`)",
                        stack.descriptor.stack
                    ),
                }
                .into());
            }
        }
    }
    Ok(())
}
