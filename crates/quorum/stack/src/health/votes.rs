//! Finds unfinished votes, and nodes that must become validators before the chain tolerates a failure.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostic, Diagnostics, Subject, warning};
use plugin_pods::non_voters;
use quorum_service::network::{NetworkView, member_id};
use quorum_service::nodes::is_initial_validator;
use quorum_service::probe::{ChainProbe, NodeState};

/// Returns the warnings. `validators` are the addresses that the highest of `states` lists.
pub fn check(
    probe: &ChainProbe,
    view: &NetworkView,
    states: &[NodeState],
    validators: &[String],
) -> Diagnostics {
    let votes = |id: &str| {
        let mut addresses = validators.iter();
        addresses.any(|address| probe.is_identity_of(address, id))
    };
    if !probe.own_ids().any(votes) {
        return Diagnostics::new();
    }
    let proposals: BTreeSet<_> = states.iter().flat_map(|state| &state.proposals).collect();
    if !proposals.is_empty() {
        let note =
            |(target, join): &(String, bool)| unfinished(probe, view, validators, target, *join);
        return proposals.into_iter().map(note).collect();
    }
    let is_candidate =
        |node: &&Subject| is_initial_validator(node) && view.is_alive(&node.id) && !votes(&node.id);
    let candidates: Vec<&Subject> = probe.nodes.own().filter(is_candidate).collect();
    non_voters::warnings(
        validators.len(),
        &candidates,
        |count| probe.consensus.needed(count),
        |words| probe.nodes.command(words),
    )
}

/// Whether a node could sign blocks now. A vote for any other node can halt the chain.
/// The remedy completes a harmless vote. For a harmful vote it is the opposite operation, which only discards the proposals.
fn unfinished(
    probe: &ChainProbe,
    view: &NetworkView,
    validators: &[String],
    target: &String,
    join: bool,
) -> Diagnostic {
    let runs = |address: &String| view.is_alive(&member_id(probe, address));
    // `None` means that the set has no quorum.
    let tolerance = |set: &[String]| {
        let running = set.iter().filter(|address| runs(address)).count();
        running.checked_sub(probe.consensus.needed(set.len()).max(1))
    };
    let mut after = validators.to_vec();
    after.retain(|address| address != target);
    after.extend(join.then(|| target.clone()));
    let (state, complete) = if validators.contains(target) == join {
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
        ("is pending, but that validator is not in sync", false)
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
