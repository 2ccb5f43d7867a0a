//! The allowlist of kinds, and of object fields outside pod templates.

use std::collections::HashSet;

use serde_json::Value;

use super::{Requirement, check_fields, forbid, require, template_requirements};
use crate::manifest::input::ChainLayout;
use crate::manifest::labels;
use crate::manifest::pod_templates;
use chain_model::object::{Object, get, list, split_api_version, text};

/// The kinds that need a permission, but whose only effect is to run pods that the host checks.
const INSPECTED_KINDS: [&str; 6] = [
    "batch/Job",
    "batch/CronJob",
    "apps/DaemonSet",
    "apps/ReplicaSet",
    "/ReplicationController",
    "/Pod",
];

/// The prefix of the permission to write a file. A final `*` matches any suffix.
pub const FILE_PERMISSION: &str = "file:";

/// Returns a warning text for a dangerous permission, such as `rbac`, whose effects the host cannot restrict. Returns `None` for other
/// permissions.
pub fn unchecked_effect(permission: &str) -> Option<&'static str> {
    match permission.strip_prefix("kind:") {
        Some(kind) if !INSPECTED_KINDS.contains(&kind) => Some(
            "allows everything that the controller of this kind can do, which may include reading keys and redirecting traffic",
        ),
        _ if permission.starts_with(super::PERMISSION) => {
            Some("`connect` sets this variable for your programs")
        }
        _ if permission.starts_with(FILE_PERMISSION) => Some(
            "operations create this file in your working directory, where other programs may run it",
        ),
        _ if permission == "rbac" => {
            Some("allows any Role that you can create, including one that reads all keys")
        }
        _ => None,
    }
}

/// Checks a complete or partial object against the allowlist. Appends a `Requirement` to `out` for each kind or field that is not on
/// the list.
pub fn requirements(kind: &str, value: &Value, out: &mut Vec<Requirement>) {
    let (group, _) = split_api_version(text(value, &["apiVersion"]));
    match (group, kind) {
        ("", "ConfigMap" | "ServiceAccount" | "Secret" | "Service" | "PersistentVolumeClaim")
        | ("networking.k8s.io", "NetworkPolicy" | "Ingress")
        | ("policy", "PodDisruptionBudget")
        | ("apps", "StatefulSet" | "Deployment") => {}
        ("rbac.authorization.k8s.io", "Role" | "RoleBinding") => {
            require(out, "kind".to_owned(), "granting RBAC permissions", "rbac");
        }
        (group, kind) => {
            let what = format!("an object of kind {kind}");
            require(
                out,
                "kind".to_owned(),
                &what,
                &format!("kind:{group}/{kind}"),
            );
        }
    }
    metadata(value, out);
    for (prefix, template) in pod_templates::all(value) {
        template_requirements(template, &prefix, out);
    }
    match kind {
        "StatefulSet" | "Deployment" => workload(kind, value, out),
        "Service" => service(value, out),
        "Secret" => secret(value, out),
        "ServiceAccount"
            if get(value, &["automountServiceAccountToken"]) == Some(&Value::Bool(true)) =>
        {
            let at = "automountServiceAccountToken".to_owned();
            require(out, at, "mounting a service account token", "token");
        }
        "PersistentVolumeClaim" => {
            for key in ["dataSource", "dataSourceRef", "volumeName"] {
                if get(value, &["spec", key]).is_some() {
                    require(
                        out,
                        format!("spec.{key}"),
                        "copying data from another volume",
                        "dataSource",
                    );
                }
            }
        }
        _ => {}
    }
}

fn metadata(value: &Value, out: &mut Vec<Requirement>) {
    let Some(metadata) = value.get("metadata") else {
        return;
    };
    let allowed = ["name", "namespace", "labels", "annotations"];
    check_fields(metadata, "metadata", &allowed, &["ownerReferences"], out);
    if get(metadata, &["labels", labels::RECORD]).is_some() {
        forbid(
            out,
            "metadata.labels",
            "the label of the chain's state objects",
        );
    }
    if metadata.get("ownerReferences").is_some() {
        forbid(out, "metadata.ownerReferences", "an owner reference");
    }
}

