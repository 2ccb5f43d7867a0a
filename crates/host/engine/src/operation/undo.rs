//! Undoes an operation that has failed or was interrupted, so that it cannot take effect later, when nobody checks it. The journal lists the
//! operation while it runs, so that the next command undoes it after a kill.

use anyhow::Result;
use chain_model::state::journal::Undo;
use chain_plugin_sdk::descriptor::Operation;
use chain_runtime::contract::operate::Report;
use chain_runtime::keywords::OperationKeywords;

use crate::event::stored::TransactionEvent;
use crate::journal::edit_journal;
use crate::operate::request::Request;
use crate::stored::ChainContext;
use crate::transaction::report_cleanup;
use crate::{Engine, Event, Progress};

/// Returns whether the operation is undone unless it succeeds.
pub fn is_undoable(operation: &Operation) -> bool {
    operation.changes().is_some() && OperationKeywords::of(operation).accepts_undo
}

impl Engine {
    /// Runs an operation that [is undoable](is_undoable). The caller holds the lock.
    pub(super) async fn run_or_undo(
        &self,
        chain: &ChainContext,
        request: Request<'_>,
        progress: &Progress,
    ) -> Result<Report> {
        let entry = Undo {
            service: request.operation.0.key(),
            operation: request.operation.1.name.clone(),
            subject: request.subject.to_owned(),
            args: request.args.as_object().cloned().unwrap_or_default(),
        };
        edit_journal(&chain.store, |journal| {
            journal.undo.retain(|other| *other != entry);
            journal.undo.push(entry.clone());
        })
        .await?;
        let (chain, interrupt) = (&chain.reload(self).await?, request.interrupt.clone());
        let result = interrupt
            .during(Box::pin(self.run_operation(chain, request, progress)))
            .await;
        if result.is_ok() {
            forget(chain, &entry).await?;
        } else {
            report_cleanup(Box::pin(self.undo(chain, &entry, progress)).await, progress);
        }
        result
    }

    /// Undoes an operation, and removes it from the journal.
    pub(crate) async fn undo(
        &self,
        chain: &ChainContext,
        entry: &Undo,
        progress: &Progress,
    ) -> Result<()> {
        let chain = &chain.reload(self).await?;
        let mut operations = crate::operate::operations(&chain.services);
        let found = operations.find(|(service, operation)| {
            service.key() == entry.service
                && operation.name == entry.operation
                && is_undoable(operation)
        });
        if let Some(operation) = found {
            let mut args = entry.args.clone();
            args.insert("undo".to_owned(), true.into());
            let request = Request::new(operation, &entry.subject, args.into());
            let report = Box::pin(self.run_operation(chain, request, progress)).await?;
            if !report.text.is_empty() {
                progress.emit(TransactionEvent::Undone(&entry.operation, &report.text));
            }
            let plugin = operation.0.plugin.name();
            for note in &report.notes {
                progress.emit(Event::PluginNote {
                    plugin,
                    note: note.clone().into(),
                });
            }
        }
        forget(chain, entry).await
    }
}

async fn forget(chain: &ChainContext, entry: &Undo) -> Result<()> {
    let forgetting = edit_journal(&chain.store, |journal| {
        journal.undo.retain(|other| other != entry);
    });
    Ok(forgetting.await?)
}
