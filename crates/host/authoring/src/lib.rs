//! Tools for plugin authors: `plugin new`, `build`, `check`, `test` and `run`.

pub mod build;
pub mod check;
mod error;
pub mod golden;
pub mod plugin_output;
pub mod requirements;
pub mod role_example;
mod role_output;
pub mod sample_chain;
pub mod scaffold;
pub mod single_call;

pub use error::{Error, Result};
