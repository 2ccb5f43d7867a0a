//! Health checks of the connections to other parties, and of their ledgers.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::quorum::Liveness;
use chain_plugin_sdk::{Diagnostic, Diagnostics, error, warning};
use quorum_service::P2P;
use quorum_service::fork::{Rejection, rejection};
use quorum_service::network::{NetworkView, parties};
use quorum_service::probe::{ChainProbe, NodeState};

/// Returns an error if another party's ledger conflicts with the ledger of this party's most advanced node (`top`).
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

/// Returns the hint for a fork between parties. The hint contains no repair command, because the parties must first agree on which branch
/// to keep.
pub fn fork_remedy(probe: &ChainProbe, other: &str) -> String {
    format!(
        "keep your branch with `{}`, and agree with {} on one branch; the side that gives up its branch runs `repair` for each of its nodes",
        probe.nodes.chain_command("backup"),
        parties([other]).unwrap_or_else(|| "the other operators".to_owned())
    )
}

/// Checks that this party's validators are directly connected to the running validators of other parties. Returns one warning per validator
/// of another party that is missing a connection.
pub fn missing_connections(probe: &ChainProbe, view: &NetworkView) -> Diagnostics {
    let nodes = &probe.nodes;
    // Skip the check if the chain joins a network through bootnodes, because such a network need not be a full mesh.
    if probe.joins_network || nodes.all().all(|node| !node.foreign) {
        return Diagnostics::new();
    }
    let running = view.others();
    let running = running.filter(|member| member.votes && member.state == Liveness::Alive);
    let warnings = running.filter_map(|voter| {
        let own: Vec<&str> = view.voters_without(&voter.id).collect();
        own.first()?;
        let node = nodes.subject(&voter.id).ok();
        let address = node.and_then(|node| nodes.address_outside(node, P2P));
        let place = address.map_or_else(
            || ", which is in no bundle that you have joined".to_owned(),
            |(host, port)| format!(" at {host}:{port}"),
        );
        let message = format!(
            "no connection from {} to the voter {}{place}; the chain can halt if a node between them stops",
            nodes.names(&own),
            nodes.describe(&voter.id)
        );
        let hint = format!(
            "new peers connect within a minute; otherwise exchange current bundles with {}, and check the firewalls",
            parties([voter.id.as_str()]).unwrap_or_else(|| "every party".to_owned())
        );
        Some(warning("no-connection", "", message).hint(hint))
    });
    warnings.collect()
}
