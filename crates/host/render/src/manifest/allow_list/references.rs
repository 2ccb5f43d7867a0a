//! Checks references from one Kubernetes object to another. A plugin may refer only to Secrets, `ConfigMaps`, PVCs, service accounts
//! and Services that it owns or that the user has named.

use std::collections::HashSet;

use serde_json::Value;

use super::Earlier;
use super::{Origin, Requirement, forbid};
use crate::manifest::input::ChainLayout;
use crate::manifest::pod_templates;
use chain_model::object::{Object, get, list, text};
use chain_model::state::ObjectId;

/// A reference by name to another object in the same namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Reference<'a> {
    /// The kind of the referenced object.
    kind: &'static str,
    /// The name of the referenced object.
    name: &'a str,
    /// The path of the field that holds the reference.
    path: String,
}

/// Returns all references by name in an object.
fn references(object: &Object) -> Vec<Reference<'_>> {
    let mut out = Vec::new();
    for (prefix, template) in pod_templates::all(&object.value) {
        if let Some(spec) = get(template, &["spec"]) {
            in_pod(spec, &format!("{prefix}spec"), &mut out);
        }
    }
    match object.kind() {
        "Secret" => {
            let account = text(
                &object.value,
                &[
                    "metadata",
                    "annotations",
                    "kubernetes.io/service-account.name",
                ],
            );
            add(
                &mut out,
                "ServiceAccount",
                account,
                "metadata.annotations".to_owned(),
            );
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
        for (driver, source) in volume
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(key, _)| *key != "secret")
        {
            for field in [&["secretRef", "name"][..], &["secretName"]] {
                add(out, "Secret", text(source, field), format!("{at}.{driver}"));
            }
        }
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
    for kind in ["containers", "initContainers", "ephemeralContainers"] {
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

/// Searches a route's spec recursively, and appends each referenced Service and Secret to `out`.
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

/// Appends the Service that an add-on's object refers to indirectly. Endpoints and `EndpointSlice` objects receive a Service's traffic.
/// An Ingress can send traffic to a Service through its `default-backend` annotation.
fn in_addon_object<'a>(object: &'a Object, out: &mut Vec<Reference<'a>>) {
    let metadata = |field, key| text(&object.value, &["metadata", field, key]);
    let service = match object.kind() {
        "Endpoints" => object.name(),
        "EndpointSlice" => metadata("labels", "kubernetes.io/service-name"),
        "Ingress" => metadata("annotations", "nginx.ingress.kubernetes.io/default-backend"),
        _ => "",
    };
    add(out, "Service", service, "metadata".to_owned());
}

/// The objects that may be referenced.
pub struct AllowedReferences<'a> {
    layout: &'a ChainLayout,
    objects: HashSet<(&'a str, &'a str, &'a str, &'a str)>,
    pull_secrets: HashSet<&'a str>,
    claims: HashSet<&'a str>,
}

impl<'a> AllowedReferences<'a> {
    /// Allows references to the chain's own objects and to objects that the user named.
    pub fn new(layout: &'a ChainLayout, objects: &'a [ObjectId]) -> Self {
        let settings = || layout.settings.values();
        // Exclude the connection Secrets and the objects of schedules. They give access to other plugins' secrets, so a plugin must not
        // refer to them.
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

    /// Rejects references to objects outside the chain.
    ///
    /// A workload that the host built, such as a node's `StatefulSet`, may refer to any object of the chain. A workload that a plugin
    /// rendered may refer only to that plugin's objects. So a plugin can use a Secret with private keys only by asking the host to
    /// mount it (a binding).
    pub fn check(
        &self,
        object: &Object,
        earlier: &Earlier,
        id: &ObjectId,
        origin: &Origin<'_>,
        out: &mut Vec<Requirement>,
    ) {
        let from_bindings = origin.from_bindings.contains(id);
        let addon = origin.addon_plugin(id);
        let is_route =
            origin.routes.contains(id) || (addon.is_some() && id.kind.ends_with("Route"));
        let is_ingress = is_route || object.kind() == "Ingress";
        let collect = |object| {
            let mut found = references(object);
            if is_route {
                in_route("", &object.value, &mut found);
            }
            if addon.is_some() {
                in_addon_object(object, &mut found);
            }
            found
        };
        let [unmounted, unpatched] =
            [&earlier.unmounted, &earlier.unpatched].map(|version| version.as_ref().map(collect));
        for one in collect(object) {
            let is_new = |before: &Option<Vec<_>>| {
                before.as_ref().is_some_and(|before| !before.contains(&one))
            };
            let is_by_user =
                is_new(&unpatched) && matches!(one.kind, "Secret" | "ConfigMap" | "ServiceAccount");
            let is_by_host = is_new(&unmounted) && !is_new(&unpatched);
            let is_given = |plugin: &&str| self.layout.is_given(plugin, one.kind, one.name);
            // Find the plugins whose user-approved references count for this object. If several plugins contributed to the object, they
            // count only for a workload that the host built. In that case, each plugin's contribution was already checked separately.
            let plugins = origin
                .plugins
                .get(id)
                .filter(|plugins| from_bindings || plugins.len() == 1);
            let is_named =
                is_by_user || plugins.is_some_and(|plugins| plugins.iter().any(is_given));
            // Allow the reference if the host added it or the user named the object. The exception is a Secret with a chain's private
            // keys: naming it is not enough. The Secret could belong to another chain, and two chains would then run with the same
            // keys.
            if is_by_host || (is_named && !crate::manifest::names::is_vault_name(one.name)) {
                continue;
            }
            let own = if addon.is_some() && !from_bindings && !is_new(&unpatched) {
                origin.addon_plugin(&one.target(id)) == addon
            } else {
                self.objects
                    .contains(&(&*object.cluster, object.namespace(), one.kind, one.name))
            };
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
                _ if from_bindings
                    || is_ingress
                    || addon.is_some()
                    || object.kind() == "RoleBinding" =>
                {
                    own
                }
                _ => own && shares_plugin(&one, id, origin),
            };
            if !fine {
                let what = format!("{} {}, which it does not own,", one.kind, one.name);
                forbid(out, &one.path, &what);
            }
        }
    }
}

impl Reference<'_> {
    /// Returns the ID of the referenced object. `holder` is the object that contains the reference.
    fn target(&self, holder: &ObjectId) -> ObjectId {
        let group = if self.kind == "Role" {
            "rbac.authorization.k8s.io"
        } else {
            ""
        };
        ObjectId {
            group: group.to_owned(),
            kind: self.kind.to_owned(),
            name: self.name.to_owned(),
            ..holder.clone()
        }
    }
}

fn shares_plugin(reference: &Reference<'_>, holder: &ObjectId, origin: &Origin<'_>) -> bool {
    let Some((users, owners)) = origin
        .plugins
        .get(holder)
        .zip(origin.plugins.get(&reference.target(holder)))
    else {
        return false;
    };
    // Allow a `ConfigMap` if one of the referring plugins contributed to it. For other kinds, one plugin must be the only author of
    // both objects. Contributing is not enough there, because any plugin can add a label to another plugin's object.
    if reference.kind == "ConfigMap" {
        !users.is_disjoint(owners)
    } else {
        users.len() == 1 && users == owners
    }
}
