//! Health checks that compare this party's ledger with the ledgers of other parties.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::{Diagnostic, error};
use quorum_service::fork::{Rejection, rejection};
use quorum_service::network::{NetworkView, parties};
use quorum_service::probe::{ChainProbe, NodeState};

/// An error if the ledger of another party conflicts with the ledger of `top`.
pub async fn fork(
    runner: &StepRunner,
    probe: &ChainProbe,
    view: &NetworkView,
    top: &NodeState,
) -> Option<Diagnostic> {
    let (nodes, name) = (&probe.nodes, probe.nodes.name(&top.id));
    let (other, height) = match view.others().find(|member| member.has_forked) {
        Some(other) => (other.id.as_str(), other.height?),
        None => match rejection(runner, probe, view, top).await? {
            (other, Rejection::ByOwnNode) => (other, top.height),
            (other, Rejection::ByPeer) => {
                let message = format!(
                    "{} keeps rejecting the blocks of {name}: the ledger has forked, or the parties have different rules",
                    nodes.describe(other)
                );
                return Some(error("fork", "", message).hint(fork_remedy(probe, other)));
            }
        },
    };
    let message = format!(
        "the ledger has forked: block {height} of {} differs from that block on {name}",
        nodes.describe(other)
    );
    Some(error(PERMANENT, "", message).hint(fork_remedy(probe, other)))
}

/// The parties must choose a branch, so the remedy is not a command that is safe to paste.
pub fn fork_remedy(probe: &ChainProbe, other: &str) -> String {
    format!(
        "keep your branch with `{}`, and agree with {} on one branch; the side that gives up its branch runs `repair` for each of its nodes",
        probe.nodes.chain_command("backup"),
        parties([other]).unwrap_or_else(|| "the other operators".to_owned())
    )
}
