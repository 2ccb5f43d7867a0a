//! The allowlist of pod fields.

use serde_json::Value;

use super::{Requirement, check_fields, forbid, require};
use chain_model::object::{get, list, text};

const SPEC: &[&str] = &[
    "activeDeadlineSeconds",
    "affinity",
    "dnsConfig",
    "dnsPolicy",
    "enableServiceLinks",
    "hostAliases",
    "hostUsers",
    "hostname",
    "nodeSelector",
    "os",
    "preemptionPolicy",
    "readinessGates",
    "restartPolicy",
    "schedulingGates",
    "setHostnameAsFQDN",
    "shareProcessNamespace",
    "subdomain",
    "terminationGracePeriodSeconds",
    "tolerations",
    "topologySpreadConstraints",
];
const SPEC_SPECIAL: &[&str] = &[
    "automountServiceAccountToken",
    "containers",
    "hostIPC",
    "hostNetwork",
    "hostPID",
    "imagePullSecrets",
    "initContainers",
    "nodeName",
    "priorityClassName",
    "securityContext",
    "serviceAccount",
    "serviceAccountName",
    "volumes",
];
const CONTAINER: &[&str] = &[
    "args",
    "command",
    "image",
    "imagePullPolicy",
    "name",
    "resizePolicy",
    "resources",
    "restartPolicy",
    "stdin",
    "stdinOnce",
    "terminationMessagePath",
    "terminationMessagePolicy",
    "tty",
    "workingDir",
];
const CONTAINER_SPECIAL: &[&str] = &[
    "env",
    "envFrom",
    "lifecycle",
    "livenessProbe",
    "ports",
    "readinessProbe",
    "securityContext",
    "startupProbe",
    "volumeMounts",
];
const POD_SECURITY: &[&str] = &[
    "fsGroup",
    "fsGroupChangePolicy",
    "runAsGroup",
    "supplementalGroups",
    "supplementalGroupsPolicy",
];
const SECURITY: &[&str] = &["readOnlyRootFilesystem", "runAsGroup"];
const SECURITY_SPECIAL: &[&str] = &[
    "allowPrivilegeEscalation",
    "appArmorProfile",
    "capabilities",
    "privileged",
    "procMount",
    "runAsNonRoot",
    "runAsUser",
    "seLinuxOptions",
    "seccompProfile",
    "sysctls",
];
const VOLUMES: &[&str] = &[
    "configMap",
    "downwardAPI",
    "emptyDir",
    "name",
    "persistentVolumeClaim",
    "secret",
];

/// Appends a requirement for everything in a pod template that is not on the allowlist. `prefix` is the template's path in the object,
/// such as `spec.template.`.
pub fn template_requirements(template: &Value, prefix: &str, out: &mut Vec<Requirement>) {
    if let Some(metadata) = template.get("metadata") {
        let path = format!("{prefix}metadata");
        check_fields(
            metadata,
            &path,
            &["name", "namespace", "labels", "annotations"],
            &[],
            out,
        );
    }
    let Some(spec) = template.get("spec") else {
        return;
    };
    let path = format!("{prefix}spec");
    check_fields(spec, &path, SPEC, SPEC_SPECIAL, out);
    for key in ["hostNetwork", "hostPID", "hostIPC"] {
        if is_true(spec, key) {
            require(out, format!("{path}.{key}"), key, key);
        }
    }
    if is_true(spec, "automountServiceAccountToken") {
        let at = format!("{path}.automountServiceAccountToken");
        require(out, at, "mounting a service account token", "token");
    }
    if spec.get("nodeName").is_some() {
        require(
            out,
            format!("{path}.nodeName"),
            "pinning a pod to a Kubernetes node",
            "nodeName",
        );
    }
    if text(spec, &["priorityClassName"]).starts_with("system-") {
        let at = format!("{path}.priorityClassName");
        require(
            out,
            at,
            "a system priority class",
            "field:priorityClassName",
        );
    }
    if let Some(context) = spec.get("securityContext") {
        security(
            context,
            &format!("{path}.securityContext"),
            POD_SECURITY,
            out,
        );
    }
    for volume in list(spec, &["volumes"]) {
        self::volume(volume, &path, out);
    }
    for kind in ["containers", "initContainers", "ephemeralContainers"] {
        for container in list(spec, &[kind]) {
            let at = format!("{path}.{kind}[{}]", text(container, &["name"]));
            self::container(container, &at, out);
        }
    }
}

