//! The lists of nodes that a client dials and accepts. All nodes share one file, and reread it when it changes.

use std::collections::BTreeMap;

use chain_plugin_sdk::{CallContext, Diagnostics, Subject};
use quorum_formats::enode::Enode;
use quorum_formats::node_list::NodeList;
use quorum_service::facts::ClientFacts;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::nodes::enode;
use quorum_service::{CLIENT, Nodes};

/// The name of the file that lists all nodes.
pub const LIST: &str = "permissioned-nodes.json";

/// The name of the file that lists the initial nodes. A node's position in this list is its Raft ID.
pub const FOUNDERS: &str = "static-nodes.json";

/// Builds a node list from the given nodes (`these`), keeping their order.
pub fn list<'a>(
    nodes: &Nodes,
    at: &CallContext<'_>,
    these: impl Iterator<Item = &'a Subject>,
) -> Result<NodeList, Diagnostics> {
    NodeList::new(enodes(nodes, at, these)?).map_err(fault_at("node-list", ""))
}

/// The enode URLs of these nodes, in their order.
pub fn enodes<'a>(
    nodes: &Nodes,
    at: &CallContext<'_>,
    these: impl Iterator<Item = &'a Subject>,
) -> Result<Vec<Enode>, Diagnostics> {
    let these: Vec<&Subject> = these.collect();
    distinct(at, these.iter().copied())?;
    let enodes = these.into_iter().map(|node| {
        let facts: ClientFacts = at.fact(&node.id, CLIENT)?;
        let id = facts.node_id.parse().map_err(fault_at("node-id", ""))?;
        enode(nodes, node, id)
    });
    enodes.collect()
}

/// Rejects two nodes with the same key, because peers would treat them as one node.
pub fn distinct<'a>(
    at: &CallContext<'_>,
    these: impl Iterator<Item = &'a Subject>,
) -> Result<(), Diagnostics> {
    let mut seen: BTreeMap<String, &str> = BTreeMap::new();
    for node in these {
        let facts: ClientFacts = at.fact(&node.id, CLIENT)?;
        for (what, option, key) in [
            ("node key", "nodeKey", Some(facts.node_id)),
            ("account", "accountKey", facts.account_address),
        ] {
            let Some(first) = key.and_then(|key| seen.insert(key, &node.id)) else {
                continue;
            };
            return Err(refuse_with(
                "same-key",
                "",
                format!("{first} and {} have the same {what}", node.id),
                format!("set a different `{option}` under each node, or omit it to generate a key"),
            ));
        }
    }
    Ok(())
}

/// Returns the future enode URLs of the nodes that are in the middle of a key rotation. Each URL contains the node's new public key.
pub fn successors(nodes: &Nodes, at: &CallContext<'_>) -> Result<Vec<Enode>, Diagnostics> {
    let mut enodes = Vec::new();
    for node in nodes.own() {
        if let Some(id) = quorum_service::rotation::staged_node_id(at.host, &node.id)
            && at.fact::<ClientFacts>(&node.id, CLIENT)?.node_id != id
        {
            enodes.push(enode(
                nodes,
                node,
                id.parse().map_err(fault_at("node-id", ""))?,
            )?);
        }
    }
    Ok(enodes)
}
