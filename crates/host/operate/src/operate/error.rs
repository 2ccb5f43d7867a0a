//! Errors from plugin operations.

use super::MOST_TURNS;
use chain_model::state::StoreError;
use chain_process::suggestion::complete;
use chain_process::text::{HINT, LINE, compose};
use chain_runtime::PluginError;
use chain_runtime::contract::Diagnostic;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum OperateError {
    /// The plugin could not be loaded or called.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// A secret that the operation may use cannot be read.
    #[error(transparent)]
    Secrets(#[from] StoreError),
    /// The plugin reported a failure.
    #[error("operation {operation} of {plugin} failed: {}", lines(diagnostics))]
    Failed {
        /// The operation's name.
        operation: String,
        /// The plugin's name.
        plugin: String,
        /// The plugin's diagnostics.
        diagnostics: Vec<Diagnostic>,
    },
    /// The plugin returned no step while no step was running, so the operation would wait forever.
    #[error(
        "operation {operation} of {plugin} neither finished nor requested another step; this is a bug in the plugin"
    )]
    Idle {
        /// The operation's name.
        operation: String,
        /// The plugin's name.
        plugin: String,
    },
    /// The operation exceeded the user's timeout.
    #[error(
        "operation {operation} of {plugin} for {subject} timed out after {} s\
         {HINT}run the same command again to resume; without --timeout, the plugin's own time limit applies\
         {HINT}to check the nodes, run: {}",
        after.as_secs(),
        complete("kubectl chain status --probe")
    )]
    Timeout {
        /// The operation's name.
        operation: String,
        /// The plugin's name.
        plugin: String,
        /// The operation's subject.
        subject: String,
        /// The timeout that elapsed.
        after: std::time::Duration,
    },
    /// The operation did not finish within the maximum number of plugin calls.
    #[error("operation {operation} of {plugin} did not finish within {MOST_TURNS} turns")]
    Endless {
        /// The operation's name.
        operation: String,
        /// The plugin's name.
        plugin: String,
    },
}

fn lines(diagnostics: &[Diagnostic]) -> String {
    if diagnostics.is_empty() {
        return "the plugin gave no reason".to_owned();
    }
    LINE.join(diagnostics.iter().map(|diagnostic| {
        compose!(
            "{}{}",
            diagnostic.message,
            HINT.before_each("", &diagnostic.hint)
        )
    }))
}
