//! Names of nodes and of their objects.

use cita_cloud_service::raft_numbers::FIRST_JOINED;
use plugin_pods::names::node;
pub use plugin_pods::names::{node_name_error, workload_of};

/// Returns the name of the RPC Service.
pub fn rpc(chain: &str) -> String {
    format!("{chain}-node-port")
}

/// Returns the name of a node's executor Service.
pub fn executor(workload: &str) -> String {
    format!("{workload}-executor")
}

/// Returns the name of the Service through which nodes in other clusters reach a node.
pub fn peers(workload: &str) -> String {
    format!("{workload}-peers")
}

/// Returns the name of the Service that exposes a node's fixed range of external ports.
pub fn all_ports(workload: &str) -> String {
    format!("{workload}-all")
}

/// Returns the name of a node's monitoring Service.
pub fn monitor(workload: &str) -> String {
    format!("{workload}-monitor")
}

/// Returns the name of a node's `StatefulSet` and Service: `<chain>-<number>` as in `runner_k8s`, or `<chain>-<name>` for a custom
/// name.
pub fn workload(chain: &str, name: &str, ordinal: u32) -> String {
    let number = if ordinal < FIRST_JOINED {
        ordinal
    } else {
        // Parse the number from the node's name, such as 2 from `node2`. Do not use the ordinal, because it is very large if the node's
        // party joined an existing chain.
        let digits = name.strip_prefix("node").unwrap_or_default();
        digits.parse().unwrap_or(ordinal)
    };
    if name == node(number) {
        format!("{chain}-{number}")
    } else {
        format!("{chain}-{name}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_originals_names_are_kept_for_nodes_without_a_name() {
        assert_eq!(workload("test-chain", "node2", 2), "test-chain-2");
        assert_eq!(workload("test-chain", "node2", 3), "test-chain-node2");
        assert_eq!(workload("test-chain", "berlin", 2), "test-chain-berlin");
        for (name, expected) in [("node2", "c-2"), ("node02", "c-node02"), ("node", "c-node")] {
            assert_eq!(workload("c", name, FIRST_JOINED + 7), expected);
        }
    }
}
