//! The pipeline that turns a chain's spec into Kubernetes objects. It has these stages:
//!
//! 1. [`resolve()`] finds the plugin of each role, and checks the options.
//! 2. [`expand`] calls the stack plugin to turn the spec into subjects: the chain, its nodes, and so on.
//! 3. [`run()`] calls `provision` and `configure` on all plugins in dependency order, and then `render`.
//! 4. [`shape`] and [`crate::manifest::assemble()`] check what was rendered against the granted permissions and merge it into
//!    objects.
//!
//! `prepare` does all of this in memory. A [`chain_transaction::Transaction`] then stores the records of the chain.

pub mod advisories;
pub mod arguments;
mod budget;
pub mod chain_schema;
pub mod chain_update;
pub mod cluster_addresses;
pub mod connect;
mod container_settings;
pub mod convert;
pub mod disruption;
pub mod exclusive;
pub mod expand;
pub mod file_kind;
pub mod graph;
pub mod growing_volumes;
pub mod isolation;

pub mod connect_secrets;
pub mod local_inputs;
pub mod main_container;
pub mod manifest;
pub mod migrate;
pub mod missing_permission;
pub mod node_claims;
pub mod node_history;
pub mod offline;
pub mod options;
pub mod parties;
pub mod platform;
pub mod profile;
pub mod quorum;
pub mod release_images;
pub mod resolve;
pub mod run;
pub mod schedules;
pub mod settings;
pub mod shape;
pub mod stopped;
mod stored_builds;
pub mod undeclared;
mod unused;
mod user_text;

pub use resolve::outside::resolve_pinned;
pub use resolve::{Inputs, ResolveError, Resolved, ResolvedService, resolve};
pub use run::{Known, Outcome, PipelineError, RunInputs, run};
