//! Turns the collected state of the nodes and channels (the survey) into errors and warnings, each with the command that fixes it.

use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::quorum::Liveness;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, error, warning};
use fabric_channel::policy;

use super::consensus::{Outage, active, with_known_height};
use super::survey::{ChannelState, Member, Problem, Survey, greatest_height};
use super::{NAME, endorsement, gateway, gossip, party_notes, private_data, routes};
use crate::client::context::{Node, OperationContext};
use crate::client::hint;
use crate::client::probe::{Availability, Probe};
use crate::config::votes;
use crate::files::missing_endorsements::Rule;
use crate::operations::chaincodes::chaincode::spec_definition;
use chain_plugin_sdk::async_operation::join_all;

/// How many peers send blocks at the same time. This bounds the plugin's memory.
const PARALLEL_SCANS: usize = 4;

/// Returns the notes about all nodes and channels, and the messages of the errors that prevent commits.
pub async fn of_survey(
    context: &OperationContext,
    survey: &Survey<'_>,
) -> (Diagnostics, Vec<String>) {
    let nodes = survey.nodes.values();
    let mut findings: Diagnostics = nodes
        .filter_map(|(node, probe)| of_node(context, node, probe))
        .collect();
    // Check one channel at a time, to limit the number of processes in a peer's container.
    let mut unreachable = Vec::new();
    for state in &survey.channels {
        let addresses = routes::unreachable_peers(context, state).await;
        findings.extend(routes::of_peers(state, &addresses));
        unreachable.push(addresses);
    }
    let channels = survey.channels.iter().zip(&unreachable);
    let chaincodes = join_all(
        channels.map(|(state, addresses)| endorsement::discover(context, state, addresses)),
    )
    .await;
    let mut outages = Vec::new();
    let mut note_outage = |note: &Diagnostic| {
        outages.extend((note.severity == Severity::Error).then(|| note.message.clone()));
    };
    for (state, chaincodes) in survey.channels.iter().zip(&chaincodes) {
        let cause = Box::pin(routes::of_orderers(context, state)).await;
        let mut outage = of_outage(context, survey, state);
        if let Some((outage, cause)) = outage.as_mut().zip(cause) {
            outage.message = format!("{}: {}", outage.message, cause.message);
            outage.hint = cause.hint;
        }
        findings.extend(outage.inspect(&mut note_outage));
        if matches!(state.outage, Some(Outage::NotCreated | Outage::LedgerLost)) {
            continue;
        }
        let members = state.members();
        findings.extend(members.filter_map(|member| of_member(context, survey, state, member)));
        findings.extend(of_consenters(context, state));
        findings.extend(party_notes::of_channel(context, state));
        let undiscovered = Box::pin(gossip::check(context, state)).await;
        match chaincodes {
            Some(chaincodes) if undiscovered.is_none() => findings.extend(
                chaincodes
                    .blocked
                    .iter()
                    .filter_map(|name| of_blocked(context, survey, state, name))
                    .inspect(&mut note_outage),
            ),
            _ => findings.extend(
                of_endorsers(context, survey, state)
                    .into_iter()
                    .inspect(&mut note_outage),
            ),
        }
        findings.extend(undiscovered);
        if state.is_in_maintenance() {
            let name = &state.channel.name;
            let message =
                format!("channel {name} is in maintenance mode and accepts no transactions");
            let command = format!("run channel-update {name} maintenance=false");
            findings
                .push(warning(NAME, "", message).hint(hint::command(&context.network, &command)));
        }
    }
    // Run these checks only if there is no error. They read many blocks, and `--wait` would repeat them after an error.
    if findings.iter().all(|note| note.severity != Severity::Error) {
        for (state, chaincodes) in survey.channels.iter().zip(chaincodes) {
            findings.extend(Box::pin(gateway::check(context, state)).await);
            let deployed = chaincodes
                .map(|chaincodes| chaincodes.deployed)
                .unwrap_or_default();
            for peers in state.peers.chunks(PARALLEL_SCANS) {
                let checks = peers
                    .iter()
                    .map(|peer| private_data::check(context, &state.channel.name, peer, &deployed));
                findings.extend(join_all(checks).await.into_iter().flatten());
            }
        }
    }
    let mut orgs = context.orgs.iter();
    if orgs.any(|org| org.admin.is_none() && !(org.peers.is_empty() && org.orderers.is_empty())) {
        let message = "block hashes and consenters were not compared: that needs permission to read the administrators' key Secrets";
        findings.push(warning(NAME, "", message));
    }
    (findings, outages)
}

