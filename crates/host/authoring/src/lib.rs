//! Tools for plugin authors: `plugin new`, `check`, `test` and `run`.

pub mod check;
pub mod plugin_output;
pub mod role_example;
pub mod sample_chain;
pub mod single_call;