fn is_true(value: &Value, key: &str) -> bool {
    // Treat any value except false and null as true. The API server accepts only booleans today, but that might change.
    value
        .get(key)
        .is_some_and(|v| !matches!(v, Value::Bool(false) | Value::Null))
}

fn volume(volume: &Value, path: &str, out: &mut Vec<Requirement>) {
    let path = format!("{path}.volumes[{}]", text(volume, &["name"]));
    for (key, value) in volume.as_object().into_iter().flatten() {
        let at = format!("{path}.{key}");
        match key.as_str() {
            "projected" => projected(value, &at, out),
            "hostPath" => require(out, at, "a hostPath volume", "hostPath"),
            key if VOLUMES.contains(&key) => {}
            key => require(out, at, "this volume type", &format!("volume:{key}")),
        }
    }
}

fn projected(value: &Value, path: &str, out: &mut Vec<Requirement>) {
    check_fields(value, path, &["defaultMode", "sources"], &[], out);
    for (index, source) in list(value, &["sources"]).iter().enumerate() {
        for key in source.as_object().into_iter().flat_map(|map| map.keys()) {
            let at = format!("{path}.sources[{index}].{key}");
            match key.as_str() {
                "configMap" | "secret" | "downwardAPI" => {}
                "serviceAccountToken" => {
                    require(out, at, "mounting a service account token", "token");
                }
                key => require(out, at, "this volume type", &format!("volume:{key}")),
            }
        }
    }
}

fn container(container: &Value, path: &str, out: &mut Vec<Requirement>) {
    check_fields(container, path, CONTAINER, CONTAINER_SPECIAL, out);
    if let Some(context) = container.get("securityContext") {
        security(context, &format!("{path}.securityContext"), &[], out);
    }
    for port in list(container, &["ports"]) {
        let number = get(port, &["containerPort"]).map_or_else(String::new, ToString::to_string);
        let at = format!("{path}.ports[{number}]");
        let allowed = ["containerPort", "name", "protocol"];
        check_fields(port, &at, &allowed, &["hostPort", "hostIP"], out);
        for key in ["hostPort", "hostIP"] {
            if port.get(key).is_some_and(|v| *v != 0) {
                require(out, format!("{at}.{key}"), "a host port", "hostPort");
            }
        }
    }
    for mount in list(container, &["volumeMounts"]) {
        let mode = text(mount, &["mountPropagation"]);
        if !matches!(mode, "" | "None") {
            let at = format!("{path}.volumeMounts[{}]", text(mount, &["mountPath"]));
            let permission = if mode == "Bidirectional" {
                "privileged"
            } else {
                "field:mountPropagation"
            };
            require(
                out,
                format!("{at}.mountPropagation"),
                "mount propagation",
                permission,
            );
        }
    }
    for env in list(container, &["env"]) {
        let known = [
            "configMapKeyRef",
            "fieldRef",
            "resourceFieldRef",
            "secretKeyRef",
        ];
        if let Some(from) = env.get("valueFrom") {
            let at = format!("{path}.env[{}].valueFrom", text(env, &["name"]));
            check_fields(from, &at, &known, &[], out);
        }
    }
    for probe in ["livenessProbe", "readinessProbe", "startupProbe"] {
        if let Some(probe_value) = container.get(probe) {
            handler(probe_value, &format!("{path}.{probe}"), out);
        }
    }
    for hook in ["postStart", "preStop"] {
        if let Some(value) = get(container, &["lifecycle", hook]) {
            handler(value, &format!("{path}.lifecycle.{hook}"), out);
        }
    }
}

