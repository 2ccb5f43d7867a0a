//! Warnings for a party that joined another party's v4.0.0 chain.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Subject, warning};
use cita_cloud_service::{Nodes, raft_numbers};

/// Warns if this party's nodes have the same Raft numbers as the founding party's nodes. This happens because an earlier plugin version
/// numbered the nodes of every party from 0. Node 0 of each party then produces blocks alone. Running nodes cannot be renumbered, because
/// Raft stores their numbers on disk.
pub fn clash_warning(nodes: &Nodes) -> Result<Option<Diagnostic>, Diagnostics> {
    let born_ms = nodes.chain()?.born_ms;
    if nodes.all().all(|node| !node.foreign) || nodes.own().any(|node| node.born_ms == born_ms) {
        return Ok(None);
    }
    let counted = |node: &&Subject| !raft_numbers::is_joined(node);
    let names: Vec<&str> = nodes
        .own()
        .filter(counted)
        .map(|node| node.name.as_str())
        .collect();
    if names.is_empty() {
        return Ok(None);
    }
    let message = format!(
        "{} joined with Raft IDs that another party's nodes already use, which can fork the chain",
        names.join(", ")
    );
    let hint = "add the same number of new nodes, which get unique IDs; when they have caught up, remove the listed nodes from chain.yaml";
    Ok(Some(warning("raft-number", "", message).hint(hint)))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;

    use super::*;

    #[test]
    fn nodes_that_share_a_number_with_the_founders_are_named() {
        let told = |late: u64, ordinal: u32, others: bool| {
            let mut topology =
                TestHost::topology(&[("chain", "chain"), ("node", "node/a"), ("node", "node/x/b")]);
            topology.subjects[1].born_ms += late;
            topology.subjects[1].ordinal = ordinal;
            topology.subjects[2].foreign = others;
            clash_warning(&Nodes::new(topology)).unwrap()
        };
        let warned = told(1, 0, true).unwrap();
        assert!(warned.message.starts_with("a joined"), "{}", warned.message);
        assert!(told(0, 0, true).is_none(), "it founded the chain");
        assert!(told(1, 0, false).is_none(), "there is nobody else");
        assert!(told(1, raft_numbers::first_of_party(1), true).is_none());
    }
}
