//! The command line of `kubectl chain`: arguments, commands, terminal output and the dashboard.
//!
//! The crates in `crates/host` do the work.

pub mod app;
pub mod cli;
pub mod commands;
pub mod logging;
pub mod ui;
