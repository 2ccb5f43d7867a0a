//! The list of a chain's nodes, with helpers that find the initial nodes, look up plugins and build enode URLs.

use std::ops::Deref;

use chain_plugin_sdk::{Diagnostics, Subject, Topology};
use quorum_formats::enode::{Endpoint, Enode, NodeId};
use serde_json::Value;

use crate::fault::{at as fault_at, refuse_with};
use crate::{Extra, P2P, RAFT_ENDPOINT, RAFT_PORT};

/// The nodes of a chain, together with the stack's options and the list of the chain's plugins.
#[derive(Debug)]
pub struct Nodes {
    /// The topology's `extra`: services and options.
    pub extra: Extra,
    /// Whether this party has nodes that only serve applications.
    pub has_rpc_nodes: bool,
    nodes: plugin_pods::Nodes,
}

impl Deref for Nodes {
    type Target = plugin_pods::Nodes;

    fn deref(&self) -> &Self::Target {
        &self.nodes
    }
}

impl Nodes {
    /// Creates the ordered node list from a topology.
    pub fn new(topology: Topology) -> Self {
        let (extra, nodes) = (Extra::of(&topology), plugin_pods::Nodes::new(topology));
        let has_rpc_nodes = nodes.own().any(is_rpc_node);
        Self {
            extra,
            has_rpc_nodes,
            nodes,
        }
    }

    /// Returns whether applications use a node. If the chain has RPC nodes, they use no others.
    pub fn serves_applications(&self, node: &Subject) -> bool {
        !self.has_rpc_nodes || is_rpc_node(node)
    }

    /// Returns whether a node was created together with the chain, so that the genesis block can list it.
    pub fn is_founder(&self, node: &Subject) -> bool {
        node.foreign
            || self
                .chain()
                .is_ok_and(|chain| chain.born_ms == node.born_ms)
    }

    /// Returns the nodes that were created together with the chain.
    pub fn founders(&self) -> impl Iterator<Item = &Subject> {
        self.all().filter(|node| self.is_founder(node))
    }

    /// The name of the node with this id, as the user types it.
    pub fn name<'a>(&'a self, id: &'a str) -> &'a str {
        self.subject(id).map_or(id, |node| &node.name)
    }

    /// The names of the nodes with these ids, for a message.
    pub fn names(&self, ids: &[impl AsRef<str>]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id.as_ref())).collect();
        names.join(", ")
    }

    /// The name of a node, with its party if another party runs it.
    pub fn describe(&self, id: &str) -> String {
        match party_of(id) {
            Some(party) => format!("{} (party {party})", self.name(id)),
            None => self.name(id).to_owned(),
        }
    }

    /// Builds a command line to suggest to the user, such as `kubectl chain repair node0 --chain demo -n prod`.
    pub fn command(&self, words: &str) -> String {
        self.chain_command(&format!("{words} --chain"))
    }

    /// Builds a command line for a hint, with the chain's name as a positional argument. An example is `kubectl chain status demo -n prod`.
    pub fn chain_command(&self, words: &str) -> String {
        let namespace = self.chain().map_or("", |chain| &chain.namespace);
        format!(
            "kubectl chain {words} {} -n {namespace}",
            self.topology.chain
        )
    }
}

/// Returns the party name from the ID of another party's node. Such an ID has the form `node/PARTY/NAME`.
pub fn party_of(id: &str) -> Option<&str> {
    Some(id.strip_prefix("node/")?.split_once('/')?.0)
}

/// Returns the host and port that the other nodes use to reach `port` of `node`. With `peersOutside`, this is the external address.
fn address(nodes: &Nodes, node: &Subject, port: &str) -> Result<(String, u16), Diagnostics> {
    if !nodes.extra.peers_outside() {
        return nodes.address(None, node, port);
    }
    nodes.address_outside(node, port).ok_or_else(|| {
        let message = format!("{} has no external address for {port}, which `peersOutside` requires", node.id);
        let hint = "the address must be known before the chain is created: set `host` for the node, and use `--expose-type \
         LoadBalancer`, or NodePort with `--expose-port`";
        refuse_with("endpoint", "/options/peersOutside", message, hint)
    })
}

/// Returns a node's enode URL with only the TCP port, which every client accepts. Peers find each other through static lists.
pub fn plain_enode(nodes: &Nodes, node: &Subject, id: NodeId) -> Result<Enode, Diagnostics> {
    let mut enode = enode(nodes, node, id)?;
    if let Some(endpoint) = &mut enode.endpoint {
        endpoint.raft_port = None;
    }
    Ok(enode)
}

