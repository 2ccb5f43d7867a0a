//! Why an operation fails.

use super::MOST_TURNS;
use crate::plugin::PluginError;
use crate::plugin::contract::Diagnostic;
use crate::state::StoreError;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum OperateError {
    /// The plugin.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// A secret that it may use cannot be read.
    #[error(transparent)]
    Secrets(#[from] StoreError),
    /// The plugin gave up.
    #[error("operation {operation} of {plugin} failed: {}", lines(diagnostics))]
    Failed {
        /// The operation.
        operation: String,
        /// The plugin.
        plugin: String,
        /// Its words.
        diagnostics: Vec<Diagnostic>,
    },
    /// It returned no step, and none is under way, so it would wait for ever.
    #[error(
        "operation {operation} of {plugin} neither ended nor asked for another step; this is a fault in the plugin"
    )]
    Idle {
        /// The operation.
        operation: String,
        /// The plugin.
        plugin: String,
    },
    /// It took longer than the user wants to wait.
    #[error(
        "operation {operation} of {plugin} about {subject} did not end within {} s\nhint: kubectl chain status --probe tells what the nodes lack; the same command goes on from here, without --timeout for as long as the plugin waits",
        after.as_secs()
    )]
    Timeout {
        /// The operation.
        operation: String,
        /// The plugin.
        plugin: String,
        /// What it is about.
        subject: String,
        /// How long was waited.
        after: std::time::Duration,
    },
    /// It never ends.
    #[error("operation {operation} of {plugin} did not end within {MOST_TURNS} turns")]
    Endless {
        /// The operation.
        operation: String,
        /// The plugin.
        plugin: String,
    },
}

fn lines(diagnostics: &[Diagnostic]) -> String {
    let mut all = Vec::new();
    for diagnostic in diagnostics {
        all.push(diagnostic.message.clone());
        if let Some(hint) = &diagnostic.hint {
            all.push(format!("hint: {hint}"));
        }
    }
    if all.is_empty() {
        "it did not say why".to_owned()
    } else {
        all.join("\n")
    }
}
