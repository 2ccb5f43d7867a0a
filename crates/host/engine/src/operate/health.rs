//! The last step of `--wait`: waits until the plugins report that the network can commit transactions.

use std::time::Duration;

use chain_plugin_sdk::health::PERMANENT;
use chain_process::text::{HINT, LINE, compose};
use tokio::time::Instant;

use super::network_hooks::NetworkHooks;
use super::{OperationError, OperationEvent};
use crate::stored::ChainContext;
use crate::{Progress, Result};
use chain_cluster::status::Fault;
use chain_runtime::contract::{Diagnostic, Severity};

/// The shortest and the longest pause between two checks. Within these limits, the pause is a tenth of the elapsed time.
const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// Waits until the plugins' `health` hooks report no error, and then reports any warnings from these hooks.
///
/// Fails immediately if a node needs `repair`, or if a plugin marks an error as permanent. Also fails if errors remain after `timeout`.
pub async fn wait(chain: &ChainContext, timeout: Duration, progress: &Progress) -> Result<()> {
    let unhealthy = |problems| {
        let chain = chain.head.chain.clone();
        Err(OperationError::Unhealthy { chain, problems }.into())
    };
    let lost = Fault::of_lost_volumes(&chain.head, &chain.resolved.namespace);
    if !lost.is_empty() {
        return unhealthy(lost);
    }
    let running = chain.running()?;
    if running.is_empty() {
        return Ok(());
    }
    let hooks = NetworkHooks::new(chain)?;
    let start = Instant::now();
    let mut reported = String::new();
    loop {
        let notes = hooks.health(&running).await.into_iter();
        let (errors, warnings): (Vec<Diagnostic>, Vec<Diagnostic>) =
            notes.partition(|note| note.severity == Severity::Error);
        let Some(first) = errors.first() else {
            for warning in warnings {
                progress.emit(OperationEvent::HealthWarning(warning));
            }
            return Ok(());
        };
        if start.elapsed() >= timeout || errors.iter().any(|error| error.code == PERMANENT) {
            return unhealthy(errors.into_iter().map(fault).collect());
        }
        if first.message != reported {
            reported.clone_from(&first.message);
            progress.emit(OperationEvent::NotHealthy(first));
        }
        tokio::time::sleep((start.elapsed() / 10).clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
}

/// Converts a diagnostic of a plugin to a health problem.
pub fn fault(note: Diagnostic) -> Fault {
    let code = chain_model::finding::Code::of_plugin(&note.code);
    match note.severity {
        Severity::Error => code.error(note.message, note.hint),
        _ => code.warning(note.message, note.hint),
    }
}

/// Formats health problems as one error message. The message lists all problems first, followed by their hints without duplicates.
pub(super) fn describe(faults: &[Fault]) -> String {
    let messages: Vec<&str> = faults.iter().map(|fault| fault.message.as_str()).collect();
    let mut hints: Vec<&str> = Vec::new();
    for hint in faults.iter().filter_map(|fault| fault.hint.as_deref()) {
        if !hints.contains(&hint) {
            hints.push(hint);
        }
    }
    let problems = LINE.join(messages);
    if hints.is_empty() {
        problems
    } else {
        compose!("{problems}{HINT}{}", LINE.join(hints))
    }
}
