//! Calls the plugin hooks that run when a plugin's options change: `choose-options` and `before-change`.

use anyhow::Result;
use chain_operate::operate::{
    BEFORE_CHANGE, OperationCall, OperationScope, StepExecutor, about, hooks, run_operation,
};
use chain_operate::secrets::Secrets;
use chain_plugin_sdk::change::Arguments;
use chain_plugin_sdk::descriptor::Operation;
use chain_render::ResolvedService;
use chain_render::chain_update::Prepared;
use chain_render::expand::topology;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use serde_json::{Value, json};

use super::ResolvedRequest;
use crate::event::change::ChangeEvent;
use crate::{Event, Progress};

/// Runs the hooks for a planned change.
pub struct OptionHooks<'a, E> {
    /// The request that changes the options.
    pub request: &'a ResolvedRequest,
    /// The chain after the change.
    pub prepared: &'a Prepared,
    /// Runs the steps of the hooks.
    pub executor: E,
    /// Whether the change goes to an output folder. Only the hooks that are marked `offline` run then.
    pub is_offline: bool,
    /// Receives the notes of the hooks.
    pub progress: &'a Progress,
}

impl<'a, E: StepExecutor> OptionHooks<'a, E> {
    pub(super) fn hooks(
        &self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a ResolvedService, &'a Operation)> {
        let is_offline = self.is_offline;
        hooks(&self.prepared.outcome.services, name)
            .filter(move |(_, operation)| operation.offline || !is_offline)
    }

    /// Calls the hook `before-change` of each service whose options change. `ready` lists the IDs of the ready nodes. Fails if a plugin
    /// refuses its options.
    pub async fn check(&self, ready: &[String]) -> Result<()> {
        for (service, operation) in self.hooks(BEFORE_CHANGE) {
            let mut subjects = self.prepared.outcome.subjects.iter();
            let subject = subjects.find(|subject| subject.kind == about(operation));
            let Some((subject, before)) =
                subject.zip(self.prepared.changed_options.get(&service.key()))
            else {
                continue;
            };
            let arguments = Arguments {
                before: before.clone(),
                ready: ready.to_vec(),
                allow_quorum_loss: self.request.options.allow_quorum_loss,
                offline: self.is_offline,
            };
            self.call(service, operation, subject, json!(arguments))
                .await?;
        }
        Ok(())
    }

    /// Runs one hook on the planned chain, and reports its text and notes.
    pub(super) async fn call(
        &self,
        service: &ResolvedService,
        operation: &Operation,
        subject: &Subject,
        args: Value,
    ) -> Result<Report> {
        let (request, outcome) = (self.request, &self.prepared.outcome);
        let call = OperationCall {
            service,
            services: &outcome.services,
            operation,
            subject: &subject.id,
            args,
            files: Vec::new(),
            seed: request.entropy.seed,
            // Pass no secrets, because these hooks read only public options.
            secrets: Secrets::default(),
        };
        let scope = OperationScope {
            topology: &topology(&request.resolved, outcome.subjects.clone()),
            public: &outcome.public,
            head: Some(&self.prepared.head),
            granted: &request.permissions,
            consents: &request.consents,
        };
        let report = run_operation(call, &scope, &request.runtime, &self.executor).await?;
        self.progress
            .emit(ChangeEvent::OptionsChanging(&report.text));
        let plugin = service.plugin.name();
        for note in &report.notes {
            self.progress.emit(Event::PluginNote {
                plugin,
                note: note.clone().into(),
            });
        }
        Ok(report)
    }
}
