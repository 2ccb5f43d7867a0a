//! Callbacks through which the caller observes and controls an apply.

use std::collections::BTreeSet;
use std::future::Future;

use serde_json::Value;

use super::DownLimit;
use crate::error::ClusterError;
use chain_model::state::ObjectId;

/// What happened to an object. `Display` prints the same word as kubectl.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The object did not exist and was created.
    Created,
    /// The object was modified.
    Configured,
    /// The workload's pods were replaced. Nothing else changed.
    Restarted,
    /// Nothing was written.
    Unchanged,
    /// The object is no longer needed and was deleted.
    Pruned,
    /// The object was deleted together with its chain.
    Deleted,
    /// The object is no longer needed but was kept, because it has another owner or holds data.
    Kept,
    /// The object is missing or differs from Git. Only the GitOps tool may change it.
    OutOfSync,
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Created => "created",
            Self::Configured => "configured",
            Self::Restarted => "restarted",
            Self::Unchanged => "unchanged",
            Self::Pruned => "pruned",
            Self::Deleted => "deleted",
            Self::Kept => "kept",
            Self::OutOfSync => "out of sync (left to Argo CD or Flux)",
        })
    }
}

/// Callbacks of apply, prune and delete. All methods have a default.
pub trait Hooks {
    /// Called as soon as an object has been handled. The order within a wave is unspecified.
    fn done(&self, _id: &ObjectId, _outcome: Outcome) {}

    /// Called during a long wait, such as for an object to be deleted or for a pod to become ready.
    fn waiting(&self, _id: &ObjectId, _why: &str) {}

    /// Whether this run still holds the operation lock. Called before each write, so it should cache its answer briefly.
    fn fence(&self) -> impl Future<Output = Result<(), ClusterError>> {
        async { Ok(()) }
    }

    /// Called before new workloads are created, and after their PVCs are created. Receives only the workloads that will have pods.
    fn before_create(
        &self,
        _workloads: &[(&ObjectId, &Value)],
    ) -> impl Future<Output = Result<(), ClusterError>> {
        async { Ok(()) }
    }

    /// Called after these workloads were created, and before any running pod is replaced.
    fn after_create(&self, _workloads: &[&ObjectId]) -> impl Future<Output = ()> {
        async {}
    }

    /// Returns the `members` of `group` that should be updated last, such as the current leader. Each call queries their plugin.
    fn update_last(
        &self,
        _group: &str,
        _members: &[ObjectId],
    ) -> impl Future<Output = Result<BTreeSet<ObjectId>, Box<dyn std::error::Error + Send + Sync>>>
    {
        async { Ok(BTreeSet::new()) }
    }

    /// Asks the plugins how many of the `members` may be down at once. The returned limits override the group's `max_unavailable` for the
    /// members that they cover. `down` lists the members that are down now.
    fn limits(
        &self,
        _group: &str,
        _members: &BTreeSet<ObjectId>,
        _down: &BTreeSet<ObjectId>,
    ) -> impl Future<Output = Result<Vec<DownLimit>, Box<dyn std::error::Error + Send + Sync>>>
    {
        async { Ok(Vec::new()) }
    }

    /// Returns whether a member's pod is ready although the node does not participate in the chain. The answer comes from the last call of
    /// [`Self::limits`]. Such a member is updated first.
    fn is_broken(&self, _member: &ObjectId) -> bool {
        false
    }

    /// Called before a running `member` of `group` is updated. Records that the member still needs a health check. If this command is
    /// interrupted, the next command runs that check, even if the member is already updated.
    fn before_update(
        &self,
        _group: &str,
        _member: &ObjectId,
    ) -> impl Future<Output = Result<(), ClusterError>> {
        async { Ok(()) }
    }

    /// Returns whether a member still needs its health check. That happens if an earlier command updated the member and was interrupted
    /// before the check passed.
    fn is_gate_pending(&self, _member: &ObjectId) -> bool {
        false
    }

    /// Called when an updated member is not ready in time. Waits while the member makes progress, and returns whether to restart the
    /// timeout.
    fn extend_wait(&self, _member: &ObjectId) -> impl Future<Output = bool> {
        async { false }
    }

    /// Runs the plugin's health check. Called after `member` of `group` is ready again, and before the next member is updated.
    fn gate(
        &self,
        _group: &str,
        _member: &ObjectId,
    ) -> impl Future<Output = Result<(), Box<dyn std::error::Error + Send + Sync>>> {
        async { Ok(()) }
    }
}

/// Hooks that do nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoHooks;

impl Hooks for NoHooks {}
