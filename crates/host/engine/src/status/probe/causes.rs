//! Merges the results of all checks of a chain, so that each problem is reported only once.
//!
//! If several checks report on the same node, only the most specific report is kept. An expired certificate or a full volume is the most
//! specific. Next is a report from the plugin hook `health`, then a crash, and finally a report from the plugin hook `status`.

use std::collections::BTreeSet;

use chain_cluster::status::{ChainStatus, NodeStatus};
use chain_diagnostic::{suggest, text};
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::reasons::{Reason, groups};
use chain_model::state::head::name_of_id;
use chain_operate::operate::{REPAIR, about, hooks};

use super::{Examination, NodeReply, Probe, notes};
use crate::operate::health;
use crate::operate::network_hooks::Health;
use crate::status::id_of;
use crate::status::{certificates, network, volumes};
use crate::stored::ChainContext;

pub(super) fn merge(
    stored: &ChainContext,
    status: &ChainStatus,
    mut replies: Vec<NodeReply>,
    checked: Health,
    volumes: volumes::Report,
) -> Examination {
    let is_unreachable = !replies.is_empty() && replies.iter().all(|reply| reply.is_unreachable);
    let expired = certificates::expired(stored);
    let mut explained: BTreeSet<String> =
        expired.iter().map(|id| name_of_id(id).to_owned()).collect();
    explained.extend(volumes.full.iter().cloned());
    let node_of = |id: &str| status.nodes.iter().find(|node| id_of(node) == id);
    let (mut faults, mut warnings): (Vec<Finding>, Vec<Finding>) =
        (volumes.findings.iter().cloned()).partition(|found| found.severity == Severity::Error);
    if network::is_stopped(stored) {
        faults.extend(network::stopped_chain(
            &stored.head,
            &stored.resolved.namespace,
        ));
    }
    let mut diagnosed = BTreeSet::new();
    for mut note in checked.notes {
        let node = node_of(&note.path).map(|node| &node.name);
        if note.severity != chain_runtime::contract::Severity::Error {
            warnings.extend((!is_unreachable).then(|| health::fault(note)));
        } else if node.map_or(expired.is_empty(), |name| !explained.contains(name)) {
            let first = node.filter(|name| diagnosed.insert((*name).clone()));
            note.message = text!(
                "{}{}",
                note.message,
                first.map(|name| quote(&volumes, name)).unwrap_or_default()
            );
            faults.push(health::fault(note));
        }
    }
    explained.extend(diagnosed);
    let crashing = status.nodes.iter().filter(|node| {
        node.is_crashing()
            && !explained.contains(&node.name)
            && stored.head.lost_volumes(&id_of(node)).is_empty()
    });
    let crashing: Vec<&NodeStatus> = crashing.collect();
    faults.extend(crashes(stored, &crashing, &volumes));
    explained.extend(crashing.iter().map(|node| node.name.clone()));

    let mut failing = explained.clone();
    failing.extend(
        replies
            .iter()
            .filter(|reply| !reply.answers)
            .map(|reply| reply.name.clone()),
    );
    // Skip a node that is still starting, because its pod already shows why it does not respond.
    let is_starting = |reply: &NodeReply| {
        let mut nodes = status.nodes.iter();
        !reply.answers
            && !reply.may_hang
            && nodes.any(|node| node.name == reply.name && node.is_unavailable())
    };
    replies.retain(|reply| !explained.contains(&reply.name) && !is_starting(reply));
    explained.extend(
        replies
            .iter()
            .filter(|reply| !reply.answers)
            .map(|reply| reply.name.clone()),
    );
    let (node_faults, node_warnings) =
        notes::classify(replies, &stored.head.chain, &stored.resolved.namespace);
    let failing = status
        .nodes
        .iter()
        .filter(|node| failing.contains(&node.name));
    Examination {
        probe: Probe {
            node_faults,
            network_faults: faults,
            warnings: [node_warnings, warnings].concat(),
            is_unreachable,
            ..Probe::default()
        },
        outages: checked.outages,
        is_conclusive: checked.is_conclusive && !is_unreachable,
        failing: failing.map(id_of).collect(),
        explained,
    }
}

fn quote(volumes: &volumes::Report, node: &str) -> String {
    let line = volumes.last_errors.get(node);
    line.map_or_else(String::new, |line| {
        format!("; last error of {node}: {line}")
    })
}

/// Returns errors for crashing nodes. Nodes that crash for the same reason share one error.
fn crashes(
    stored: &ChainContext,
    nodes: &[&NodeStatus],
    volumes: &volumes::Report,
) -> Vec<Finding> {
    let (chain, home) = (&stored.head.chain, &stored.resolved.namespace);
    let reason = |node: &&NodeStatus| {
        let why = node.why.as_deref().unwrap_or(&node.status);
        Reason::new(
            why,
            &[
                node.workload.as_str(),
                node.ip.as_deref().unwrap_or_default(),
            ],
        )
    };
    let reasons: Vec<Reason> = nodes.iter().map(reason).collect();
    let groups = groups(nodes.iter().map(|node| node.name.as_str()).zip(&reasons));
    let findings = groups.into_iter().filter_map(|(names, line)| {
        let node = nodes.iter().find(|node| names.contains(&&*node.name))?;
        let is_quoted = volumes
            .last_errors
            .get(&node.name)
            .is_some_and(|error| line.contains(error));
        let message = if is_quoted {
            line
        } else {
            line + &quote(volumes, &node.name)
        };
        let mut finding = Code::NodeCrashing.error(message).hint(&node.hints);
        finding.remedy = node.remedy.clone();
        if !finding.hints.is_empty() {
            return Some(finding);
        }
        let logs = suggest!("logs", node.name, "--chain", chain, "--tail", "20").in_namespace(home);
        let mut repairs = hooks(&stored.services, REPAIR);
        if !repairs.any(|(_, operation)| about(operation) == node.kind) {
            return Some(finding.hint(text!("see `{logs}`")));
        }
        finding.hints.push(text!(
            "see `{logs}`; if the data of {} is lost or unusable, run",
            node.name
        ));
        let node = node.name.clone();
        Some(finding.resolved_by(Remedy::Repair { node }, chain, home))
    });
    findings.collect()
}