fn logs(context: &OperationContext, node: &Node) -> String {
    hint::command(&context.network, &format!("logs {}", node.name))
}

fn unavailable(context: &OperationContext, node: &Node, cause: &str) -> Diagnostic {
    let message = format!("{} does not accept requests: {cause}", node.name);
    error(NAME, &node.id, message).hint(logs(context, node))
}

fn of_node(context: &OperationContext, node: &Node, probe: &Probe) -> Option<Diagnostic> {
    let name = &node.name;
    let message = match &probe.availability {
        Availability::Silent | Availability::Serving => return None,
        Availability::Starting(cause) => return Some(unavailable(context, node, cause)),
        Availability::Crashing if node.is_peer() => format!(
            "{name} crashes because its blocks differ from the orderers' blocks (unexpected Previous block hash)"
        ),
        Availability::Crashing => {
            format!("{name} crashes because it lost its Raft log (tocommit is out of range)")
        }
    };
    Some(error(PERMANENT, &node.id, message).hint(hint::repair(&context.network, name)))
}

/// Returns the command that the user should run if a node does not serve one of its channels.
fn recovery(context: &OperationContext, survey: &Survey<'_>, member: &Member<'_>) -> String {
    let (network, node) = (&context.network, member.node);
    match survey.nodes.get(node.id.as_str()) {
        None => hint::command(network, &format!("start {}", node.name)),
        Some((_, probe)) if member.is_serving || probe.availability == Availability::Crashing => {
            hint::repair(network, &node.name)
        }
        Some(_) => logs(context, node),
    }
}

fn of_outage(
    context: &OperationContext,
    survey: &Survey<'_>,
    state: &ChannelState<'_>,
) -> Option<Diagnostic> {
    let (network, name) = (&context.network, &state.channel.name);
    let voters = active(context, state);
    let is_waiting =
        |own: &Member<'_>| state.foreign > 0 && own.problem == Some(Problem::NotConsenter);
    let is_voter = |orderer: &&Member<'_>| voters.iter().any(|own| own.node.id == orderer.node.id);
    let down: Vec<&Member<'_>> = state
        .orderers
        .iter()
        .filter(|own| !is_voter(own) && !is_waiting(own))
        .collect();
    let absent: Vec<&str> = state
        .others
        .orderers_in(Liveness::Down)
        .map(|other| other.name.as_str())
        .collect();
    let mut hint = match (down.iter().min_by_key(|own| own.is_serving), voters.first()) {
        (Some(orderer), _) => recovery(context, survey, orderer),
        (None, Some(orderer)) if absent.is_empty() => logs(context, orderer.node),
        (None, _) => party_notes::ASK_PARTY.to_owned(),
    };
    let mut code = NAME;
    let message = match state.outage.as_ref()? {
        Outage::AwaitsOtherParties => {
            let message =
                format!("channel {name} has no leader until the orderers of other parties join it");
            return Some(warning(NAME, "", message));
        }
        Outage::NotCreated => {
            hint = hint::command(network, "run bring-up");
            format!("this party's nodes have not joined channel {name}")
        }
        Outage::LedgerLost => {
            (code, hint) = (PERMANENT, hint::RESTORE.to_owned());
            let height = greatest_height(&state.peers);
            format!(
                "no orderer has the ledger of channel {name}, of which the peers have {height} blocks"
            )
        }
        Outage::NoQuorum { available, needed } => {
            let names: Vec<&str> = down.iter().map(|own| own.node.name.as_str()).collect();
            let orphans = state.orphans.iter().map(|orphan| orphan.host.as_str());
            let names: Vec<&str> = names.into_iter().chain(orphans).chain(absent).collect();
            format!(
                "channel {name} has no quorum: it needs {needed} of {} orderers and has {available} (unavailable: {})",
                state.size,
                names.join(", ")
            )
        }
        Outage::NoLeader => format!("channel {name} has no leader"),
        Outage::LeaderDown(leader) => {
            format!("channel {name} has no leader: {leader} is down and not replaced yet")
        }
        Outage::Stalled => {
            let names: Vec<&str> = voters.iter().map(|own| own.node.name.as_str()).collect();
            hint = hint::command(network, &format!("restart {}", names.join(" ")));
            format!("channel {name} produces no blocks although transactions are waiting")
        }
        Outage::Refused(cause) => format!("channel {name} is unavailable: {cause}"),
    };
    Some(error(code, "", message).hint(hint))
}

