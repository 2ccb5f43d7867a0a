//! Captures all plugin outputs of a run as text, so that two runs can be compared.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::plugin_of;
use chain_render::Resolved;
use chain_render::resolve::service_key;
use chain_render::run::Outcome;

/// Identifies a plugin output by service, subject and description.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct OutputKey {
    service: String,
    subject: String,
    /// The output's description, such as `the rendered output`.
    pub what: String,
}

/// Returns all plugin outputs of a run as text.
pub(crate) fn all_outputs(outcome: &Outcome) -> BTreeMap<OutputKey, String> {
    let mut all = BTreeMap::new();
    let mut put = |service: &str, subject: &str, what: &str, text: String| {
        let made = OutputKey {
            service: service.to_owned(),
            subject: subject.to_owned(),
            what: what.to_owned(),
        };
        all.insert(made, text);
    };
    for vault in &outcome.vaults {
        for ((role, instance, name), item) in &vault.items {
            let service = service_key(role, instance);
            let text = hex::encode(&item.bytes);
            put(
                &service,
                &vault.subject,
                &format!("the kept item `{name}`"),
                text,
            );
        }
    }
    for (subject, services) in &outcome.public.facts {
        for (service, facts) in services {
            put(service, subject, "the set of facts", facts.to_string());
        }
    }
    for (subject, services) in &outcome.public.configured {
        for (service, result) in services {
            put(
                service,
                subject,
                "the configure output",
                json!(result).to_string(),
            );
        }
    }
    for part in &outcome.parts {
        let Some(service) = outcome.services.get(part.service) else {
            continue;
        };
        put(
            &service.key(),
            &part.subject,
            "the rendered output",
            json!(part.rendered).to_string(),
        );
    }
    all
}

/// Returns the plugin name and description of each output that differs between two runs or exists in only one run.
pub(crate) fn changed_outputs(
    resolved: &Resolved,
    one: &BTreeMap<OutputKey, String>,
    other: &BTreeMap<OutputKey, String>,
) -> BTreeSet<(String, String)> {
    let keys: BTreeSet<&OutputKey> = one.keys().chain(other.keys()).collect();
    keys.into_iter()
        .filter(|key| one.get(*key) != other.get(*key))
        .map(|key| {
            (
                plugin_of(resolved, &key.service),
                format!("{} for {}", key.what, key.subject),
            )
        })
        .collect()
}
