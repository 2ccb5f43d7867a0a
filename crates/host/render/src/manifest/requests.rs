//! Keeps the default resource requests of plugins within the limits that the user sets.

use chain_model::object::{get, list, set, text};
use chain_model::spec::names::quantity;
use serde_json::Value;

/// Lowers each request of a container to the limit in the user's `resources`, unless the user has set that request too.
pub fn cap(container: &mut Value, resources: &Value) {
    let amount = |value: &Value| value.as_f64().or_else(|| quantity(value.as_str()?));
    for (name, limit) in resources
        .get("limits")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        let request = get(container, &["resources", "requests", name]).and_then(amount);
        if get(resources, &["requests", name]).is_none()
            && amount(limit).is_some_and(|limit| request > Some(limit))
        {
            set(container, &["resources", "requests"], name, limit.clone());
        }
    }
}

/// Calls [`cap`] for each container of a workload whose resources the patch changes.
pub fn cap_patched(workload: &mut Value, patch: &Value) {
    for field in ["containers", "initContainers"] {
        for entry in list(patch, &["spec", "template", "spec", field]) {
            let mut containers =
                super::pod::containers(workload.pointer_mut("/spec/template/spec"), field);
            let container =
                containers.find(|container| text(container, &["name"]) == text(entry, &["name"]));
            if let Some((container, resources)) = container.zip(entry.get("resources")) {
                cap(container, resources);
            }
        }
    }
}
