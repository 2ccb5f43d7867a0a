//! Applies the objects of a plan, individually or concurrently.

use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::owners::Owners;
use super::{ApplyPlan, Hooks, Item, Outcome};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::live::{finalizers, is_terminating};
use crate::monitoring::wakeup::Wakeup;
use crate::object_api::{ApiKind, show_object};
use crate::request::ApplyMode;
use chain_model::state::ObjectId;

/// Applies a plan. Holds the plan, the connection and the caller's callbacks.
pub(crate) struct Applier<'a, H> {
    pub connection: &'a Connection,
    pub plan: &'a ApplyPlan<'a>,
    pub hooks: &'a H,
    pub(super) owners: Owners,
}

impl<'a, H> Applier<'a, H> {
    pub(super) fn new(connection: &'a Connection, plan: &'a ApplyPlan<'a>, hooks: &'a H) -> Self {
        Self {
            connection,
            plan,
            hooks,
            owners: Owners::default(),
        }
    }
}

/// kubectl's annotation with the time of the last restart.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// The maximum number of Services that are applied concurrently. The API server allocates their addresses sequentially, so a higher
/// limit would only delay other objects.
const MAX_CONCURRENT_SERVICES: usize = 16;

impl<H: Hooks> Applier<'_, H> {
    /// Applies objects concurrently. If one object fails, the other objects are still attempted. After a fatal error, no new requests
    /// start.
    pub(super) async fn apply_all(
        &self,
        items: &[&Item<'_>],
    ) -> Result<Vec<Outcome>, ClusterError> {
        let (mut services, mut others) = (Vec::new(), Vec::new());
        for item in items {
            if item.kind.group.is_empty() && item.kind.kind == "Service" {
                services.push(*item);
            } else {
                others.push(self.apply_one(item));
            }
        }
        let concurrency = self.plan.options.concurrency.max(1);
        let mut results = stream::select(
            stream::once(Box::pin(self.apply_services(services))).flat_map(stream::iter),
            stream::iter(others).buffer_unordered(concurrency),
        );
        let mut outcomes = Vec::new();
        let mut errors = Vec::new();
        while let Some(result) = results.next().await {
            match result {
                Ok(outcome) => outcomes.push(outcome),
                Err(error) if error.is_fatal() => return Err(error),
                Err(error) => errors.push(error),
            }
        }
        match errors.len() {
            0 => Ok(outcomes),
            1 => Err(errors.remove(0)),
            _ => Err(ClusterError::Multiple(errors)),
        }
    }

    /// Applies Services. When a node port moves from one Service to another, the API server rejects the second Service until the first has
    /// released the port. Rejected Services are therefore retried as long as each round applies at least one Service.
    async fn apply_services(
        &self,
        mut items: Vec<&Item<'_>>,
    ) -> Vec<Result<Outcome, ClusterError>> {
        let at_once = self
            .plan
            .options
            .concurrency
            .clamp(1, MAX_CONCURRENT_SERVICES);
        let mut done = Vec::new();
        loop {
            let (mut refused, mut any_applied) = (Vec::new(), false);
            let tried = items
                .into_iter()
                .map(async |item| (item, self.apply_one(item).await));
            let mut tried = stream::iter(tried).buffer_unordered(at_once);
            while let Some((item, result)) = tried.next().await {
                match result {
                    Err(error) if error.is_about_node_ports() => refused.push((item, error)),
                    Err(error) if error.is_fatal() => return vec![Err(error)],
                    result => {
                        any_applied |= result.is_ok();
                        done.push(result);
                    }
                }
            }
            drop(tried);
            if refused.is_empty() || !any_applied || self.plan.options.fresh {
                done.extend(refused.into_iter().map(|(_, error)| Err(error)));
                return done;
            }
            items = refused.into_iter().map(|(item, _)| item).collect();
        }
    }

    /// Applies one object and reports its outcome to the hooks.
    pub(crate) async fn apply_one(&self, item: &Item<'_>) -> Result<Outcome, ClusterError> {
        let mut outcome = self.create_or_update(item).await?;
        if self.plan.options.restarted_at.is_some() {
            outcome = Outcome::Restarted;
        }
        self.hooks.done(&item.id, outcome);
        Ok(outcome)
    }

    pub(super) async fn patch(
        &self,
        item: &Item<'_>,
        create_only: bool,
        dry_run: bool,
    ) -> Result<Value, ClusterError> {
        if !dry_run {
            self.hooks.fence().await?;
        }
        let restarted_at = self.plan.options.restarted_at.as_deref();
        let restart = restarted_at.map(|time| restart_of(item, time));
        self.connection
            .apply_object(
                &item.kind,
                &item.id.namespace,
                &item.id.name,
                restart.as_ref().unwrap_or(item.object),
                ApplyMode {
                    // Another field manager may own the annotation from the last restart.
                    force: self.plan.options.force_conflicts || restart.is_some(),
                    restart: restart.is_some(),
                    dry_run,
                    create_only,
                    lenient: create_only && !dry_run && self.plan.options.checked,
                },
            )
            .await
    }

    /// Returns the object that the API server would store for an existing item.
    pub async fn dry_run(&self, item: &Item<'_>) -> Result<Value, ClusterError> {
        self.patch(item, false, true).await
    }

    async fn create_or_update(&self, item: &Item<'_>) -> Result<Outcome, ClusterError> {
        let mut live = item.live.cloned();
        loop {
            match &live {
                Some(there) if is_terminating(there) => {
                    self.wait_gone(item).await?;
                    live = None;
                }
                Some(there) => {
                    self.check_owner(item, there).await?;
                    if self.delete_unbound_claim(item, there).await? {
                        live = None;
                        continue;
                    }
                    let after = self.patch(item, false, false).await?;
                    if is_terminating(&after) {
                        live = Some(after);
                        continue;
                    }
                    return Ok(if meta(&after, "uid") != meta(there, "uid") {
                        Outcome::Created
                    } else if meta(&after, "resourceVersion") == meta(there, "resourceVersion") {
                        Outcome::Unchanged
                    } else {
                        Outcome::Configured
                    });
                }
                None => match self.patch(item, true, false).await {
                    Ok(_) => return Ok(Outcome::Created),
                    // The object exists, but was not in the list of objects with the chain's label. Either it has another owner, or it was
                    // just created.
                    Err(
                        error
                        @ (ClusterError::Conflict { .. } | ClusterError::FieldConflict { .. }),
                    ) => {
                        live = self
                            .connection
                            .get(&item.kind, &item.id.namespace, &item.id.name)
                            .await?;
                        if live.is_none() {
                            return Err(error);
                        }
                    }
                    Err(error) => return Err(error),
                },
            }
        }
    }

    /// Deletes a PVC so that it can be recreated with different immutable fields. Only a PVC that was never bound is deleted. Returns
    /// whether the PVC is deleted.
    async fn delete_unbound_claim(
        &self,
        item: &Item<'_>,
        live: &Value,
    ) -> Result<bool, ClusterError> {
        let is_replaced =
            |live: &Value| crate::checks::storage_class::needs_replacement(live, item.object);
        if !is_replaced(live) {
            return Ok(false);
        }
        self.hooks.fence().await?;
        let is_deleted = Box::pin(crate::prune::delete_if(
            self.connection,
            &item.kind,
            &item.id,
            live,
            is_replaced,
        ))
        .await?;
        if is_deleted {
            wait_gone(
                self.connection,
                &item.kind,
                &item.id,
                self.plan.options.timeout,
            )
            .await?;
        }
        Ok(is_deleted)
    }

    async fn wait_gone(&self, item: &Item<'_>) -> Result<(), ClusterError> {
        self.hooks
            .waiting(&item.id, "is terminating; waiting for its deletion");
        wait_gone(
            self.connection,
            &item.kind,
            &item.id,
            self.plan.options.timeout,
        )
        .await
    }
}

/// Returns the patch that restarts a workload's pods. It sets the same annotation as `kubectl rollout restart`.
fn restart_of(item: &Item<'_>, time: &str) -> Value {
    json!({
        "apiVersion": item.kind.api_version(),
        "kind": item.kind.kind,
        "metadata": {"name": item.id.name, "namespace": item.id.namespace},
        "spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: time}}}},
    })
}

/// Waits until a terminating object has been deleted or replaced by a new object.
pub async fn wait_gone(
    connection: &Connection,
    kind: &ApiKind,
    id: &ObjectId,
    timeout: Duration,
) -> Result<(), ClusterError> {
    let begun = Instant::now();
    let mut wakeup = Wakeup::for_object(connection, kind, &id.namespace, &id.name);
    loop {
        match connection.get(kind, &id.namespace, &id.name).await? {
            Some(there) if is_terminating(&there) => {
                if begun.elapsed() >= timeout {
                    return Err(ClusterError::Terminating {
                        what: show_object(id),
                        namespace: id.namespace.clone(),
                        after: timeout,
                        finalizers: finalizers(&there),
                    });
                }
            }
            _ => return Ok(()),
        }
        wakeup.changed().await;
    }
}
