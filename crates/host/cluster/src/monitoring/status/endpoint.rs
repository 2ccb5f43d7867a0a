//! Finds a node's endpoints: the ports of the Services that select it, and the Ingresses that route to those Services.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::namespace_objects::NamespaceObjects;
use super::{entries, text};
use crate::addresses::{ServicePort, url_by_ingress};
use crate::labels::{WORKLOAD, label};
use crate::routes;

/// One port of one Service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct EndpointStatus {
    /// The Service's name.
    pub service: String,
    /// The port's name, or its number if it is unnamed.
    pub port: String,
    /// The in-cluster address: `10.96.0.7:8545`, or `name:8545` for a headless Service.
    pub inside: String,
    /// The external address: a node port such as `<node>:30004`, a load balancer address or an Ingress URL. `<node>` stands for the
    /// address of any Kubernetes node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outside: Option<String>,
}

/// Returns each node's endpoints, sorted by Service name. `nodes` holds the pod labels of each node. The result identifies a node by its
/// index in `nodes`. If a Service selects several nodes, it is listed for each of them.
pub(super) fn endpoints(
    nodes: &[Option<&Value>],
    place: &NamespaceObjects,
) -> BTreeMap<usize, Vec<EndpointStatus>> {
    let mut by_label: BTreeMap<(&str, &str), Vec<usize>> = BTreeMap::new();
    for (at, labels) in nodes.iter().enumerate() {
        for label in pairs(*labels) {
            by_label.entry(label).or_default().push(at);
        }
    }
    let replaced = routes::KINDS
        .iter()
        .flat_map(|(group, kind)| place.all(group, kind));
    let replaced: Vec<Value> = replaced.filter_map(routes::as_ingress).collect();
    let ingresses: Vec<&Value> = place
        .all("networking.k8s.io", "Ingress")
        .chain(&replaced)
        .collect();
    let mut found: BTreeMap<usize, Vec<EndpointStatus>> = BTreeMap::new();
    for service in place.all("", "Service") {
        let leads_to = selected(service, &by_label);
        if leads_to.is_empty() {
            continue;
        }
        let ports = of_service(service, &ingresses);
        for at in leads_to {
            found.entry(at).or_default().extend(ports.iter().cloned());
        }
    }
    found
}

/// Returns the indexes of the nodes that a Service selects. If the Service has no selector, its workload label identifies the node.
fn selected(service: &Value, by_label: &BTreeMap<(&str, &str), Vec<usize>>) -> Vec<usize> {
    let selector: Vec<(&str, &str)> = match service.pointer("/spec/selector") {
        Some(selector) => pairs(Some(selector)).collect(),
        None => vec![(WORKLOAD, label(service, WORKLOAD))],
    };
    let mut each = selector
        .iter()
        .map(|wanted| by_label.get(wanted).map_or(&[][..], Vec::as_slice));
    let Some(first) = each.next() else {
        return Vec::new();
    };
    // The lists are sorted, so binary search works.
    each.fold(first.to_vec(), |mut all, more| {
        all.retain(|at| more.binary_search(at).is_ok());
        all
    })
}

fn pairs(labels: Option<&Value>) -> impl Iterator<Item = (&str, &str)> {
    let labels = labels.and_then(Value::as_object).into_iter().flatten();
    labels.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
}

fn of_service(service: &Value, ingresses: &[&Value]) -> Vec<EndpointStatus> {
    let name = text(service, "/metadata/name");
    let host = match text(service, "/spec/clusterIP") {
        "" | "None" => name,
        address => address,
    };
    let balancer = entries(service, "/status/loadBalancer/ingress")
        .map(|ingress| match text(ingress, "/ip") {
            "" => text(ingress, "/hostname"),
            address => address,
        })
        .find(|address| !address.is_empty());
    let wants_balancer = text(service, "/spec/type") == "LoadBalancer";
    entries(service, "/spec/ports")
        .map(|port| {
            let number = |key: &str| port.pointer(key).and_then(Value::as_u64).filter(|n| *n > 0);
            let own = number("/port").unwrap_or_default();
            let by_ingress = || {
                let inside = ServicePort {
                    namespace: text(service, "/metadata/namespace"),
                    service: name,
                    port: text(port, "/name"),
                    number: u16::try_from(own).ok()?,
                    web_socket: text(port, "/name") == "ws",
                };
                url_by_ingress(ingresses, inside)
            };
            let outside = match (balancer, number("/nodePort")) {
                (Some(balancer), _) => Some(with_port(balancer, own)),
                (None, Some(node_port)) => Some(format!("<node>:{node_port}")),
                (None, None) if wants_balancer => Some("<pending>".to_owned()),
                (None, None) => by_ingress(),
            };
            EndpointStatus {
                service: name.to_owned(),
                port: match text(port, "/name") {
                    "" => own.to_string(),
                    name => name.to_owned(),
                },
                inside: with_port(host, own),
                outside,
            }
        })
        .collect()
}

