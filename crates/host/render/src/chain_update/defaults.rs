//! Lets a plugin change the default of an option for new chains only.

use serde_json::Value;

use super::checks::recorded_service;
use crate::exclusive::place_of;
use crate::options::{PREVIOUS_DEFAULT, properties};
use crate::resolve::Resolved;
use chain_model::state::Revision;

/// Returns the request with each option that the user left out set to its previous default, if the last revision has that value.
/// Returns `None` if there is no such option.
pub(super) fn keep_previous(resolved: &Resolved, last: &Revision) -> Option<Resolved> {
    let stack = std::iter::once((&resolved.stack, Some(&last.spec)));
    let services = resolved.services.iter();
    let services = services.map(|service| {
        (
            service,
            recorded_service(last, &service.role, &service.instance),
        )
    });
    let mut kept: Vec<(String, &Value)> = Vec::new();
    for (service, recorded) in stack.chain(services) {
        for (name, schema) in properties(&service.plugin.descriptor.options) {
            let value = recorded.and_then(|recorded| recorded.get("options")?.get(name));
            if let Some(value) = value
                && schema.get(PREVIOUS_DEFAULT) == Some(value)
                && !service.options.given.contains(name)
            {
                kept.push((place_of(service, name), value));
            }
        }
    }
    if kept.is_empty() {
        return None;
    }
    let mut changed = resolved.clone();
    for (place, value) in kept {
        changed.choose(&place, value);
    }
    // The next revision records these values, so they need no entry among the chosen ones.
    changed.chosen.clone_from(&resolved.chosen);
    Some(changed)
}
