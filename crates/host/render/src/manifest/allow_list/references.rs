//! What objects refer to: every Secret, `ConfigMap`, claim, account and Service that is named must be the chain's own.

use std::collections::HashSet;

use serde_json::Value;

use super::{Origin, Requirement, forbid};
use crate::manifest::input::ChainLayout;
use chain_model::object::{Object, get, list, text};
use chain_model::state::ObjectId;

/// A name in an object that stands for another object of the same namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Reference<'a> {
    /// Kind of the object that is meant.
    kind: &'static str,
    /// Its name.
    name: &'a str,
    /// Where it stands.
    path: String,
}

/// Everything that an object refers to by name.
fn references(object: &Object) -> Vec<Reference<'_>> {
    let mut out = Vec::new();
    match object.kind() {
        "StatefulSet" | "Deployment" => {
            if let Some(spec) = get(&object.value, &["spec", "template", "spec"]) {
                in_pod(spec, "spec.template.spec", &mut out);
            }
        }
        "Ingress" => in_ingress(&object.value, &mut out),
        "ServiceAccount" => {
            for field in ["secrets", "imagePullSecrets"] {
                for one in list(&object.value, &[field]) {
                    add(&mut out, "Secret", text(one, &["name"]), field.to_owned());
                }
            }
        }
        "RoleBinding" => {
            let role = text(&object.value, &["roleRef", "name"]);
            add(&mut out, "Role", role, "roleRef.name".to_owned());
            for (index, subject) in list(&object.value, &["subjects"]).iter().enumerate() {
                let at = format!("subjects[{index}].name");
                add(&mut out, "ServiceAccount", text(subject, &["name"]), at);
            }
        }
        _ => {}
    }
    out
}

fn add<'a>(out: &mut Vec<Reference<'a>>, kind: &'static str, name: &'a str, path: String) {
    if !name.is_empty() {
        out.push(Reference { kind, name, path });
    }
}

fn in_pod<'a>(spec: &'a Value, path: &str, out: &mut Vec<Reference<'a>>) {
    for field in ["serviceAccountName", "serviceAccount"] {
        add(
            out,
            "ServiceAccount",
            text(spec, &[field]),
            format!("{path}.{field}"),
        );
    }
    for one in list(spec, &["imagePullSecrets"]) {
        add(
            out,
            "Secret",
            text(one, &["name"]),
            format!("{path}.imagePullSecrets"),
        );
    }
    for volume in list(spec, &["volumes"]) {
        let at = format!("{path}.volumes[{}]", text(volume, &["name"]));
        add(
            out,
            "Secret",
            text(volume, &["secret", "secretName"]),
            format!("{at}.secret"),
        );
        add(
            out,
            "ConfigMap",
            text(volume, &["configMap", "name"]),
            format!("{at}.configMap"),
        );
        let claim = text(volume, &["persistentVolumeClaim", "claimName"]);
        add(
            out,
            "PersistentVolumeClaim",
            claim,
            format!("{at}.persistentVolumeClaim"),
        );
        let csi = text(volume, &["csi", "nodePublishSecretRef", "name"]);
        add(out, "Secret", csi, format!("{at}.csi.nodePublishSecretRef"));
        for source in list(volume, &["projected", "sources"]) {
            add(
                out,
                "Secret",
                text(source, &["secret", "name"]),
                format!("{at}.projected"),
            );
            add(
                out,
                "ConfigMap",
                text(source, &["configMap", "name"]),
                format!("{at}.projected"),
            );
        }
    }
    for kind in ["containers", "initContainers"] {
        for container in list(spec, &[kind]) {
            let at = format!("{path}.{kind}[{}]", text(container, &["name"]));
            for env in list(container, &["env"]) {
                let at = format!("{at}.env[{}]", text(env, &["name"]));
                let secret = text(env, &["valueFrom", "secretKeyRef", "name"]);
                add(out, "Secret", secret, at.clone());
                add(
                    out,
                    "ConfigMap",
                    text(env, &["valueFrom", "configMapKeyRef", "name"]),
                    at,
                );
            }
            for from in list(container, &["envFrom"]) {
                let at = format!("{at}.envFrom");
                add(
                    out,
                    "Secret",
                    text(from, &["secretRef", "name"]),
                    at.clone(),
                );
                add(out, "ConfigMap", text(from, &["configMapRef", "name"]), at);
            }
        }
    }
}

