//! Lets a plugin change or decide the default of an option for new chains only.

use serde_json::Value;

use crate::exclusive::place_of;
use crate::options::{DECIDED, PREVIOUS_DEFAULT, properties, validator};
use crate::resolve::Resolved;
use crate::settings::recorded_entry;
use crate::settings::replaced_plugin;
use chain_model::object::get;
use chain_model::state::{PublicData, Revision};

/// Keeps an existing chain on the old default of an option, after a plugin update has changed that default. Applies only to options
/// that the user omits.
///
/// If the last revision stored the old default, this function sets the option to that value. If the last revision lacks the option, the
/// plugin also receives the old default, but the spec does not record it. An option with [`DECIDED`] keeps any stored value, also
/// if the user replaces the plugin.
///
/// Returns the updated copy of `resolved`, or `None` if no option is affected.
pub fn keep_previous(resolved: &Resolved, last: &Revision) -> Option<Resolved> {
    let stack = std::iter::once((&resolved.stack, Some(&last.spec), false));
    let services = resolved.services.iter().map(|service| {
        let is_replaced = replaced_plugin(last, service).is_some();
        (service, recorded_entry(last, service), is_replaced)
    });
    let mut kept: Vec<(String, &Value)> = Vec::new();
    let mut newer: Vec<(String, &Value)> = Vec::new();
    for (service, recorded, is_replaced) in stack.chain(services) {
        for (name, schema) in properties(&service.plugin.descriptor.options) {
            let Some(recorded) = recorded.filter(|_| !service.options.given.contains(name)) else {
                continue;
            };
            let place = || place_of(service, name);
            match (
                get(recorded, &["options", name]),
                schema.get(PREVIOUS_DEFAULT).filter(|_| !is_replaced),
            ) {
                (Some(value), previous) if Some(value) == previous || is_decided(schema) => {
                    kept.push((place(), value));
                }
                // The option is newer than the last revision, so use its old default. A revision stores the default of every option
                // that exists at the time.
                (None, Some(previous)) if schema.get("default").is_some() => {
                    newer.push((place(), previous));
                }
                _ => {}
            }
        }
    }
    if kept.is_empty() && newer.is_empty() {
        return None;
    }
    let mut changed = resolved.clone();
    for (place, value) in kept {
        changed.choose(&place, value);
    }
    for (place, _) in &newer {
        changed.choose(place, &Value::Null);
    }
    let spec = changed.spec.clone();
    for (place, value) in newer {
        changed.choose(&place, value);
    }
    changed.spec = spec;
    // Remove the old defaults from `chosen`, the list of automatically selected values. They need no entry there, because the next
    // revision stores them anyway.
    changed.chosen.clone_from(&resolved.chosen);
    Some(changed)
}

/// Sets each omitted option with [`DECIDED`] to the number that its plugin has reported in the chain's fact `decided`, so that the
/// stored spec shows the value in effect. Returns `None` if there is no such option.
pub(super) fn with_decided(resolved: &Resolved, public: &PublicData) -> Option<Resolved> {
    let results = public.configured.get("chain")?;
    let mut changed: Option<Resolved> = None;
    for service in &resolved.services {
        let Some(result) = results.get(&service.key()) else {
            continue;
        };
        for (name, schema) in properties(&service.plugin.descriptor.options) {
            if is_decided(schema)
                && !service.options.public.contains_key(name)
                && let Some(value @ Value::Number(_)) = get(&result.facts, &["decided", name])
                && validator(schema).is_ok_and(|validator| validator.is_valid(value))
            {
                let changed = changed.get_or_insert_with(|| resolved.clone());
                changed.choose(&place_of(service, name), value);
                changed.chosen.clone_from(&resolved.chosen);
            }
        }
    }
    changed
}

fn is_decided(schema: &Value) -> bool {
    schema.get(DECIDED) == Some(&Value::Bool(true))
}
