//! Which nodes vote, and how many of them must run for the chain to make progress: the hook `quorum` of plugins, which asks the
//! running nodes or reads the records.
//!
//! Running nodes know best, since voters change while a chain runs. The host knows no consensus algorithm: it passes the
//! numbers of the plugins to [`chain_verdict`].

mod changes;
mod recorded;
mod shortfall;
mod table;
mod tolerance;

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::{Arguments, Group, Groups};
use serde_json::json;

use super::chain_hook::{HookAnswer, call};
use super::expand::topology;
use super::operate::{OperateError, OperationScope, QUORUM, StepExecutor, hooks};
use super::refusing::NOT_ASKED;
use super::resolve::{Resolved, ResolvedService};
use super::run::Outcome;
use super::secrets::Consents;
use chain_model::state::{Head, PublicData};
use chain_runtime::contract::Diagnostic;
use chain_runtime::{PluginError, Runtime};

pub use changes::{NodeChanges, leaving};
pub use recorded::broken_quorums;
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

/// The answers of all plugins.
#[derive(Debug, Default)]
pub struct PluginQuorums {
    /// One for each consensus.
    pub quorums: Vec<Group>,
    /// Remarks, each with the plugin's name.
    pub notes: Vec<(String, Diagnostic)>,
}

/// Calls all `quorum` hooks. They may ask the nodes in `ready`; without any they answer from the records.
///
/// # Errors
/// A plugin failed, or its answer is none.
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

/// The answers from the records alone, for the pod disruption budgets that are being rendered.
///
/// # Errors
/// A plugin failed, or its answer is none.
pub async fn recorded_quorums(
    resolved: &Resolved,
    outcome: &mut Outcome,
    head: &Head,
    runtime: &Runtime,
) -> Result<Vec<Group>, PluginError> {
    if hooks(&outcome.services, QUORUM).next().is_none() {
        return Ok(Vec::new());
    }
    // The hook needs the facts only: to copy all public data would take longer than the hook.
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
            why: fault.to_string(),
        }),
    }
}
