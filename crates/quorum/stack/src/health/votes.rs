//! Finds unfinished votes. Also finds the nodes that must be voted in as validators so that the chain can tolerate a failure.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Subject, warning};
use plugin_pods::non_voters;
use quorum_service::network::{NetworkView, member_id};
use quorum_service::nodes::{is_initial_validator, is_rpc_node};
use quorum_service::probe::{ChainProbe, NodeState};
use quorum_service::vote::supporters;

/// Returns the warnings about votes. The validator list comes from the node in `states` that has the greatest block height.
pub async fn check(
    runner: &StepRunner,
    probe: &ChainProbe,
    view: &NetworkView,
    states: &[NodeState],
) -> Diagnostics {
    let Some(top) = states.first() else {
        return Diagnostics::new();
    };
    let validators = &top.validators;
    let votes = |id: &str| {
        let mut addresses = validators.iter();
        addresses.any(|address| probe.is_identity_of(address, id))
    };
    if !probe.own_ids().any(votes) {
        return Diagnostics::new();
    }
    let proposals: BTreeSet<_> = states.iter().flat_map(|state| &state.proposals).collect();
    if !proposals.is_empty() {
        let mut notes = Diagnostics::new();
        for (target, join) in proposals {
            let has_passed = validators.contains(target) == *join
                || has_just_passed(runner, probe, top, target, *join).await;
            notes.push(unfinished(
                probe, view, validators, target, *join, has_passed,
            ));
        }
        return notes;
    }
    let voting = probe
        .nodes
        .own()
        .filter(|node| is_rpc_node(node) && votes(&node.id));
    let misplaced = voting.map(|node| {
        let remedy = probe
            .nodes
            .command(&format!("run remove-validator validator={}", node.name));
        let message = format!(
            "the RPC node {} is a validator, so applications can disturb the consensus",
            node.name
        );
        warning("rpc-nodes", "", message).hint(format!("to remove its vote, run: {remedy}"))
    });
    let is_candidate = |node: &&Subject| {
        is_initial_validator(node)
            && view.is_alive(&node.id)
            && view.mismatch(&node.id).is_none()
            && !votes(&node.id)
    };
    let candidates: Vec<&Subject> = probe.nodes.own().filter(is_candidate).collect();
    let missing = non_voters::warnings(
        validators.len(),
        &candidates,
        |count| probe.consensus.needed(count),
        |words| probe.nodes.command(words),
    );
    misplaced.chain(missing).collect()
}

/// Returns whether an IBFT 2.0 vote has a majority but no effect yet. Besu lists the new validators only after the next block.
async fn has_just_passed(
    runner: &StepRunner,
    probe: &ChainProbe,
    top: &NodeState,
    target: &str,
    join: bool,
) -> bool {
    let target = target.parse().ok();
    let Some(target) = target.filter(|_| probe.consensus.kind == "ibft2") else {
        return false;
    };
    supporters(runner, probe, top, target, join).await.len() > top.validators.len() / 2
}

/// Returns the diagnostic for a validator vote that was started but not completed. If completing the vote is safe, the hint gives the
/// command for that. If not, the hint gives the opposite command, which only discards the pending votes.
fn unfinished(
    probe: &ChainProbe,
    view: &NetworkView,
    validators: &[String],
    target: &String,
    join: bool,
    has_passed: bool,
) -> Diagnostic {
    let can_sign = |id: &str| view.is_alive(id) && view.mismatch(id).is_none();
    let runs = |address: &String| can_sign(&member_id(probe, address));
    // Computes how many more failures a validator set tolerates. The result is `None` if the set has no quorum.
    let tolerance = |set: &[String]| {
        let running = set.iter().filter(|address| runs(address)).count();
        let has_quorum = running > 0 && probe.consensus.has_quorum(set.len(), running);
        has_quorum.then(|| running - probe.consensus.needed(set.len()).max(1))
    };
    let mut after = validators.to_vec();
    after.retain(|address| address != target);
    after.extend(join.then(|| target.clone()));
    let (state, complete) = if has_passed {
        (
            "has passed, but is not recorded, so the disruption budget may be wrong",
            true,
        )
    } else if tolerance(&after) < tolerance(validators).min(Some(1)) {
        (
            "is pending, and would leave the chain without fault tolerance",
            false,
        )
    } else if join && !runs(target) {
        ("is pending, but that validator could not take part", false)
    } else if tolerance(validators) == Some(0) {
        ("is pending, and the chain tolerates no failure", true)
    } else {
        ("is pending", true)
    };
    let verb = |add: bool| if add { "add" } else { "remove" };
    let name = probe.node_of(target).map_or(target, |node| &node.name);
    let remedy = format!("run {}-validator validator={name}", verb(join == complete));
    let purpose = if complete { "complete" } else { "withdraw" };
    let message = format!("the vote to {} {name} {state}", verb(join));
    let hint = format!(
        "to {purpose} the vote, run: {}",
        probe.nodes.command(&remedy)
    );
    warning("pending-vote", "", message).hint(hint)
}
