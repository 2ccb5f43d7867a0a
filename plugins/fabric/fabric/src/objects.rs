//! Renders a Service with a stable name and address for each pod, and the optional network policy.
//!
//! Services do not publish pods that are not ready.
//! This matters because an orderer hangs for 20 seconds if it connects to the address of a deleted pod.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::SPREAD_GROUP;
use chain_plugin_sdk::{Diagnostics, RenderedBuilder, Subject};
use fabric_service::{Network, istio, kind, port};
use serde_json::{Value, json};

use crate::names;
use crate::policy::{public_ports, trusted_pods};

/// The host's label on all pods of a chain. Every selector must include it.
pub const HOST_CHAIN: &str = "chain.dev/chain";

/// The pod label that holds the name of the node or server. A replica of a chaincode server has the same value as the main server.
pub const NODE: &str = "fabric/node";

/// The pod label that allows a client pod outside the chain to connect through the network policy.
const CLIENT: &str = "fabric/client";

/// The label that selects the peers behind an organization's Service. Its value is the organization's name.
pub const PEERS_OF: &str = "fabric/peers";

/// Returns the labels of a subject's pod.
/// Pods that can replace each other get a common label, so that they are spread across Kubernetes nodes.
pub fn pod_labels(
    network: &Network,
    subject: &Subject,
) -> Result<BTreeMap<&'static str, String>, Diagnostics> {
    let subject = Network::replica_of(subject).map_or(Ok(subject), |id| network.subject(id))?;
    let mut labels = BTreeMap::from([(NODE, subject.name.clone())]);
    let group = match subject.kind.as_str() {
        kind::PEER => {
            let org = &network.org(subject)?.name;
            labels.insert(PEERS_OF, org.clone());
            org
        }
        kind::SERVER => &subject.name,
        _ => return Ok(labels),
    };
    let group = format!("{}.{group}", subject.kind);
    labels.insert(
        SPREAD_GROUP,
        names::shortened(&group, names::MAX_LABEL_VALUE),
    );
    Ok(labels)
}

/// Returns the label selector for a subject's pod.
pub fn selector(network: &Network, subject: &Subject) -> Value {
    json!({HOST_CHAIN: network.topology.chain, NODE: subject.name})
}

/// The disruption budget of a chaincode server and its replica.
pub fn server_budget(network: &Network, server: &Subject) -> Value {
    let workload = server.workload.as_deref().unwrap_or_default();
    let workload = workload.trim_start_matches("deployment/");
    json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": format!("{workload}-servers")},
        "spec": {
            "minAvailable": 1,
            "selector": {"matchLabels": selector(network, server)},
            "unhealthyPodEvictionPolicy": "AlwaysAllow",
        },
    })
}

/// Builds the Service in front of all peers of an organization. Returns `None` if there are no peers, or if the name is invalid or used
/// by a node.
pub fn peer_service(network: &Network, org: &Subject) -> Option<Value> {
    let peer = network.children(&org.id, kind::PEER).next()?;
    let endpoint = peer
        .endpoints
        .iter()
        .find(|endpoint| endpoint.port == port::PEER)?;
    let chain = &network.topology.chain;
    let number = endpoint.number;
    let name = names::peer_service(chain, &org.name);
    let neighbors = network
        .topology
        .subjects
        .iter()
        .filter(|subject| !subject.foreign && subject.namespace == org.namespace);
    let is_taken = neighbors
        .flat_map(|subject| &subject.endpoints)
        .any(|other| other.service == name);
    if is_taken || names::dns_label_error(&name).is_some() {
        return None;
    }
    Some(json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name},
        "spec": {
            "type": "ClusterIP",
            "selector": {HOST_CHAIN: chain, PEERS_OF: org.name},
            "ports": [{"name": port::PEER, "port": number, "targetPort": number, "protocol": "TCP"}],
        },
    }))
}

/// Adds the Service of a subject that has a pod.
pub fn service(builder: RenderedBuilder, network: &Network, subject: &Subject) -> RenderedBuilder {
    let Some(first) = subject.endpoints.first() else {
        return builder;
    };
    let ports: Vec<Value> = subject
        .endpoints
        .iter()
        .map(|endpoint| json!({"name": endpoint.port, "port": endpoint.number, "targetPort": endpoint.number, "protocol": "TCP"}))
        .collect();
    builder.object(&json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": first.service},
        "spec": {
            "type": "ClusterIP",
            "selector": selector(network, subject),
            "ports": ports,
        },
    }))
}

