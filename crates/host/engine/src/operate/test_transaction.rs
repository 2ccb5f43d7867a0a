//! Proves that a network works, by committing a transaction through the hook `test`.

use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_operate::operate::{TEST, about, hooks};
use chain_plugin_sdk::test_transaction::Arguments;
pub use chain_plugin_sdk::test_transaction::Commit;
use chain_runtime::Note;
use chain_runtime::contract::Severity;
use serde_json::json;
use tokio::time::Instant;

use super::OperationError;
use super::health::fault;
use super::network_hooks::NetworkHooks;
use crate::Progress;
use crate::event::operation::OperationEvent;
use crate::stored::ChainContext;

/// How long [`wait`] waits for a test transaction to be committed before it sends a new transaction.
const ATTEMPT: Duration = Duration::from_mins(1);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(3);
/// The extra time that the plugin hook gets after the test's timeout, so that the hook can report the timeout itself.
const GRACE: Duration = Duration::from_secs(15);

/// The result of a test.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Outcome {
    /// One entry for each ledger that committed its transaction.
    pub commits: Vec<Commit>,
    /// Why a ledger did not commit its transaction.
    pub errors: Vec<Note>,
    /// Why a ledger was not tested.
    pub warnings: Vec<Note>,
}

impl Outcome {
    /// Whether a transaction was committed, and none failed.
    pub fn passed(&self) -> bool {
        self.errors.is_empty() && !self.commits.is_empty()
    }
}

/// Commits one test transaction on each ledger. If the test does not pass, also calls the plugin hook `health` and adds its errors to the
/// outcome, because they explain the cause.
///
/// Returns an error if the chain is stopped, if no plugin has the hook `test`, or if that hook cannot run.
pub async fn run(chain: &ChainContext, timeout: Duration) -> Result<Outcome> {
    let (name, running) = (chain.head.chain.clone(), chain.running()?);
    if hooks(&chain.services, TEST).next().is_none() {
        return Err(OperationError::NoTestHook(name).into());
    }
    if running.is_empty() {
        return Err(OperationError::NotRunning(name).into());
    }
    let mut outcome = call_hooks(chain, timeout).await?;
    if !outcome.passed() {
        let notes = NetworkHooks::new(chain)?.health(&running).await.into_iter();
        let causes = notes.filter(|note| note.severity == Severity::Error);
        outcome.errors.extend(causes);
    }
    Ok(outcome)
}

/// Sends test transactions until an attempt has no errors. If the chain cannot be tested, succeeds and reports any warnings from the
/// plugins.
pub async fn wait(chain: &ChainContext, timeout: Duration, progress: &Progress) -> Result<()> {
    if hooks(&chain.services, TEST).next().is_none() || chain.running()?.is_empty() {
        return Ok(());
    }
    let start = Instant::now();
    loop {
        let outcome = call_hooks(chain, timeout.min(ATTEMPT)).await?;
        if outcome.errors.is_empty() {
            for warning in outcome.warnings {
                progress.emit(OperationEvent::HealthWarning(warning));
            }
            for commit in &outcome.commits {
                progress.emit(OperationEvent::Committed(commit));
            }
            return Ok(());
        }
        if start.elapsed() >= timeout {
            let (chain, problems) = (
                chain.head.chain.clone(),
                outcome.errors.into_iter().map(fault).collect(),
            );
            return Err(OperationError::Unhealthy { chain, problems }.into());
        }
        for error in &outcome.errors {
            progress.emit(OperationEvent::NotHealthy(error));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn call_hooks(chain: &ChainContext, timeout: Duration) -> Result<Outcome> {
    let ready = chain.ready_nodes().await?;
    let args = json!(Arguments {
        ready: Some(ready.into_iter().collect()),
        timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
    });
    let network = NetworkHooks::new(chain)?;
    let executor = network.quiet_executor();
    let mut outcome = Outcome::default();
    for hook in hooks(&chain.services, TEST) {
        let label = format!("the hook `{TEST}` of plugin `{}`", hook.0.plugin.name());
        for subject in chain.of_kind(about(hook.1)) {
            let secrets = network.secrets(hook, &subject.id).await?;
            let call = Box::pin(network.call(hook, &subject.id, args.clone(), secrets, &executor));
            let report = tokio::time::timeout(timeout.saturating_add(GRACE), call).await;
            let report = report.context(format!("{label} did not finish"))??;
            let commits: Vec<Commit> = serde_json::from_str(&report.table)
                .context(format!("{label} returned an invalid table"))?;
            outcome.commits.extend(commits);
            for note in report.notes {
                match note.severity {
                    Severity::Error => outcome.errors.push(note.into()),
                    Severity::Warning => outcome.warnings.push(note.into()),
                    Severity::Info => {}
                }
            }
        }
    }
    Ok(outcome)
}
