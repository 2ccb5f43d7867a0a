//! The Services of each pod: an internal Service with a stable name, and an optional external Service.
//!
//! Metrics are never exposed outside the cluster.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{RenderedBuilder, Subject};
use quorum_service::bootnodes::DISCOVERY_PORT;
use quorum_service::{Nodes, P2P};
use serde_json::{Value, json};

use crate::expand::AUXILIARY_KINDS;
use crate::exposure::{Exposure, ServiceType};
use crate::options::Options;
use crate::{names, rpc_service};

/// The label that the host puts on all pods of a chain. Every selector must include it.
const HOST_CHAIN: &str = "chain.dev/chain";

/// The pod label that holds the name of the subject's workload.
pub const NODE: &str = "quorum/node";

/// The annotation that identifies an external Service. The host adds the user's own annotations to each Service that has it.
const EXPOSE: &str = "chain.dev/expose";

/// Returns the labels that select all pods of the chain, or only the pods of one workload.
pub fn selector(chain: &str, workload: Option<&str>) -> Value {
    match workload {
        Some(workload) => json!({HOST_CHAIN: chain, NODE: workload}),
        None => json!({HOST_CHAIN: chain}),
    }
}

/// Returns the ports of a subject's pod that other pods can connect to.
pub fn ports<'a>(nodes: &'a Nodes, subject: &'a Subject) -> impl Iterator<Item = &'a Port> {
    let is_auxiliary = AUXILIARY_KINDS.contains(&subject.kind.as_str());
    nodes
        .extra
        .services
        .iter()
        .filter(move |service| {
            if is_auxiliary {
                service.role == subject.kind
            } else {
                !AUXILIARY_KINDS.contains(&service.role.as_str())
            }
        })
        .flat_map(|service| &service.ports)
        .filter(|port| port.reach != "pod")
}

/// The Services of a subject. With `discovery`, they also serve the p2p port over UDP.
pub fn services(
    mut builder: RenderedBuilder,
    nodes: &Nodes,
    subject: &Subject,
    (exposure, options): (&Exposure, &Options),
    discovery: bool,
) -> RenderedBuilder {
    let name = names::workload_of(subject);
    let selector = selector(&nodes.topology.chain, Some(name));
    // Add the RPC proxy's port to the internal Service, because Ingresses reach the proxy through that Service.
    let proxy = rpc_service::proxy_port(nodes).filter(|_| subject.kind == "node");
    let routed = rpc_service::ingress_ports(nodes, options);
    let mut inside: Vec<Value> = ports(nodes, subject)
        .chain(proxy)
        .chain(routed.iter().filter(|_| subject.kind == "node"))
        .map(|port| entry(port, port, None))
        .collect();
    if inside.is_empty() {
        return builder;
    }
    inside.extend(discovery_entry(&inside).filter(|_| discovery));
    let mut spec = json!({"type": "ClusterIP", "selector": selector, "ports": inside});
    if let (true, Some(spec)) = (subject.kind == "node", spec.as_object_mut()) {
        // Publish the address of an unready pod, because peers must be able to dial a node before its JSON-RPC is ready. A peer retries a
        // refused connection only after 35 seconds. Meanwhile, the round timeout of the disconnected validators keeps growing.
        spec.insert("publishNotReadyAddresses".to_owned(), json!(true));
    }
    builder = builder.object(&json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name},
        "spec": spec,
    }));
    if exposure.kind == ServiceType::ClusterIp {
        return builder;
    }
    let mut facing = Vec::new();
    let serves_clients = subject.kind != "node" || nodes.serves_applications(subject);
    let is_served =
        |port: &&Port| port.purpose != "metrics" && (serves_clients || port.reach != "clients");
    for port in ports(nodes, subject)
        .filter(is_served)
        .filter(|port| options.publishes(port))
    {
        let assigned = (subject.kind == "node")
            .then(|| exposure.node_port(subject.ordinal, &port.name))
            .flatten();
        if let Some(number) = assigned {
            builder = builder.claim(format!("nodeport/{}/{number}", subject.cluster));
        }
        facing.push(entry(
            port,
            &rpc_service::published_port(nodes, options, port),
            assigned,
        ));
    }
    facing.extend(discovery_entry(&facing).filter(|_| discovery));
    if facing.is_empty() {
        return builder;
    }
    builder.object(&json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": names::outside(name), "annotations": {EXPOSE: "true"}},
        "spec": {"type": exposure.kind, "selector": selector, "ports": facing},
    }))
}

/// Returns a UDP entry for peer discovery. It has the same port numbers as the p2p entry in `entries`.
fn discovery_entry(entries: &[Value]) -> Option<Value> {
    let is_p2p = |entry: &&Value| entry.get("name").is_some_and(|name| name == P2P);
    let mut udp = entries.iter().find(is_p2p)?.as_object()?.clone();
    udp.insert("name".to_owned(), json!(DISCOVERY_PORT));
    udp.insert("protocol".to_owned(), json!("UDP"));
    Some(Value::Object(udp))
}

fn entry(port: &Port, target: &Port, node_port: Option<u16>) -> Value {
    let (number, target) = (port.number, target.number);
    let mut value =
        json!({"name": port.name, "port": number, "targetPort": target, "protocol": "TCP"});
    if let (Some(node_port), Some(map)) = (node_port, value.as_object_mut()) {
        map.insert("nodePort".to_owned(), json!(node_port));
    }
    value
}