/// Builds an organization's network policy, which admits the chain's pods and pods with the client label.
///
/// Chaincode that peers start as Jobs has no chain label, so all pods in the namespace may reach the peers' chaincode port. If `open`
/// is set, anyone may reach the orderer and peer ports, because external traffic has no labels.
pub fn policy(network: &Network, org: &Subject, open: bool) -> Result<Value, Diagnostics> {
    let chain = &network.topology.chain;
    let own = json!({"matchLabels": {HOST_CHAIN: chain}});
    let client = json!({"matchLabels": {CLIENT: "true"}});
    // Open only the ports that authenticate their callers, because any pod can give itself these labels.
    let mut public = public_ports(network);
    public.extend([istio::tunnel_port(), fabric_service::linkerd::proxy_port()]);
    let labeled = json!({"ports": public, "from": [
        {"podSelector": own, "namespaceSelector": {}},
        {"podSelector": client, "namespaceSelector": {}},
    ]});
    let mut ingress = vec![trusted_pods(network, org)?, labeled];
    let dialed = network
        .children(&org.id, kind::PEER)
        .flat_map(|peer| &peer.endpoints)
        .find(|endpoint| endpoint.port == port::PEER_CHAINCODE);
    if let Some(endpoint) = dialed {
        ingress.push(json!({
            "from": [{"podSelector": {}}],
            "ports": [{"protocol": "TCP", "port": endpoint.number}],
        }));
    }
    if open {
        let of = |of_kind| network.children(&org.id, of_kind);
        let mut numbers: Vec<u16> = of(kind::ORDERER)
            .chain(of(kind::PEER))
            .flat_map(|node| &node.endpoints)
            .filter(|endpoint| [port::ORDERER, port::PEER].contains(&endpoint.port.as_str()))
            .map(|endpoint| endpoint.number)
            .collect();
        numbers.sort_unstable();
        numbers.dedup();
        let ports = numbers.iter();
        let ports = ports.map(|number| json!({"protocol": "TCP", "port": number}));
        let ports: Vec<Value> = ports.collect();
        if !ports.is_empty() {
            ingress.push(json!({"ports": ports}));
        }
    }
    ingress.push(istio::probe_ingress());
    Ok(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": format!("{chain}-{}", org.name)},
        "spec": {
            "podSelector": own,
            "policyTypes": ["Ingress"],
            "ingress": ingress,
        },
    }))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::Endpoint;
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;

    #[test]
    fn chaincode_that_peers_start_reaches_them_and_nothing_else_does() {
        let mut all = topology(Release::V2_5, Size::default(), &ROLES);
        let ingress = |all: &chain_plugin_sdk::Topology| {
            let network = Network::new(all.clone()).unwrap();
            let org = network.subject("org/org1").unwrap();
            policy(&network, org, false).unwrap()["spec"]["ingress"].clone()
        };
        let closed = ingress(&all);
        assert_eq!(closed.as_array().unwrap()[2..], [istio::probe_ingress()]);
        for subject in all
            .subjects
            .iter_mut()
            .filter(|subject| subject.kind == kind::PEER)
        {
            subject.endpoints.push(Endpoint {
                port: port::PEER_CHAINCODE.to_owned(),
                service: "peer0".to_owned(),
                number: 7052,
                outside: None,
            });
        }
        let open = ingress(&all);
        assert_eq!(open[0], closed[0]);
        assert_eq!(
            open[2],
            json!({"from": [{"podSelector": {}}], "ports": [{"protocol": "TCP", "port": 7052}]})
        );
    }

    #[test]
    fn nodes_that_are_open_to_the_outside_let_everybody_in() {
        let all = topology(Release::V2_5, Size::default(), &ROLES);
        let network = Network::new(all).unwrap();
        let org = network.subject("org/org1").unwrap();
        let rules = policy(&network, org, true).unwrap()["spec"]["ingress"].clone();
        assert_eq!(
            rules[2],
            json!({"ports": [{"protocol": "TCP", "port": 7051}]})
        );
    }

    #[test]
    fn one_service_leads_to_all_peers_of_an_organization() {
        let all = topology(Release::V2_5, Size::default(), &ROLES);
        let network = Network::new(all).unwrap();
        let service = |id: &str| peer_service(&network, network.subject(id).unwrap());
        let made = service("org/org1").unwrap();
        assert_eq!(made["metadata"]["name"], "demo-org1");
        assert_eq!(
            made["spec"]["selector"],
            json!({HOST_CHAIN: "demo", PEERS_OF: "org1"})
        );
        assert_eq!(made["spec"]["ports"][0]["port"], 7051);
        assert_eq!(service("org/orderer"), None, "it has no peers");
    }
}
