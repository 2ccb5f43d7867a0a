//! The Services and the `NetworkPolicy` of the chain.
//!
//! Names, ports and `NodePorts` match `runner_k8s`, with these differences:
//!
//! - The executor Services are prefixed with the chain's name.
//! - No Service exposes Syncthing's web UI (port 8384).
//! - A `NetworkPolicy` closes all pod-internal ports, including the KMS (port 50005), which signs for any caller.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::serde_json::{Map, Value, json};
use chain_plugin_sdk::{Diagnostics, RenderedBuilder, Subject};
use cita_cloud_formats::syncthing::config::SYNC_PORT;
use cita_cloud_service::{Nodes, container};
use plugin_pods::istio;

use crate::exposure::{self, Exposure, ServiceType};
use crate::options::Extra;
use crate::{names, port_block, sync, tools};

/// The label that the host puts on all pods of a chain. Every selector must include it.
const HOST_CHAIN: &str = "chain.dev/chain";

/// The annotation that marks an externally reachable Service. The host adds the user's annotations to such Services.
const EXPOSE: &str = "chain.dev/expose";

/// Returns the `runner_k8s` labels for the chain or for one node.
pub fn labels(chain: &str, workload: Option<&str>) -> Value {
    let mut labels = Map::new();
    labels.insert("chain_name".to_owned(), json!(chain));
    if let Some(workload) = workload {
        labels.insert("node_name".to_owned(), json!(workload));
    }
    Value::Object(labels)
}

fn selector(chain: &str, workload: Option<&str>) -> Value {
    let mut labels = labels(chain, workload);
    if let Some(labels) = labels.as_object_mut() {
        labels.insert(HOST_CHAIN.to_owned(), json!(chain));
    }
    labels
}

/// Returns the protocol of a port, which defaults to TCP.
pub fn protocol(port: &Port) -> &str {
    if port.protocol.is_empty() {
        "TCP"
    } else {
        &port.protocol
    }
}

/// Returns an entry for a Service's `ports`.
pub fn service_port(port: &Port, node_port: Option<u16>) -> Value {
    let number = port.number;
    let mut value = json!({"name": port.name, "port": number, "targetPort": number, "protocol": protocol(port)});
    if let (Some(node_port), Some(map)) = (node_port, value.as_object_mut()) {
        map.insert("nodePort".to_owned(), json!(node_port));
    }
    value
}

fn sync_port() -> Value {
    json!({"name": "syncthing", "port": SYNC_PORT, "targetPort": SYNC_PORT, "protocol": "TCP"})
}

/// Returns a Service that is externally reachable if the chain is exposed.
pub fn facing_outside(name: &str, exposure: &Exposure, selector: &Value, ports: &[Value]) -> Value {
    let mut object = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name},
        "spec": {"type": exposure.kind, "selector": selector, "ports": ports},
    });
    if exposure.kind != ServiceType::ClusterIp
        && let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut)
    {
        metadata.insert("annotations".to_owned(), json!({EXPOSE: "true"}));
    }
    object
}

/// Adds the chain-level objects, once in each cluster.
pub fn of_chain(
    builder: RenderedBuilder,
    nodes: &Nodes,
    extra: &Extra,
    exposure: &Exposure,
) -> Result<RenderedBuilder, Diagnostics> {
    if extra.options.original_services {
        return Ok(builder);
    }
    let chain = nodes.chain()?;
    let name = &nodes.topology.chain;
    let has_blocks = nodes.own().all(|node| port_block::of(node).is_some());
    let published = exposure.kind != ServiceType::ClusterIp;
    let exposure = &exposure.beside_block(&extra.options, has_blocks);
    let mut node_port = exposure.rpc();
    let rpc = node_port;
    let ports: Vec<Value> = extra
        .client_ports("controller")
        .map(|port| service_port(port, node_port.take()))
        .collect();
    let service = facing_outside(&names::rpc(name), exposure, &selector(name, None), &ports);
    let policy = policy(nodes, extra, chain, published);
    let mut builder = builder;
    // Services and network policies apply only within one cluster, so each cluster needs a copy.
    for cluster in nodes.clusters() {
        if let Some(port) = rpc {
            builder = builder.claim(format!("nodeport/{cluster}/{port}"));
        }
        if !ports.is_empty() {
            builder = builder.object_in(cluster, &service);
        }
        builder = builder.object_in(cluster, &policy);
    }
    Ok(builder)
}

