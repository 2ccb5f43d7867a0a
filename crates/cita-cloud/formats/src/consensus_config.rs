//! Renders `consensus-config.toml`, which holds the node's index and the ports of the services that consensus calls.

use crate::service::Service;

/// The content of `consensus-config.toml`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsensusConfig {
    /// gRPC port of the network service.
    pub network_port: u16,
    /// gRPC port of the controller.
    pub controller_port: u16,
    /// The zero-based index of the node. Indexes must have no gaps, because the voters are the Raft IDs from 1 to the number of
    /// validators. A node's Raft ID is its index plus one. Node 0 is hard-coded as the first leader.
    pub node_id: u32,
}

impl ConsensusConfig {
    /// The name of the file.
    pub const FILE_NAME: &str = "consensus-config.toml";

    /// Creates the configuration of a node, with the standard ports.
    #[must_use]
    pub const fn new(node_id: u32) -> Self {
        Self {
            network_port: Service::Network.grpc_port(),
            controller_port: Service::Controller.grpc_port(),
            node_id,
        }
    }

    /// Renders the file, byte for byte as `runner_k8s` writes it.
    #[must_use]
    pub fn render(&self) -> String {
        format!(
            "network_port = {}\ncontroller_port = {}\nnode_id = {}\n",
            self.network_port, self.controller_port, self.node_id
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::golden_files;

    #[test]
    fn vector_golden_files() {
        for golden in golden_files(ConsensusConfig::FILE_NAME) {
            let node_id = u32::try_from(golden.node).unwrap();
            assert_eq!(ConsensusConfig::new(node_id).render(), golden.text);
        }
    }
}
