//! The hook `quorum`: reports the [view of the network](NetworkView) to the host. If no node answers, the hook reports the validator list
//! that was stored after the last vote. If no list is stored, it reports the initial validators.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::quorum::{Group, Groups, Liveness, Member, Requirement, ViewArguments, Wait};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use plugin_pods::members::{NO_RESPONSE, ask_all};
use serde::Serialize;
use serde_json::json;

use crate::facts::{ConsensusFacts, known};
use crate::fault::at as fault_at;
use crate::fork::{self, Fork};
use crate::network::{self, NetworkView, member_id};
use crate::operation::report;
use crate::probe::{ChainProbe, NodeState};
use crate::voting::{StoredChain, methods};
use crate::{CHAIN, CONSENSUS, rpc_policy};

/// The table of the hook's report.
#[derive(Serialize)]
struct Table {
    quorums: [Group; 1],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    requirements: Vec<Requirement>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    members: Vec<Member>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waits: Vec<Wait>,
}

/// Starts the hook for a consensus that votes on its validators.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    if consensus
        .and_then(|facts| methods(host, facts.identity))
        .is_none()
    {
        let text = "this consensus has no validator voting";
        return Ok(AsyncOperation::ready(report(
            text,
            &json!(Groups::default()),
            Vec::new(),
        )));
    }
    let probe = ChainProbe::new(topology, host)?;
    let ready = ready_nodes(&probe, request)?;
    let stored = StoredChain::read(host);
    let addresses = if stored.validators.is_empty() {
        &probe.consensus.members
    } else {
        &stored.validators
    };
    let recorded = Group {
        called: "validators".to_owned(),
        voters: addresses
            .iter()
            .map(|address| member_id(&probe, address))
            .collect(),
        hint: format!(
            "remove it from the validator set first: {}",
            probe.nodes.command("run remove-validator validator={name}")
        ),
        ..Group::default()
    };
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let waits = |top: Option<&NodeState>| {
            let votes = stored.open_votes.into_iter();
            let open = votes.filter(|(target, vote)| {
                top.is_none_or(|top| top.validators.contains(target) != vote.join)
            });
            open.flat_map(|(_, vote)| vote.waits).collect::<Vec<_>>()
        };
        Ok(answer(&runner, &probe, &ready, recorded, waits).await)
    }))
}

/// Returns the IDs of the ready nodes, which the hook can query. If the request does not list the ready nodes, returns all of this party's
/// nodes.
pub fn ready_nodes(probe: &ChainProbe, request: &Request) -> Result<Vec<String>, Diagnostics> {
    let args: ViewArguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", "/ready"))?;
    let mut ready = args
        .ready
        .unwrap_or_else(|| probe.own_ids().map(str::to_owned).collect());
    ready.retain(|id| {
        probe
            .nodes
            .subject(id)
            .is_ok_and(|node| node.kind == "node")
    });
    Ok(ready)
}

/// Builds the report of the `quorum` hook. The parameter `recorded` holds the stored voters. The callback `waits` receives the state of the
/// node with the greatest block height, or `None` if no node answers.
pub async fn answer(
    runner: &StepRunner,
    probe: &ChainProbe,
    ready: &[String],
    recorded: Group,
    waits: impl FnOnce(Option<&NodeState>) -> Vec<Wait>,
) -> Report {
    let mut states = ask_all(ready, |id| probe.state(runner, id)).await;
    states.sort_by_key(|state| std::cmp::Reverse(state.height));
    let forks = fork::exclude(runner, probe, &mut states).await;
    if !states.iter().any(NodeState::lists_voters) {
        states.clear();
    }
    let view = if states.is_empty() {
        NetworkView::unobserved(probe, &recorded.voters)
    } else {
        NetworkView::observe(runner, probe, &states).await
    };
    // Separate the orphans from the other members. An orphan is a validator whose node was deleted without being voted out. A running
    // validator is never an orphan. A chain that joins an external network has no orphans.
    let (orphans, others): (Vec<_>, Vec<_>) = view.others().partition(|member| {
        !probe.joins_network
            && member.state != Liveness::Alive
            && probe.nodes.subject(&member.id).is_err()
    });
    let group = Group {
        voters: view.voters().map(|member| member.id.clone()).collect(),
        away: orphans.iter().map(|member| member.id.clone()).collect(),
        needed: probe.consensus.rule(),
        ..recorded
    };
    let text = format!(
        "{} of {} {} must run: {}",
        view.needed,
        group.voters.len(),
        group.called,
        group.voters.join(", ")
    );
    let mut members: Vec<Member> = others.into_iter().map(reported).collect();
    if members.is_empty() && probe.joins_network && states.is_empty() {
        members.push(Member::new("bootnodes", Liveness::Unknown));
    }
    let own = ready.iter().filter_map(|id| view.member(id));
    members.extend(own.map(|member| own_member(member, &forks)));
    let table = Table {
        quorums: [group],
        requirements: Vec::from_iter(rpc_policy::requirement(&probe.nodes)),
        members,
        waits: waits(states.iter().find(|state| state.lists_voters())),
    };
    report(text, &json!(table), Vec::new())
}

fn reported(observed: &network::Member) -> Member {
    let mut member = Member::new(&observed.id, observed.state).because(&observed.reason);
    let height = observed.height.map(|height| (String::new(), height));
    member.heights.extend(height);
    member
}

/// Returns the entry for one of this party's nodes in the quorum report. If the node did not respond, its state is reported as unknown
/// instead of down. Its pod is ready, so it may still be voting.
fn own_member(observed: &network::Member, forks: &[Fork]) -> Member {
    let id = &observed.id;
    match forks.iter().find(|fork| fork.minority.contains(id)) {
        Some(fork) => {
            Member::new(id, Liveness::Down).because(format!("forked at block {}", fork.height))
        }
        None if observed.reason == NO_RESPONSE => {
            Member::new(id, Liveness::Unknown).because(NO_RESPONSE)
        }
        None => reported(observed),
    }
}
