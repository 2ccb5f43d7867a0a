//! Compares the requests and limits of containers, and adjusts the defaults of plugins so that no request exceeds its limit.

use chain_model::object::{get, list, set, text};
use chain_model::spec::names::quantity;
use serde_json::Value;

/// Returns the (resource name, quantity) pairs under `resources[kind]`. `kind` is `requests` or `limits`.
pub(crate) fn amounts<'a>(
    resources: &'a Value,
    kind: &str,
) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
    resources
        .get(kind)
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
}

/// Returns a resource quantity, such as `500m`, as text without JSON quotes.
pub(crate) fn written(amount: &Value) -> String {
    amount
        .as_str()
        .map_or_else(|| amount.to_string(), str::to_owned)
}

/// Parses a resource quantity, such as `500m`, into a number. Returns `None` if the quantity is invalid.
pub(crate) fn number(amount: &Value) -> Option<f64> {
    quantity(&written(amount))
}

/// Returns the name, request and limit of each resource whose request exceeds its limit.
pub(crate) fn over_limit(resources: &Value) -> impl Iterator<Item = (&String, &Value, &Value)> {
    amounts(resources, "requests").filter_map(move |(name, request)| {
        let limit = get(resources, &["limits", name])?;
        (number(request)? > number(limit)?).then_some((name, request, limit))
    })
}

/// Resolves conflicts in which a container's request exceeds its limit. `resources` holds the user's settings. If the user set only the
/// limit, lowers the request. If the user set only the request, raises the limit.
pub(crate) fn cap(container: &mut Value, resources: &Value) {
    for (given, other) in [("limits", "requests"), ("requests", "limits")] {
        for (name, value) in amounts(resources, given) {
            let merged = container.get("resources").unwrap_or(&Value::Null);
            let exceeds_limit = over_limit(merged).any(|(resource, ..)| resource == name);
            if exceeds_limit && get(resources, &[other, name]).is_none() {
                set(container, &["resources", other], name, value.clone());
            }
        }
    }
}

/// Returns why Kubernetes would refuse the resources of a pod template.
pub(super) fn error(template: &Value) -> Option<String> {
    list(template, &["spec", "containers"]).iter().find_map(|container| {
        let resources = container.get("resources")?;
        let is_invalid = |amount: &Value| number(amount).is_none_or(|value| value < 0.0);
        let invalid = amounts(resources, "requests")
            .chain(amounts(resources, "limits"))
            .find(|(_, amount)| is_invalid(amount));
        if let Some((name, amount)) = invalid {
            let amount = written(amount);
            return Some(format!(
                "invalid {name} `{amount}` in `resources`: expected a quantity such as 512Mi or 500m"
            ));
        }
        let (name, ..) = over_limit(resources).next()?;
        Some(format!("the {name} request in `resources` exceeds its limit"))
    })
}

/// Calls [`cap`] for each container of a workload whose resources the patch changes.
pub(crate) fn cap_patched(workload: &mut Value, patch: &Value) {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_request_raises_only_a_default_limit_that_is_too_low() {
        let requests = json!({"cpu": 1, "memory": "4Gi", "ephemeral-storage": "1Gi"});
        let merged = json!({"requests": requests, "limits": {"cpu": "2", "memory": "1536Mi"}});
        for (given, memory) in [(&json!({"requests": requests}), "4Gi"), (&merged, "1536Mi")] {
            let mut container = json!({"resources": merged});
            cap(&mut container, given);
            let expected = json!({"requests": requests, "limits": {"cpu": "2", "memory": memory}});
            assert_eq!(container["resources"], expected);
        }
    }
}
