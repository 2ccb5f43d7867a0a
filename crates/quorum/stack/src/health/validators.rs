//! Finds validators that have no node. Each one counts toward the quorum, but never signs a block.

use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::{Diagnostics, error, warning};
use quorum_service::network::NetworkView;
use quorum_service::probe::{ChainProbe, NodeState};

/// Returns a diagnostic for each validator that is down and belongs to no known node. Returns nothing if the chain joins an external
/// network, because kubectl-chain itself reports that network's validators.
pub fn without_node(probe: &ChainProbe, view: &NetworkView, top: &NodeState) -> Diagnostics {
    if probe.joins_network || top.height == 0 {
        return Diagnostics::new();
    }
    let orphans = view.absent().filter(|member| {
        probe.nodes.subject(&member.id).is_err() && view.mismatch(&member.id).is_none()
    });
    let notes = orphans.map(|member| {
        let address = member.id.to_ascii_lowercase();
        let remove = probe.nodes.command(&format!("run remove-validator validator={address}"));
        if probe.is_shared() {
            let message = format!("validator {address} is absent, and is in no bundle that you have joined");
            let hint = format!("ask the other parties for new bundles; if no party has this validator, run: {remove}");
            return warning("no-node", "", message).hint(hint);
        }
        let code = if view.has_only_known_peers() { PERMANENT } else { "no-node" };
        error(code, "", format!("validator {address} has no node")).hint(remove)
    });
    notes.collect()
}
