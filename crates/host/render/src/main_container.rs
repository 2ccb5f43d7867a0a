//! Shows a plugin the user's settings for its main container, and refuses the settings that the plugin reports as invalid.

use std::collections::BTreeSet;

use chain_model::object::get;
use chain_model::spec::names::quantity;
use chain_plugin_sdk::container::{INVALID_SETTING, KEYWORD};
use chain_runtime::Note;
use chain_runtime::PluginError;
use chain_runtime::contract::Severity;
use serde_json::{Value, json};

use crate::arguments::{self, objects_with};
use crate::resolve::ResolvedService;
use crate::run::Outcome;

/// Returns whether a plugin checks the variables of its main container itself.
pub(crate) fn is_read_by(service: &ResolvedService) -> bool {
    service.plugin.descriptor.options.get(KEYWORD) == Some(&Value::Bool(true))
}

/// Returns the main container's environment variables and memory limit as JSON. The host passes them to the plugin in the option
/// [`KEYWORD`]. Returns `None` if the plugin does not request them.
pub fn of(service: &ResolvedService) -> Option<Value> {
    if !is_read_by(service) {
        return None;
    }
    let (resources, variables) = (&service.resources, &service.env);
    let memory = |resources: &Value, kind| {
        let amount = get(resources, &[kind, "memory"])?;
        amount.as_f64().or_else(|| quantity(amount.as_str()?))
    };
    // Raise the default memory limit if the request is larger.
    let default = memory(&service.plugin.descriptor.resources, "limits");
    let default = default.map(|limit| limit.max(memory(resources, "requests").unwrap_or(0.0)));
    let limit = memory(resources, "limits").or(default);
    let bytes = limit.and_then(|limit| format!("{limit:.0}").parse::<u64>().ok());
    Some(json!({"env": variables, "memoryLimit": bytes}))
}

/// Collects the main container's settings for a service from a spec: images, resources, variables and extra arguments. Includes both
/// chain-wide settings and the settings of individual nodes.
fn settings(spec: &Value, service: &ResolvedService) -> BTreeSet<String> {
    let lists = arguments::list_options(service).map(|option| format!("/options/{option}"));
    let fixed = ["/image", "/resources", "/env"].map(str::to_owned);
    let pointers: Vec<String> = lists.chain(fixed).collect();
    let entries = objects_with(spec, &service.role).into_iter();
    let entries = entries.filter_map(|owner| owner.get(&service.role));
    let values = entries.flat_map(|entry| {
        let pointers = pointers.iter();
        pointers.filter_map(|pointer| Some(format!("{pointer}={}", entry.pointer(pointer)?)))
    });
    values.collect()
}

/// Fails if a plugin has reported invalid settings, and lists them all in one error. Does not fail if the stored spec (`stored`) already
/// has all of these settings.
pub(crate) fn refuse_invalid(
    outcome: &Outcome,
    spec: &Value,
    stored: Option<&Value>,
) -> Result<(), PluginError> {
    for service in &outcome.services {
        let (plugin, mut seen) = (service.plugin.name(), BTreeSet::new());
        let notes = outcome.notes.iter().filter(|(source, note)| {
            source == plugin && note.code == INVALID_SETTING && seen.insert(&note.message)
        });
        let errors = notes.map(|(_, note)| Note {
            severity: Severity::Error,
            ..note.clone()
        });
        let diagnostics: Vec<Note> = errors.collect();
        let is_stored = |stored| settings(spec, service).is_subset(&settings(stored, service));
        if !diagnostics.is_empty() && !stored.is_some_and(is_stored) {
            return Err(PluginError::Diagnosed {
                plugin: plugin.to_owned(),
                about: INVALID_SETTING.to_owned(),
                diagnostics,
            });
        }
    }
    Ok(())
}
