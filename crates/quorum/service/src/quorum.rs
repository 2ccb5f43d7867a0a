//! The declaration of the hook `quorum`.

use chain_plugin_sdk::descriptor::Operation;
use plugin_pods::descriptor::quorum;

/// The hook `quorum` for the descriptor: the operation that lists the members.
pub fn hook(name: &str, summary: &str) -> Operation {
    quorum(name, summary, &["node"])
}
