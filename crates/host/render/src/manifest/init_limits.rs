//! Gives init containers the resource limits of their pod, so that a `ResourceQuota` on limits accepts the pod.

use serde_json::Value;

use chain_model::object::{get, is_sidecar, list, map_mut};
use chain_model::spec::names::quantity;

/// Fills in the missing resource limits of init containers. Uses the largest limit among the pod's regular containers, but only if every
/// regular container has a limit. Init containers run before the regular containers, so the pod does not use more of a quota.
pub(super) fn inherit(workload: &mut Value) {
    let Some(spec) = workload.pointer_mut("/spec/template/spec") else {
        return;
    };
    for resource in ["cpu", "memory"] {
        let Some((largest, limit)) = largest_limit(spec, resource) else {
            continue;
        };
        let containers = spec.get_mut("initContainers").and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten() {
            // Skip sidecars. A sidecar runs beside the containers, so its limit would add to their limits.
            let request = get(container, &["resources", "requests", resource]).and_then(amount);
            if !is_sidecar(container)
                && request.is_none_or(|request| request <= largest)
                && let Some(limits) = map_mut(container, &["resources", "limits"])
            {
                limits.entry(resource).or_insert_with(|| limit.clone());
            }
        }
    }
}

/// The largest limit, as a number and as it is written. `None` if a container has no limit.
fn largest_limit(spec: &Value, resource: &str) -> Option<(f64, Value)> {
    let limits = list(spec, &["containers"]).iter().map(|container| {
        let limit = get(container, &["resources", "limits", resource])?;
        Some((amount(limit)?, limit.clone()))
    });
    let limits: Vec<_> = limits.collect::<Option<_>>()?;
    limits.into_iter().max_by(|a, b| a.0.total_cmp(&b.0))
}

fn amount(value: &Value) -> Option<f64> {
    value.as_str().map_or_else(|| value.as_f64(), quantity)
}
