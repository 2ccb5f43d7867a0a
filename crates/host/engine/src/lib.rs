//! Creates and operates chains, without a command line.
//!
//! An [`Engine`] holds the connection settings and the plugins. It prints nothing: functions report [`Event`]s to a
//! [`Progress`], and return their results.

pub mod backup;
pub mod change;
pub mod local;
pub mod plugin_builds;
pub mod repair;
pub mod restore;
pub mod revision;
pub mod stop;
pub mod take_over;
pub mod target;
pub mod delete;
pub mod grants;
pub mod network_graph;
pub mod operate;
pub mod run_inputs;
pub mod stored;
pub mod node_arguments;
mod engine;
mod error;
mod head;
mod interrupt;
mod progress;

pub use chain_cluster::status;
pub use engine::Engine;
pub use error::{Error, ErrorContext, Result, with_causes};
pub use interrupt::Interrupt;
pub use progress::{Event, Progress};