/// Formats `host:port`, with brackets around an IPv6 address.
fn with_port(host: &str, port: u64) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn service(name: &str, spec: Value, status: Value) -> (&'static str, &'static str, Value) {
        let metadata = json!({"name": name, "namespace": "default"});
        (
            "",
            "Service",
            json!({"metadata": metadata, "spec": spec, "status": status}),
        )
    }

    fn shown(nodes: &[&Value], place: &NamespaceObjects) -> Vec<Vec<String>> {
        let nodes: Vec<_> = nodes.iter().map(|labels| Some(*labels)).collect();
        let mut found = endpoints(&nodes, place);
        let each = (0..nodes.len()).map(|at| {
            let ports = found.remove(&at).unwrap_or_default().into_iter();
            ports
                .map(|e| format!("{} {} {}", e.port, e.inside, e.outside.unwrap_or_default()))
                .collect()
        });
        each.collect()
    }

    #[test]
    fn services_are_found_by_the_labels_that_they_select() {
        let labels = |name: &str| json!({"chain.dev/chain": "c", "quorum/node": name, "more": "x"});
        let of = |name: &str| json!({"chain.dev/chain": "c", "quorum/node": name});
        let place = NamespaceObjects::of([
            service(
                "c-0-outside",
                json!({"clusterIP": "10.96.0.7", "type": "NodePort", "selector": of("c-0"),
                "ports": [{"name": "rpc", "port": 8545, "nodePort": 30004}]}),
                json!({}),
            ),
            service(
                "c-0",
                json!({"clusterIP": "None", "selector": of("c-0"), "ports": [{"port": 40000}]}),
                json!({}),
            ),
            service(
                "c-0-peers",
                json!({"clusterIP": "fd00::1", "type": "LoadBalancer", "selector": of("c-0"),
                "ports": [{"name": "p2p", "port": 30303, "nodePort": 31000}]}),
                json!({"loadBalancer": {"ingress": [{"hostname": "lb.example"}]}}),
            ),
            service(
                "c-all",
                json!({"clusterIP": "10.96.0.8", "selector": {"chain.dev/chain": "c"},
                "ports": [{"name": "any", "port": 1}]}),
                json!({}),
            ),
            service(
                "c-7",
                json!({"clusterIP": "10.96.0.9", "selector": of("c-7"), "ports": [{"port": 2}]}),
                json!({}),
            ),
        ]);
        assert_eq!(
            shown(&[&labels("c-0"), &labels("c-1")], &place),
            [
                vec![
                    "40000 c-0:40000 ",
                    "rpc 10.96.0.7:8545 <node>:30004",
                    "p2p [fd00::1]:30303 lb.example:30303",
                    "any 10.96.0.8:1 ",
                ],
                vec!["any 10.96.0.8:1 "]
            ]
        );
    }

    #[test]
    fn an_ingress_leads_to_a_port_from_outside() {
        let backend = json!({"service": {"name": "c-0", "port": {"number": 8545}}});
        let ingress = json!({"metadata": {"name": "c-0", "namespace": "default"}, "spec": {
            "tls": [{}],
            "rules": [{"host": "c.example", "http": {"paths": [{"path": "/node0", "backend": backend}]}}],
        }});
        let place = NamespaceObjects::of([
            service(
                "c-0",
                json!({"clusterIP": "10.96.0.7", "selector": {"a": "b"},
                "ports": [{"name": "rpc", "port": 8545}, {"name": "p2p", "port": 30303}]}),
                json!({}),
            ),
            ("networking.k8s.io", "Ingress", ingress),
        ]);
        assert_eq!(
            shown(&[&json!({"a": "b"})], &place),
            [[
                "rpc 10.96.0.7:8545 https://c.example/node0",
                "p2p 10.96.0.7:30303 "
            ]]
        );
    }
}
