//! The last step of `--wait`: waits until the plugins report that the network can commit transactions.

use std::time::Duration;

use anyhow::Result;
use chain_diagnostic::{Diagnose, Diagnostic};
use chain_plugin_sdk::health::PERMANENT;
use tokio::time::Instant;

use super::OperationError;
use super::network_hooks::NetworkHooks;
use crate::Progress;
use crate::event::operation::OperationEvent;
use crate::stored::ChainContext;
use chain_cluster::status::Fault;
use chain_runtime::Note;
use chain_runtime::contract::Severity;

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
    let mut reported = chain_diagnostic::Text::default();
    loop {
        let notes = hooks.health(&running).await.into_iter();
        let (errors, warnings): (Vec<Note>, Vec<Note>) =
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
pub fn fault(note: Note) -> Fault {
    let code = chain_model::finding::Code::of_plugin(&note.code);
    match note.severity {
        Severity::Error => code.error(note.diagnose()),
        _ => code.warning(note.diagnose()),
    }
}

/// Lists the problems, with their hints.
pub(super) fn describe(faults: &[Fault]) -> Diagnostic {
    chain_diagnostic::lines(faults.iter().map(Diagnose::diagnose))
}
