//! Calls the plugin hooks that run when a plugin's options change: `choose-options` and `before-change`.

use chain_operate::operate::{OperationCall, run_operation};
use chain_operate::secrets::Secrets;
use chain_plugin_sdk::descriptor::Operation;
use chain_render::ResolvedService;
use chain_render::expand::topology;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use serde_json::Value;

use super::{ChangeEvent, Plan};
use crate::{Event, Progress, Result};

impl Plan {
    /// Runs one hook on the planned chain, and reports its text and notes.
    pub(super) async fn call_options_hook(
        &self,
        service: &ResolvedService,
        operation: &Operation,
        subject: &Subject,
        args: Value,
        progress: &Progress,
    ) -> Result<Report> {
        let (request, outcome) = (&self.request, &self.prepared.outcome);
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
        let topology = topology(&request.resolved, outcome.subjects.clone());
        let scope = self.operation_scope(&topology, &outcome.public);
        let executor = self.executor(progress);
        let report = run_operation(call, &scope, &request.runtime, &executor).await?;
        progress.emit(ChangeEvent::OptionsChanging(&report.text));
        let plugin = service.plugin.name();
        for note in &report.notes {
            progress.emit(Event::PluginNote { plugin, note });
        }
        Ok(report)
    }
}
