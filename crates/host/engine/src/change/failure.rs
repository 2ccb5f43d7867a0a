//! Records that nodes failed after a configuration change, so that later commands advise `rollback` instead of `apply`.

use std::fmt;

use anyhow::Result;
use chain_cluster::ClusterError;
use chain_diagnostic::{Suggestion, Text, suggest, text};
use chain_model::state::{Head, Store as _, StoreError};

use super::{ChangeError, Plan};
use crate::guard::one_way::Versions;
use crate::revision::previous_configuration;
use crate::transaction::edit_head;

/// The commands that `rollback` can undo after a failure. Plugin operations are not listed, because they may also have changed the
/// ledger. A failed operation must be run again instead.
const REVERSIBLE: [&str; 5] = ["apply", "doctor", "rollback", "scale", "set"];

/// A revision whose rollout failed, and that a rollback can undo.
#[derive(Debug, Clone)]
pub struct FailedRevision {
    /// The chain's name.
    pub chain: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// The revision that failed.
    pub number: u32,
    /// The revision to return to.
    pub rollback_to: u32,
}

impl FailedRevision {
    /// Finds the failed revision in an error or its causes.
    pub fn of<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a Self> {
        match error.downcast_ref() {
            Some(ChangeError::RevisionFailed { revision, .. }) => Some(revision),
            _ => Self::of(error.source()?),
        }
    }

    /// Returns the hint that undoes the change.
    pub fn undo_hint(&self) -> Text {
        text!("to undo the change, run: {}", self.rollback_command())
    }

    /// The command that undoes the change.
    pub fn rollback_command(&self) -> Suggestion {
        suggest!("rollback", self.chain, self.rollback_to).in_namespace(&self.namespace)
    }
}

impl fmt::Display for FailedRevision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { chain, number, .. } = self;
        write!(f, "revision {number} of chain `{chain}` failed")
    }
}

/// Returns whether the error means that nodes failed to start or to become healthy. Returns false for other causes, such as API
/// server or permission errors.
pub fn is_about_nodes(error: &ClusterError) -> bool {
    match error {
        ClusterError::NotReady { .. }
        | ClusterError::ManyNotReady { .. }
        | ClusterError::ContainerFailed(_)
        | ClusterError::GroupStopped { .. }
        | ClusterError::HealthGate { .. } => true,
        ClusterError::InCluster { source, .. } => is_about_nodes(source),
        ClusterError::Multiple(errors) => errors.iter().any(is_about_nodes),
        _ => false,
    }
}

/// Records the result of applying the revision. `applied` is the last revision that was applied before this command.
pub(super) async fn record_result(plan: &Plan, result: Result<()>, applied: u32) -> Result<()> {
    let number = plan.prepared.revision.number;
    let Err(error) = result else {
        let is_verified = plan.request.options.wait || applied < number;
        if is_verified && plan.prepared.head.has_failed(number) {
            clear_failures(plan).await?;
        }
        return Ok(());
    };
    let command = plan.request.command.name.split(' ').next();
    let is_reversible = command.is_some_and(|name| REVERSIBLE.contains(&name));
    // Decide whether the nodes caused the failure. Any error that is not a `ClusterError` counts as a node failure, because it
    // comes from a plugin hook or the health check.
    let blames_nodes = error.downcast_ref().is_none_or(is_about_nodes);
    if !is_reversible || !blames_nodes {
        return Err(error);
    }
    // Mark the revision as failed. If that write fails too, return the original error.
    match mark_failed(plan, applied).await {
        Ok(Some(revision)) => {
            let head = Head {
                applied,
                revision: number,
                ..plan.prepared.head.clone()
            };
            let versions = Versions {
                resolved: &plan.request.resolved,
                head: &head,
                subjects: &plan.prepared.outcome.subjects,
                store: &plan.chain.store,
                clusters: Some(&plan.chain.clusters),
            };
            if let Some(advice) = Box::pin(versions.refusal_of_rollback(revision.rollback_to)).await
            {
                // Record that the revision cannot be rolled back. Ignore a write error, because it is more important to show the
                // advice to the user.
                let _ = edit_head(&plan.chain.store, |head| head.mark_irreversible(number)).await;
                return Err(ChangeError::Irreversible {
                    revision,
                    advice,
                    source: error,
                }
                .into());
            }
            Err(ChangeError::RevisionFailed {
                revision,
                source: error,
            }
            .into())
        }
        Ok(None) | Err(_) => Err(error),
    }
}

/// Clears the "failed" status of recent revisions, because their configuration now works. Only revisions with the same
/// configuration as the current revision are affected. There can be several, because `stop` and `start` copy the latest
/// revision.
async fn clear_failures(plan: &Plan) -> Result<(), StoreError> {
    let (store, current) = (&plan.chain.store, &plan.prepared.revision);
    for number in (1..=current.number)
        .rev()
        .take_while(|number| plan.prepared.head.has_failed(*number))
    {
        let revision = store.read_revision(number).await;
        if revision.is_ok_and(|revision| revision.configuration() == current.configuration()) {
            edit_head(store, |head| head.clear_failure(number)).await?;
        }
    }
    Ok(())
}

/// Marks the revision as failed. Does nothing if the same configuration has worked before.
async fn mark_failed(plan: &Plan, applied: u32) -> Result<Option<FailedRevision>, StoreError> {
    let (head, revision) = (&plan.prepared.head, &plan.prepared.revision);
    let stored = plan.prepared.stored.as_ref();
    if applied == 0 || stored.is_some_and(|stored| stored.version.is_from_git()) {
        return Ok(None);
    }
    let working = plan.chain.store.read_revision(applied).await?;
    if working.configuration() == revision.configuration() && !head.has_failed(applied) {
        return Ok(None);
    }
    let Some(rollback_to) = previous_configuration(&plan.chain.store, head, revision).await? else {
        return Ok(None);
    };
    let number = revision.number;
    edit_head(&plan.chain.store, |head| {
        head.mark_failure(number, rollback_to);
    })
    .await?;
    Ok(Some(FailedRevision {
        chain: head.chain.clone(),
        namespace: plan.chain.primary.namespace.clone(),
        number,
        rollback_to,
    }))
}
