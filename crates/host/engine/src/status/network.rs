//! Finds the reasons why the network as a whole cannot commit transactions.

use std::collections::BTreeSet;

use chain_cluster::status::ChainStatus;
use chain_model::finding::{Code, Finding, Remedy};
use chain_model::state::Head;
use chain_model::state::head::name_of_id;
use chain_verdict::{Change, Outcome};

use super::id_of;
use crate::network_view::NetworkView;
use crate::operate::network_hooks::{Health, NetworkHooks};
use crate::stored::ChainContext;

/// Calls the `health` hooks, unless the chain is stopped or is being restored.
pub(super) async fn check(
    stored: &ChainContext,
    network: &NetworkHooks<'_>,
    status: &ChainStatus,
    reads_keys: bool,
) -> anyhow::Result<Health> {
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

/// Returns the error for a chain whose nodes are all stopped, unless an unfinished restore explains that.
pub(super) fn stopped_chain(head: &Head, home: &str) -> Option<Finding> {
    if head.journal().restore.is_some() {
        return None;
    }
    let chain = &head.chain;
    let replaced = head.replaced_hint(home);
    let remedy = if replaced.is_some() {
        Remedy::Manual
    } else {
        Remedy::Start { nodes: Vec::new() }
    };
    let message = "the chain is stopped, so it commits no transactions".to_owned();
    let fault = Code::ChainStopped.error(message).hint(replaced);
    Some(fault.resolved_by(remedy, chain, home))
}

/// Returns the errors if the stored state shows that the chain cannot commit without its stopped nodes.
pub(crate) async fn halts_by_stopped_nodes(chain: &ChainContext) -> anyhow::Result<Vec<Finding>> {
    if is_stopped(chain) {
        return Ok(Vec::from_iter(stopped_chain(
            &chain.head,
            &chain.resolved.namespace,
        )));
    }
    if chain.stopped()?.is_empty() {
        return Ok(Vec::new());
    }
    let view = Box::pin(NetworkHooks::new(chain)?.view(&[])).await?;
    // The stored list of voters is not reliable if other parties can change it.
    if view.is_shared {
        return Ok(Vec::new());
    }
    Ok(stopped_quorum_faults(chain, &view).await)
}

/// Returns an error for each consensus group that has lost its quorum because the user stopped voters. Without such a group, returns an
/// error for each other need, such as an endorsement policy, that the stopped nodes leave unmet.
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
    if faults.is_empty() {
        for shortage in view.judge(&change).shortages {
            let stopped = shortage
                .members
                .iter()
                .filter(|id| change.stopping.contains(*id));
            let nodes: Vec<String> = stopped.map(|id| name_of_id(id).to_owned()).collect();
            // A pause lasts as long as the nodes are stopped.
            if shortage.outcome != Outcome::Unknown && !nodes.is_empty() {
                let message = format!(
                    "too few nodes run for {}; stopped: {}",
                    shortage.need.name(),
                    nodes.join(", ")
                );
                let fault = Code::NoQuorum.error(message);
                faults.push(fault.resolved_by(Remedy::Start { nodes }, chain, home));
            }
        }
    }
    if faults.is_empty() || Box::pin(stored.is_taking_over()).await.unwrap_or(false) {
        return Vec::new();
    }
    faults
}
