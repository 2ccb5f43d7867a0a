//! Prints the list of operations and the result of an operation, as text or in the format of `-o`.

use chain_plugin_sdk::UNFINISHED;
use chain_plugin_sdk::descriptor::Operation;
use serde_json::{Value, json};

use super::{offline, show, show_and_list_files, table};
use crate::cli::format::Format;
use crate::commands::Context;
use crate::ui::Printer;
use chain_engine::operate::ServiceOperation;
use chain_operate::operate::about;
use chain_runtime::contract::operate::Report;

/// The output streams and format of `run`.
pub(super) struct Output {
    format: Option<Format>,
    /// Prints the document.
    stdout: Printer,
    /// Prints everything else.
    printer: Printer,
}

impl Output {
    /// Creates the output of `run`. If the user chose a `format`, redirects all other output of `context` to stderr. An operation may print
    /// the objects that it changes, and those lines would corrupt the JSON or YAML on stdout.
    pub(super) fn new(format: Option<Format>, context: &mut Context) -> Self {
        let stdout = context.printer.clone();
        if format.is_some() {
            context.reserve_stdout();
        }
        Self {
            format,
            stdout,
            printer: context.printer.clone(),
        }
    }

    /// Prints the list of operations in the format of `-o`, and returns true. If the user chose no format, prints nothing and returns
    /// false.
    pub(super) fn operations(&self, operations: &[ServiceOperation<'_>]) -> anyhow::Result<bool> {
        let Some(format) = &self.format else {
            return Ok(false);
        };
        let items = operations.iter().map(|(service, operation)| {
            json!({
                "name": operation.name,
                "plugin": service.plugin.name(),
                "about": about(operation),
                "hook": operation.hook,
                "summary": operation.summary,
                "args": operation.args,
            })
        });
        let items: Vec<Value> = items.collect();
        let list = json!({"kind": "OperationList", "items": items});
        format.print(&list, &self.stdout)?;
        Ok(true)
    }

    /// Prints the report of an operation and writes its files.
    pub(super) fn report(
        &self,
        operation: &Operation,
        subject: &str,
        mut report: Report,
    ) -> anyhow::Result<bool> {
        let is_finished = report.notes.iter().all(|note| note.code != UNFINISHED);
        let print = if operation.offline {
            offline::show
        } else {
            show
        };
        let Some(format) = &self.format else {
            if let Some(text) = table::render(operation, &report) {
                report.text = text;
            }
            return Ok(print(&report, &self.printer)? && is_finished);
        };
        let text = std::mem::take(&mut report.text);
        let table = std::mem::take(&mut report.table);
        // Only an offline operation may write into subdirectories.
        let (is_ok, files) = if operation.offline {
            (
                print(&report, &self.printer)?,
                report.files.iter().map(|file| file.name.clone()).collect(),
            )
        } else {
            (true, show_and_list_files(&report, &self.printer)?)
        };
        let document = json!({
            "kind": "OperationResult",
            "operation": operation.name,
            "subject": subject,
            "result": serde_json::from_str::<Value>(&table).unwrap_or_default(),
            "text": text.trim_end(),
            "files": files,
        });
        format.print(&document, &self.stdout)?;
        Ok(is_ok && is_finished)
    }
}