fn workload(kind: &str, value: &Value, out: &mut Vec<Requirement>) {
    const ANY: &[&str] = &[
        "replicas",
        "selector",
        "template",
        "minReadySeconds",
        "revisionHistoryLimit",
    ];
    const SETS: &[&str] = &["serviceName", "podManagementPolicy", "updateStrategy"];
    const DEPLOYMENTS: &[&str] = &["strategy", "progressDeadlineSeconds", "paused"];
    let Some(spec) = value.get("spec") else {
        return;
    };
    let more = if kind == "StatefulSet" {
        SETS
    } else {
        DEPLOYMENTS
    };
    check_fields(spec, "spec", ANY, more, out);
}

fn service(value: &Value, out: &mut Vec<Requirement>) {
    if get(value, &["spec", "externalIPs"]).is_some() {
        let at = "spec.externalIPs".to_owned();
        require(out, at, "setting external IP addresses", "externalIPs");
    }
    let external = get(value, &["spec", "externalName"]).is_some();
    if external || text(value, &["spec", "type"]) == "ExternalName" {
        let at = "spec.externalName".to_owned();
        require(out, at, "an external DNS name", "externalName");
    }
}

fn secret(value: &Value, out: &mut Vec<Requirement>) {
    let kind = text(value, &["type"]);
    if !matches!(kind, "" | "Opaque") {
        let what = format!("a Secret of type {kind}, which controllers act on,");
        require(out, "type".to_owned(), &what, &format!("secretType:{kind}"));
    }
}

/// Returns every cluster and namespace that the chain uses.
pub(crate) fn chain_namespaces(layout: &ChainLayout) -> HashSet<(&str, &str)> {
    let mut chain_namespaces: HashSet<_> = layout
        .subjects
        .iter()
        .filter(|s| !s.foreign)
        .map(|s| (&*s.cluster, &*s.namespace))
        .collect();
    chain_namespaces.insert(("", &layout.home_namespace));
    chain_namespaces
}

/// Checks that an object's name starts with the chain's name, and that its namespace belongs to the chain.
pub(crate) fn check_identity(
    layout: &ChainLayout,
    chain_namespaces: &HashSet<(&str, &str)>,
    object: &Object,
    out: &mut Vec<Requirement>,
) {
    let name = object.name();
    // Check that the name starts with the chain's name. This excludes the prefix `chain-`, which is reserved for the chain's state, key
    // Secrets and revisions. Those objects are stored separately.
    let own = name
        .strip_prefix(&*layout.chain)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['-', '.']));
    // Allow any name for the Service of a subject's endpoint. The stack chooses that DNS name, because it may appear in certificates
    // and in other parties' files.
    let is_endpoint = || {
        object.kind() == "Service"
            && layout.subjects.iter().any(|subject| {
                !subject.foreign
                    && *subject.cluster == *object.cluster
                    && subject.namespace == object.namespace()
                    && subject
                        .endpoints
                        .iter()
                        .any(|endpoint| endpoint.service == name)
            })
    };
    if !own && !is_endpoint() {
        let what = format!("a name that does not start with {}-", layout.chain);
        forbid(out, "metadata.name", &what);
    }
    // Reject a Secret that is named like a key Secret. A plugin may mount any Secret that it renders, so it could otherwise read
    // private keys.
    if object.kind() == "Secret" && crate::manifest::names::is_vault_name(name) {
        forbid(out, "metadata.name", "the name of a key Secret");
    }
    let namespace = object.namespace();
    if !chain_namespaces.contains(&(&*object.cluster, namespace)) {
        let what = format!("namespace {namespace}, which is not a namespace of this chain,");
        forbid(out, "metadata.namespace", &what);
    }
}

