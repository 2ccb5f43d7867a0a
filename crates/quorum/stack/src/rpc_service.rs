//! How applications reach JSON-RPC: the Service `<chain>-rpc` in front of all ready nodes, and the port of the RPC proxy.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{Diagnostics, RenderedBuilder, warning};
use plugin_pods::access::ClientsFrom;
use quorum_service::fault::{info, refuse_with};
use quorum_service::{CLIENT, Nodes, PRIVACY, rpc_proxy};
use serde_json::{Value, json};

use crate::exposure::Exposure;
use crate::options::{Ingress, Options};
use crate::{ingress, names, objects};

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

/// Returns the port to which traffic from outside the cluster goes, if it is meant for `port`.
pub fn published_port(nodes: &Nodes, options: &Options, port: &Port) -> Port {
    let authenticated =
        rpc_proxy::authenticated(port).filter(|_| options.rpc_auth && proxy_port(nodes).is_some());
    authenticated.unwrap_or_else(|| public_port(nodes, port).clone())
}

/// Returns the ports that an internal Service needs so that an Ingress can require API keys.
pub fn ingress_ports(nodes: &Nodes, options: &Options) -> Vec<Port> {
    let is_needed =
        options.ingress != Ingress::None && options.rpc_auth && proxy_port(nodes).is_some();
    let routed = ingress::routed_ports(nodes, options).filter(|_| is_needed);
    routed.filter_map(rpc_proxy::authenticated).collect()
}

/// Fails if published JSON-RPC needs API keys that the nodes cannot check. Returns the notes about who reaches it.
pub fn check_published(
    nodes: &Nodes,
    (exposure, options): (&Exposure, &Options),
) -> Result<Diagnostics, Diagnostics> {
    const PATH: &str = "/options/rpcAuth";
    let mut remarks = Diagnostics::new();
    if !options.publishes_rpc(exposure) {
        return Ok(remarks);
    }
    let mut ports = nodes
        .extra
        .service(CLIENT)
        .into_iter()
        .flat_map(|client| &client.ports);
    let is_covered =
        |port: &Port| port.reach != "clients" || rpc_proxy::authenticated(port).is_some();
    if !options.rpc_auth {
        let hint = "give each application its key from `connect --user CLIENT -o env`, and then apply `--rpc-auth`";
        remarks
            .push(warning("rpc-auth", PATH, "JSON-RPC is published without API keys").hint(hint));
    } else if proxy_port(nodes).is_none() || !ports.all(is_covered) {
        let message = "API keys need the RPC proxy, and a client that serves applications only on the ports 8545 to 8547";
        let hint = "use `--rpc-proxy`; to publish JSON-RPC to everyone, use `--rpc-auth=false`";
        return Err(refuse_with("rpc-auth", PATH, message, hint));
    }
    if options.network_policy
        && matches!(
            options.clients_from,
            ClientsFrom::Namespace | ClientsFrom::Chain
        )
    {
        let message =
            "JSON-RPC is published, but `clientsFrom` admits no client from outside the namespace";
        remarks.push(
            warning("clients-from", "/options/clientsFrom", message)
                .hint("use `--clients-from auto`"),
        );
    }
    if nodes.has_rpc_nodes && options.ingress == Ingress::None {
        remarks.push(info(
            "rpc-nodes",
            "only the RPC nodes have published JSON-RPC addresses; `run endpoints` lists them",
        ));
    }
    Ok(remarks)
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
pub fn add(builder: RenderedBuilder, nodes: &Nodes, options: &Options) -> RenderedBuilder {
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
    // Refer to the target port by name. The Service then excludes the pods that have no RPC proxy, or leave applications to the RPC nodes.
    let entry = |port: &Port| {
        let target = &public_port(nodes, port).name;
        json!({"name": port.name, "port": port.number, "targetPort": target, "protocol": "TCP"})
    };
    let ports = ["rpc", "ws"].map(|purpose| nodes.extra.port(CLIENT, purpose));
    let mut ports: Vec<Value> = ports.into_iter().flatten().map(entry).collect();
    ports.extend(ingress_ports(nodes, options).iter().map(|port| {
        // A third-party client does not declare these ports, and has no RPC nodes.
        let target = if nodes.has_rpc_nodes {
            json!(port.name)
        } else {
            json!(port.number)
        };
        json!({"name": port.name, "port": port.number, "targetPort": target, "protocol": "TCP"})
    }));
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