/// Requires `probeHost` for a probe or hook with a `host`, which can make the kubelet send requests to any address.
fn handler(value: &Value, path: &str, out: &mut Vec<Requirement>) {
    for kind in ["httpGet", "tcpSocket"] {
        if get(value, &[kind, "host"]).is_some() {
            let at = format!("{path}.{kind}.host");
            require(
                out,
                at,
                "a probe or lifecycle hook that targets another host",
                "probeHost",
            );
        }
    }
}

fn security(context: &Value, path: &str, more: &[&str], out: &mut Vec<Requirement>) {
    for key in context.as_object().into_iter().flat_map(|map| map.keys()) {
        let known = SECURITY.contains(&key.as_str()) || more.contains(&key.as_str());
        if !known && !SECURITY_SPECIAL.contains(&key.as_str()) {
            let what = "a field outside the allowlist";
            require(out, format!("{path}.{key}"), what, &format!("field:{key}"));
        }
    }
    if is_true(context, "privileged") {
        require(
            out,
            format!("{path}.privileged"),
            "a privileged container",
            "privileged",
        );
    }
    // Require the `escalation` permission, unless the container is privileged. A privileged container can escalate anyway.
    if is_true(context, "allowPrivilegeEscalation") && !is_true(context, "privileged") {
        let at = format!("{path}.allowPrivilegeEscalation");
        require(out, at, "privilege escalation", "escalation");
    }
    if context.get("runAsUser").is_some_and(|user| *user == 0) {
        require(out, format!("{path}.runAsUser"), "running as root", "root");
    } else if context.get("runAsNonRoot") == Some(&Value::Bool(false)) {
        require(
            out,
            format!("{path}.runAsNonRoot"),
            "running as root",
            "root",
        );
    }
    for capability in list(context, &["capabilities", "add"]) {
        let name = capability.as_str().unwrap_or_default();
        let at = format!("{path}.capabilities.add");
        require(
            out,
            at,
            &format!("capability {name}"),
            &format!("capability:{name}"),
        );
    }
    if let Some(drop) = get(context, &["capabilities", "drop"])
        && !drop
            .as_array()
            .is_some_and(|all| all.iter().any(|c| *c == "ALL"))
    {
        let at = format!("{path}.capabilities.drop");
        require(out, at, "keeping the default capabilities", "capabilities");
    }
    let profile = text(context, &["seccompProfile", "type"]);
    if context.get("seccompProfile").is_some() && !matches!(profile, "RuntimeDefault" | "Localhost")
    {
        require(
            out,
            format!("{path}.seccompProfile"),
            "running without a seccomp profile",
            "unconfined",
        );
    }
    let profile = text(context, &["appArmorProfile", "type"]);
    if context.get("appArmorProfile").is_some()
        && !matches!(profile, "RuntimeDefault" | "Localhost")
    {
        require(
            out,
            format!("{path}.appArmorProfile"),
            "running without an AppArmor profile",
            "unconfined",
        );
    }
    if !matches!(text(context, &["procMount"]), "" | "Default") {
        require(
            out,
            format!("{path}.procMount"),
            "an unmasked /proc",
            "procMount",
        );
    }
    if context.get("seLinuxOptions").is_some() {
        require(
            out,
            format!("{path}.seLinuxOptions"),
            "a custom SELinux label",
            "seLinux",
        );
    }
    for sysctl in list(context, &["sysctls"]) {
        let name = text(sysctl, &["name"]);
        let at = format!("{path}.sysctls[{name}]");
        require(
            out,
            at,
            &format!("sysctl {name}"),
            &format!("sysctl:{name}"),
        );
    }
    if let Some(other) = context.get("capabilities")
        && !other.is_object()
    {
        forbid(
            out,
            &format!("{path}.capabilities"),
            "a value other than a map",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn asked(spec: Value) -> Vec<(String, Option<String>)> {
        let mut out = Vec::new();
        template_requirements(&json!({"spec": spec}), "", &mut out);
        out.into_iter().map(|r| (r.path, r.permission)).collect()
    }

    #[test]
    fn an_ordinary_restricted_pod_asks_for_nothing() {
        let asked = asked(json!({
            "automountServiceAccountToken": false, "enableServiceLinks": false, "serviceAccountName": "c-0",
            "securityContext": {"runAsNonRoot": true, "runAsUser": 1000, "fsGroup": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
            "volumes": [{"name": "a", "emptyDir": {}}, {"name": "b", "projected": {"sources": [{"secret": {"name": "x"}}]}}],
            "containers": [{"name": "a", "image": "b", "ports": [{"containerPort": 1}],
                "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
                "readinessProbe": {"httpGet": {"port": 1}}, "lifecycle": {"preStop": {"sleep": {"seconds": 1}}}}]}));
        assert_eq!(asked, []);
    }

    #[test]
    fn each_way_out_of_the_pod_has_its_permission() {
        for (spec, path, permission) in [
            (
                json!({"hostNetwork": true}),
                "spec.hostNetwork",
                "hostNetwork",
            ),
            (json!({"hostPID": true}), "spec.hostPID", "hostPID"),
            (
                json!({"automountServiceAccountToken": true}),
                "spec.automountServiceAccountToken",
                "token",
            ),
            (json!({"nodeName": "n"}), "spec.nodeName", "nodeName"),
            (
                json!({"hostUsersToo": 1}),
                "spec.hostUsersToo",
                "field:hostUsersToo",
            ),
            (
                json!({"ephemeralContainers": []}),
                "spec.ephemeralContainers",
                "field:ephemeralContainers",
            ),
            (
                json!({"securityContext": {"sysctls": [{"name": "x.y"}]}}),
                "spec.securityContext.sysctls[x.y]",
                "sysctl:x.y",
            ),
            (
                json!({"securityContext": {"runAsUser": 0}}),
                "spec.securityContext.runAsUser",
                "root",
            ),
            (
                json!({"securityContext": {"seccompProfile": {"type": "Unconfined"}}}),
                "spec.securityContext.seccompProfile",
                "unconfined",
            ),
            (
                json!({"volumes": [{"name": "h", "hostPath": {"path": "/"}}]}),
                "spec.volumes[h].hostPath",
                "hostPath",
            ),
            (
                json!({"volumes": [{"name": "h", "csi": {}}]}),
                "spec.volumes[h].csi",
                "volume:csi",
            ),
            (
                json!({"volumes": [{"name": "h", "projected": {"sources": [{"serviceAccountToken": {}}]}}]}),
                "spec.volumes[h].projected.sources[0].serviceAccountToken",
                "token",
            ),
            (
                json!({"containers": [{"name": "a", "securityContext": {"privileged": true}}]}),
                "spec.containers[a].securityContext.privileged",
                "privileged",
            ),
            (
                json!({"containers": [{"name": "a", "securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}}]}),
                "spec.containers[a].securityContext.capabilities.add",
                "capability:NET_ADMIN",
            ),
            (
                json!({"initContainers": [{"name": "a", "ports": [{"containerPort": 1, "hostPort": 1}]}]}),
                "spec.initContainers[a].ports[1].hostPort",
                "hostPort",
            ),
            (
                json!({"containers": [{"name": "a", "readinessProbe": {"httpGet": {"host": "x"}}}]}),
                "spec.containers[a].readinessProbe.httpGet.host",
                "probeHost",
            ),
            (
                json!({"containers": [{"name": "a", "securityContext": {"procMount": "Unmasked"}}]}),
                "spec.containers[a].securityContext.procMount",
                "procMount",
            ),
        ] {
            assert_eq!(
                asked(spec),
                [(path.to_owned(), Some(permission.to_owned()))]
            );
        }
    }
}
