//! The roles of the stack.

/// The plugins that store data or private keys in a format that no other built-in plugin can read.
pub const DATA_FORMATS: &[&str] = &[
    "consensus_bft",
    "consensus_overlord",
    "consensus_raft",
    "controller_hsm",
    "controller_poc",
    "crypto_eth",
    "crypto_sm",
    "executor_chaincode",
    "executor_chaincode_ext",
    "executor_evm",
    "kms_eth",
    "kms_sm",
    "network_zenoh",
    "storage_opendal",
    "storage_rocksdb",
    "storage_sqlite",
    "storage_tikv",
];

/// The roles in container order, each with its default plugin. The KMS is last, as in `runner_k8s`.
pub const ROLES: [(&str, &str); 6] = [
    ("network", "network_p2p"),
    ("consensus", "consensus_raft"),
    ("executor", "executor_evm"),
    ("storage", "storage_sqlite"),
    ("controller", "controller_poc"),
    ("kms", "kms_sm"),
];

/// The roles and default plugins for release 6.7. The `crypto` role has no container.
pub const CURRENT_ROLES: [(&str, &str); 6] = [
    ("network", "network_zenoh"),
    ("consensus", "consensus_raft"),
    ("executor", "executor_evm"),
    ("storage", "storage_opendal"),
    ("controller", "controller_hsm"),
    ("crypto", "crypto_sm"),
];
