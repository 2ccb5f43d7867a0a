//! Validates a pod after it is patched. Finds errors that a type check misses, such as a mount of a missing volume.

use chain_model::object::{list, text};
use serde_json::{Map, Value};

use super::POD_SPECS;
use crate::manifest::requests::over_limit;

/// Handles mutually exclusive fields, such as `exec` and `httpGet` in a probe. If `patch` sets such a field, removes the alternatives from
/// `target`. `parent` is the name of the field that contains both maps.
pub(super) fn remove_alternatives(
    parent: &str,
    target: &mut Map<String, Value>,
    patch: &Map<String, Value>,
) {
    let is_alternative = |key: &str| match parent {
        "livenessProbe" | "readinessProbe" | "startupProbe" | "postStart" | "preStop" => {
            matches!(key, "exec" | "grpc" | "httpGet" | "sleep" | "tcpSocket")
        }
        "env" | "valueFrom" | "volumes" => key != "name" && !key.starts_with('$'),
        _ => false,
    };
    // An empty `value` counts as not set.
    if patch
        .iter()
        .any(|(key, value)| is_alternative(key) && !value.is_null() && value != "")
    {
        target.retain(|key, _| !is_alternative(key) || patch.contains_key(key));
    }
}

/// Returns why Kubernetes would refuse the pod of a workload.
pub(super) fn error(workload: &Value) -> Option<String> {
    let pod = POD_SPECS
        .into_iter()
        .find_map(|pointer| workload.pointer(pointer))?;
    let volumes = list(pod, &["volumes"]);
    let claims = list(workload, &["spec", "volumeClaimTemplates"]);
    let has_volume = |name: &str| {
        volumes.iter().any(|volume| text(volume, &["name"]) == name)
            || claims
                .iter()
                .any(|claim| text(claim, &["metadata", "name"]) == name)
    };
    let containers = list(pod, &["containers"])
        .iter()
        .chain(list(pod, &["initContainers"]));
    // Skip containers that have no image. They come from patch entries that are meant for other pods.
    for container in containers.filter(|container| container.get("image").is_some()) {
        let name = text(container, &["name"]);
        let mut mounts = list(container, &["volumeMounts"])
            .iter()
            .map(|mount| text(mount, &["name"]));
        if let Some(volume) = mounts.find(|volume| !has_volume(volume)) {
            return Some(format!(
                "container `{name}` mounts `{volume}`, which is missing from `volumes`"
            ));
        }
        let resources = container.get("resources").unwrap_or(&Value::Null);
        if let Some((resource, ..)) = over_limit(resources).next() {
            return Some(format!(
                "the {resource} request of container `{name}` exceeds its limit"
            ));
        }
    }
    let mode = volumes.iter().find_map(invalid_mode)?;
    Some(format!(
        "the file mode {mode} is out of range; write an octal mode with a leading zero, such as 0644"
    ))
}

fn invalid_mode(value: &Value) -> Option<u64> {
    match value {
        Value::Array(items) => items.iter().find_map(invalid_mode),
        Value::Object(fields) => fields.iter().find_map(|(key, field)| match key.as_str() {
            "defaultMode" | "mode" => field.as_u64().filter(|mode| *mode > 0o777),
            _ => invalid_mode(field),
        }),
        _ => None,
    }
}
