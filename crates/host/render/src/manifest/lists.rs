//! Defines how each list in the Kubernetes API is merged: atomically, or entry by entry using certain keys.
//!
//! The keys come from `x-kubernetes-list-map-keys` in the OpenAPI schema. Service ports and container ports deliberately merge by both
//! number and protocol. A strategic merge uses only the number, which turns a TCP port into a second UDP port. All other lists are
//! atomic.

use serde_json::Value;

/// The merge strategy of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListKind {
    /// The list is treated as a single value.
    Atomic,
    /// Entries are matched by these keys.
    Keyed(&'static [&'static str]),
    /// List entries are matched by these fields. Only the plugin that added an entry may change it.
    Owned(&'static [&'static str]),
}

const NAME: &[&str] = &["name"];

/// Returns the merge strategy for the list at `path` in an object of this `kind`. `path` has only field names and no list indexes, such
/// as `["spec", "ports"]`. For a standalone pod template, `kind` is `PodTemplate`.
pub(crate) fn list_kind_at(kind: &str, path: &[&str]) -> ListKind {
    use ListKind::{Atomic, Keyed};
    if let ["metadata", "ownerReferences"] = path {
        return Keyed(&["uid"]);
    }
    match (kind, path) {
        ("PodTemplate", path) => in_pod(path),
        ("StatefulSet" | "Deployment" | "Job", ["spec", "template", rest @ ..])
        | ("CronJob", ["spec", "jobTemplate", "spec", "template", rest @ ..]) => in_pod(rest),
        ("Service", ["spec", "ports"]) => Keyed(&["port", "protocol"]),
        ("ServiceAccount", ["secrets"]) => Keyed(NAME),
        (_, ["status", "conditions"]) => Keyed(&["type"]),
        _ => Atomic,
    }
}

fn in_pod(path: &[&str]) -> ListKind {
    use ListKind::{Atomic, Keyed, Owned};
    match path {
        [
            "spec",
            "containers" | "initContainers" | "ephemeralContainers" | "volumes",
        ] => Owned(NAME),
        [
            "spec",
            "imagePullSecrets" | "schedulingGates" | "resourceClaims",
        ] => Keyed(NAME),
        ["spec", "hostAliases"] => Keyed(&["ip"]),
        ["spec", "topologySpreadConstraints"] => Keyed(&["topologyKey", "whenUnsatisfiable"]),
        [
            "spec",
            "containers" | "initContainers" | "ephemeralContainers",
            rest @ ..,
        ] => match rest {
            ["env"] | ["resources", "claims"] => Keyed(NAME),
            ["volumeMounts"] => Keyed(&["mountPath"]),
            ["volumeDevices"] => Keyed(&["devicePath"]),
            ["ports"] => Keyed(&["containerPort", "protocol"]),
            _ => Atomic,
        },
        _ => Atomic,
    }
}

/// Returns the identity of a list entry, such as `network` or `40000/UDP`, or `None` if a key is missing. A missing protocol defaults
/// to TCP, as in the API server.
pub(crate) fn entry_key(keys: &[&str], entry: &Value) -> Option<String> {
    let mut out = String::new();
    for key in keys {
        if !out.is_empty() {
            out.push('/');
        }
        match (entry.get(key), *key) {
            (Some(Value::String(text)), _) => out.push_str(text),
            (Some(Value::Number(number)), _) => out.push_str(&number.to_string()),
            (None, "protocol") if entry.is_object() => out.push_str("TCP"),
            _ => return None,
        }
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn container_ports_need_number_and_protocol() {
        let ListKind::Keyed(keys) = list_kind_at("PodTemplate", &["spec", "containers", "ports"])
        else {
            panic!("ports of containers are keyed");
        };
        assert_eq!(
            entry_key(keys, &json!({"containerPort": 40000})).as_deref(),
            Some("40000/TCP")
        );
        assert_eq!(
            entry_key(keys, &json!({"containerPort": 40000, "protocol": "UDP"})).as_deref(),
            Some("40000/UDP")
        );
        assert_eq!(entry_key(keys, &json!({"name": "x"})), None);
    }

    #[test]
    fn arguments_tolerations_and_unknown_kinds_are_atomic() {
        for (kind, path) in [
            ("PodTemplate", &["spec", "containers", "args"][..]),
            ("PodTemplate", &["spec", "tolerations"]),
            ("Ingress", &["spec", "rules"]),
            ("Whatever", &["spec", "containers"]),
        ] {
            assert_eq!(list_kind_at(kind, path), ListKind::Atomic, "{path:?}");
        }
    }

    #[test]
    fn a_workload_has_the_lists_of_its_template() {
        assert_eq!(
            list_kind_at("StatefulSet", &["spec", "template", "spec", "volumes"]),
            ListKind::Owned(NAME)
        );
    }
}
