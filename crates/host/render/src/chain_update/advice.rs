//! What a plugin's schema says about changing an option of an existing chain.

use chain_model::object::{get, text};
use chain_model::state::Revision;
use chain_process::suggestion::Suggestion;
use chain_runtime::contract::{Diagnostic, Severity};
use serde_json::Value;

use super::recorded_entry;
use crate::options::properties;
use crate::resolve::Resolved;

/// Returns the option's `x-chain-change-hint`. The words after `run: ` become a command.
pub(super) fn hint(chain: &str, name: &str, schema: &Value, value: &Value) -> Option<String> {
    let hint = schema.get("x-chain-change-hint")?.as_str()?;
    let value = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    let fill = |text: &str| {
        text.replace("{chain}", chain)
            .replace("{option}", name)
            .replace("{value}", &value)
    };
    Some(match hint.split_once("run: ") {
        Some((text, words)) => format!(
            "{}run: {}",
            fill(text),
            Suggestion::chain(words.split(' ').map(fill))
        ),
        None => fill(hint),
    })
}

/// Warns about each changed option that has `x-chain-applies-to`. Returns each warning with the name of its plugin.
pub(super) fn limited_effects(
    resolved: &Resolved,
    last: Option<&Revision>,
) -> Vec<(String, Diagnostic)> {
    let Some(last) = last else { return Vec::new() };
    let services = resolved
        .services
        .iter()
        .filter_map(|service| Some((service, recorded_entry(last, service)?)));
    let mut warnings = Vec::new();
    for (service, recorded) in services.chain([(&resolved.stack, &last.spec)]) {
        let changed =
            properties(&service.plugin.descriptor.options).filter_map(|(name, schema)| {
                let scope = schema.get("x-chain-applies-to")?.as_str()?;
                let old = recorded
                    .get("options")
                    .and_then(|options| options.get(name));
                let new = service.options.public.get(name);
                // An upgrade or another plugin adds options with their defaults.
                let is_changed = old != new
                    && (old.is_some()
                        || service.options.given.contains(name) && new != schema.get("default"));
                let switch = text(schema, &["x-chain-enabled-by"]);
                let is_enabled = service.options.public.get(switch)
                    != get(
                        &service.plugin.descriptor.options,
                        &["properties", switch, "default"],
                    );
                (is_changed && !is_enabled).then(|| Diagnostic {
                    severity: Severity::Warning,
                    code: "limited-effect".to_owned(),
                    path: String::new(),
                    message: format!("option `{name}` applies only to {scope}"),
                    hint: new.and_then(|value| hint(&resolved.chain, name, schema, value)),
                })
            });
        warnings.extend(changed.map(|warning| (service.plugin.name().to_owned(), warning)));
    }
    warnings
}

/// Warns about each entry of `expose.nodes` that names no node.
pub(super) fn unknown_exposed_nodes(
    resolved: &Resolved,
    subjects: &[chain_runtime::contract::Subject],
) -> Vec<(String, Diagnostic)> {
    let pods = subjects.iter().filter(|subject| subject.workload.is_some());
    let names: Vec<&str> = pods.map(|subject| subject.name.as_str()).collect();
    let unknown = resolved.spec.shared.expose.nodes.keys();
    let unknown = unknown.filter(|name| !names.contains(&name.as_str()));
    let notes = unknown.map(|name| {
        let message =
            format!("`expose.nodes.{name}` has no effect, because the chain has no such node");
        let hint = format!("the nodes are {}", chain_model::reasons::list(&names));
        let note = Diagnostic {
            severity: chain_runtime::contract::Severity::Warning,
            code: "unused".to_owned(),
            path: String::new(),
            message,
            hint: Some(hint),
        };
        (resolved.stack.plugin.name().to_owned(), note)
    });
    notes.collect()
}
