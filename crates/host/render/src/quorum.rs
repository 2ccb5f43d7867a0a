//! Determines which nodes vote, and how many must run for the chain to make progress. Each plugin's `quorum` hook provides this
//! information.
//!
//! A hook either queries the running nodes or reads the stored records. The running nodes are more reliable, because the voters can change
//! while a chain runs. The host implements no consensus algorithm. It only passes the hooks' numbers to [`chain_verdict`].

mod changes;
mod shortfall;
mod table;
mod tolerance;

use std::collections::BTreeMap;

use chain_diagnostic::diagnostic;
use chain_plugin_sdk::quorum::{Arguments, Group, Groups};
use serde_json::json;

use super::expand::topology;
use super::resolve::{Resolved, ResolvedService};
use super::run::Outcome;
use chain_model::state::{Head, PublicData};
use chain_operate::chain_hook::{HookAnswer, call};
use chain_operate::operate::{OperateError, OperationScope, QUORUM, StepExecutor, hooks};
use chain_operate::refusing::NOT_ASKED;
use chain_operate::secrets::Consents;
use chain_runtime::Note;
use chain_runtime::{PluginError, Runtime};

pub use changes::{NodeChanges, leaving};
pub use shortfall::{Running, Shortfall, max_new_nodes, shortfall};
pub use table::{Table, Veto};
pub use tolerance::{Need, Needs};

/// Describes how many of `voters` must run: `3 of 4 validators`, or `validators with weight 9 of 13`.
pub fn requirement<T: AsRef<str>>(quorum: &Group, voters: &[T]) -> String {
    chain_verdict::requirement(quorum, voters)
}

/// Describes a number of votes: `3`, or `weight 9`.
pub fn amount(quorum: &Group, weight: u128) -> String {
    chain_verdict::amount(quorum, weight)
}

/// The combined results of all `quorum` hooks.
#[derive(Debug, Default)]
pub struct PluginQuorums {
    /// The voters of each consensus group.
    pub quorums: Vec<Group>,
    /// The plugins' notes, each with the plugin's name.
    pub notes: Vec<(String, Note)>,
}

/// Calls the `quorum` hook of every plugin, and merges the results. `ready` lists the nodes that the hooks may query. If the list is empty,
/// the hooks use the stored records. Fails if a plugin fails or returns an invalid result.
pub async fn ask<A: StepExecutor>(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    ready: &[String],
    runtime: &Runtime,
    executor: &A,
) -> Result<PluginQuorums, OperateError> {
    let asked = json!(Arguments {
        ready: Some(ready.to_vec()),
    });
    let answers = call::<Groups, A>(QUORUM, &asked, services, scope, runtime, executor);
    let mut all = PluginQuorums::default();
    for HookAnswer {
        plugin,
        table,
        notes,
    } in answers.await?
    {
        all.quorums.extend(table.quorums);
        let notes = notes.into_iter().map(|note| (plugin.clone(), note));
        all.notes.extend(notes);
    }
    Ok(all)
}

/// Returns the voters of each consensus group, which are needed to render the pod disruption budgets. The plugins' `quorum` hooks compute
/// the voters from the stored records, without contacting any node. Fails if a plugin fails or returns an invalid result.
pub(crate) async fn recorded_quorums(
    resolved: &Resolved,
    outcome: &mut Outcome,
    head: &Head,
    runtime: &Runtime,
) -> Result<Vec<Group>, PluginError> {
    if hooks(&outcome.services, QUORUM).next().is_none() {
        return Ok(Vec::new());
    }
    // Move the facts out of `outcome` temporarily, instead of cloning all public data. The hook needs only the facts, and the clone would
    // take longer than the hook itself.
    let public = PublicData {
        facts: std::mem::take(&mut outcome.public.facts),
        ..PublicData::default()
    };
    let topology = topology(resolved, outcome.subjects.clone());
    let scope = OperationScope {
        topology: &topology,
        public: &public,
        head: Some(head),
        granted: &BTreeMap::new(),
        consents: &Consents::new(),
    };
    let answers = ask(&outcome.services, &scope, &[], runtime, &NOT_ASKED).await;
    outcome.public.facts = public.facts;
    match answers {
        Ok(answers) => Ok(answers.quorums),
        Err(OperateError::Plugin(fault)) => Err(fault),
        Err(fault) => Err(PluginError::Refused {
            plugin: resolved.stack.plugin.name().to_owned(),
            what: format!("the result of the `{QUORUM}` hook"),
            why: diagnostic!("{fault}"),
        }),
    }
}
