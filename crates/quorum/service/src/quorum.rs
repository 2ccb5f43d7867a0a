//! The declaration of the hook `quorum`.

use chain_plugin_sdk::descriptor::Operation;
use plugin_pods::descriptor::quorum;

/// Returns the descriptor entry of the `quorum` hook, which lists the members.
pub fn hook(name: &str, summary: &str) -> Operation {
    quorum(name, summary, &["node"])
}
