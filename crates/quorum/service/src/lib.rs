//! Shared code for the plugins of the `quorum` and `evm` stacks, which have the same roles and facts.
//!
//! Plugins exchange facts (`facts`), never flags. For example, the consensus provides the block period and the validators, and the
//! privacy manager provides its socket. The client plugin turns these into flags for its own version. Nothing here depends on a
//! specific implementation of a role.
//!
//! - `nodes` lists the nodes of the chain, and `rpc` calls a client's JSON-RPC methods.
//! - `vote`, `validators` and `accept` are operations that all clients share. They call the methods listed in the client's facts.
//! - `metrics` describes the clients' metrics and alerts.
//! - `transitions` are rule changes at a later block, and `transition_check` verifies that this block is in the future.
//! - `probe` reads the state of running nodes for health checks and repairs.

pub mod accept;
pub mod admission;
pub mod alloc;
pub mod api_keys;
pub mod auxiliary_pod;
pub mod bft;
pub mod block_timing;
pub mod bootnodes;
pub mod checkpoint;
pub mod container;
pub mod contract;
pub mod drop_transaction;
pub mod external_key;
pub mod facts;
pub mod fork;
pub mod funded_account;
pub mod gas_limit;
pub mod genesis_file;
pub mod genesis_header;
pub mod genesis_settings;
pub mod identity;
pub mod member;
pub mod members_call;
pub mod metrics;
pub mod network;
pub mod nodes;
pub mod privacy;
pub mod private_data;
pub mod probe;
pub mod proposer_order;
pub mod quorum;
pub mod raft_cluster;
pub mod restart_validators;
pub mod resync;
pub mod rotation;
pub mod rpc;
pub mod rpc_policy;
pub mod rpc_proxy;
pub mod static_peers;
pub mod timeout;
pub mod topology_extra;
pub mod transition_check;
pub mod transitions;
pub mod validators;
pub mod vote;
pub mod voting;

#[cfg(any(test, feature = "test"))]
pub mod fixture;

pub use nodes::Nodes;
pub use plugin_pods::{CHAIN, descriptor, fault, operation, take_over};
pub use topology_extra::Extra;

/// The name of the stack.
pub const STACK: &str = "quorum";

/// The stack release that these plugins belong to. It is named after the last GoQuorum release.
pub const RELEASE: &str = "v24.4.1";

/// The stack that has the same roles but defaults to Besu. It also accepts the plugins of [`STACK`].
pub const EVM: &str = "evm";

/// The release of the [`EVM`] stack. It versions the roles and their facts, independently of client releases.
pub const EVM_RELEASE: &str = "v1";

/// The role of the stack plugin itself.
pub const STACK_ROLE: &str = "stack";

/// The role of the blockchain client, which holds the keys and produces blocks.
pub const CLIENT: &str = "client";

/// The role of the consensus, which decides which node produces the next block.
pub const CONSENSUS: &str = "consensus";

/// The role of a privacy manager, which sends private payloads directly between nodes.
pub const PRIVACY: &str = "privacy";

/// The role of a block explorer.
pub const EXPLORER: &str = "explorer";

/// The role that collects metrics.
pub const MONITOR: &str = "monitor";

/// A node's volume for the chain data and the privacy manager's database. The stack declares it.
pub const DATA_VOLUME: &str = "data";

/// The volume for the privacy manager's socket. It is in memory, so that an earlier pod leaves no stale socket. The stack declares it.
pub const SOCKET_VOLUME: &str = "socket";

/// The name of the client's peer-to-peer port.
pub const P2P: &str = "p2p";

/// The name of the port of Raft's transport.
pub const RAFT_ENDPOINT: &str = "raft";

/// The TCP port for Raft traffic. Every GoQuorum enode URL includes this port, even without Raft. With a Raft port in the URL, GoQuorum
/// accepts a host name that does not resolve yet.
pub const RAFT_PORT: u16 = 50401;

/// The port on which clients serve metrics.
pub const METRICS_PORT: u16 = 6060;
