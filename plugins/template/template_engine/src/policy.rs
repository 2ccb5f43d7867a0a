//! The `NetworkPolicy` of a stack, which keeps other namespaces away from the nodes.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::{Fragment, Place, Topology};
use plugin_pods::access::ClientsFrom;
use plugin_pods::istio;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::stack::is_for_clients;

/// The settings of a chain that decide who reaches its nodes.
pub struct Policy {
    chain: String,
    clients_from: ClientsFrom,
    is_published: bool,
}

impl Policy {
    /// Returns `None` if the chain admits everyone.
    pub fn of(topology: &Topology) -> Option<Self> {
        let extra: Json = serde_json::from_str(&topology.extra).ok()?;
        let clients_from = ClientsFrom::deserialize(extra.pointer("/options/clientsFrom")?).ok()?;
        let kind = extra.pointer("/expose/type").and_then(Json::as_str);
        (clients_from != ClientsFrom::Anywhere).then(|| Self {
            chain: topology.chain.clone(),
            clients_from,
            is_published: kind.is_some_and(|kind| kind != "ClusterIP"),
        })
    }

    /// Renders the policy for a stack with these ports. The host adds the selector.
    pub fn render(&self, ports: &[Port]) -> Fragment {
        let own = json!({"chain.dev/chain": self.chain});
        let clients = ports.iter().filter(|port| is_for_clients(port));
        let clients = clients.map(|port| {
            let protocol = Some(port.protocol.as_str()).filter(|name| !name.is_empty());
            json!({"port": port.number, "protocol": protocol.unwrap_or("TCP")})
        });
        let clients: Vec<Json> = clients.collect();
        let published: &[Json] = if self.is_published { &clients } else { &[] };
        let mut ingress = vec![json!({"from": [{"podSelector": {"matchLabels": own}}]})];
        ingress.extend(self.clients_from.rules(&clients, published, &own));
        ingress.push(istio::probe_ingress());
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"name": format!("{}-clients", self.chain)},
            "spec": {"policyTypes": ["Ingress"], "ingress": ingress},
        });
        Fragment {
            place: Place::Object(None),
            body: policy.to_string(),
        }
    }
}