/// Adds the objects of one node.
pub fn of_node(
    builder: RenderedBuilder,
    nodes: &Nodes,
    node: &Subject,
    extra: &Extra,
    exposure: &Exposure,
) -> Result<RenderedBuilder, Diagnostics> {
    if extra.options.original_services {
        return Ok(builder);
    }
    let chain = &nodes.topology.chain;
    let workload = names::workload_of(node);
    let selector = selector(chain, Some(workload));
    let mut ports: Vec<Value> = extra
        .peer_ports()
        .map(|port| service_port(port, None))
        .collect();
    ports.push(sync_port());
    let builder = builder.object(&json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": workload},
        "spec": {
            "type": "ClusterIP",
            "selector": selector,
            "ports": ports,
            // Use IPv4 only. The node's processes listen only on IPv4, and they use only the first address that a name resolves to.
            "ipFamilies": ["IPv4"],
            "ipFamilyPolicy": "SingleStack",
            // Keep a node reachable even while some of its containers are not ready. After a refused connection, other nodes wait 15
            // seconds before they retry, and Syncthing waits 60 seconds.
            "publishNotReadyAddresses": true,
        },
    }));
    let block = port_block::of(node);
    let builder = if let Some(first) = block {
        with_all_ports(builder, node, first, extra, exposure, &selector)
    } else {
        builder
    };
    let exposure = &exposure.beside_block(&extra.options, block.is_some());
    let mut builder = with_monitor(builder, nodes, node, extra, exposure, &selector)?;
    if exposure.peers && block.is_none() {
        let own = extra
            .peer_ports()
            .map(|port| service_port(port, None))
            .chain([sync_port()]);
        let ports: Vec<Value> = own.collect();
        let mut service = facing_outside(
            &names::peers(workload),
            &exposure.for_peers(),
            &selector,
            &ports,
        );
        if let Some(spec) = service.get_mut("spec").and_then(Value::as_object_mut) {
            spec.insert("publishNotReadyAddresses".to_owned(), json!(true));
        }
        builder = builder.object(&service);
    }
    if !extra.options.expose_executor {
        return Ok(builder);
    }
    let (name, ports) = (names::executor(workload), extra.client_ports("executor"));
    let exposure = &exposure.for_executors(&extra.options);
    expose(builder, nodes, node, exposure, &name, &selector, ports)
}

/// Adds a Service that makes the given ports reachable from outside the cluster, and reserves their `NodePorts`.
pub fn expose<'a>(
    mut builder: RenderedBuilder,
    nodes: &Nodes,
    node: &Subject,
    exposure: &Exposure,
    name: &str,
    selector: &Value,
    ports: impl Iterator<Item = &'a Port>,
) -> Result<RenderedBuilder, Diagnostics> {
    let number = exposure::slot(nodes, node)?;
    let mut entries = Vec::new();
    for port in ports {
        let node_port = exposure.of_node(number, &port.name);
        if let Some(port) = node_port {
            builder = builder.claim(format!("nodeport/{}/{port}", node.cluster));
        }
        entries.push(service_port(port, node_port));
    }
    if entries.is_empty() {
        return Ok(builder);
    }
    Ok(builder.object(&facing_outside(name, exposure, selector, &entries)))
}

