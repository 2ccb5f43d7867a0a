//! Network policies for add-ons.
//!
//! A policy isolates every pod that it selects. The host therefore never creates a policy for nodes: it only adds rules to the
//! policies that the stack has rendered.

use std::collections::BTreeSet;

use chain_model::addon::{ADDON, LABEL};
use chain_model::object::{list, push, set};
use chain_plugin_sdk::descriptor::Port;
use serde_json::{Value, json};

use super::protocol;
use crate::manifest::input::{AddonLayout, ChainLayout};
use crate::manifest::labels;

/// The names of the add-ons that admit every client, because they are published or because the nodes have no network policy.
pub(super) type Open<'a> = BTreeSet<&'a str>;

/// Returns a network policy peer that matches all pods of the chain. It matches every namespace, because a chain may use several
/// namespaces.
fn chain_pods(layout: &ChainLayout) -> Value {
    json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {labels::CHAIN: layout.chain}}})
}

fn addon_pods(layout: &ChainLayout, addon: &AddonLayout) -> Value {
    json!({
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": layout.home_namespace}},
        "podSelector": {"matchLabels": {labels::CHAIN: layout.chain, LABEL: addon.name}},
    })
}

/// Returns the pods that may use an add-on's client ports, or `None` for everyone. An add-on can forward requests to the nodes, so it
/// admits the same clients as they do, unless it is `open`.
fn clients(layout: &ChainLayout, addon: &AddonLayout, open: &Open<'_>) -> Option<Value> {
    match addon.clients_from.as_str() {
        _ if open.contains(addon.name.as_str()) => None,
        "auto" | "namespace" => Some(json!({"podSelector": {}})),
        "chain" => Some(json!({"podSelector": {"matchLabels": {labels::CHAIN: layout.chain}}})),
        _ => None,
    }
}

/// Returns the ingress rules that open client ports to `clients`, and all ports to `trusted`.
fn ingress(ports: &[Port], clients: Option<Value>, trusted: &Value) -> Vec<Value> {
    let select = |for_clients: bool| -> Vec<Value> {
        let ports = ports
            .iter()
            .filter(|port| (port.reach == "clients") == for_clients);
        ports
            .map(|port| json!({"port": port.number, "protocol": protocol(port)}))
            .collect()
    };
    let rules = [
        clients.map_or_else(
            || json!({"ports": select(true)}),
            |clients| json!({"from": [clients, trusted], "ports": select(true)}),
        ),
        json!({"from": [trusted], "ports": select(false)}),
    ];
    // Drop rules without ports, because such a rule would open all ports.
    rules
        .into_iter()
        .filter(|rule| !list(rule, &["ports"]).is_empty())
        .collect()
}

/// Adds rules to one of the stack's network policies, to allow the traffic that add-ons need. Returns whether the policy restricts
/// egress.
pub(super) fn admit_addons(layout: &ChainLayout, open: &Open<'_>, policy: &mut Value) -> bool {
    let types = list(policy, &["spec", "policyTypes"]);
    let (limits_ingress, limits_egress) = if types.is_empty() {
        (true, !list(policy, &["spec", "egress"]).is_empty())
    } else {
        (
            types.contains(&json!("Ingress")),
            types.contains(&json!("Egress")),
        )
    };
    for addon in &layout.addons {
        let own = [addon_pods(layout, addon)];
        let mut rules = Vec::new();
        if !addon.node_ports.is_empty() {
            let ports = addon.node_ports.iter();
            let ports: Vec<Value> = ports
                .map(|port| json!({"port": port, "protocol": "TCP"}))
                .collect();
            rules.push(json!({"from": own, "ports": ports}));
        }
        if addon.has_sidecars {
            let clients = clients(layout, addon, open);
            rules.extend(ingress(addon.ports_of(ADDON), clients, &chain_pods(layout)));
        }
        for rule in rules.into_iter().filter(|_| limits_ingress) {
            push(policy, &["spec"], "ingress", rule);
        }
        if addon.has_sidecars && limits_egress {
            push(policy, &["spec"], "egress", json!({"to": own}));
        }
    }
    limits_egress
}

/// Builds the network policy for one pod of an add-on. `name` is the pod's workload. The policy restricts egress only if the stack's
/// policies do (`limits_egress`).
pub(super) fn of_pod(
    layout: &ChainLayout,
    addon: &AddonLayout,
    name: &str,
    ports: &[Port],
    open: &Open<'_>,
    limits_egress: bool,
) -> Value {
    let trusted = if addon.has_sidecars {
        chain_pods(layout)
    } else {
        addon_pods(layout, addon)
    };
    let mut policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": format!("{name}-addon")},
        "spec": {
            "podSelector": {"matchLabels": labels::selector(&layout.chain, name)},
            "policyTypes": ["Ingress"],
        },
    });
    // Allow service mesh traffic. In Istio's ambient mode, pods connect through a tunnel on port 15008, and probes come from fixed
    // addresses. Linkerd's tunnel uses port 4143.
    let istio = [
        json!({"from": [trusted], "ports": [{"port": 15008, "protocol": "TCP"}, {"port": 4143, "protocol": "TCP"}]}),
        json!({"from": [
            {"ipBlock": {"cidr": "169.254.7.127/32"}},
            {"ipBlock": {"cidr": "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}},
        ]}),
    ];
    let clients = clients(layout, addon, open);
    for rule in ingress(ports, clients, &trusted).into_iter().chain(istio) {
        push(&mut policy, &["spec"], "ingress", rule);
    }
    if limits_egress {
        // The DNS pods of OpenShift listen on port 5353.
        let dns = json!([
            {"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"},
            {"port": 5353, "protocol": "UDP"}, {"port": 5353, "protocol": "TCP"},
        ]);
        push(&mut policy, &["spec"], "policyTypes", json!("Egress"));
        let istiod = json!([{"port": 15012, "protocol": "TCP"}]);
        let component = json!({"key": "linkerd.io/control-plane-component", "operator": "Exists"});
        let linkerd =
            json!({"namespaceSelector": {}, "podSelector": {"matchExpressions": [component]}});
        let mesh = [4143, 8080, 8086, 8090].map(|port| json!({"port": port, "protocol": "TCP"}));
        let rules = json!([{"to": [chain_pods(layout)]}, {"ports": dns}, {"ports": istiod}, {"to": [linkerd], "ports": mesh}]);
        set(&mut policy, &["spec"], "egress", rules);
    }
    policy
}
