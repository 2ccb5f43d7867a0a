//! Code shared by the CITA-Cloud service plugins.
//!
//! In v4.0.0, each service is one container in a node's pod and runs in the node's folder, `/data`. A service starts after its dependencies
//! and restarts with them (module `run`). It publishes its port (module `facts`), and has a log configuration (module `log`). Nothing in
//! this crate depends on a particular implementation of a service.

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

/// The role of the stack plugin itself.
pub const STACK_ROLE: &str = "stack";

/// The subject ID of the super admin's account, if the chain manages that account.
pub const SUPER_ADMIN: &str = "account/super-admin";