/// Returns the enode URL that other GoQuorum nodes use to reach `node`, including the Raft port. With `peersOutside`, the Raft port is
/// the external port too.
pub fn enode(nodes: &Nodes, node: &Subject, id: NodeId) -> Result<Enode, Diagnostics> {
    let (host, port) = address(nodes, node, P2P)?;
    let has_raft = node
        .endpoints
        .iter()
        .any(|endpoint| endpoint.port == RAFT_ENDPOINT);
    let raft = match address(nodes, node, RAFT_ENDPOINT) {
        Ok((_, port)) => port,
        Err(why) if has_raft && nodes.extra.peers_outside() => return Err(why),
        Err(_) => RAFT_PORT,
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let endpoint = Endpoint::listed(host, port, raft).map_err(fault_at("enode", ""))?;
    Ok(Enode::new(id, endpoint))
}

/// Returns how many peers a node needs to become ready. The result is 1 if the chain has another node that is at least as old. Newer nodes
/// are ignored, so that adding a node does not change the existing pods.
///
/// The result is 0 if nodes connect through external Services, as in chains with several clusters or parties. Those Services route only to
/// ready pods, so the nodes would wait for each other forever.
pub fn min_peers(nodes: &Nodes, node: &Subject) -> u8 {
    let from_outside = nodes.extra.peers_outside() || nodes.clusters().len() > 1;
    let is_older = |other: &Subject| other.id != node.id && other.born_ms <= node.born_ms;
    u8::from(!from_outside && nodes.own().any(is_older))
}

/// Returns a per-node option, which the stack stores in the node's `extra`.
pub fn node_option(node: &Subject, name: &str) -> Option<Value> {
    let extra: Value = serde_json::from_str(&node.extra).ok()?;
    extra.get("options")?.get(name).cloned()
}

/// Returns whether a node is an initial validator, which is the case unless it has the option `validator: false`.
pub fn is_initial_validator(node: &Subject) -> bool {
    node_option(node, "validator") != Some(Value::Bool(false))
}

/// Returns whether a node has the option `rpc: true`. Such a node serves applications, and never votes.
pub fn is_rpc_node(node: &Subject) -> bool {
    node_option(node, "rpc") == Some(Value::Bool(true))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;
    use serde_json::json;

    /// Returns a test chain with the option `peersOutside` enabled. The given ports have external addresses.
    fn outside(ports: &[(&str, u16)]) -> Nodes {
        let mut topology = fixture::topology(2, 0);
        topology.extra = json!({"options": {"peersOutside": true}}).to_string();
        for node in topology.subjects.iter_mut().skip(1) {
            let mut raft = node.endpoints[0].clone();
            raft.port = RAFT_ENDPOINT.to_owned();
            node.endpoints.push(raft);
            for (port, number) in ports {
                let found = node
                    .endpoints
                    .iter_mut()
                    .find(|endpoint| endpoint.port == *port);
                found.unwrap().outside = Some(format!("192.0.2.7:{number}"));
            }
        }
        Nodes::new(topology)
    }

    #[test]
    fn nodes_may_know_each_other_by_their_addresses_outside() {
        let id = fixture::key(0).id();
        let url = |nodes: &Nodes| enode(nodes, nodes.subject("node/node1")?, id);
        let inside = Nodes::new(fixture::topology(2, 0));
        let shown = url(&inside).unwrap().to_string();
        assert!(
            shown.ends_with("@demo-node1:30303?discport=0&raftport=50401"),
            "{shown}"
        );
        let shown = url(&outside(&[(P2P, 31002), (RAFT_ENDPOINT, 31003)])).unwrap();
        let shown = shown.to_string();
        assert!(
            shown.ends_with("@192.0.2.7:31002?discport=0&raftport=31003"),
            "{shown}"
        );
        let plain = plain_enode(&inside, inside.subject("node/node1").unwrap(), id).unwrap();
        let plain = plain.to_string();
        assert!(plain.ends_with("@demo-node1:30303?discport=0"), "{plain}");
        for ports in [&[][..], &[(P2P, 31002)]] {
            let fault = url(&outside(ports)).unwrap_err();
            assert_eq!(fault[0].path, "/options/peersOutside");
        }
    }
}
