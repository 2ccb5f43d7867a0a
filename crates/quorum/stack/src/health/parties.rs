//! Health checks that compare this party's ledger with the ledgers of other parties.

use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::{Diagnostic, error};
use quorum_service::network::{NetworkView, parties};
use quorum_service::probe::{ChainProbe, NodeState};

/// An error if a node of another party has announced a block that conflicts with the ledger of `top`.
pub fn fork(probe: &ChainProbe, view: &NetworkView, top: &NodeState) -> Option<Diagnostic> {
    let nodes = &probe.nodes;
    let other = view.others().find(|member| member.has_forked)?;
    let message = format!(
        "the ledger has forked: block {} of {} differs from that block on {}",
        other.height?,
        nodes.describe(&other.id),
        nodes.name(&top.id)
    );
    Some(error(PERMANENT, "", message).hint(fork_remedy(probe, &other.id)))
}

/// The parties must choose a branch, so the remedy is not a command that is safe to paste.
pub fn fork_remedy(probe: &ChainProbe, other: &str) -> String {
    format!(
        "keep your branch with `{}`, and agree with {} on one branch; the side that gives up its branch runs `repair` for each of its nodes",
        probe.nodes.chain_command("backup"),
        parties([other]).unwrap_or_else(|| "the other operators".to_owned())
    )
}
