//! The command line of `kubectl chain`: arguments, commands, terminal output and the dashboard.
//!
//! The crates in `crates/host` do the work. To use them from your own program, start with [`chain_engine`].

pub mod app;
pub mod cli;
pub mod commands;
pub mod logging;
pub mod ui;

// These modules have moved to their own crates. Re-export them, so that their former import paths keep working.
pub use chain_cluster as cluster;
pub use chain_engine::backup;
pub use chain_model::{redact, spec, state};
pub use chain_process::{crash, parallel, proxy, suggestion};
pub use chain_render::manifest;

/// The former paths of [`chain_render`] and [`chain_authoring`].
pub mod pipeline {
    pub use chain_authoring::{check, plugin_output, role_example, sample_chain, single_call};
    pub use chain_render::*;
}

/// The former paths of [`chain_runtime`], [`chain_registry`] and [`chain_signature`].
pub mod plugin {
    pub use chain_process::own_folder;
    pub use chain_runtime::*;
    pub use {chain_registry as registry, chain_signature as signature};
}
