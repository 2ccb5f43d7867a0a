//! Finds the reasons why the network as a whole cannot commit transactions.

use std::collections::BTreeSet;

use chain_cluster::status::ChainStatus;
use chain_model::finding::{Code, Finding, Remedy};
use chain_verdict::Change;

use crate::network_graph::id_of;
use crate::network_view::NetworkView;
use crate::operate::network_hooks::{Health, NetworkHooks};
use crate::stored::ChainContext;

/// Calls the `health` hooks, unless the chain is stopped or is being restored.
pub(super) async fn check(
    stored: &ChainContext,
    network: &NetworkHooks<'_>,
    status: &ChainStatus,
    reads_keys: bool,
) -> crate::Result<Health> {
    let running = stored.running()?;
    // Skip the health check if the chain is stopped or a restore is unfinished. The status already reports an unfinished restore, and the
    // only fix is to finish it.
    if !stored.head.journal().unconfirmed.is_empty() || is_stopped(stored) {
        return Ok(Health::default());
    }
    let with_pod = status.nodes.iter().filter(|node| node.is_reachable());
    let mut with_pod: BTreeSet<String> = with_pod.map(id_of).collect();
    with_pod.extend(stored.unreached_nodes());
    Ok(network
        .check_health(&(&with_pod & &running), reads_keys)
        .await)
}

/// Returns whether the chain has nodes, and all of them are stopped.
pub(crate) fn is_stopped(stored: &ChainContext) -> bool {
    stored.running().is_ok_and(|running| running.is_empty()) && stored.nodes().next().is_some()
}

/// Returns the error for a chain that [is stopped](is_stopped).
pub(super) fn stopped_chain(stored: &ChainContext) -> Option<Finding> {
    if !is_stopped(stored) || !stored.head.journal().unconfirmed.is_empty() {
        return None;
    }
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    let replaced = stored.head.replaced_hint(home);
    let remedy = if replaced.is_some() {
        Remedy::Manual
    } else {
        Remedy::Start { nodes: Vec::new() }
    };
    let message = "the chain is stopped, so it commits no transactions".to_owned();
    let fault = Code::ChainStopped.error(message, replaced);
    Some(fault.resolved_by(remedy, chain, home))
}

/// Returns an error for each consensus group that has lost its quorum because the user stopped voters.
///
/// Returns nothing if the whole chain is stopped, because it then needs no quorum. Also returns nothing while a command has paused nodes,
/// because separate findings report these nodes.
pub(crate) async fn stopped_quorum_faults(
    stored: &ChainContext,
    view: &NetworkView,
) -> Vec<Finding> {
    let (running, journal) = (stored.running().unwrap_or_default(), stored.head.journal());
    if running.is_empty()
        || journal.nodes().next().is_some()
        || journal.is_restoring(Some(&stored.revision))
    {
        return Vec::new();
    }
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    let change = Change {
        returning: running,
        ..Change::stop(stored.stopped().unwrap_or_default())
    };
    let mut faults = Vec::new();
    for group in view.lost_quorums(&change) {
        if !group.stopped.is_empty() {
            let nodes = group.stopped.clone();
            faults.push(
                group
                    .error(None)
                    .resolved_by(Remedy::Start { nodes }, chain, home),
            );
        }
    }
    if faults.is_empty()
        || Box::pin(crate::take_over::is_under_way(stored))
            .await
            .unwrap_or(false)
    {
        return Vec::new();
    }
    faults
}