/// Adds the Service that exposes a node's fixed range of nine external ports.
fn with_all_ports(
    builder: RenderedBuilder,
    node: &Subject,
    first: u16,
    extra: &Extra,
    exposure: &Exposure,
    selector: &Value,
) -> RenderedBuilder {
    let options = &extra.options;
    let mut ports: Vec<Port> = extra.peer_ports().cloned().collect();
    ports.push(container::port(sync::PORT, SYNC_PORT, "peers", "p2p"));
    let peers_only = options.expose_peers_only || exposure.peer_type.is_some();
    let exposure = &exposure.for_peers();
    if !peers_only {
        ports.extend(extra.client_ports("controller").cloned());
        if options.expose_executor && options.publish_executor {
            ports.extend(extra.client_ports("executor").cloned());
        }
        ports.extend(tools::monitor_ports(options));
        ports.extend(tools::debug_port(options));
    }
    let (ports, node_ports) = port_block::service_ports(first, &ports, exposure);
    let name = names::all_ports(names::workload_of(node));
    let mut service = facing_outside(&name, exposure, selector, &ports);
    if let Some(spec) = service.get_mut("spec").and_then(Value::as_object_mut) {
        spec.insert("publishNotReadyAddresses".to_owned(), json!(true));
    }
    let claims = node_ports.into_iter();
    claims.fold(builder.object(&service), |builder, port| {
        builder.claim(format!("nodeport/{}/{port}", node.cluster))
    })
}

/// Adds a node's monitoring Service, if monitoring is enabled.
fn with_monitor(
    builder: RenderedBuilder,
    nodes: &Nodes,
    node: &Subject,
    extra: &Extra,
    exposure: &Exposure,
    selector: &Value,
) -> Result<RenderedBuilder, Diagnostics> {
    let monitor = tools::monitor_ports(&extra.options);
    if monitor.is_empty() {
        return Ok(builder);
    }
    let (name, ports) = (names::monitor(names::workload_of(node)), monitor.iter());
    expose(builder, nodes, node, exposure, &name, selector, ports)
}

/// Renders the `NetworkPolicy`, which lets nodes reach each other and clients reach the client ports.
fn policy(nodes: &Nodes, extra: &Extra, chain: &Subject, is_published: bool) -> Value {
    let name = &nodes.topology.chain;
    let rule = |port: &Port| json!({"port": port.number, "protocol": protocol(port)});
    let mut peers: Vec<Value> = extra.peer_ports().map(rule).collect();
    peers.push(json!({"port": SYNC_PORT, "protocol": "TCP"}));
    let tools = tools::monitor_ports(&extra.options).into_iter();
    let tools: Vec<Port> = tools.chain(tools::debug_port(&extra.options)).collect();
    let here = nodes.all().all(|node| {
        !node.foreign
            && node.cluster == chain.cluster
            && node.namespace == chain.namespace
            && port_block::of(node).is_none()
    });
    let mut ingress = vec![if here {
        json!({"from": [{"podSelector": {"matchLabels": selector(name, None)}}], "ports": peers})
    } else {
        json!({"ports": peers})
    }];
    ingress.extend(client_ingress(
        extra,
        &tools,
        is_published,
        &selector(name, None),
    ));
    ingress.extend(istio_ingress(&selector(name, None)));
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": format!("{name}-nodes")},
        "spec": {
            "podSelector": {"matchLabels": selector(name, None)},
            "policyTypes": ["Ingress"],
            "ingress": ingress,
        },
    })
}

/// Returns the `NetworkPolicy` ingress rules for the RPC, the executors, and the ports of `tools`. `nodes` holds the labels of the
/// chain's pods.
pub fn client_ingress(
    extra: &Extra,
    tools: &[Port],
    is_published: bool,
    nodes: &Value,
) -> Vec<Value> {
    let options = &extra.options;
    let ports = |with_executor: bool| -> Vec<Value> {
        let executor = extra.client_ports("executor");
        let executor = executor.filter(|_| with_executor && options.expose_executor);
        let all = extra
            .client_ports("controller")
            .chain(executor)
            .chain(tools);
        all.map(|port| json!({"port": port.number, "protocol": protocol(port)}))
            .collect()
    };
    let published = is_published.then(|| ports(options.publish_executor));
    options
        .clients_from
        .rules(&ports(true), &published.unwrap_or_default(), nodes)
}

/// Returns the `NetworkPolicy` ingress rules that the service meshes Istio (ambient mode) and Linkerd need. `nodes` holds the labels of the
/// pods that may connect through the mesh's tunnel port.
pub fn istio_ingress(nodes: &Value) -> [Value; 2] {
    let from = json!([{"podSelector": {"matchLabels": nodes}}]);
    [
        json!({"from": from, "ports": [istio::tunnel_port(), plugin_pods::linkerd::proxy_port()]}),
        istio::probe_ingress(),
    ]
}
