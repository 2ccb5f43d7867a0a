//! How applications reach JSON-RPC: the Service `<chain>-rpc` in front of all ready nodes, and the port of the RPC proxy.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{Diagnostic, RenderedBuilder, warning};
use quorum_service::{CLIENT, Nodes, PRIVACY, rpc_proxy};
use serde_json::{Value, json};

use crate::exposure::{Exposure, ServiceType};
use crate::options::{Ingress, Options};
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

/// Returns a warning if the chain publishes the client's unfiltered JSON-RPC port, although it could use the RPC proxy.
pub fn unfiltered_warning(nodes: &Nodes) -> Option<Diagnostic> {
    nodes.extra.port(CLIENT, rpc_proxy::NAME)?;
    let options = Options::of(&nodes.extra.options).ok()?;
    let publisher = match Exposure::of(&nodes.extra.expose).ok()?.kind {
        _ if rpc_proxy::is_enabled(&nodes.extra) => return None,
        ServiceType::NodePort if !options.expose_peers_only => "NodePorts",
        ServiceType::LoadBalancer if !options.expose_peers_only => "load balancers",
        _ if options.ingress == Ingress::None => return None,
        _ => "an Ingress",
    };
    let message = format!(
        "the admin, debug and consensus APIs are published through {publisher} without authentication, because `rpcProxy` is off"
    );
    let hint = format!(
        "to publish only the application APIs, which restarts the nodes one at a time, run: {} --rpc-proxy",
        nodes.chain_command("apply")
    );
    Some(warning("published-apis", "/options/rpcProxy", message).hint(hint))
}

/// A warning if every pod in the cluster can administer the nodes, although the client supports the proxy.
pub fn admin_warning(nodes: &Nodes) -> Option<Diagnostic> {
    nodes.extra.port(CLIENT, rpc_proxy::NAME)?;
    (!rpc_proxy::guards_node(&nodes.extra)).then(|| {
        let message = "any pod in the cluster can administer the nodes and vote on validators, through port 8545 of each node";
        let hint = format!("to refuse these methods, which restarts the nodes one at a time, run: {} --rpc-proxy --rpc-admin=false", nodes.chain_command("apply"));
        warning("open-admin-apis", "/options/rpcAdmin", message).hint(hint)
    })
}
