//! Ingresses to the nodes' JSON-RPC: either one per node with its own host name, or one shared Ingress that routes by path. The Service
//! `<chain>-rpc` is published like a node named `rpc`.
//!
//! The shared Ingress is rendered as one object, because Kubernetes assigns its whole path list to one field manager. Clients are
//! configured to respond on every path, so the Ingress controller need not rewrite paths. If a client serves JSON-RPC on only one path, it
//! declares that path in its port. Applications then use that path with the node's own host name.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Subject, warning};
use quorum_service::fault::refuse_with;
use quorum_service::{CLIENT, Nodes, PRIVACY, rpc_proxy};
use serde_json::{Value, json};

use crate::options::{Ingress, Options};
use crate::rpc_service::SUFFIX;
use crate::{names, rpc_service};

/// Rejects a shared Ingress if the client serves only one path, because paths then cannot distinguish the nodes.
pub fn check(nodes: &Nodes, options: &Options) -> Result<(), Diagnostics> {
    let rpc = nodes.extra.port(CLIENT, "rpc");
    let only = rpc.map(|port| port.path.as_str()).unwrap_or_default();
    if options.ingress != Ingress::OneToMany || only.is_empty() {
        return Ok(());
    }
    Err(refuse_with(
        "ingress",
        "/options/ingress",
        format!(
            "the client serves JSON-RPC only at {only}, but `one-to-many` routes to nodes by path"
        ),
        "use `--ingress one-to-one --ingress-host chain.example` to give each node a host name",
    ))
}

/// Returns a node's own Ingress if the layout is `one-to-one`.
pub fn of_node(nodes: &Nodes, node: &Subject, options: &Options) -> Option<Value> {
    if options.ingress != Ingress::OneToOne || !nodes.serves_applications(node) {
        return None;
    }
    let domain = options.ingress_host.as_deref()?;
    let host = format!("{}.{domain}", node.name);
    let paths = paths(nodes, node, options, "");
    let mut object = object(names::workload_of(node), Some(&host), paths, options);
    if options.ingress_privacy
        && let Some(port) = nodes.extra.port(PRIVACY, "p2p")
        && let Some(rules) = object
            .pointer_mut("/spec/rules")
            .and_then(Value::as_array_mut)
    {
        rules.push(json!({
            "host": format!("{}-tm.{domain}", node.name),
            "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend(node, port)}]},
        }));
    }
    Some(object)
}

fn backend(node: &Subject, port: &Port) -> Value {
    json!({"service": {"name": names::workload_of(node), "port": {"number": port.number}}})
}

/// Returns the chain-wide Ingress, if it is enabled. The Ingress omits nodes outside the chain's namespace. If there are such nodes, also
/// returns a warning.
pub fn of_chain(nodes: &Nodes, options: &Options) -> Option<(Value, Option<Diagnostic>)> {
    match options.ingress {
        Ingress::None => return None,
        Ingress::OneToOne => {
            let host = format!("{SUFFIX}.{}", options.ingress_host.as_deref()?);
            let paths = failover_paths(nodes, options, "");
            return Some((
                object(&failover_service(nodes)?, Some(&host), paths, options),
                None,
            ));
        }
        Ingress::OneToMany => {}
    }
    let home = nodes.chain().ok()?;
    let here = |node: &&Subject| node.cluster == home.cluster && node.namespace == home.namespace;
    let all: Vec<Value> = nodes
        .own()
        .filter(|node| here(node) && nodes.serves_applications(node))
        .flat_map(|node| paths(nodes, node, options, &format!("/{}", node.name)))
        .chain(failover_paths(nodes, options, &format!("/{SUFFIX}")))
        .collect();
    let elsewhere: Vec<&str> = nodes
        .own()
        .filter(|node| !here(node) && nodes.serves_applications(node))
        .map(|node| node.name.as_str())
        .collect();
    let note = (!elsewhere.is_empty()).then(|| {
        let message = format!(
            "the Ingress does not route to {}: an Ingress can only reach Services in its own namespace",
            elsewhere.join(", ")
        );
        warning("ingress", "/options/ingress", message).hint("use `--ingress one-to-one`")
    });
    let name = format!("{}-nodes", nodes.topology.chain);
    let host = options.ingress_host.as_deref();
    Some((object(&name, host, all, options), note))
}

