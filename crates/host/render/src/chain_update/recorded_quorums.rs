//! Checks whether a change breaks quorum, using only the stored list of voters. This check is for commands that write manifests to a
//! folder, because such commands cannot query the nodes.

use std::collections::{BTreeMap, BTreeSet};

use crate::chain_update::Prepared;
use crate::expand::topology;
use crate::quorum::{Running, amount, ask, requirement, shortfall};
use crate::resolve::Resolved;
use chain_model::state::PublicData;
use chain_operate::operate::{OperateError, OperationScope};
use chain_operate::refusing::NOT_ASKED;
use chain_operate::secrets::Consents;
use chain_runtime::Runtime;

/// Describes each quorum that the change breaks, assuming that all nodes run unless they are stopped. Fails if a plugin fails.
pub async fn broken_quorums(
    resolved: &Resolved,
    prepared: &Prepared,
    runtime: &Runtime,
) -> Result<Vec<String>, OperateError> {
    let (outcome, changes) = (&prepared.outcome, &prepared.changes);
    let pods = outcome
        .subjects
        .iter()
        .filter(|subject| subject.workload.is_some());
    let mut pods = pods.filter(|subject| chain_runtime::addon::addon_of(subject).is_none());
    // Skip the check if all nodes are stopped, because the user then intends to halt the chain. If other parties share the chain, check
    // anyway.
    let is_stopped =
        outcome.public.parties.is_empty() && pods.all(|pod| changes.stopped.contains(&pod.id));
    if is_stopped || (changes.removed.is_empty() && changes.stopping.is_empty()) {
        return Ok(Vec::new());
    }
    let subjects = outcome.subjects.iter().chain(&changes.removed);
    let topology = topology(resolved, subjects.cloned().collect());
    let mut public = PublicData {
        facts: outcome.public.facts.clone(),
        ..PublicData::default()
    };
    public.facts.extend(changes.facts.clone());
    let scope = OperationScope {
        topology: &topology,
        public: &public,
        head: Some(&prepared.head),
        granted: &BTreeMap::new(),
        consents: &Consents::new(),
    };
    let answer = ask(&outcome.services, &scope, &[], runtime, &NOT_ASKED).await?;
    let own = topology.subjects.iter().filter(|subject| !subject.foreign);
    let own: BTreeSet<&str> = own.map(|subject| subject.id.as_str()).collect();
    let stays_stopped = |id: &str| changes.stopped.contains(id) && !changes.stopping.contains(id);
    let up = own.iter().copied().filter(|id| !stays_stopped(id));
    let running = Running {
        up: up.collect(),
        own,
    };
    let broken = answer.quorums.into_iter().filter_map(|mut quorum| {
        // Assume that no hook updates the voters. No hook runs when the manifests are applied, so a removed node keeps its vote.
        quorum.follows = false;
        let short = shortfall(&quorum, changes, &running)?;
        Some(format!(
            "{} must run, but this change leaves {}",
            requirement(&quorum, &short.voters),
            amount(&quorum, quorum.weight(&short.left))
        ))
    });
    Ok(broken.collect())
}
