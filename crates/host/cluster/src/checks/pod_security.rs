//! Checks Pod Security locally, for users who may not create pods and so cannot use a dry run.
//!
//! The API server accepts a `StatefulSet` that violates its namespace's level, but never creates its pods. The check covers only the
//! commonly violated rules, not the whole standard.

use serde_json::Value;

use crate::labels::meta;
use crate::preflight::Finding;
use chain_model::finding::Code;

/// The hint that is shown when a pod violates the Pod Security level of its namespace.
pub(crate) const HINT: &str = "use a namespace with a less strict Pod Security level, or images that run without these privileges";

/// Checks an object's pod spec against the `baseline` or `restricted` level. Returns `None` if the spec complies or the kind has no pod
/// spec.
pub(crate) fn violations(object: &Value, level: &str) -> Option<Finding> {
    let restricted = match level {
        "baseline" => false,
        "restricted" => true,
        _ => return None,
    };
    let kind = object
        .get("kind")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let spec = match kind {
        "Pod" => object.get("spec"),
        "StatefulSet" | "Deployment" => object.pointer("/spec/template/spec"),
        _ => None,
    };
    let spec = spec?;
    let mut wrong = Vec::new();
    for flag in ["hostNetwork", "hostPID", "hostIPC"] {
        if spec.get(flag).and_then(Value::as_bool) == Some(true) {
            wrong.push(format!("pod: {flag} must not be set"));
        }
    }
    for volume in spec
        .get("volumes")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
    {
        if volume.get("hostPath").is_some() {
            let name = volume
                .get("name")
                .and_then(Value::as_str)
                .unwrap_or_default();
            wrong.push(format!("volume {name:?}: hostPath is not allowed"));
        }
    }
    let pod = spec.get("securityContext").unwrap_or(&Value::Null);
    for list in ["initContainers", "containers"] {
        for container in spec
            .get(list)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
        {
            let name = container
                .get("name")
                .and_then(Value::as_str)
                .unwrap_or_default();
            wrong.extend(
                container_faults(pod, container, restricted)
                    .into_iter()
                    .map(|fault| format!("container {name:?}: {fault}")),
            );
        }
    }
    if wrong.is_empty() {
        return None;
    }
    Some(Code::Admission.error(format!(
            "{}/{}: the pods violate the Pod Security level {level:?} that namespace {:?} enforces: {}",
            kind.to_lowercase(),
            meta(object, "name"),
            meta(object, "namespace"),
            wrong.join("; ")
        )).hint(HINT))
}

fn container_faults(pod: &Value, container: &Value, restricted: bool) -> Vec<String> {
    let own = container.get("securityContext").unwrap_or(&Value::Null);
    // A container's own setting overrides the pod's.
    let either = |pointer: &str| own.pointer(pointer).or_else(|| pod.pointer(pointer));
    let mut faults = Vec::new();
    if own.get("privileged").and_then(Value::as_bool) == Some(true) {
        faults.push("privileged must not be set".to_owned());
    }
    if container
        .get("ports")
        .and_then(Value::as_array)
        .is_some_and(|ports| {
            ports
                .iter()
                .any(|p| p.get("hostPort").and_then(Value::as_i64).unwrap_or(0) != 0)
        })
    {
        faults.push("hostPort is not allowed".to_owned());
    }
    if !restricted {
        return faults;
    }
    if own.get("allowPrivilegeEscalation").and_then(Value::as_bool) != Some(false) {
        faults.push("allowPrivilegeEscalation must be false".to_owned());
    }
    if either("/runAsNonRoot").and_then(Value::as_bool) != Some(true) {
        faults.push("runAsNonRoot must be true".to_owned());
    }
    if either("/runAsUser").and_then(Value::as_i64) == Some(0) {
        faults.push("runAsUser must not be 0".to_owned());
    }
    let profile = either("/seccompProfile/type").and_then(Value::as_str);
    if !matches!(profile, Some("RuntimeDefault" | "Localhost")) {
        faults.push("seccompProfile.type must be RuntimeDefault".to_owned());
    }
    let listed = |pointer: &str| -> Vec<&str> {
        own.pointer(pointer)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .collect()
    };
    if !listed("/capabilities/drop").contains(&"ALL") {
        faults.push("capabilities.drop must include ALL".to_owned());
    }
    if listed("/capabilities/add")
        .iter()
        .any(|c| *c != "NET_BIND_SERVICE")
    {
        faults.push("capabilities.add may only include NET_BIND_SERVICE".to_owned());
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_restricted_pod_passes_and_others_name_the_container() {
        let good = json!({"kind": "StatefulSet", "metadata": {"name": "c-0", "namespace": "n"},
            "spec": {"template": {"spec": {
                "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
                "containers": [{"name": "a", "securityContext": {
                    "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}}});
        assert_eq!(violations(&good, "restricted"), None);
        let mut bad = good.clone();
        bad["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "seed"}]);
        let found = violations(&bad, "restricted").unwrap().message;
        assert!(
            found
                .to_string()
                .contains("container \"seed\": allowPrivilegeEscalation"),
            "{found}"
        );
        assert!(!found.to_string().contains("container \"a\""), "{found}");
        assert_eq!(violations(&bad, "baseline"), None);
    }

    #[test]
    fn baseline_keeps_pods_off_their_machine() {
        let pod = json!({"kind": "StatefulSet", "metadata": {"name": "c-0", "namespace": "n"},
            "spec": {"template": {"spec": {
                "volumes": [{"name": "v", "hostPath": {"path": "/"}}],
                "containers": [{"name": "a", "ports": [{"containerPort": 1, "hostPort": 1}]}]}}}});
        let found = violations(&pod, "baseline").unwrap().message;
        assert!(
            found.to_string().ends_with(
                "volume \"v\": hostPath is not allowed; container \"a\": hostPort is not allowed"
            ),
            "{found}"
        );
        assert_eq!(violations(&pod, "privileged"), None);
    }
}