/// Returns the name of the Service that routes to all nodes. Returns `None` if the primary cluster has no such Service for applications.
fn failover_service(nodes: &Nodes) -> Option<String> {
    rpc_service::for_applications(nodes).filter(|_| nodes.clusters().contains(""))
}

fn failover_paths(nodes: &Nodes, options: &Options, prefix: &str) -> Vec<Value> {
    let entry = |port: &Port| {
        let (path, kind) = path(port, prefix);
        let keyed = rpc_proxy::authenticated(port).filter(|_| options.rpc_auth);
        let number = keyed.map_or(port.number, |keyed| keyed.number);
        let service = json!({"name": failover_service(nodes)?, "port": {"number": number}});
        Some(json!({"path": path, "pathType": kind, "backend": {"service": service}}))
    };
    routed_ports(nodes, options).filter_map(entry).collect()
}

fn paths(nodes: &Nodes, node: &Subject, options: &Options, prefix: &str) -> Vec<Value> {
    let entry = |port: &Port| {
        let (path, kind) = path(port, prefix);
        let target = rpc_service::published_port(nodes, options, port);
        // Refer to the proxy's port by name, because the host recognizes that port only by its name.
        let backend = if target == *port {
            backend(node, port)
        } else {
            json!({"service": {"name": names::workload_of(node), "port": {"name": target.name}}})
        };
        json!({"path": path, "pathType": kind, "backend": backend})
    };
    routed_ports(nodes, options).map(entry).collect()
}

/// Returns the ports to which an Ingress leads, if the chain has one.
pub fn routed_ports<'a>(nodes: &'a Nodes, options: &Options) -> impl Iterator<Item = &'a Port> {
    let port = |purpose: &str| nodes.extra.port(CLIENT, purpose);
    let ws = port("ws").filter(|_| options.ingress_ws);
    port("rpc").into_iter().chain(ws)
}

/// The path of a port, and its `pathType`.
fn path(port: &Port, prefix: &str) -> (String, &'static str) {
    match port.path.as_str() {
        "" => (format!("{prefix}/quorum-{}", port.purpose), "Prefix"),
        only => (only.to_owned(), "Exact"),
    }
}

/// Returns the Ingress URL of a port. The URL routes to any ready node if possible, and otherwise to `node`. `scheme` is the scheme
/// without TLS.
pub fn url(
    nodes: &Nodes,
    node: &Subject,
    options: &Options,
    port: &Port,
    scheme: &str,
) -> Option<String> {
    routed_ports(nodes, options).find(|routed| *routed == port && !nodes.extra.is_copy)?;
    // If no host name is configured, use the address that the Ingress controller assigned. The node's external URL contains that address.
    let assigned = || {
        let endpoint = node
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == port.name)?;
        let (_, location) = endpoint.outside.as_ref()?.split_once("://")?;
        location.split('/').next()
    };
    let domain = options.ingress_host.as_deref().or_else(assigned)?;
    let name = failover_service(nodes).map_or(node.name.as_str(), |_| SUFFIX);
    let (host, prefix) = match options.ingress {
        Ingress::None => return None,
        Ingress::OneToOne => (format!("{name}.{domain}"), String::new()),
        Ingress::OneToMany => (domain.to_owned(), format!("/{name}")),
    };
    let secure = options.ingress_tls_secret.as_ref().map_or("", |_| "s");
    Some(format!(
        "{scheme}{secure}://{host}{}",
        path(port, &prefix).0
    ))
}

fn object(name: &str, host: Option<&str>, paths: Vec<Value>, options: &Options) -> Value {
    let mut rule = json!({"http": {"paths": paths}});
    let mut spec = json!({});
    if let (Some(host), Some(rule)) = (host, rule.as_object_mut()) {
        rule.insert("host".to_owned(), json!(host));
    }
    if let Some(spec) = spec.as_object_mut() {
        spec.insert("rules".to_owned(), json!([rule]));
        if let Some(class) = &options.ingress_class {
            spec.insert("ingressClassName".to_owned(), json!(class));
        }
        if let (Some(secret), Some(host)) = (&options.ingress_tls_secret, host) {
            let tls = json!([{"hosts": [host], "secretName": secret}]);
            spec.insert("tls".to_owned(), tls);
        }
    }
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"name": name},
        "spec": spec,
    })
}
