//! `get --watch`: prints each chain once, and again whenever it changes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Get, Row, document};
use crate::cli::format::Format;
use crate::commands::Context;
use crate::ui::is_broken_pipe;
use chain_cluster::Connection;
use chain_diagnostic::with_causes;
use chain_engine::run_inputs::now_ms;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The last printed state of each chain, by namespace and name.
type Printed = BTreeMap<(String, String), Vec<String>>;

struct Watch<'a> {
    command: &'a Get,
    connection: &'a Connection,
    context: &'a Context,
    printed: Printed,
    needs_headers: bool,
}

/// Prints `rows` and then their changes until the command is interrupted.
pub(super) async fn run(
    command: &Get,
    connection: &Connection,
    rows: &[Row],
    context: &Context,
) -> anyhow::Result<bool> {
    let mut watch = Watch {
        command,
        connection,
        context,
        printed: Printed::new(),
        needs_headers: !command.no_headers,
    };
    watch.print_changes(rows).await?;
    let mut last_error = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        match watch.poll().await {
            Ok(()) => last_error = None,
            Err(error) if is_broken_pipe(error.as_ref()) => return Err(error),
            Err(error) => {
                let message = with_causes(error.as_ref()).to_string();
                if last_error.as_ref() != Some(&message) {
                    context.printer.warning(&message);
                }
                last_error = Some(message);
            }
        }
    }
}

impl Watch<'_> {
    async fn poll(&mut self) -> anyhow::Result<()> {
        let rows = self
            .command
            .read(self.connection, &self.context.printer)
            .await?;
        self.print_changes(&rows).await
    }

    async fn print_changes(&mut self, rows: &[Row]) -> anyhow::Result<()> {
        let (printer, now_ms) = (&self.context.printer, now_ms()?);
        let output = self.command.output.as_ref();
        // The whole table is rendered, so that the lines of changed chains stay aligned with the earlier ones.
        let table = self.command.table(rows, now_ms);
        let table = table.render(output == Some(&Format::Wide), true);
        let (headers, lines) = table.split_once('\n').unwrap_or_default();
        let mut current = Printed::new();
        for (row, line) in rows.iter().zip(lines.lines()) {
            let key = (row.namespace.clone(), row.chain().to_owned());
            let state = row.cells(now_ms, |_| String::new());
            if self.printed.get(&key) != Some(&state) {
                match output {
                    Some(Format::Name) => printer.line(format!("chain/{}", row.chain()))?,
                    Some(format) if format.is_document() => {
                        if let Some(document) = self.document(row).await? {
                            format.print_streamed(&document, printer)?;
                        }
                    }
                    _ => {
                        if std::mem::take(&mut self.needs_headers) {
                            printer.line(headers)?;
                        }
                        printer.line(line)?;
                    }
                }
                self.printed.insert(key.clone(), state.clone());
            }
            current.insert(key, state);
        }
        for (namespace, chain) in self
            .printed
            .keys()
            .filter(|key| !current.contains_key(*key))
        {
            printer.note(format!(
                "chain/{chain} in namespace {namespace} is no longer listed"
            ));
        }
        self.printed = current;
        Ok(())
    }

    async fn document(&self, row: &Row) -> anyhow::Result<Option<serde_json::Value>> {
        let result = document(self.connection, row, self.context).await;
        self.command.skip_unreachable(result, &self.context.printer)
    }
}
