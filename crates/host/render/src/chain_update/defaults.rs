//! Lets a plugin change the default of an option for new chains only.

use serde_json::Value;

use crate::exclusive::place_of;
use crate::options::{PREVIOUS_DEFAULT, properties};
use crate::resolve::Resolved;
use crate::settings::recorded_entry;
use crate::settings::replaced_plugin;
use chain_model::state::Revision;

/// Keeps an existing chain on the old default of an option, after a plugin update has changed that default. Applies only to options
/// that the user omits.
///
/// If the last revision stored the old default, this function sets the option to that value. If the last revision lacks the option, the
/// plugin also receives the old default, but the spec does not record it.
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
                // The option is newer than the last revision, so use its old default. A revision stores the default of every option
                // that exists at the time.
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
    // Remove the old defaults from `chosen`, the list of automatically selected values. They need no entry there, because the next
    // revision stores them anyway.
    changed.chosen.clone_from(&resolved.chosen);
    Some(changed)
}
