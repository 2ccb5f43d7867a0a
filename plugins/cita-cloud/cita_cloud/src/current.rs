//! Renders the stack's part of a 6.7 chain: `config.toml`, the Services and the `NetworkPolicy`.
//!
//! Release 6.7 needs no Syncthing, no pre-created folders and no startup order. As with `cloud-config`, each node has one Service,
//! which other nodes dial by name. The RPC and executor Services are the same as in older releases.

use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{CallContext, Diagnostics, Rendered, RenderedBuilder, Subject, Topology};
use cita_cloud_formats::service::Service;
use cita_cloud_service::v6::container::{SCRIPT, SCRIPT_FILE};
use cita_cloud_service::v6::facts::{ServiceFacts, metrics_port};
use cita_cloud_service::v6::{CONFIGURED_ROLES, RELEASE, config_toml, file};
use cita_cloud_service::{Nodes, facts};

use crate::exposure::Exposure;
use crate::names;
use crate::objects::{expose, facing_outside, istio_ingress, protocol, service_port};
use crate::options::Extra;

/// The label that the host puts on all pods of a chain. Every selector must include it.
const HOST_CHAIN: &str = "chain.dev/chain";

/// Returns whether a chain runs release 6.7.
pub fn is_current(topology: &Topology) -> bool {
    topology.release == RELEASE
}

/// Returns the `cloud-config` labels for the chain or for one node. CITA-Cloud's operator finds pods by these labels.
fn labels(chain: &str, workload: Option<&str>) -> Value {
    let mut labels = json!({"app.kubernetes.io/chain-name": chain});
    if let (Some(workload), Some(map)) = (workload, labels.as_object_mut()) {
        map.insert("app.kubernetes.io/chain-node".to_owned(), json!(workload));
    }
    labels
}

fn selector(chain: &str, workload: Option<&str>) -> Value {
    let mut labels = labels(chain, workload);
    if let Some(map) = labels.as_object_mut() {
        map.insert(HOST_CHAIN.to_owned(), json!(chain));
    }
    labels
}

/// Returns the name of the chain-wide executor Service, which selects all ready nodes. Returns `None` if the executors are not exposed.
/// Also returns `None` if a node's Service already has the same name.
pub fn executor_service(nodes: &Nodes, extra: &Extra) -> Option<String> {
    let name = names::executor(&nodes.topology.chain);
    let is_free = nodes.own().all(|node| names::workload_of(node) != name);
    let has_port = extra.client_ports("executor").next().is_some();
    (extra.options.expose_executor && has_port && is_free).then_some(name)
}

/// Renders the chain-level objects, once in each of the chain's clusters.
pub fn render_chain(
    nodes: &Nodes,
    extra: &Extra,
    exposure: &Exposure,
) -> Result<RenderedBuilder, Diagnostics> {
    let chain = &nodes.topology.chain;
    let mut node_port = exposure.rpc();
    let rpc = node_port;
    let ports: Vec<Value> = extra
        .client_ports("controller")
        .map(|port| service_port(port, node_port.take()))
        .collect();
    let service = facing_outside(&names::rpc(chain), exposure, &selector(chain, None), &ports);
    let executors = executor_service(nodes, extra).map(|name| {
        let ports = extra.client_ports("executor");
        let ports: Vec<Value> = ports.map(|port| service_port(port, None)).collect();
        json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": name},
            "spec": {"type": "ClusterIP", "selector": selector(chain, None), "ports": ports},
        })
    });
    let policy = policy(nodes, extra, exposure)?;
    let mut builder = RenderedBuilder::new().file(SCRIPT_FILE, SCRIPT);
    for cluster in nodes.clusters() {
        if let Some(port) = rpc {
            builder = builder.claim(format!("nodeport/{cluster}/{port}"));
        }
        builder = builder
            .object_in(cluster, &service)
            .object_in(cluster, &policy);
        if let Some(executors) = &executors {
            builder = builder.object_in(cluster, executors);
        }
    }
    Ok(builder)
}

