//! Finds out what a restore has left undone, and how the surviving objects differ from the restored spec.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::vaults::{KnownSecrets, restore_hint};
use chain_diagnostic::{diagnostic, indented, suggest, text};
use chain_model::finding::{Code, Finding};
use chain_model::state::head::name_of_id;

use super::checks::Stage;
use super::{Outcome, Plan};
use chain_engine::change;
use chain_engine::change::{Options, Request};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::transaction;
use chain_engine::transaction::edit_head;
use chain_engine::{Engine, Progress};

/// Returns the outcome of a restore. `has_applied` is false if the restore has written nothing but key Secrets.
pub(super) async fn read(engine: &Engine, plan: Plan, has_applied: bool) -> Result<Outcome> {
    let connection = plan.clusters.of("")?;
    let (chain, home) = (plan.head.chain.clone(), connection.namespace.clone());
    let head = transaction::current()?.read(&plan.store).await?.head;
    let mut problems = Vec::new();
    for lost in KnownSecrets::list(&plan.clusters, &head).await?.lost(&head) {
        let message = format!("{lost}, and was not restored from this backup");
        problems.push(Code::KeysMissing.error(message).hint(restore_hint(&[lost])));
    }
    let mut warnings = Vec::new();
    if has_applied {
        problems.extend(Finding::of_lost_volumes(&head, &home));
        let current = Box::pin(ChainContext::current(engine, connection, &chain)).await?;
        let stopped = current.stopped()?;
        for volume in plan
            .saved
            .unsaved_volumes()
            .iter()
            .filter(|volume| stopped.contains(&volume.subject))
        {
            let node = name_of_id(&volume.subject);
            let message = format!(
                "{node} stays stopped, because the backup lacks its data: {}",
                volume.reason
            );
            problems.push(Finding::needing_repair(message, node, &chain, &home));
        }
        if plan.is_partial {
            warnings.extend(Box::pin(compare(engine, &current, &plan)).await?);
        }
        let open = current.old_defaults()?;
        if !open.is_empty() {
            let message = diagnostic!(
                "the backup has old defaults that leave the chain open:{}",
                indented(open.iter().map(ToString::to_string))
            );
            let close = suggest!("apply", chain, "--old-defaults=close").in_namespace(&home);
            warnings.push(
                Code::OpenPort
                    .warning(message)
                    .hint(text!("to close them, run: {close}")),
            );
        }
    }
    Ok(Outcome {
        chain,
        namespace: home,
        other_copies: plan.other_copies,
        is_partial: plan.is_partial,
        warnings,
        problems,
    })
}

/// Compares the surviving objects with the stored spec. If they match, lets all commands change the chain again.
async fn compare(engine: &Engine, chain: &ChainContext, restore: &Plan) -> Result<Option<Finding>> {
    let options = Options {
        dry_run: true,
        ..Options::default()
    };
    let request = Request::new(chain.file().await?, options);
    let plan = Box::pin(engine.plan_unchecked(request, &Progress::default())).await?;
    let mut lines = Box::pin(change::differences_from_survivors(&plan)).await?;
    lines.extend(Box::pin(additions(chain, restore)).await?);
    edit_head(&chain.store, |head| {
        head.mark_outdated_spec(!lines.is_empty());
    })
    .await?;
    if lines.is_empty() {
        return Ok(None);
    }
    let message = diagnostic!(
        "these surviving objects differ from the restored spec, and were not changed:{}",
        indented(lines)
    );
    let hint = chain.head.outdated_spec_hint(&chain.resolved.namespace);
    Ok(Some(Code::SpecOutdated.warning(message).hint(hint)))
}

/// Describes the keys and ledgers that the chain got after the backup, and that its spec lacks.
async fn additions(chain: &ChainContext, restore: &Plan) -> Result<Vec<String>> {
    let subjects = &chain.head.subjects;
    let keys = subjects.iter().filter(|(id, record)| {
        record.retired
            && restore.stage != Stage::Exists
            && !restore.saved_head.subjects.contains_key(*id)
    });
    let mut lines: Vec<String> = keys
        .map(|(id, _)| format!("{id} has keys, but is not in the spec"))
        .collect();
    let ready = Vec::from_iter(chain.ready_nodes().await?);
    let heights = NetworkHooks::new(chain)?.heights(ready).await?;
    let mut ledgers: BTreeSet<&str> = heights
        .values()
        .flat_map(|heights| heights.keys().map(String::as_str))
        .collect();
    let saved = restore
        .saved
        .heights
        .iter()
        .flatten()
        .flat_map(|(_, heights)| heights.keys().map(String::as_str));
    for known in saved
        .chain(subjects.keys().map(|id| name_of_id(id)))
        .chain([""])
    {
        ledgers.remove(known);
    }
    lines.extend(
        ledgers
            .iter()
            .map(|name| format!("the nodes have the ledger {name}, which is not in the spec")),
    );
    Ok(lines)
}
