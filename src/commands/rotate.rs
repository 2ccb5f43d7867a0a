//! `kubectl chain rotate`: replaces a key of a running chain.

use std::path::PathBuf;
use std::time::Duration;

use chain_cluster::Connection;
use chain_engine::rotate::{Request, Update};
use clap::Args;

use super::Context;
use crate::ui::{Printer, sanitize};

/// Replace a key, so that the network rejects the old one
///
/// The command prints its plan, stores a new key, and then updates the network:
/// it casts votes, changes channels, and restarts nodes without breaking quorum.
///
/// If the command is interrupted, or waits for other parties, run it again. It
/// resumes at the unfinished step.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Show the plan for the key of a node
  kubectl chain rotate node1 --dry-run

  # Replace the CA of a Fabric organization
  kubectl chain rotate org1 --key ca --chain test-chain")]
pub struct Rotate {
    /// Node, user, organization or add-on that has the key
    #[arg(value_name = "NAME")]
    pub owner: String,
    /// Name of the key, if NAME has several
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Print the plan and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// How long a node may take to stop or to become ready, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
}

impl Rotate {
    /// Replaces the key.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        context.engine.catalog.add_files(&self.plugins)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context
            .read_chain(&connection, self.chain.as_deref())
            .await?;
        let request = Request {
            name: &self.owner,
            key: self.key.as_deref(),
            dry_run: self.dry_run,
            timeout: self.timeout,
            observer: &|update| {
                self.show(update, &context.printer)
                    .map_err(anyhow::Error::reallocate_into_boxed_dyn_error_without_backtrace)
            },
        };
        context
            .engine
            .rotate(&chain, &request, &context.progress)
            .await?;
        Ok(true)
    }

    fn show(&self, update: Update<'_>, printer: &Printer) -> anyhow::Result<()> {
        match update {
            Update::Planned(rotation) => {
                for (number, step) in (1..).zip(&rotation.steps) {
                    let state = if number <= rotation.done {
                        " (done)"
                    } else {
                        ""
                    };
                    printer.line(&format!(
                        "plan: {number}. {}{state}",
                        sanitize::one_line(&step.says)
                    ))?;
                }
            }
            Update::Step(rotation) => {
                let says = rotation
                    .steps
                    .get(rotation.done)
                    .map_or("", |step| &step.says);
                printer.note(&format!(
                    "step {} of {}: {}",
                    rotation.done + 1,
                    rotation.steps.len(),
                    sanitize::one_line(says)
                ));
            }
            Update::Pending(report) => {
                super::run::show(report, printer)?;
            }
            Update::Finished(rotation) => printer.line(&format!(
                "rotated key `{}` of {}; take a new backup",
                sanitize::one_line(&rotation.key),
                self.owner
            ))?,
        }
        Ok(())
    }
}
