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

    /// Called with the new workloads that will have pods, after their PVCs and before the workloads are created.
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

    /// Returns the limits that currently override the group's `max_unavailable` for some of `members`, as computed by their plugins.
    /// `down` lists the members that are down.
    fn limits(
        &self,
        _group: &str,
        _members: &BTreeSet<ObjectId>,
        _down: &BTreeSet<ObjectId>,
    ) -> impl Future<Output = Result<Vec<DownLimit>, Box<dyn std::error::Error + Send + Sync>>>
    {
        async { Ok(Vec::new()) }
    }

    /// Returns whether the last call of [`Self::limits`] found that this member is ready but does not participate. Such a member is
    /// updated first.
    fn is_broken(&self, _member: &ObjectId) -> bool {
        false
    }

    /// Called before a running `member` of `group` is updated. From then on, the member's health check is pending, even for a later run
    /// that finds the member already updated.
    fn before_update(
        &self,
        _group: &str,
        _member: &ObjectId,
    ) -> impl Future<Output = Result<(), ClusterError>> {
        async { Ok(()) }
    }

    /// Returns whether an interrupted run updated this member but did not see it pass its health check.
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
