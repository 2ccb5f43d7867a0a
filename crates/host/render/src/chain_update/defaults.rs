//! Lets a plugin change the default of an option for new chains only.

use serde_json::Value;

use super::checks::recorded_entry;
use super::replacement::replaced_plugin;
use crate::exclusive::place_of;
use crate::options::{PREVIOUS_DEFAULT, properties};
use crate::resolve::Resolved;
use chain_model::state::Revision;

/// Keeps the old defaults for an existing chain after a plugin has changed them. Applies only to options that the user omits.
///
/// If the last revision has the old default, the option is set to that value. If the last revision lacks the option, the option also gets
/// the old default, but is not added to the spec.
///
/// Returns the updated copy of `resolved`, or `None` if no option is affected.
pub fn keep_previous(resolved: &Resolved, last: &Revision) -> Option<Resolved> {
    let stack = std::iter::once((&resolved.stack, Some(&last.spec)));
    let services = resolved
        .services
        .iter()
        .filter(|service| replaced_plugin(last, service).is_none());
    let services = services.map(|service| (service, recorded_entry(last, service)));
    let mut kept: Vec<(String, &Value)> = Vec::new();
    let mut newer: Vec<(String, &Value)> = Vec::new();
    for (service, recorded) in stack.chain(services) {
        for (name, schema) in properties(&service.plugin.descriptor.options) {
            let (Some(recorded), Some(previous)) = (recorded, schema.get(PREVIOUS_DEFAULT)) else {
                continue;
            };
            if service.options.given.contains(name) {
                continue;
            }
            let place = place_of(service, name);
            match recorded
                .get("options")
                .and_then(|options| options.get(name))
            {
                Some(value) if value == previous => kept.push((place, previous)),
                // A revision records every default. So if the option is missing, the plugin did not have it yet.
                None if schema.get("default").is_some() => newer.push((place, previous)),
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
    // Restore `chosen`, the list of values that the host chose. The old defaults do not need to be in that list, because the next revision
    // records them anyway.
    changed.chosen.clone_from(&resolved.chosen);
    Some(changed)
}
