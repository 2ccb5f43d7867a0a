//! Runs the preflight checks of a plan in the required order.

use std::collections::BTreeSet;
use std::io;
use std::time::Instant;

use anyhow::Result;
use chain_cluster::apply;
use chain_cluster::preflight::NamespaceState;
use chain_model::finding::Finding;
use chain_model::state::StoreError;
use chain_process::log_target::STEP;
use chain_render::parties::rules;
use futures::future::join3;

use super::before_apply;
use super::capacity;
use super::checks::{ClusterChecks, NamespaceTask};
use super::downtime;
use super::free_values::Replacement;
use super::lost_record;
use super::lost_volumes;
use super::namespaces;
use super::pending;
use super::plan;
use super::plan::Status;
use super::summary;
use super::{Plan, hosts};
use crate::event::change::ChangeEvent;
use crate::stored::other_copies::{CopySearch, is_down};
use crate::{Engine, Progress};

/// The results of the preflight checks. Namespaces are given as (cluster, name).
#[derive(Default)]
pub(super) struct Preflight {
    /// Namespaces that are not known to exist.
    pub unconfirmed: BTreeSet<(String, String)>,
    /// Namespaces that are known to be missing.
    pub absent: BTreeSet<(String, String)>,
    /// The UID of the primary namespace, if it was read.
    pub primary_uid: Option<String>,
    /// Whether a namespace of the chain lacks its reference ConfigMap.
    pub lacks_references: bool,
    /// Whether a representative sample of the plan's objects has passed a server-side dry run.
    pub is_sampled: bool,
    /// A warning that the cluster lacks the CPU or memory for a new chain.
    pub shortage: Option<Finding>,
}

/// Returns the UID of a namespace that exists and may be read.
pub(super) fn namespace_uid(state: &NamespaceState) -> Option<String> {
    match state {
        NamespaceState::Exists { uid, .. } => Some(uid.clone()),
        _ => None,
    }
}

/// Runs the preflight checks, and reports a summary of the plan. Another chain may already use one of the plan's default values,
/// such as a node port. In that case, returns replacement values, and the caller must plan again.
pub(super) async fn run_preflight(
    plan: &mut Plan,
    namespace: NamespaceTask,
    engine: &Engine,
    progress: &Progress,
) -> Result<Option<Replacement>> {
    tracing::info!(target: STEP, "running preflight checks");
    check_other_copies(plan, engine, progress).await?;
    Box::pin(pending::check_pending(plan, engine, progress)).await?;
    lost_volumes::record_lost_volumes(plan, progress).await?;
    let finding_keys = lost_record::find_keys_without_state(plan);
    let makes_revision = plan.prepared.changed && !plan.request.options.dry_run;
    let connection = makes_revision.then(|| plan.chain.primary.clone());
    let finding_user = async move { connection?.user_name().await };
    let checks = join3(
        check_clusters(plan, namespace, progress),
        finding_keys,
        finding_user,
    );
    let (checked, keys, user) = Box::pin(checks).await;
    if let Some(user) = user {
        plan.request.command.user.get_or_insert(user);
        plan.prepared.revision.command = Some(plan.request.command.clone());
    }
    let keys = keys?;
    // Handle key Secrets that exist without a state ConfigMap. Skip this if the namespace belongs to another chain with the same
    // name. The Secrets then belong to that chain, which stores its state in another namespace.
    let store_error = checked
        .as_ref()
        .err()
        .and_then(anyhow::Error::downcast_ref::<StoreError>);
    let is_taken = matches!(
        store_error,
        Some(StoreError::NamespaceTaken {
            is_orphaned: false,
            ..
        })
    );
    if keys.is_empty() && !is_taken && (checked.is_err() || plan.request.options.adopt) {
        Box::pin(lost_record::check_objects_without_keys(plan)).await?;
    }
    if !keys.is_empty() && !is_taken {
        // Discard the result of the checks, because they assumed a chain with new keys.
        lost_record::check_keys_without_state(plan, &keys).await?;
        plan.status = Status::StateLost(keys);
        return Ok(None);
    }
    if let Some(replacement) = checked? {
        return Ok(Some(replacement));
    }
    plan.status = Status::Checked;
    Box::pin(plan::omit_futile_hints(plan, engine)).await;
    // Report the plugins' notes only now that the ports are final, because a note may mention a port.
    plan::report_notes(plan, progress);
    for difference in rules::differences(
        &plan.request.resolved,
        &plan.prepared.outcome.public.parties,
    ) {
        progress.emit(ChangeEvent::PreflightWarning(&difference));
    }
    if let Some(mut summary) = summary::summary(plan) {
        Box::pin(before_apply::add_hook_restarts(plan, &mut summary)).await;
        progress.emit(ChangeEvent::Planned(&summary));
        let updates = summary.updates.as_ref();
        Box::pin(downtime::report_downtime(
            plan,
            |id| updates.is_none_or(|known| known.restarted.contains(id)),
            progress,
        ))
        .await?;
    }
    // Check that new host names resolve. Skip the DNS lookups if a third-party plugin may have chosen the names, because the
    // plugin could leak data through the lookups.
    let resolved = &plan.request.resolved;
    if resolved.spec.plugins.is_empty()
        || resolved.source.path.is_some()
        || plan.request.options.overlay.is_some()
    {
        hosts::report_unresolved(&plan.prepared.added_hosts, progress).await;
    }
    Ok(None)
}