fn of_member(
    context: &OperationContext,
    survey: &Survey<'_>,
    state: &ChannelState<'_>,
    member: &Member<'_>,
) -> Option<Diagnostic> {
    let (node, channel, height) = (&member.node.name, &state.channel.name, member.height());
    let probe = survey.nodes.get(member.node.id.as_str());
    let is_non_voter = votes::is_non_voter(context, state.channel, &member.node.id);
    let remove = || hint::command(&context.network, &format!("run orderer-remove {node}"));
    if votes::is_leaving(context, state.channel, &member.node.id)
        && (is_non_voter || member.problem == Some(Problem::NotConsenter))
    {
        let message = format!(
            "the removal of {node} is unfinished: it is no longer a consenter of channel {channel}"
        );
        // If the channel has other parties, report only a warning.
        // They may take days to sign the orderer's removal from the remaining channels.
        let finding = if state.foreign > 0 {
            warning(NAME, "", message)
        } else {
            error(PERMANENT, "", message)
        };
        return Some(finding.hint(remove()));
    }
    let (is_certain, message) = match member.problem.as_ref()? {
        Problem::Unavailable(cause) => return Some(unavailable(context, member.node, cause)),
        Problem::CatchingUp(target) => {
            let message =
                format!("{node} is catching up in channel {channel} (block {height} of {target})");
            return Some(warning(NAME, "", message));
        }
        Problem::FarBehind(target) => {
            let message =
                format!("{node} is far behind in channel {channel} (block {height} of {target})");
            return Some(error(NAME, &member.node.id, message).hint(logs(context, member.node)));
        }
        Problem::NotConsenter if state.foreign > 0 => {
            let message = format!("{node} is not a consenter of channel {channel} yet");
            let hint = hint::add_orderer(&context.network, node);
            return Some(warning(NAME, "", message).hint(hint));
        }
        Problem::NotConsenter => (
            false,
            format!("{node} is not a consenter of channel {channel}"),
        ),
        Problem::Missing => (
            probe.is_some_and(|(_, probe)| probe.has_listed_channels),
            format!("{node} is missing from channel {channel}"),
        ),
        Problem::Unloaded => (
            true,
            format!("{node} cannot open its ledger of channel {channel}"),
        ),
        Problem::Ahead(orderers) => (
            with_known_height(context, state) >= state.size,
            format!(
                "{node} is ahead of the orderers in channel {channel}: it has {height} blocks, the orderers have {orderers}"
            ),
        ),
        Problem::Forked(number, reference) => (
            true,
            format!(
                "{node} and {reference} disagree on the hash of block {number} in channel {channel}"
            ),
        ),
        Problem::Stuck(target) => (
            false,
            format!("{node} is stuck at block {height} of {target} in channel {channel}"),
        ),
    };
    // Suggest both `orderer-remove` and `repair`. In version 0.2.0, the two commands leave the same state when they are interrupted.
    let message = if is_non_voter {
        let remove = remove();
        format!("{message}; to finish a removal instead of repairing the orderer, run `{remove}`")
    } else {
        message
    };
    let code = if is_certain { PERMANENT } else { NAME };
    // Do not blame a specific node if two peers or two orderers disagree, because either of them may have forked.
    let is_undecided = matches!(&member.problem, Some(Problem::Forked(_, other)) if !member.node.is_peer() || state.peers.iter().any(|peer| peer.node.name == *other));
    let path = if is_undecided { "" } else { &member.node.id };
    Some(error(code, path, message).hint(hint::repair(&context.network, node)))
}

