//! Converts a network's deployment settings: exposure, Ingress, network policy, volumes, explorer and monitor.

use quorum_formats::qubernetes::{IngressStrategy, Qubernetes, ServiceKind};
use serde_json::{Map, Value, json};

use super::notes::Notes;

/// Returns the Kubernetes name of a Service type.
pub const fn type_of(kind: ServiceKind) -> &'static str {
    match kind {
        ServiceKind::ClusterIp => "ClusterIP",
        ServiceKind::NodePort => "NodePort",
        ServiceKind::LoadBalancer => "LoadBalancer",
    }
}

/// Builds the options of the `quorum` stack.
pub fn options(read: &Qubernetes, notes: &mut Notes) -> Map<String, Value> {
    let mut options = Map::new();
    options.insert("networkPolicy".to_owned(), json!(read.k8s.network_policy));
    let Some(ingress) = &read.k8s.ingress else {
        return options;
    };
    let path = "/k8s/service/Ingress";
    let kind = match (ingress.strategy, &ingress.host) {
        (None, _) => {
            let hint = "set `Strategy` to `OneToOne` or `OneToMany`";
            notes.warn(
                path,
                "no Ingress is created, because Strategy is not set",
                Some(hint),
            );
            return options;
        }
        (Some(IngressStrategy::OneToOne), None) => {
            notes.warn(
                path,
                "no Ingress is created: without Host, all nodes would have the same paths",
                Some("use `--ingress one-to-one --ingress-host DOMAIN`"),
            );
            return options;
        }
        (Some(IngressStrategy::OneToOne), Some(_)) => "one-to-one",
        (Some(IngressStrategy::OneToMany), _) => "one-to-many",
    };
    options.insert("ingress".to_owned(), json!(kind));
    options.insert("ingressWs".to_owned(), json!(ingress.ws));
    if let Some(host) = &ingress.host {
        options.insert("ingressHost".to_owned(), json!(host));
        notes.warn_if_present(
            &["/k8s/service/Ingress/Host"],
            "the Ingress has no TLS; qubernetes enabled TLS, but without a certificate for the host",
            Some("to enable TLS, add `--ingress-tls-secret SECRET`"),
        );
    }
    options
}

/// Builds the `storage` section.
pub fn storage(read: &Qubernetes, notes: &mut Notes) -> Value {
    let storage = &read.k8s.storage;
    let mut made = json!({"size": storage.capacity});
    if let Some(map) = made.as_object_mut() {
        if let Some(class) = &storage.class_name {
            map.insert("class".to_owned(), json!(class));
        }
        if !storage.annotations.is_empty() {
            map.insert("annotations".to_owned(), json!(storage.annotations));
        }
    }
    if storage.class.is_some() {
        notes.warn_if_present(
            &["/k8s/storage/PVC/storageClass", "/k8s/storage/storageClass"],
            "no StorageClass is created, because it is a cluster-scoped object",
            Some("create the StorageClass with kubectl, and set `storageClassName`"),
        );
    }
    made
}

/// Builds the patch that sets the pods' security context.
pub fn security(read: &Qubernetes, notes: &mut Notes) -> Option<Value> {
    let mut context = read.k8s.security_context.clone()?;
    let path = "/k8s/securityContext";
    if context.get("runAsUser") == Some(&json!(0)) {
        if let Some(context) = context.as_object_mut() {
            context.insert("runAsNonRoot".to_owned(), json!(false));
        }
        let hint = "remove this setting, because the images run as user 1000; if you keep it, `kubectl chain create` reports the \
         permission that it requires";
        notes.warn(path, "the pods run as root", Some(hint));
    }
    if read.cakeshop.is_some() || read.prometheus.is_some() {
        let reason =
            "now also applies to the explorer and the monitor; qubernetes applied it only to nodes";
        let hint = "to target one node, name its StatefulSet (CHAIN-NODE) in `patches`";
        notes.warn(path, reason, Some(hint));
    }
    Some(json!({
        "target": {"kind": "StatefulSet"},
        "patch": {"spec": {"template": {"spec": {"securityContext": context}}}},
    }))
}

/// Builds the `explorer` service if the file enables Cakeshop.
pub fn explorer(read: &Qubernetes, notes: &mut Notes) -> Option<Value> {
    let cakeshop = read.cakeshop.as_ref()?;
    if cakeshop.service != read.k8s.service {
        notes.warn(
            "/cakeshop/service/type",
            &format!(
                "the explorer uses the same Service type as the nodes: {}",
                type_of(read.k8s.service)
            ),
            None,
        );
    }
    notes.warn_if_present(
        &["/cakeshop/service/nodePort"],
        "the cluster assigns the port",
        Some("to show the port, run: kubectl chain run endpoints"),
    );
    if cakeshop.ingress.is_some() {
        notes.warn(
            "/cakeshop/service/Ingress",
            "no Ingress is created for the explorer; the qubernetes Ingress never routed to it",
            None,
        );
    }
    let image = format!("{}/cakeshop:{}", cakeshop.repository, cakeshop.version);
    Some(json!({"plugin": "cakeshop", "image": image}))
}

/// Builds the `monitor` service if the file enables Prometheus.
pub fn monitor(read: &Qubernetes, notes: &mut Notes) -> Option<Value> {
    read.prometheus.as_ref()?;
    notes.warn_if_present(
        &["/prometheus/nodePort_prom"],
        "the cluster assigns the port",
        Some("to show the port, run: kubectl chain run endpoints"),
    );
    notes.warn_if_present(
        &["/prometheus/monitor_params_geth"],
        "ignored: each client gets the metrics flags for its version",
        Some("add extra arguments under `services.client.options.extraArgs`"),
    );
    Some(json!({"plugin": "prometheus"}))
}

/// Warns about the remaining qubernetes settings, which have no equivalent in a chain file.
pub fn rest(read: &Qubernetes, notes: &mut Notes) {
    if !read.k8s.separate_files {
        notes.warn(
            "/k8s/sep_deployment_files",
            "ignored: each node has its own StatefulSet",
            Some("`-o yaml` prints all objects in one stream"),
        );
    }
    for (path, before, reason) in [
        (
            "/config/Permissioned_Nodes_File",
            "Permissioned_Nodes_File",
            "the list is generated from the nodes of the chain",
        ),
        (
            "/config/Tessera_Config_Dir",
            "Tessera_Config_Dir",
            "the configuration is generated for the version of Tessera",
        ),
    ] {
        let outer = format!("/quorum/{before}");
        let inner = format!("/quorum/quorum/{before}");
        let manager = format!("/quorum/tm/{before}");
        notes.warn_if_present(&[path, &outer, &inner, &manager], reason, None);
    }
}
