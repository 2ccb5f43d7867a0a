//! Creates and operates chains, without a command line.
//!
//! An [`Engine`] holds the connection settings and the plugins. It prints nothing: functions report [`Event`]s to a
//! [`Progress`], and return their results.

pub mod backup;
mod engine;
mod error;
mod progress;

pub use engine::Engine;
pub use error::{Error, ErrorContext, Result};
pub use progress::{Event, Progress};