/// Renders a node's resources other than the service containers.
pub fn render_node(
    at: &CallContext<'_>,
    nodes: &Nodes,
    node: &Subject,
    extra: &Extra,
    exposure: &Exposure,
) -> Result<Rendered, Diagnostics> {
    let chain = &nodes.topology.chain;
    let workload = names::workload_of(node);
    let selector = selector(chain, Some(workload));
    let clients = ["controller", "executor"];
    let clients = clients.iter().flat_map(|role| extra.client_ports(role));
    let ports: Vec<Value> = extra
        .peer_ports()
        .chain(clients)
        .map(|port| service_port(port, None))
        .collect();
    let builder = RenderedBuilder::new()
        .file(file::CONFIG, config(at, workload)?)
        .pod(&json!({"metadata": {
            "labels": labels(chain, Some(workload)),
            "annotations": {"kubectl.kubernetes.io/default-container": "controller"},
        }}))
        .object(&json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": workload},
            "spec": {
                "type": "ClusterIP",
                "selector": selector,
                "ports": ports,
                // Route to pods that are not ready. A controller becomes ready only after it has received blocks through this Service.
                "publishNotReadyAddresses": true,
            },
        }));
    if !extra.options.expose_executor {
        return Ok(builder.build());
    }
    let (name, ports) = (names::executor(workload), extra.client_ports("executor"));
    let exposure = &exposure.for_executors(&extra.options);
    Ok(expose(builder, nodes, node, exposure, &name, &selector, ports)?.build())
}

/// Renders a node's `config.toml` from the sections of all its services. The file matches the output of `cloud-config`, but omits secrets
/// and chain-wide data.
fn config(at: &CallContext<'_>, domain: &str) -> Result<String, Diagnostics> {
    let mut text = String::new();
    for role in CONFIGURED_ROLES {
        let service: ServiceFacts = facts::of(at, role)?;
        for (name, section) in service.config {
            let Value::Object(mut section) = section else {
                continue;
            };
            if let Some(own) = section.get_mut("domain").filter(|own| **own == "") {
                *own = json!(domain);
            }
            text.push_str(&config_toml::section(&name, &section));
        }
    }
    Ok(text)
}

/// Renders the `NetworkPolicy`. Nodes may reach each other, clients may reach the client ports, and any pod may reach the metrics.
/// All other ports are closed, because the gRPC APIs between a pod's services are unauthenticated.
fn policy(nodes: &Nodes, extra: &Extra, exposure: &Exposure) -> Result<Value, Diagnostics> {
    let chain = nodes.chain()?;
    let name = &nodes.topology.chain;
    let rule = |number: u16, protocol: &str| json!({"port": number, "protocol": protocol});
    let of = |port: &chain_plugin_sdk::descriptor::Port| rule(port.number, protocol(port));
    let peers: Vec<Value> = extra.peer_ports().map(of).collect();
    let services = Service::ALL.into_iter().take(CONFIGURED_ROLES.len());
    let metrics: Vec<Value> = services
        .map(|service| rule(metrics_port(service), "TCP"))
        .collect();
    let here = nodes.all().all(|node| {
        !node.foreign && node.cluster == chain.cluster && node.namespace == chain.namespace
    });
    let all = selector(name, None);
    let among_nodes = if here {
        json!({"from": [{"podSelector": {"matchLabels": all}}], "ports": peers})
    } else {
        json!({"ports": peers})
    };
    let mut ingress = vec![among_nodes];
    let is_published = exposure.kind != crate::exposure::ServiceType::ClusterIp;
    ingress.extend(crate::objects::client_ingress(
        extra,
        &[],
        is_published,
        &all,
    ));
    ingress.push(json!({"from": [{"namespaceSelector": {}}], "ports": metrics}));
    ingress.extend(istio_ingress(&all));
    Ok(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": format!("{name}-nodes")},
        "spec": {"podSelector": {"matchLabels": all}, "policyTypes": ["Ingress"], "ingress": ingress},
    }))
}

#[cfg(test)]
mod tests;
