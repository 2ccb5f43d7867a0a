//! Health checks for a chain that joins a running network, and depends on that network's validators for its blocks.

use chain_plugin_sdk::{Diagnostic, error};
use quorum_service::network::NetworkView;
use quorum_service::probe::{CLOCK_SKEW_MS, ChainProbe, NodeState, Progress};

/// Returns whether the chain depends on outside validators. That is true if it joins an existing network and its own validators are too few
/// for a quorum.
pub fn needs_network(probe: &ChainProbe, top: &NodeState) -> bool {
    let validators = top.validators.iter();
    let own = validators
        .filter(|address| probe.node_of(address).is_some())
        .count();
    probe.joins_network && (own == 0 || !probe.consensus.has_quorum(top.validators.len(), own))
}

/// An error if no node has a peer outside the chain.
pub fn disconnected(
    probe: &ChainProbe,
    view: &NetworkView,
    states: &[NodeState],
) -> Option<Diagnostic> {
    // Report nothing unless all connections are known. An outside peer may be connected to a node that did not respond, or to another
    // party's node.
    if states.len() < probe.nodes.all().count() || !view.has_only_known_peers() {
        return None;
    }
    let message = "no node is connected to the network; the bootnodes must be reachable, admit these nodes, and have the \
                   same genesis file and network ID";
    let hint = probe.nodes.command("logs --all --tail 20");
    Some(error("no-peers", "", message).hint(hint))
}

/// The note for nodes that are still downloading old blocks, or that receive no blocks.
pub fn progress_note(
    now_ms: u64,
    probe: &ChainProbe,
    states: &[NodeState],
    progress: Progress,
) -> Option<Diagnostic> {
    let top = states.first()?;
    let height = top.height;
    if let Progress::Stalled(ms) = progress {
        let message = format!(
            "no block arrived from the network in {} s, after block {height}; the network has halted, or its genesis file \
             has rules that yours lacks",
            ms / 1000
        );
        let hint = probe.nodes.command("logs --all --tail 20");
        return Some(error("stalled", "", message).hint(hint));
    }
    let gap = probe.timing.max_gap_ms(false, 1)?;
    let age = now_ms.saturating_sub(top.time_ms);
    (age > gap.saturating_add(CLOCK_SKEW_MS)).then(|| {
        let message = format!("the nodes are catching up with the network (block {height})");
        super::catching_up(probe, message, progress == Progress::Advancing)
    })
}
