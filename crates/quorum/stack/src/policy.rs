//! The `NetworkPolicy` of the chain. It lets the chain's pods reach each other, DNS, and the control plane of a service mesh. The option
//! `clientsFrom` decides who reaches the ports that are meant for applications.
//!
//! The policy restricts egress too, so it must allow DNS explicitly. Without that rule, no peer's host name would resolve.

use chain_plugin_sdk::Host;
use chain_plugin_sdk::descriptor::Port;
use plugin_pods::{istio, linkerd};
use quorum_service::bootnodes::Peering;
use quorum_service::{Nodes, P2P};
use serde_json::{Value, json};

use crate::exposure::{Exposure, ServiceType};
use crate::objects::selector;
use crate::options::{Ingress, Options};
use crate::{ingress, rpc_service};

/// Builds the chain's `NetworkPolicy`.
pub fn policy(nodes: &Nodes, (exposure, options): (&Exposure, &Options), host: &dyn Host) -> Value {
    let chain = &nodes.topology.chain;
    let of_chain = json!({"podSelector": {"matchLabels": selector(chain, None)}});
    let all = || {
        nodes
            .extra
            .services
            .iter()
            .flat_map(|service| &service.ports)
    };
    let rule = |port: &Port| json!({"port": port.number, "protocol": "TCP"});
    let proxy = rpc_service::proxy_port(nodes);
    let among = all().filter(|port| port.reach != "pod").chain(proxy);
    let among: Vec<Value> = among
        .map(rule)
        .chain([istio::tunnel_port(), linkerd::proxy_port()])
        .collect();
    let mut clients: Vec<Value> = all()
        .filter(|port| port.reach == "clients")
        .chain(proxy)
        .map(rule)
        .collect();
    let peers: Vec<Value> = all()
        .filter(|port| port.reach == "peers")
        .map(rule)
        .collect();
    let mut ingress = vec![json!({"from": [of_chain], "ports": among})];
    let is_routed = |port: &Port| {
        options.ingress != Ingress::None
            && ingress::routed_ports(nodes, options).any(|routed| routed == port)
    };
    let is_exposed =
        |port: &Port| exposure.kind != ServiceType::ClusterIp && options.publishes(port);
    let published: Vec<Value> = all()
        .filter(|port| port.reach == "clients" && (is_exposed(port) || is_routed(port)))
        .map(|port| rule(&rpc_service::published_port(nodes, options, port)))
        .collect();
    let added: Vec<Value> = published
        .iter()
        .filter(|port| !clients.contains(port))
        .cloned()
        .collect();
    clients.extend(added);
    let own = selector(chain, None);
    ingress.extend(options.clients_from.rules(&clients, &published, &own));
    let mut egress = vec![
        json!({"to": [of_chain], "ports": among}),
        // The DNS pods of OpenShift listen on port 5353.
        json!({"ports": [
            {"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"},
            {"port": 5353, "protocol": "UDP"}, {"port": 5353, "protocol": "TCP"},
        ]}),
    ];
    // Check whether some peers are out of reach of a pod selector. A selector cannot match pods of other parties, clusters or namespaces,
    // or pods that connect through external addresses. Those pods may also listen on any port.
    let is_spread = !nodes.in_one_namespace() || nodes.extra.peers_outside();
    if is_spread {
        ingress.push(json!({"ports": peers}));
    }
    // A pod selector also cannot match bootnodes or discovered peers, so they need separate rules.
    let peering: Vec<Peering> = nodes.own().map(|node| Peering::of(host, node)).collect();
    let has_bootnodes = peering.iter().any(|node| node.external_peers);
    if let Some(p2p) = all().find(|port| has_bootnodes && port.name == P2P) {
        let mut ports = vec![rule(p2p)];
        if peering.iter().any(|node| node.discovery) {
            ports.push(json!({"port": p2p.number, "protocol": "UDP"}));
        }
        ingress.push(json!({"ports": ports}));
    }
    if is_spread || has_bootnodes {
        egress.push(json!({}));
    } else {
        egress.extend([istio::istiod_egress(), linkerd::control_plane_egress()]);
    }
    ingress.push(istio::probe_ingress());
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": format!("{chain}-nodes")},
        "spec": {
            "podSelector": {"matchLabels": selector(chain, None)},
            "policyTypes": ["Ingress", "Egress"],
            "ingress": ingress,
            "egress": egress,
        },
    })
}