fn in_ingress<'a>(value: &'a Value, out: &mut Vec<Reference<'a>>) {
    for tls in list(value, &["spec", "tls"]) {
        add(
            out,
            "Secret",
            text(tls, &["secretName"]),
            "spec.tls".to_owned(),
        );
    }
    let default = text(value, &["spec", "defaultBackend", "service", "name"]);
    add(out, "Service", default, "spec.defaultBackend".to_owned());
    for rule in list(value, &["spec", "rules"]) {
        for path in list(rule, &["http", "paths"]) {
            let service = text(path, &["backend", "service", "name"]);
            add(out, "Service", service, "spec.rules".to_owned());
        }
    }
}

/// Adds the Services and Secrets that a part of a route's spec refers to, at any depth.
fn in_route<'a>(field: &str, value: &'a Value, out: &mut Vec<Reference<'a>>) {
    let name = text(value, &["name"]);
    match field {
        "backendRef" | "backendRefs" | "to" | "alternateBackends" => {
            add(out, "Service", name, field.to_owned());
        }
        "externalCertificate" => add(out, "Secret", name, "spec.tls".to_owned()),
        _ => {}
    }
    for entry in list(value, &[]) {
        in_route(field, entry, out);
    }
    for (field, inner) in value.as_object().into_iter().flatten() {
        in_route(field, inner, out);
    }
}

/// Everything that may be referred to.
pub struct AllowedReferences<'a> {
    layout: &'a ChainLayout,
    objects: HashSet<(&'a str, &'a str, &'a str, &'a str)>,
    pull_secrets: HashSet<&'a str>,
    claims: HashSet<&'a str>,
}

impl<'a> AllowedReferences<'a> {
    /// The chain's own objects, and what the user named.
    pub fn new(layout: &'a ChainLayout, objects: &'a [ObjectId]) -> Self {
        let settings = || layout.settings.values();
        // These give access to the secrets of other plugins, so a plugin must not refer to them.
        let private = layout.connect_secrets.iter().chain(&layout.schedules);
        let private: Vec<ObjectId> = private.map(Object::id).collect();
        Self {
            layout,
            objects: objects
                .iter()
                .filter(|o| !private.contains(o))
                .map(|o| (&*o.cluster, &*o.namespace, &*o.kind, &*o.name))
                .collect(),
            pull_secrets: settings()
                .flat_map(|k| k.pull_secrets.iter().map(String::as_str))
                .collect(),
            claims: settings()
                .filter_map(|k| k.storage.claim.as_deref())
                .collect(),
        }
    }

    /// Refuses references to what is not the chain's. A workload that the host did not make from bindings may refer to
    /// objects of its own plugins alone: a vault is reached by a binding or not at all.
    pub fn check(
        &self,
        object: &Object,
        id: &ObjectId,
        origin: &Origin<'_>,
        out: &mut Vec<Requirement>,
    ) {
        let from_bindings = origin.from_bindings.contains(id);
        let mut found = references(object);
        let is_route = origin.routes.contains(id);
        if is_route {
            in_route("", &object.value, &mut found);
        }
        let is_ingress = is_route || object.kind() == "Ingress";
        for one in found {
            let at = (&*object.cluster, object.namespace(), one.kind, one.name);
            let own = self.objects.contains(&at);
            let pulled =
                one.path.ends_with("imagePullSecrets") && self.pull_secrets.contains(one.name);
            let fine = match one.kind {
                "Secret" if pulled => true,
                "Secret" if is_ingress => {
                    own || self
                        .layout
                        .secrets
                        .contains(&(object.namespace().to_owned(), one.name.to_owned()))
                }
                "Secret" if from_bindings => {
                    own || origin
                        .vaults
                        .contains(&(&*object.cluster, object.namespace(), one.name))
                }
                "PersistentVolumeClaim" if from_bindings => own || self.claims.contains(one.name),
                "ServiceAccount" if from_bindings => one.name == object.name(),
                _ if from_bindings || is_ingress || object.kind() == "RoleBinding" => own,
                _ => own && shares_plugin(object, &one, id, origin),
            };
            if !fine {
                let what = format!("{} {}, which it does not own,", one.kind, one.name);
                forbid(out, &one.path, &what);
            }
        }
    }
}

fn shares_plugin(object: &Object, one: &Reference<'_>, id: &ObjectId, origin: &Origin<'_>) -> bool {
    let group = match one.kind {
        "Role" => "rbac.authorization.k8s.io",
        _ => "",
    };
    let other = ObjectId {
        group: group.to_owned(),
        kind: one.kind.to_owned(),
        namespace: object.namespace().to_owned(),
        name: one.name.to_owned(),
        cluster: object.cluster.clone(),
    };
    match (origin.plugins.get(id), origin.plugins.get(&other)) {
        (Some(a), Some(b)) => a.intersection(b).next().is_some(),
        _ => false,
    }
}
