//! How applications reach JSON-RPC: the Service `<chain>-rpc` in front of all ready nodes, and the port of the RPC proxy.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{RenderedBuilder, warning};
use quorum_service::{CLIENT, Nodes, PRIVACY, rpc_proxy};
use serde_json::{Value, json};

use crate::{names, objects};

/// The suffix of the Service name `<chain>-rpc`. Ingress hosts and paths for this Service use the suffix where they would otherwise use a
/// node name.
pub const SUFFIX: &str = "rpc";

/// The pod label that says what a pod runs, such as `node` or `explorer`. The host sets this label.
const HOST_KIND: &str = "chain.dev/kind";

/// The port of the RPC proxy, if the nodes have one.
pub fn proxy_port(nodes: &Nodes) -> Option<&Port> {
    let port = nodes.extra.port(CLIENT, rpc_proxy::NAME);
    port.filter(|_| rpc_proxy::is_enabled(&nodes.extra))
}

/// Returns the port that applications must use to reach `port`. If `port` is the client's JSON-RPC port and the RPC proxy is enabled, that
/// is the proxy's port. Any other port is returned unchanged.
pub fn public_port<'a>(nodes: &'a Nodes, port: &'a Port) -> &'a Port {
    let is_rpc = nodes.extra.port(CLIENT, "rpc") == Some(port);
    proxy_port(nodes).filter(|_| is_rpc).unwrap_or(port)
}

/// Returns the name of the Service `<chain>-rpc`. Returns `None` if the nodes have no RPC proxy. Also returns `None` if a node is named
/// `rpc`, because that node's own Service already has this name.
pub fn name(nodes: &Nodes) -> Option<String> {
    let is_free = nodes.own().all(|node| node.name != SUFFIX);
    let exists = is_free && proxy_port(nodes).is_some();
    exists.then(|| names::workload(&nodes.topology.chain, SUFFIX))
}

/// Returns the name of the Service, if the nodes are interchangeable for applications. With a privacy manager they are not, because
/// each node has its own private state.
pub fn for_applications(nodes: &Nodes) -> Option<String> {
    name(nodes).filter(|_| nodes.extra.service(PRIVACY).is_none())
}

/// Adds the Service to each cluster that has nodes.
pub fn add(builder: RenderedBuilder, nodes: &Nodes) -> RenderedBuilder {
    let chain = &nodes.topology.chain;
    let Some(name) = name(nodes) else {
        let message = format!(
            "Service {chain}-{SUFFIX} leads only to the node named {SUFFIX}, instead of all nodes"
        );
        let note = proxy_port(nodes).map(|_| warning("rpc-service", "/nodes", message));
        return note.into_iter().fold(builder, RenderedBuilder::note);
    };
    let mut selector = objects::selector(chain, None);
    if let Some(labels) = selector.as_object_mut() {
        labels.insert(HOST_KIND.to_owned(), json!("node"));
    }
    // Refer to the target port by name. The Service then excludes old pods that do not have the RPC proxy yet.
    let entry = |port: &Port| {
        let target = &public_port(nodes, port).name;
        json!({"name": port.name, "port": port.number, "targetPort": target, "protocol": "TCP"})
    };
    let ports = ["rpc", "ws"].map(|purpose| nodes.extra.port(CLIENT, purpose));
    let ports: Vec<Value> = ports.into_iter().flatten().map(entry).collect();
    let service = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name},
        // Session affinity keeps each application on one node, because filters and pending nonces exist only on that node.
        "spec": {"type": "ClusterIP", "selector": selector, "sessionAffinity": "ClientIP", "ports": ports},
    });
    let clusters = nodes.clusters().into_iter();
    clusters.fold(builder, |builder, cluster| {
        builder.object_in(cluster, &service)
    })
}
