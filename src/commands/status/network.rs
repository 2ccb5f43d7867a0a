//! Checks whether the network as a whole can commit transactions.

use std::collections::BTreeSet;

use chain_cluster::reasons::list;
use chain_cluster::status::{ChainStatus, Fault};
use chain_engine::network_graph::id_of;
use chain_engine::operate::health;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_process::suggestion::suggest;
use chain_render::operate::{REPAIR, about, hooks};
use chain_runtime::contract::Severity;

/// Returns the faults and the warnings about the network.
pub(super) async fn check(
    stored: &ChainContext,
    network: &NetworkHooks<'_>,
    status: &ChainStatus,
) -> anyhow::Result<(Vec<Fault>, Vec<Fault>)> {
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    let running = stored.running()?;
    if running.is_empty() && stored.nodes().next().is_some() {
        let start = suggest!("start", chain, "--all")
            .in_namespace(home)
            .to_string();
        let fault = Fault {
            message: "the chain is stopped, so it commits no transactions".to_owned(),
            hint: Some(stored.head.replaced_hint(home).unwrap_or(start)),
        };
        return Ok((vec![fault], Vec::new()));
    }
    let mut faults = stopped_quorums(stored, network, &running).await?;
    let crashing = status
        .nodes
        .iter()
        .filter(|node| !node.is_ready && !node.is_stopped && node.restarts > 0);
    for node in crashing {
        let mut repairs = hooks(&stored.services, REPAIR);
        let is_reported = !stored.head.lost_volumes(&id_of(node)).is_empty();
        if !is_reported && repairs.any(|(_, operation)| about(operation) == node.kind) {
            let message = format!(
                "{} keeps restarting; its data may be lost or unusable",
                node.name
            );
            faults.push(Fault::needing_repair(message, &node.name, chain, home));
        }
    }
    let with_pod = status.nodes.iter().filter(|node| node.pod.is_some());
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

/// One fault for each consensus that lacks a quorum because voters were stopped on purpose.
async fn stopped_quorums(
    stored: &ChainContext,
    network: &NetworkHooks<'_>,
    running: &BTreeSet<String>,
) -> anyhow::Result<Vec<Fault>> {
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    let stopped: Vec<_> = stored
        .nodes()
        .filter(|node| !running.contains(&node.id))
        .collect();
    if stopped.is_empty() {
        return Ok(Vec::new());
    }
    let running: Vec<String> = running.iter().cloned().collect();
    let quorums = network.quorums(&running).await?.into_iter();
    let faults = quorums.filter_map(|quorum| {
        let voters = stopped
            .iter()
            .filter(|node| quorum.voters.contains(&node.id));
        let names: Vec<&str> = voters.clone().map(|node| node.name.as_str()).collect();
        let off = quorum.weight(voters.map(|node| &node.id));
        let is_lost = quorum.total().saturating_sub(off) < quorum.threshold();
        (!names.is_empty() && is_lost).then(|| Fault {
            message: format!(
                "no quorum: {} must run; stopped: {}",
                chain_render::quorum::requirement(&quorum, &quorum.voters),
                list(&names)
            ),
            hint: Some(
                suggest!("start")
                    .with(names.iter().copied())
                    .with(["--chain", chain.as_str()])
                    .in_namespace(home)
                    .to_string(),
            ),
        })
    });
    Ok(faults.collect())
}