/// Checks that selectors match only this chain's pods. For a workload that the host built (`from_bindings`), also checks that two pods
/// cannot run with the same identity.
pub(crate) fn check_isolation(
    layout: &ChainLayout,
    object: &Object,
    from_bindings: bool,
    out: &mut Vec<Requirement>,
) {
    let value = &object.value;
    let path: &[&str] = match object.kind() {
        "Service" => &["spec", "selector"],
        "NetworkPolicy" => &["spec", "podSelector", "matchLabels"],
        "PodDisruptionBudget" | "StatefulSet" | "Deployment" => {
            &["spec", "selector", "matchLabels"]
        }
        _ => &[],
    };
    let selects = !path.is_empty() && text(value, &["spec", "type"]) != "ExternalName";
    if selects {
        let chain = get(value, path).and_then(|s| s.get(labels::CHAIN));
        if chain.and_then(Value::as_str) != Some(&layout.chain) {
            forbid(out, &path.join("."), "selecting pods outside this chain");
        }
    }
    for (prefix, template) in pod_templates::all(value) {
        if get(template, &["metadata", "labels", labels::CHAIN])
            .is_some_and(|chain| *chain != layout.chain)
        {
            forbid(
                out,
                &format!("{prefix}metadata.labels"),
                "the label of another chain",
            );
        }
    }
    if from_bindings
        && object.kind() == "StatefulSet"
        && get(value, &["spec", "replicas"])
            .and_then(Value::as_u64)
            .is_none_or(|n| n > 1)
    {
        forbid(
            out,
            "spec.replicas",
            "running several replicas with the same identity or volume",
        );
    }
    if object.kind() == "RoleBinding" {
        if text(value, &["roleRef", "kind"]) != "Role" {
            forbid(out, "roleRef.kind", "binding a ClusterRole");
        }
        for (index, subject) in list(value, &["subjects"]).iter().enumerate() {
            let namespace = text(subject, &["namespace"]);
            let own = text(subject, &["kind"]) == "ServiceAccount"
                && (namespace.is_empty() || namespace == object.namespace());
            if !own {
                forbid(
                    out,
                    &format!("subjects[{index}]"),
                    "binding a role to anything other than a ServiceAccount in this namespace",
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn asked(value: Value) -> Vec<String> {
        let mut out = Vec::new();
        requirements(value["kind"].as_str().unwrap(), &value, &mut out);
        out.into_iter()
            .map(|r| r.permission.unwrap_or_default())
            .collect()
    }

    #[test]
    fn kinds_that_are_not_listed_need_their_own_permission() {
        let api = "rbac.authorization.k8s.io/v1";
        assert_eq!(asked(json!({"apiVersion": api, "kind": "Role"})), ["rbac"]);
        assert_eq!(
            asked(json!({"apiVersion": api, "kind": "ClusterRole"})),
            ["kind:rbac.authorization.k8s.io/ClusterRole"]
        );
        assert_eq!(
            asked(json!({"apiVersion": "v1", "kind": "Namespace"})),
            ["kind:/Namespace"]
        );
        assert_eq!(
            asked(json!({"apiVersion": "batch/v1", "kind": "Job"})),
            ["kind:batch/Job"]
        );
        // A kind with the same name in another API group is a different kind.
        assert_eq!(
            asked(json!({"apiVersion": "x.io/v1", "kind": "Service"})),
            ["kind:x.io/Service"]
        );
    }

    #[test]
    fn token_secrets_external_addresses_and_claim_templates_are_not_free() {
        assert_eq!(
            asked(
                json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token"})
            ),
            ["secretType:kubernetes.io/service-account-token"]
        );
        assert_eq!(
            asked(
                json!({"apiVersion": "v1", "kind": "Service", "spec": {"externalIPs": ["1.1.1.1"]}})
            ),
            ["externalIPs"]
        );
        assert_eq!(
            asked(json!({"apiVersion": "v1", "kind": "Service", "spec": {"type": "ExternalName"}})),
            ["externalName"]
        );
        assert_eq!(
            asked(
                json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"volumeClaimTemplates": []}})
            ),
            ["field:volumeClaimTemplates"]
        );
        assert_eq!(
            asked(
                json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": {"dataSource": {}}})
            ),
            ["dataSource"]
        );
    }
}
