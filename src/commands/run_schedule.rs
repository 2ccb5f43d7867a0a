//! `kubectl chain run-schedule`: the hidden command that the pod of a schedule runs.

use anyhow::Context as _;
use anyhow::bail;
use chain_cluster::Connection;
use chain_commands::schedule::Run;
use chain_runtime::contract::Severity;
use clap::Args;

use super::Context;
use crate::ui::events::backup::size;
use chain_engine::transaction::exclusive;
use chain_model::spec::schedule::APPROVAL_VARIABLE;

/// Run one schedule of a chain
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Run the schedule `nightly`, as its pod does
  kubectl chain run-schedule nightly --chain demo --pod demo-nightly-1-abcde")]
pub struct RunSchedule {
    /// Name of the schedule
    #[arg(value_name = "SCHEDULE")]
    pub schedule: String,
    /// Name of the chain
    #[arg(long, value_name = "NAME")]
    pub chain: String,
    /// The pod of this run, which other commands name as the holder of the lock
    #[arg(long, value_name = "NAME")]
    pub pod: String,
}

impl RunSchedule {
    /// Runs the schedule's task.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        exclusive(self.run_task(context)).await
    }

    async fn run_task(self, context: &mut Context) -> anyhow::Result<bool> {
        let Context {
            engine,
            printer,
            progress,
            ..
        } = context;
        if let Ok(approval) = std::env::var(APPROVAL_VARIABLE) {
            engine.acceptance.approval = serde_json::from_str(&approval)
                .with_context(|| format!("invalid ${APPROVAL_VARIABLE}"))?;
        }
        let connection = Connection::open(&engine.connect).await?;
        let beginning = Run::begin(
            engine,
            &connection,
            &self.chain,
            &self.schedule,
            &self.pod,
            progress,
        );
        let run = Box::pin(beginning).await?;
        if let Some(task) = run.schedule.backup.clone() {
            let interrupt = super::backup::listen_for_interrupt(printer);
            let saved = Box::pin(run.back_up(engine, &task, &interrupt, progress)).await?;
            let (file, size) = (saved.path.display(), size(saved.bytes));
            printer.line(format!("chain/{} saved in {file} ({size})", self.chain))?;
            for path in saved.deleted {
                printer.line(format!("{} deleted", path.display()))?;
            }
        } else if let Some(task) = run.schedule.renew.clone() {
            let reports = Box::pin(run.renew(engine, &task, progress)).await?;
            for report in &reports {
                super::run::show(report, printer)?;
            }
            // Fail on warnings, because nobody reads the log of a successful run.
            let mut notes = reports.iter().flat_map(|report| &report.notes);
            if notes.any(|note| matches!(note.severity, Severity::Warning | Severity::Error)) {
                bail!(
                    "some certificates that expire within {} days were not renewed",
                    task.days_before
                );
            }
        }
        Ok(true)
    }
}
