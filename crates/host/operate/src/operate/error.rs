//! Why an operation fails.

use super::MOST_TURNS;
use chain_model::state::StoreError;
use chain_process::suggestion::complete;
use chain_runtime::PluginError;
use chain_runtime::contract::Diagnostic;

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
        "operation {operation} of {plugin} neither finished nor requested another step; this is a bug in the plugin"
    )]
    Idle {
        /// The operation.
        operation: String,
        /// The plugin.
        plugin: String,
    },
    /// It took longer than the user wants to wait.
    #[error(
        "operation {operation} of {plugin} for {subject} timed out after {} s\n\
         hint: run the same command again to resume; without --timeout, the plugin's own time limit applies\n\
         hint: to check the nodes, run: {}",
        after.as_secs(),
        complete("kubectl chain status --probe")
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
    #[error("operation {operation} of {plugin} did not finish within {MOST_TURNS} turns")]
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
        "the plugin gave no reason".to_owned()
    } else {
        all.join("\n")
    }
}
