//! Writes `static-nodes.json` for an operator who runs Besu or GoQuorum without this tool.

use chain_plugin_sdk::{Blob, Diagnostics, Host, Topology};
use quorum_formats::enode::{Endpoint, Enode};
use quorum_formats::node_list::NodeList;
use quorum_service::facts::{ClientFacts, known};
use quorum_service::fault::{at as fault_at, refuse};
use quorum_service::{CLIENT, Nodes, P2P, RAFT_ENDPOINT};

/// The name of the format.
pub const STATIC_NODES: &str = "static-nodes";

/// Lists this party's nodes at their external addresses.
pub fn write(topology: Topology, host: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
    let nodes = Nodes::new(topology);
    let enodes = nodes.own().map(|node| {
        let facts: Option<ClientFacts> = known(host, &node.id, CLIENT);
        let (facts, (name, port)) =
            facts.zip(nodes.address_outside(node, P2P)).ok_or_else(|| {
                let message = format!("{} has no key or no external address", node.name);
                refuse(STATIC_NODES, "", message)
            })?;
        let id = facts.node_id.parse().map_err(fault_at("node-id", ""))?;
        let endpoint = Endpoint {
            host: name.trim_matches(['[', ']']).to_owned(),
            port,
            discovery_port: Some(0),
            // Besu rejects a URL with a Raft port.
            raft_port: nodes
                .address_outside(node, RAFT_ENDPOINT)
                .map(|(_, port)| port),
        };
        Ok(Enode::new(id, endpoint))
    });
    let enodes = enodes.collect::<Result<_, Diagnostics>>()?;
    let list = NodeList::new(enodes).map_err(fault_at("node-list", ""))?;
    Ok(vec![Blob {
        name: format!("{STATIC_NODES}.json"),
        bytes: format!("{}\n", list.render().trim_end()).into_bytes(),
    }])
}
