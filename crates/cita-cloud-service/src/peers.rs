//! The peers of each node of v4.0.0 and v5.0.0: all other nodes.
//!
//! Nodes of one namespace dial the same addresses, so the list is made once for each namespace, and a node's file is only put
//! together from it.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject, error};
use cita_cloud_formats::network_config::{NetworkConfig, P2P_PORT, Peer};

use crate::Nodes;

/// Name of the port between nodes, in endpoints.
pub const PORT: &str = "network";

/// The nodes of a chain, as they dial each other.
#[derive(Debug)]
pub struct Peers {
    /// The nodes.
    pub nodes: Nodes,
    /// All nodes, by the cluster and namespace from which they are dialled.
    lists: BTreeMap<(String, String), OnceCell<Result<Vec<Peer>, Diagnostics>>>,
}

impl Peers {
    /// No list is made before it is needed: `provision` needs none.
    #[must_use]
    pub fn new(nodes: Nodes) -> Self {
        let lists = nodes.own().map(|node| (site(node), OnceCell::new()));
        Self {
            lists: lists.collect(),
            nodes,
        }
    }

    /// The file of a node of this party.
    pub fn config(&self, node: &str) -> Result<NetworkConfig<'_>, Diagnostics> {
        let this = self.nodes.subject(node)?;
        let list = self.lists.get(&site(this));
        let list =
            list.ok_or_else(|| vec![error("subject", "", format!("there is no node {node}"))])?;
        let all = list.get_or_init(|| self.dialled_by(this));
        let all = all.as_ref().map_err(Clone::clone)?;
        let peers = self.nodes.all().zip(all);
        let others = peers.filter(|(other, _)| !std::ptr::eq(*other, this));
        Ok(NetworkConfig {
            port: P2P_PORT,
            peers: others.map(|(_, peer)| peer).collect(),
        })
    }

    fn dialled_by(&self, this: &Subject) -> Result<Vec<Peer>, Diagnostics> {
        let peer = |node| {
            let (host, port) = self.nodes.address(Some(this), node, PORT)?;
            Ok(Peer::new(&host, port))
        };
        self.nodes.all().map(peer).collect()
    }
}

fn site(node: &Subject) -> (String, String) {
    (node.cluster.clone(), node.namespace.clone())
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Endpoint, TestHost};

    use super::*;

    #[test]
    fn each_namespace_has_its_own_addresses_and_no_node_dials_itself() {
        let nodes = [("node", "node/a"), ("node", "node/b"), ("node", "node/c")];
        let mut topology = TestHost::topology(&nodes);
        for (node, namespace) in topology.subjects.iter_mut().zip(["one", "one", "two"]) {
            node.namespace = namespace.to_owned();
            node.endpoints = vec![Endpoint {
                port: PORT.to_owned(),
                service: node.id.replace("node/", ""),
                number: 7,
                outside: None,
            }];
        }
        let peers = Peers::new(Nodes::new(topology));
        for (node, others) in [
            ("node/a", ["b", "c.two"]),
            ("node/c", ["a.one", "b.one"]),
            ("node/b", ["a", "c.two"]),
        ] {
            let others = others.map(|host| Peer::new(host, 7));
            assert_eq!(peers.config(node).unwrap().peers, others.each_ref());
        }
    }
}
