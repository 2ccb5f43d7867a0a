//! Calls the hook `before-apply`, with which plugins keep the ledger consistent with the spec.

use anyhow::{Context as _, Result};
use chain_model::state::Phase;
use chain_operate::operate::{BEFORE_APPLY, hooks};
use chain_operate::subject_changes;
use chain_plugin_sdk::before_apply::{Answer, Arguments};
use chain_render::parties::PartyChange;
use chain_runtime::contract::operate::Report;
use serde_json::{Value, json};

use super::Plan;
use crate::consent::{Confirmation, Step};
use crate::event::change::ChangeEvent;
use crate::event::plan::Summary;
use crate::operate::hooks::due;
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;
use crate::workloads::workload_id;
use crate::{Engine, Event, Progress, transaction};

/// Reads the chain as it is before this change. Returns `None` if the plugin hook `before-apply`, which needs this data, will
/// not be called.
pub(super) async fn read_stored_chain(
    plan: &Plan,
    engine: &Engine,
) -> Result<Option<Box<ChainContext>>> {
    let prepared = &plan.prepared;
    let is_needed = (prepared.changes_entries || plan.is_upgrade)
        && hooks(&prepared.outcome.services, BEFORE_APPLY)
            .next()
            .is_some();
    let Some(stored) = prepared.stored.as_ref().filter(|_| is_needed) else {
        return Ok(None);
    };
    match ChainContext::quietly(engine, &plan.chain.primary, stored.head.clone()).await {
        Err(error)
            if error.is::<chain_cluster::ClusterError>()
                || error.is::<chain_model::state::StoreError>() =>
        {
            Err(error)
        }
        // Ignore an invalid stored spec, because this request may be the fix.
        chain => Ok(chain.ok().map(Box::new)),
    }
}

/// Asks the plugins what they would change on the ledger, and reports the answer. If something would be removed, returns a
/// `Step` that the data-loss guard must approve. Fails if a plugin refuses the change.
pub(super) async fn check_ledger(plan: &Plan, progress: &Progress) -> Result<Option<Step>> {
    let reports = call_before_apply(plan, true, progress).await?;
    for report in &reports {
        progress.emit(ChangeEvent::OptionsChanging(&report.text));
    }
    let removals = removals(plan, &reports);
    // Do not ask for confirmation in commands such as `scale`, where the user has explicitly asked to remove nodes.
    let command = &plan.request.command.name;
    let asks = command == "apply" || command.starts_with("rollback");
    // An operation adds to the stored spec, so an older chain file would remove what the operation has added.
    let last = plan
        .stored_chain
        .as_ref()
        .and_then(|chain| chain.revision.command.as_ref());
    let follows_operation =
        command == "apply" && last.is_some_and(|last| last.name.starts_with("run "));
    Ok((!removals.is_empty()).then(|| Step {
        confirmation: match (asks, follows_operation) {
            (true, true) => Confirmation::Required,
            (true, false) => Confirmation::Optional,
            (false, _) => Confirmation::Implied,
        },
        ..Step::one_way("this update of the ledger", removals)
    }))
}

/// Adds extra node restarts to `summary` when another party leaves the network. The plugin hook `before-apply` causes these
/// restarts. They cannot be predicted from the rendered objects, because the hook has not stored its result yet.
pub(super) async fn add_hook_restarts(plan: &Plan, summary: &mut Summary) {
    let is_leaving = matches!(plan.request.options.party, Some(PartyChange::Leaves(_)));
    let Some(updates) = summary.updates.as_mut().filter(|_| is_leaving) else {
        return;
    };
    // Ignore errors here. If a plugin refuses the change, `check_ledger` reports that.
    let reports = call_before_apply(plan, true, &Progress::default()).await;
    for report in reports.unwrap_or_default() {
        let table: Value = serde_json::from_str(&report.table).unwrap_or_default();
        let ids = chain_model::object::list(&table, &["restart"]);
        let nodes = plan.own_subjects().filter(|node| {
            ids.iter().any(|id| *id == node.id) && !plan.prepared.changes.stopped.contains(&node.id)
        });
        updates.restarted.extend(nodes.filter_map(workload_id));
    }
    updates.objects += updates.restarted.len() - updates.restarts;
    updates.restarts = updates.restarted.len();
}

fn removals(plan: &Plan, reports: &[Report]) -> Vec<String> {
    let steps = reports
        .iter()
        .flat_map(|report| report.text.lines())
        .map(str::to_owned);
    let removed = plan.prepared.changes.removed.iter().filter(|subject| {
        let record = plan.prepared.head.subjects.get(&subject.id);
        record.is_some_and(|record| record.due.contains("before-remove"))
    });
    steps
        .chain(removed.map(|subject| format!("remove {} from the network", subject.name)))
        .collect()
}

/// Calls the plugin hook `before-apply`, which may change the ledger. Returns true if a plugin has also changed the chain's
/// stored state. In that case, the objects must be rendered again.
pub(super) async fn update_ledger(plan: &mut Plan, progress: &Progress) -> Result<bool> {
    let reports = call_before_apply(plan, false, progress).await?;
    let Some(before) = plan.stored_chain.as_ref().filter(|_| !reports.is_empty()) else {
        return Ok(false);
    };
    for report in reports
        .iter()
        .filter(|report| !["", "null"].contains(&report.table.as_str()))
    {
        let answer: Answer = serde_json::from_str(&report.table).context(format!(
            "the hook `{BEFORE_APPLY}` returned an invalid table"
        ))?;
        for id in answer.after_ready {
            if let Some(record) = plan
                .prepared
                .head
                .subjects
                .get_mut(&id)
                .filter(|record| !record.retired)
            {
                record.due.insert("after-ready".to_owned());
            }
        }
    }
    Ok(transaction::current()?
        .read(&plan.chain.store)
        .await?
        .head
        .subjects
        != before.head.subjects)
}

async fn call_before_apply(
    plan: &Plan,
    is_preview: bool,
    progress: &Progress,
) -> Result<Vec<Report>> {
    let mut reports = Vec::new();
    let Some(chain) = &plan.stored_chain else {
        return Ok(reports);
    };
    let (head, network) = (&chain.head, NetworkHooks::new(chain)?);
    let recovering = head.has_failed(head.revision)
        || head.applied < head.revision
        || head.phase == Phase::Tombstone
        || !due(head, "after-ready").is_empty();
    for hook @ (service, operation) in hooks(&chain.services, BEFORE_APPLY) {
        let changes = subject_changes::find(
            operation,
            &chain.topology.subjects,
            &plan.prepared.outcome.subjects,
        );
        let Some(changes) = changes.or_else(|| plan.is_upgrade.then(Arguments::default)) else {
            continue;
        };
        let arguments = Arguments {
            plan: is_preview,
            recovering,
            upgrading: plan.is_upgrade,
            allow_quorum_loss: plan.request.options.allow_quorum_loss,
            ..changes
        };
        // Load the secret keys for the hook, and ignore errors. Many changes need no key, so the plugin decides whether a
        // missing key is an error.
        let secrets = network.secrets(hook, "chain").await.unwrap_or_default();
        let executor = network.executor(progress, None);
        let report =
            Box::pin(network.call(hook, "chain", json!(arguments), secrets, &executor)).await?;
        for note in &report.notes {
            progress.emit(Event::PluginNote {
                plugin: service.plugin.name(),
                note: note.clone().into(),
            });
        }
        reports.push(report);
    }
    Ok(reports)
}
