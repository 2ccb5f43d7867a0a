//! What the plugins of the CITA-Cloud v4.0.0 services share.
//!
//! Every service is one container of a node's pod. It runs in the node's folder `/data`, starts after the services that it
//! depends on and is restarted with them (`run`), tells the others its port (`facts`), and has a log configuration (`log`).
//! Nothing here depends on one implementation of a service.

pub mod admin;
pub mod app_account;
pub mod authorities;
pub mod chain_info;
pub mod container;
pub mod facts;
mod forks;
pub mod gate;
pub mod grpc_call;
pub mod health;
pub mod kms;
pub mod log;
pub mod network;
pub mod new_account;
mod paths;
pub mod peers;
mod progress;
pub mod query;
pub mod raft;
pub mod raft_numbers;
pub mod recorded_validators;
pub mod release;
pub mod repair;
pub mod rpc;
pub mod run;
#[cfg(test)]
mod simulator;
mod stack_options;
mod test_transaction;
pub mod v6;

pub use authorities::Authorities;
pub use chain_info::ChainInfo;
pub use container::ServiceContainer;
pub use facts::{Grpc, KmsFacts, NetworkFacts};
pub use paths::DATA;
pub use plugin_pods::{CHAIN, Nodes, fixture};
pub use release::Release;
pub use run::Run;
pub use stack_options::StackOptions;

/// The release of the stack that these plugins belong to.
pub const RELEASE: &str = "v4.0.0";

/// Name of the stack.
pub const STACK: &str = "cita-cloud";

/// The role under which the stack plugin itself is found.
pub const STACK_ROLE: &str = "stack";

/// Id of the super admin's account, when the chain has one of its own.
pub const SUPER_ADMIN: &str = "account/super-admin";
