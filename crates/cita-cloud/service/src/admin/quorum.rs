//! Checks that a new validator list would have a quorum of running validators.
//!
//! The controller accepts any list. A list without a quorum halts the chain, and reverting the change would require a new block.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::{Group, Liveness, Rule};
use chain_verdict::{Change, View, judge};
use plugin_pods::fault::refuse_with;
use plugin_pods::members::NO_RESPONSE;

use super::hex;
use crate::{ChainInfo, network};

/// Refuses a list of validators if too few of them are active.
pub async fn check(
    runner: &StepRunner,
    chain: &ChainInfo,
    validators: &[Vec<u8>],
) -> Result<(), Diagnostics> {
    let id = |address: &Vec<u8>| {
        let node = chain.node_at(address);
        node.map_or_else(|| hex(address), |node| node.id.clone())
    };
    let (all, needed) = (validators.len(), chain.quorum(validators.len()));
    let quorum = Group {
        voters: validators.iter().map(id).collect(),
        needed: Rule::Number(needed as u64),
        ..Group::default()
    };
    let own: Vec<String> = chain.nodes.own().map(|node| node.id.clone()).collect();
    let mut members = network::observe(runner, chain, &own).await;
    members.extend(network::observe_own(runner, chain, &own, &quorum.voters).await);
    let member = |id: &str| members.iter().find(|member| member.id == id);
    let view = View {
        quorums: &[quorum],
        requirements: &[],
        state: &|id| Some(member(id).map_or(Liveness::Unknown, |member| member.state)),
    };
    let Some(shortage) = judge(&view, &Change::default()).shortages.pop() else {
        return Ok(());
    };
    let describe = |id: &String| match member(id) {
        None => format!("{id} is not a node of this chain"),
        Some(member) if member.reason == NO_RESPONSE => {
            format!("{} does not respond", chain.name(id))
        }
        Some(member) if member.state == Liveness::CatchingUp => {
            format!("{} is catching up ({})", chain.name(id), member.reason)
        }
        Some(member) => format!("{}: {}", chain.name(id), member.reason),
    };
    let absent: Vec<String> = shortage.absent.iter().map(describe).collect();
    let message = format!(
        "the change would halt the chain, because {needed} of {all} validators must run: {}",
        absent.join(", ")
    );
    let hint = format!(
        "start the validators with `{}` and wait until they have caught up, or pass allowQuorumLoss=true if they run elsewhere",
        chain.command("start --all")
    );
    Err(refuse_with("quorum", "/validator", message, hint))
}
