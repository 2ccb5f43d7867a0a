//! Creates and operates chains, without a command line.
//!
//! An [`Engine`] holds the connection settings and the plugins. It prints nothing: functions report [`Event`]s to a
//! [`Progress`], and return their results.

pub mod backup;
pub mod change;
pub mod connect;
pub mod delete;
mod engine;
mod error;
pub mod grants;
mod head;
pub mod images;
mod interrupt;
pub mod local;
pub mod network_graph;
pub mod node_arguments;
pub mod operate;
mod platform;
pub mod plugin_builds;
mod progress;
pub mod repair;
pub mod restore;
pub mod revision;
pub mod run_inputs;
pub mod schedule;
pub mod stop;
pub mod stored;
pub mod take_over;
pub mod target;

pub use chain_cluster::status;
pub use engine::Engine;
pub use error::{Error, ErrorContext, Result, with_causes};
pub use interrupt::Interrupt;
pub use progress::{Event, Progress};
