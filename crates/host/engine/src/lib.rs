//! Creates and operates chains, without a command line.
//!
//! An [`Engine`] holds the connection settings and the plugins. It prints nothing: functions report [`Event`]s to a
//! [`Progress`], and return their results. A method that changes a chain runs in a [`transaction`]. The crate `chain-commands` has the
//! commands that build on the engine, such as `backup`.

pub mod acceptance;
mod catch_up;
pub mod change;
pub mod consent;
mod engine;

pub mod cleanup;
pub mod encryption;
pub mod event;
pub mod export;
pub mod grants;
pub mod guard;
mod interrupt;
pub mod journal;
pub mod jsonpath;
pub mod network_view;
pub mod operate;
pub mod operation;
pub mod origin;
pub mod placement;
pub mod platform;
pub mod plugin_builds;
mod progress;
pub mod revision;
pub mod run_inputs;
pub mod status;
pub mod stop_list;
pub mod stored;
pub mod transaction;
pub mod wait;
pub mod workloads;

pub use chain_model::finding;
pub use consent::Consent;
pub use engine::Engine;

pub use crate::cleanup::conflicts::UnfinishedError;
pub use interrupt::{Interrupt, Interrupted};
pub use progress::{Event, Progress};