/// Returns errors about consenters that the channel lists, but for which no orderer exists.
fn of_consenters(context: &OperationContext, state: &ChannelState<'_>) -> Diagnostics {
    let (network, channel) = (&context.network, &state.channel.name);
    let known = state.orderers.len() + state.foreign;
    if state.config.is_none() && state.size > known {
        // Only warn, because the channel's configuration is not available.
        // The extra consenters may belong to a party that this chain does not know.
        let message = format!(
            "channel {channel} has {} consenters, but the chain has only {known} orderers for it",
            state.size
        );
        return vec![warning(NAME, "", message)];
    }
    let notes = state.orphans.iter().map(|orphan| {
        let address = orphan.address();
        let message = format!("consenter {address} of channel {channel} has no orderer");
        let command = format!("run consenter-remove address={address}");
        error(PERMANENT, "", message).hint(hint::command(network, &command))
    });
    notes.collect()
}

/// Returns a note about a chaincode that has too few endorsers.
/// Returns `None` if an error about a damaged peer already explains the cause.
fn of_blocked(
    context: &OperationContext,
    survey: &Survey<'_>,
    state: &ChannelState<'_>,
    chaincode: &str,
) -> Option<Diagnostic> {
    let message = endorsement::describe(state, chaincode);
    if let Some(down) = state.peers.iter().find(|peer| !peer.is_serving) {
        return Some(error(NAME, "", message).hint(recovery(context, survey, down)));
    }
    if state
        .peers
        .iter()
        .any(|peer| peer.problem.is_some() && !peer.is_working())
    {
        return None;
    }
    if !state.has_anchor_peers() {
        let message = format!(
            "channel {} has no anchor peers, so clients of chaincode {chaincode} cannot discover its endorsers",
            state.channel.name
        );
        return Some(warning(NAME, "", message));
    }
    let hint = if state.members_without_peers().is_empty() {
        hint::command(&context.network, "run bring-up")
    } else {
        "the other members must run peers that this party can reach, and must install and approve the chaincode".to_owned()
    };
    Some(error(NAME, "", message).hint(hint))
}

/// Returns an error for each chaincode that cannot be endorsed because an organization of this party has no working peer.
/// Uses the endorsement policies in the spec. This check is the fallback when the discovery service is unavailable.
fn of_endorsers(
    context: &OperationContext,
    survey: &Survey<'_>,
    state: &ChannelState<'_>,
) -> Diagnostics {
    let has_peer = |msp_id: &String| {
        let mut peers = state.peers.iter();
        peers.any(|peer| peer.org.msp_id == *msp_id && peer.is_serving)
    };
    let down = state
        .peers
        .iter()
        .filter(|peer| !has_peer(&peer.org.msp_id));
    let down: Vec<&Member<'_>> = down.collect();
    let Some(first_down) = down.first() else {
        return Vec::new();
    };
    let Some(config) = state.config_or_first() else {
        return Vec::new();
    };
    let members = policy::members(&config);
    let mut available = members.clone();
    available.retain(|msp_id| down.iter().all(|peer| peer.org.msp_id != *msp_id));
    let chaincodes = context.chaincodes.iter();
    let blocked = chaincodes.filter(|chaincode| {
        chaincode.about.channel == state.channel.id
            && spec_definition(chaincode).is_ok_and(|definition| {
                let rule = Rule::of_call(&definition.endorsement);
                rule.is_met(&config, &members) && !rule.is_met(&config, &available)
            })
    });
    let names: Vec<&str> = down.iter().map(|peer| peer.node.name.as_str()).collect();
    let notes = blocked.map(|chaincode| {
        let message = format!(
            "chaincode {} cannot get the endorsements that its policy needs (unavailable: {})",
            chaincode.about.name,
            names.join(", ")
        );
        error(NAME, "", message).hint(recovery(context, survey, first_down))
    });
    notes.collect()
}