/// Refuses to start a stopped or deleted chain if the same chain was restored from a backup elsewhere and is running there.
pub(super) async fn check_other_copies(
    plan: &Plan,
    engine: &Engine,
    progress: &Progress,
) -> Result<()> {
    let Some(stored) = &plan.prepared.stored else {
        return Ok(());
    };
    if !is_down(stored.head.phase) || is_down(plan.prepared.phase) {
        return Ok(());
    }
    let search = CopySearch::new(&engine.connect, &plan.chain.primary, &stored.head);
    Box::pin(search.check_start(&stored.head, progress)).await
}

/// Checks the clusters and finds the missing namespaces. For an unchanged chain, checks only that each reference ConfigMap exists.
async fn check_clusters(
    plan: &mut Plan,
    namespace: NamespaceTask,
    progress: &Progress,
) -> Result<Option<Replacement>> {
    if !plan.request.options.allow_gitops {
        plan.prepared.check_not_from_git()?;
    }
    list_live_objects(plan).await;
    for part in &plan.parts {
        let places = part
            .namespaces
            .iter()
            .map(|name| (part.cluster.clone(), name.clone()));
        plan.preflight.unconfirmed.extend(places);
    }
    let (prepared, store) = (&plan.prepared, &plan.chain.store);
    let kinds_by_namespace = prepared.kinds_by_namespace();
    let references = store.has_home_references(&prepared.head, &kinds_by_namespace);
    if prepared.stored.is_some()
        && !prepared.writes()
        && !plan.request.attempts.were_ports_refused()
    {
        if !references.await? {
            plan.preflight.lacks_references = true;
            plan.preflight.primary_uid = namespace_uid(&namespace.await.map_err(io::Error::from)??);
        }
        return Ok(None);
    }
    let checking = ClusterChecks::new(plan, progress).run(namespace);
    let checks = join3(checking, references, capacity::check_capacity(plan));
    let (checked, references, shortage) = Box::pin(checks).await;
    if !matches!(checked, Ok((_, None))) || references.is_err() {
        // The checks did not pass. First test whether another command has changed the chain in the meantime. If so, report that
        // conflict instead.
        prepared.check_head_unchanged(store).await?;
    }
    // If a namespace belongs to another chain, report that error first. It is the cause of any conflicts with the objects in
    // that namespace.
    let references = match references {
        Err(taken @ StoreError::NamespaceTaken { .. }) => return Err(taken.into()),
        references => references,
    };
    let (states, replacement) = checked?;
    if replacement.is_some() {
        return Ok(replacement);
    }
    references?;
    namespaces::check_namespaces(plan, &states)?;
    if let Some(warning) = &shortage {
        progress.emit(ChangeEvent::PreflightWarning(warning));
    }
    let preflight = &mut plan.preflight;
    preflight.shortage = shortage;
    preflight.is_sampled = true;
    preflight.primary_uid = states
        .get(&(String::new(), plan.chain.primary.namespace.clone()))
        .and_then(namespace_uid);
    for (place, state) in states {
        if matches!(state, NamespaceState::Exists { .. }) {
            preflight.unconfirmed.remove(&place);
        } else if state == NamespaceState::Missing {
            preflight.absent.insert(place);
        }
    }
    Ok(None)
}

/// Lists the live objects once, so that the checks and the rollout can share the list. This is not possible for a chain in several
/// clusters, because its Services are applied between the checks and the rollout. Errors are ignored here, because the checks report
/// all missing permissions at once.
async fn list_live_objects(plan: &mut Plan) {
    let ([part], true) = (plan.parts.as_slice(), plan.prepared.writes()) else {
        return;
    };
    let listed = apply::list(&part.connection, &plan.apply_plan(part)).await;
    if let (Ok(listed), Some(part)) = (listed, plan.parts.first_mut()) {
        part.listed = Some((listed, Instant::now()));
    }
}
