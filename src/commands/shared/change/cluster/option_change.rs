//! Lets plugins say whether changed options can hold for a chain that runs: the hook `before-change`.
//!
//! It is called before the first write, and only for services whose options change.

use chain_plugin_sdk::change::Arguments;
use chain_plugin_sdk::descriptor::Operation;
use serde_json::{Value, json};

use super::quorum::ready;
use crate::commands::shared::cluster_executor::ClusterExecutor;
use crate::commands::shared::hooks::HookRun;
use crate::commands::shared::notes;
use crate::ui::sanitize;
use chain_model::state::Store;
use chain_render::ResolvedService;
use chain_render::expand::topology;
use chain_render::operate::{
    BEFORE_CHANGE, OperationCall, OperationScope, about, hooks as operations, run_operation,
};
use chain_render::secrets::Secrets;
use chain_runtime::contract::Subject;

/// Calls the hook for each service with changed options, and shows what it reports as part of the plan.
///
/// # Errors
/// A plugin refuses its options.
pub(super) async fn check<S: Store>(
    hooks: &HookRun<'_, S>,
    allow_quorum_loss: bool,
) -> anyhow::Result<()> {
    let prepared = hooks.prepared;
    let due: Vec<(&ResolvedService, &Operation, &Value)> =
        operations(&prepared.outcome.services, BEFORE_CHANGE)
            .filter_map(|(service, operation)| {
                let before = prepared.changed_options.get(&service.key())?;
                Some((service, operation, before))
            })
            .collect();
    if due.is_empty() {
        return Ok(());
    }
    let subjects = &prepared.outcome.subjects;
    let running: Vec<Subject> = subjects
        .iter()
        .filter(|it| !it.foreign && it.workload.is_some())
        .filter(|it| !prepared.changes.added.contains(&it.id))
        .cloned()
        .collect();
    let ready: Vec<String> = ready(hooks, &running).await?.into_iter().collect();
    let topology = topology(hooks.resolved, subjects.clone());
    let scope = OperationScope {
        topology: &topology,
        public: &prepared.outcome.public,
        head: Some(&prepared.head),
        granted: hooks.granted,
        consents: hooks.consents,
    };
    let executor = ClusterExecutor {
        clusters: hooks.clusters,
        store: hooks.store,
        printer: hooks.printer,
        amend: None,
    };
    for (service, operation, before) in due {
        let kind = about(operation);
        let Some(subject) = subjects.iter().find(|it| it.kind == kind) else {
            continue;
        };
        let arguments = Arguments {
            before: before.clone(),
            ready: ready.clone(),
            allow_quorum_loss,
        };
        let start = OperationCall {
            service,
            services: &prepared.outcome.services,
            operation,
            subject: &subject.id,
            args: json!(arguments),
            files: Vec::new(),
            seed: hooks.seed,
            // It judges public options alone.
            secrets: Secrets::default(),
        };
        let report = run_operation(start, &scope, hooks.runtime, &executor).await?;
        for line in report.text.lines() {
            let line = sanitize::one_line(line);
            hooks.printer.note(&format!("plan: {line}"));
        }
        for note in &report.notes {
            notes::show(service.plugin.name(), note, hooks.printer);
        }
    }
    Ok(())
}
