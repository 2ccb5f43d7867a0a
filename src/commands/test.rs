//! `kubectl chain test`: commits a transaction to prove that a chain works.

use std::time::Duration;

use chain_cluster::Connection;
use chain_diagnostic::{Diagnose, diagnostic, suggest, text};
use chain_engine::operate::health::fault;
use chain_engine::operate::test_transaction::{self, Outcome};
use chain_render::manifest::yaml;
use clap::Args;
use serde_json::{Value, json};

use super::Context;
use super::doctor::DoctorOutput;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::{Level, Message, Printer, Table};

/// Commit a test transaction and print its latency
///
/// The command sends one transaction on every channel, as an application would.
/// The transaction stays in the ledger, but changes no application state.
///
/// The exit code is 1 if a transaction fails, or if none could be sent. To check
/// a chain without writing to it, use `doctor`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Test a chain
  kubectl chain test test-chain

  # Allow 10 seconds, and print the result for a script
  kubectl chain test test-chain --timeout 10s -o json")]
pub struct Test {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// How long to wait for the commits, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<DoctorOutput>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Test {
    /// Prints the result. Returns true if the test passed.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context
            .read_chain(&connection, self.chain.as_deref())
            .await?;
        let outcome = Box::pin(test_transaction::run(&chain, self.timeout)).await?;
        let (name, namespace) = (&chain.head.chain, &chain.resolved.namespace);
        let (printer, document) = (&context.printer, document(name, namespace, &outcome));
        match self.output {
            Some(DoctorOutput::Json) => {
                printer.document(&serde_json::to_string_pretty(&document)?)?;
            }
            Some(DoctorOutput::Yaml) => printer.data(yaml::value(&document)?.as_bytes())?,
            None => print(name, &outcome, printer)?,
        }
        if outcome.commits.is_empty() && outcome.errors.is_empty() {
            let doctor = suggest!("doctor", name).in_namespace(namespace);
            anyhow::bail!(
                diagnostic!("chain `{name}` could not be tested")
                    .hint(text!("to check it without a transaction, run: {doctor}"))
            );
        }
        Ok(outcome.passed())
    }
}

pub(super) fn print(chain: &str, outcome: &Outcome, printer: &Printer) -> std::io::Result<()> {
    let mut table = Table::new(["ledger", "block", "latency", "transaction"]);
    for commit in &outcome.commits {
        table.row([
            if commit.ledger.is_empty() {
                chain
            } else {
                &commit.ledger
            },
            &commit.block.to_string(),
            &format!("{} ms", commit.latency_ms),
            &commit.transaction,
        ]);
    }
    if !table.is_empty() {
        printer.data(table.render(false, true).as_bytes())?;
    }
    for warning in &outcome.warnings {
        printer.warning(warning.diagnose());
    }
    for error in &outcome.errors {
        printer.message(&Message::new(Level::Error, error.diagnose()));
    }
    Ok(())
}

/// Builds the JSON document. Its findings have the same keys as the findings of `doctor`.
fn document(chain: &str, namespace: &str, outcome: &Outcome) -> Value {
    let errors = outcome
        .errors
        .iter()
        .map(|error| ("error", fault(error.clone())));
    let warnings = outcome
        .warnings
        .iter()
        .map(|note| ("warning", fault(note.clone())));
    let findings = errors.chain(warnings).map(|(severity, finding)| {
        json!({"severity": severity, "code": finding.code, "message": finding.message, "remedy": chain_diagnostic::joined_hints(&finding.hints)})
    });
    json!({
        "kind": "ChainTest", "chain": chain, "namespace": namespace, "passed": outcome.passed(),
        "commits": outcome.commits, "findings": findings.collect::<Vec<_>>(),
    })
}
