//! The default `NetworkPolicy`, which closes the ports that have no authentication. The option `networkPolicy` closes all ports.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::{Network, port};
use plugin_pods::istio;
use serde_json::{Value, json};

use crate::objects::{HOST_CHAIN, NODE};

fn declared(network: &Network) -> impl Iterator<Item = &Port> {
    network
        .session
        .services
        .iter()
        .flat_map(|service| &service.ports)
}

fn rule(number: u16) -> Value {
    json!({"protocol": "TCP", "port": number})
}

/// Returns the ports that authenticate their callers.
pub fn public_ports(network: &Network) -> Vec<Value> {
    // Exclude the operations endpoint. It serves metrics, but also lets a caller change the log level.
    let public = declared(network).filter(|port| {
        port.reach == "clients" || (port.reach == "peers" && port.purpose != "metrics")
    });
    let public: BTreeSet<u16> = public.map(|port| port.number).collect();
    public.into_iter().map(rule).collect()
}

/// Returns the ingress rule for the pods that may reach every port of an organization.
pub fn trusted_pods(network: &Network, org: &Subject) -> Result<Value, Diagnostics> {
    let chain = &network.topology.chain;
    // Select pods by namespace as well as by label, because any pod can give itself the chain's label.
    // Include the namespaces of all orderers, because orderers share their Kafka brokers.
    let mut namespaces = BTreeSet::from([&network.chain()?.namespace, &org.namespace]);
    namespaces.extend(
        network
            .of_kind(fabric_service::kind::ORDERER)
            .filter(|node| !node.foreign && network.release.system_channel())
            .map(|node| &node.namespace),
    );
    Ok(json!({"from": [{
        "podSelector": {"matchLabels": {HOST_CHAIN: chain}},
        "namespaceSelector": {"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "In", "values": namespaces}]},
    }]}))
}

/// Returns the policy for the namespace of an organization.
pub fn internal_ports(network: &Network, org: &Subject) -> Result<Value, Diagnostics> {
    let (chain, public) = (&network.topology.chain, public_ports(network));
    let mut ingress = vec![trusted_pods(network, org)?];
    if !public.is_empty() {
        ingress.push(json!({"ports": public}));
    }
    // Find the peer port that chaincode connects to. It needs its own rule, because the chaincode pods that a peer starts do not have the
    // chain's label.
    let callback = declared(network).find(|declared| declared.name == port::PEER_CHAINCODE);
    ingress.extend(
        callback.map(|port| json!({"from": [{"podSelector": {}}], "ports": [rule(port.number)]})),
    );
    ingress.push(istio::probe_ingress());
    Ok(json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": format!("{chain}-{}", org.name)},
        "spec": {
            // Exclude the Docker daemon pods.
            // They have their own stricter `NetworkPolicy`, and this policy would allow more traffic to them.
            "podSelector": {"matchLabels": {HOST_CHAIN: chain}, "matchExpressions": [
                {"key": NODE, "operator": "Exists"},
                {"key": "chain.dev/kind", "operator": "NotIn", "values": [fabric_service::kind::DOCKER]},
            ]},
            "policyTypes": ["Ingress"],
            "ingress": ingress,
        },
    }))
}

/// Returns the value of the keyword `x-chain-access`.
pub fn access_rules() -> Value {
    let open = json!([{
        "path": "/options/openInternalPorts", "value": false, "when": {"/options/networkPolicy": [false]},
        "reason": "any pod can call the chaincode servers, and change the log level of orderers and peers",
    }]);
    // The operations endpoint serves `/logspec` beside the metrics.
    json!({"oldDefaults": open, "errors": open, "writableMetrics": true})
}
