//! Checks whether the network as a whole can commit transactions.

use std::collections::BTreeSet;

use crate::network_graph::id_of;
use crate::network_view::{NetworkView, absences};
use crate::operate::health;
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;
use chain_cluster::reasons::list;
use chain_cluster::status::ChainStatus;
use chain_model::finding::{Code, Finding, Remedy};
use chain_operate::operate::{REPAIR, about, hooks};
use chain_runtime::contract::Severity;

/// Returns the faults and the warnings about the network.
pub(super) async fn check(
    stored: &ChainContext,
    network: &NetworkHooks<'_>,
    status: &ChainStatus,
) -> crate::Result<(Vec<Finding>, Vec<Finding>)> {
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    // The status reports the unfinished restore, which is the only remedy.
    if !stored.head.journal().unconfirmed.is_empty() {
        return Ok((Vec::new(), Vec::new()));
    }
    let running = stored.running()?;
    if running.is_empty() && stored.nodes().next().is_some() {
        let replaced = stored.head.replaced_hint(home);
        let remedy = if replaced.is_some() {
            Remedy::Manual
        } else {
            Remedy::Start { nodes: Vec::new() }
        };
        let message = "the chain is stopped, so it commits no transactions".to_owned();
        let fault = Code::ChainStopped
            .error(message, replaced)
            .resolved_by(remedy, chain, home);
        return Ok((vec![fault], Vec::new()));
    }
    let mut faults = Vec::new();
    if stored.nodes().count() > running.len() {
        faults = stopped_quorums(
            stored,
            &network.view(&Vec::from_iter(running.clone())).await?,
            &running,
        );
    }
    for node in status.nodes.iter().filter(|node| node.is_crashing()) {
        let mut repairs = hooks(&stored.services, REPAIR);
        let is_reported = !stored.head.lost_volumes(&id_of(node)).is_empty();
        if !is_reported && repairs.any(|(_, operation)| about(operation) == node.kind) {
            let message = format!(
                "{} keeps restarting; its data may be lost or unusable",
                node.name
            );
            faults.push(Finding {
                code: Code::NodeCrashing,
                ..Finding::needing_repair(message, &node.name, chain, home)
            });
        }
    }
    let with_pod = status.nodes.iter().filter(|node| node.is_reachable());
    let with_pod: BTreeSet<String> = with_pod
        .map(id_of)
        .filter(|id| running.contains(id))
        .collect();
    let mut warnings = Vec::new();
    for note in network.health(&with_pod).await {
        if note.severity == Severity::Error {
            faults.push(health::fault(note));
        } else {
            warnings.push(health::fault(note));
        }
    }
    Ok((faults, warnings))
}

/// Like [`stopped_quorums`], without a probe. A stopped chain needs no quorum, and nodes that a command has paused have their own
/// findings.
pub(crate) async fn stopped_quorum_faults(
    stored: &ChainContext,
    view: &NetworkView,
) -> Vec<Finding> {
    let running = stored.running().unwrap_or_default();
    let journal = stored.head.journal();
    if running.is_empty()
        || journal.nodes().next().is_some()
        || journal.is_restoring(Some(&stored.revision))
    {
        return Vec::new();
    }
    let faults = stopped_quorums(stored, view, &running);
    if faults.is_empty()
        || Box::pin(crate::take_over::is_under_way(stored))
            .await
            .unwrap_or(false)
    {
        return Vec::new();
    }
    faults
}

/// One fault for each consensus that lacks a quorum because voters were stopped on purpose.
fn stopped_quorums(
    stored: &ChainContext,
    view: &NetworkView,
    running: &BTreeSet<String>,
) -> Vec<Finding> {
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    let stopped: Vec<_> = stored
        .nodes()
        .filter(|node| !running.contains(&node.id))
        .collect();
    let faults = view.needs.quorums.iter().filter_map(|quorum| {
        let voters = stopped
            .iter()
            .filter(|node| quorum.voters.contains(&node.id));
        let names: Vec<&str> = voters.clone().map(|node| node.name.as_str()).collect();
        let off = quorum.weight(voters.map(|node| &node.id));
        let away = quorum
            .away
            .iter()
            .filter(|id| stored.nodes().all(|node| node.id != **id));
        let is_lost = quorum.total().saturating_sub(off + quorum.weight(away)) < quorum.threshold();
        (!names.is_empty() && is_lost).then(|| {
            let required = chain_render::quorum::requirement(quorum, &quorum.voters);
            let message = format!(
                "no quorum: {required} must run; stopped: {}{}",
                list(&names),
                absences(&view.absent(quorum))
            );
            let nodes = names.iter().map(|name| (*name).to_owned()).collect();
            Code::NoQuorum
                .error(message, None)
                .resolved_by(Remedy::Start { nodes }, chain, home)
        })
    });
    faults.collect()
}
