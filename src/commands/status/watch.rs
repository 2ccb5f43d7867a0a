//! `status -w`: polls the status. A terminal shows the latest table, and a pipe gets each new one.
//!
//! A table that cannot be refreshed is marked as stale, with its age and the reason.

use std::time::{Duration, Instant};

use super::{Status, look};
use crate::commands::Context;
use crate::ui::{Printer, age};
use chain_cluster::status::{ChainColumns, ChainStatus};
use chain_cluster::{Connection, silence};
use chain_diagnostic::with_causes;
use chain_engine::status::Surveys;

/// Pause between two refreshes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How often a pending refresh checks whether the table is stale.
const STALE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The escape sequence that moves the cursor to the top left and clears the screen.
const CLEAR: &[u8] = b"\x1b[H\x1b[2J";

type Table = (Vec<ChainStatus>, ChainColumns, Surveys);

/// The table that was printed last.
struct Shown {
    table: Table,
    read_at: Instant,
    is_stale: bool,
}

/// Prints the status whenever it changes, until the user interrupts it. Fails only if the first read fails.
pub(super) async fn run(
    command: &Status,
    context: &mut Context,
    connection: &Connection,
) -> anyhow::Result<bool> {
    let printer = context.printer.clone();
    let mut shown = Shown::new(look(command, context, connection).await?);
    shown.draw(command, &printer)?;
    // The error of the last refresh. It is shown instead of a pending retry, because it explains better why the table is stale.
    let mut failure: Option<String> = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let started = Instant::now();
        let mut refresh = Box::pin(look(command, context, connection));
        let result = loop {
            if let Ok(result) = tokio::time::timeout(STALE_CHECK_INTERVAL, &mut refresh).await {
                break result;
            }
            // With `--probe`, a slow refresh does not prove that the API server is down, because the nodes may be slow to answer.
            let asks_nodes = command.probe
                || shown
                    .table
                    .2
                    .values()
                    .any(|survey| survey.has_evidence || !survey.parties.members.is_empty());
            let is_overdue = !asks_nodes && started.elapsed() >= silence::REPORT_AFTER;
            if is_overdue || silence::is_silent(&connection.server) {
                let reason = failure.as_deref().unwrap_or("waiting for the API server");
                shown.mark_stale(command, &printer, reason)?;
            }
        };
        match result {
            Ok(table) => {
                failure = None;
                let is_new = shown.is_stale || shown.table != table;
                shown = Shown::new(table);
                if printer.out_is_terminal() {
                    shown.draw(command, &printer)?;
                } else if is_new {
                    if command.output.is_none() {
                        printer.data(b"\n")?;
                    }
                    shown.draw(command, &printer)?;
                }
            }
            Err(error) => {
                let reason = with_causes(error.as_ref()).to_string();
                if failure.as_ref() != Some(&reason) {
                    // Reset the flag, so that a pipe gets one warning for each new reason.
                    shown.is_stale = false;
                }
                shown.mark_stale(command, &printer, &reason)?;
                failure = Some(reason);
            }
        }
    }
}

impl Shown {
    fn new(table: Table) -> Self {
        Self {
            table,
            read_at: Instant::now(),
            is_stale: false,
        }
    }

    fn draw(&self, command: &Status, printer: &Printer) -> anyhow::Result<()> {
        if printer.out_is_terminal() {
            printer.data(CLEAR)?;
        }
        command.print_with_surveys(printer, &self.table.0, &self.table.1, &self.table.2)?;
        Ok(())
    }

    /// On a terminal, redraws the table with a current warning below it. Otherwise prints the warning once.
    fn mark_stale(
        &mut self,
        command: &Status,
        printer: &Printer,
        reason: &str,
    ) -> anyhow::Result<()> {
        if printer.out_is_terminal() {
            self.draw(command, printer)?;
        } else if self.is_stale {
            return Ok(());
        }
        self.is_stale = true;
        let elapsed = age(self.read_at.elapsed());
        printer.warning(format!(
            "the status is stale (last updated {elapsed} ago): {reason}"
        ));
        Ok(())
    }
}
