//! Decides which nodes can serve as sources in a minimal backup. A minimal backup copies only one node (the source) from each group
//! of nodes that store the same ledgers.

use anyhow::{Error, Result};
use chain_cluster::ClusterError;
use chain_cluster::copy::CopyError;
use chain_cluster::exec::ExecError;
use chain_cluster::wait::WaitError;
use chain_diagnostic::with_causes;
use chain_plugin_sdk::backup::{INCOMPLETE_DATA, Replicas};
use chain_plugin_sdk::health::PERMANENT;
use chain_runtime::Note;
use chain_runtime::contract::Severity;

use crate::backup::BackupError;
use crate::backup::replicas::Sources;
use chain_engine::Progress;
use chain_engine::change::ChangeError;
use chain_engine::event::operation::OperationEvent::HealthWarning;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::stored::StoredError;

/// The maximum number of times that the backup switches to another source node after a failed copy. The limit is low, because each attempt
/// may restart a node, and the cause of the failure may affect all nodes.
const MAX_FAILED: usize = 2;

/// Runs the network's health check, and returns the groups of nodes that can be restored from each other's data. Health errors are
/// reported as warnings.
///
/// Returns no groups if any node might have wrong data. That is the case after a fork, or after a permanent error that names no
/// node. A halt alone does not mean that data is wrong.
pub(super) async fn check(
    chain: &ChainContext,
    groups: &[Replicas],
    has_risks: bool,
    progress: &Progress,
) -> Result<Sources> {
    let mut sources = Sources::default();
    if groups.iter().all(|group| group.nodes.len() < 2) {
        return Ok(sources);
    }
    sources.groups = groups.to_vec();
    for note in NetworkHooks::new(chain)?.health(&chain.running()?).await {
        if has_risks && note.code == INCOMPLETE_DATA {
            sources.groups.clear();
        }
        if note.severity == Severity::Error {
            if chain.nodes().any(|node| node.id == note.path) {
                sources.unhealthy.insert(note.path.clone());
            } else if [PERMANENT, "fork"].contains(&note.code.as_str()) {
                sources.groups.clear();
            }
            progress.emit(HealthWarning(note));
        }
    }
    Ok(sources)
}

/// Returns whether the backup should try again after `error`, by copying a different node instead of the failed node.
pub(super) fn may_retry(sources: &Sources, error: &Error) -> bool {
    let is_of_node = match (error.downcast_ref::<ClusterError>(), error.downcast_ref()) {
        (Some(error), _) => !error.is_fatal() && !error.is_forbidden(),
        (_, Some(error)) => !matches!(error, &BackupError::NoTar { .. }),
        _ => {
            error.is::<ChangeError>()
                || error.is::<CopyError>()
                || error.is::<ExecError>()
                || error.is::<StoredError>()
                || error.is::<WaitError>()
        }
    };
    is_of_node && sources.failed.len() < MAX_FAILED
}

/// Reports that the backup starts again. `how` describes the next attempt.
pub(super) fn report_restart(how: &str, node: &str, error: &Error, progress: &Progress) {
    let cause = with_causes(error.as_ref()).to_string();
    let cause = cause.lines().next().unwrap_or_default();
    progress.emit(HealthWarning(Note {
        path: node.to_owned(),
        ..Note::warning("backup", format!("starting again {how}: {cause}"))
    }));
}
