//! Creates and operates chains, without a command line.
//!
//! An [`Engine`] holds the connection settings and the plugins. It prints nothing: functions report [`Event`]s to a
//! [`Progress`], and return their results. Most commands are methods of the engine, such as `engine.stop(&chain, request, progress)`;
//! logs, exec and port forwarding are in `chain_cluster`. A method that changes a chain runs in a [`transaction`].

pub mod acceptance;
pub mod backup;
mod catch_up;
pub mod change;
pub mod connect;
pub mod consent;
pub mod delete;
pub mod doctor;
mod engine;

pub mod export;
pub mod grants;
pub mod guard;
pub mod images;
mod interrupt;
mod journal;
pub mod jsonpath;
pub mod local;
pub mod network_graph;
pub mod network_view;
pub mod node_arguments;
pub mod operate;
mod placement;
mod platform;
pub mod plugin_builds;
mod progress;
pub mod repair;
pub mod restore;
pub mod revision;
pub mod rotate;
pub mod run_inputs;
pub mod schedule;
pub mod status;
pub mod stop;
pub mod stored;
pub mod take_over;
pub mod target;
pub mod transaction;
pub mod wait;

pub use chain_model::finding;
pub use consent::Consent;
pub use engine::Engine;

pub use interrupt::{Interrupt, Interrupted};
pub use journal::conflicts::UnfinishedError;
pub use progress::{Event, Progress};
