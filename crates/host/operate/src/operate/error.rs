//! Errors from plugin operations.

use super::MOST_TURNS;
use chain_diagnostic::{Diagnose, Diagnostic, suggest};
use chain_model::state::StoreError;
use chain_runtime::Note;
use chain_runtime::PluginError;

/// Why an operation failed.
#[derive(Debug, thiserror::Error, Diagnose)]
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
        diagnostics: Vec<Note>,
        /// Whether the operation waited for something before it failed. Otherwise, the failure is probably a refusal.
        has_waited: bool,
        /// Why the host refused the last change that the operation requested.
        source: Option<Box<dyn std::error::Error + Send + Sync>>,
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
    #[error("operation {operation} of {plugin} for {subject} timed out after {} s", after.as_secs())]
    #[hint(
        "run the same command again to resume; without --timeout, the plugin's own time limit applies"
    )]
    #[hint(
        "to check the nodes, run: {}",
        suggest!("status").with_current_chain().with(["--probe"])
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

fn lines(diagnostics: &[Note]) -> Diagnostic {
    if diagnostics.is_empty() {
        return "the plugin gave no reason".into();
    }
    chain_diagnostic::lines(diagnostics.iter().map(Note::diagnose))
}
