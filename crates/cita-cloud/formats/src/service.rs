//! The six microservices of a node, with their fixed names and gRPC ports.

/// A microservice. Every node runs exactly one of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Service {
    /// Exchanges peer-to-peer messages.
    Network,
    /// Orders blocks.
    Consensus,
    /// Executes transactions.
    Executor,
    /// Stores the chain's data.
    Storage,
    /// Manages the chain and serves its RPC API.
    Controller,
    /// Provides hashing, keys and signatures.
    Kms,
}

impl Service {
    /// All six services, in the order in which `runner_k8s` lists their containers.
    pub const ALL: [Self; 6] = [
        Self::Network,
        Self::Consensus,
        Self::Executor,
        Self::Storage,
        Self::Controller,
        Self::Kms,
    ];

    /// Returns the service's name, which also names its binary, container and files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Network => "network",
            Self::Consensus => "consensus",
            Self::Executor => "executor",
            Self::Storage => "storage",
            Self::Controller => "controller",
            Self::Kms => "kms",
        }
    }

    /// Returns the TCP port on which the node's other services expect this service's gRPC API.
    #[must_use]
    pub const fn grpc_port(self) -> u16 {
        match self {
            Self::Network => 50000,
            Self::Consensus => 50001,
            Self::Executor => 50002,
            Self::Storage => 50003,
            Self::Controller => 50004,
            Self::Kms => 50005,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_follow_the_order() {
        for (service, port) in Service::ALL.into_iter().zip(50000..) {
            assert_eq!(service.grpc_port(), port, "{}", service.name());
        }
    }
}
