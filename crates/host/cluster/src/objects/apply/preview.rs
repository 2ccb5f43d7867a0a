//! Previews an apply with server dry runs. Writes nothing.

use std::collections::BTreeSet;

use futures::future::join;
use futures::stream::{self, StreamExt as _};
use serde_json::Value;

use super::items::{items, kinds_of, list_live};
use super::pods::{PodSample, adds_pods, starts_pods, try_pods};
use super::{Applier, ApplyPlan, Hooks, Item, NoHooks, Outcome};
use crate::compare::git_managers::is_applied_from_git;
use crate::compare::recreated::is_recreated;
use crate::compare::{covers, is_ours_alone};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::live::{LiveObjects, is_of_chain, is_terminating};
use chain_model::state::ObjectId;

/// The preview of one object.
#[derive(Debug)]
pub struct Preview {
    /// The object's ID.
    pub id: ObjectId,
    /// The live object, if it exists. For a Secret, only the metadata.
    pub live: Option<Value>,
    /// The object as the API server would store it, or the reason for its rejection.
    pub result: Result<Value, ClusterError>,
}

/// Applies the plan in a server dry run, for `--dry-run=server`, `diff` and the preflight checks. The result includes unchanged objects
/// only if the argument `all` is true.
///
/// An error that concerns a single object is returned in its [`Preview`].
pub async fn preview(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
    all: bool,
) -> Result<Vec<Preview>, ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    let live = list_live(connection, plan, &kinds).await?;
    let items = items(connection, plan, &kinds, &live)?;
    let applier = Applier::new(connection, plan, &NoHooks);
    let asked: Vec<_> = items
        .iter()
        .filter(|item| all || !item.is_unchanged)
        .map(|item| applier.preview_one(item))
        .collect();
    Ok(stream::iter(asked)
        .buffered(plan.options.concurrency.max(1))
        .collect()
        .await)
}

impl Preview {
    /// Returns the outcome that a real apply would have. Whenever an apply changes something, even in a dry run, the API server updates
    /// the time of our `managedFields` entry. This reveals changes to a Secret without reading its values.
    pub fn outcome(&self, result: &Value) -> Outcome {
        let Some(live) = self.live.as_ref().filter(|live| !is_terminating(live)) else {
            return Outcome::Created;
        };
        let same = |(key, value): (&String, &Value)| match (key.as_str(), result.get(key)) {
            ("status", _) => true,
            ("metadata", Some(after)) => {
                let keys = ["labels", "annotations", "managedFields"];
                keys.iter().all(|key| value.get(key) == after.get(key))
            }
            (_, after) => after == Some(value),
        };
        if live.as_object().into_iter().flatten().all(same) {
            Outcome::Unchanged
        } else {
            Outcome::Configured
        }
    }
}

/// Returns the outcome of each object that an apply would change, using server dry runs. Fails if the API server rejects an object.
pub async fn planned_outcomes(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<Vec<(ObjectId, Outcome)>, ClusterError> {
    let mut outcomes = Vec::new();
    for mut preview in preview(connection, plan, false).await? {
        let outcome = match std::mem::replace(&mut preview.result, Ok(Value::Null)) {
            Ok(result) => preview.outcome(&result),
            // Ignore a node port conflict, because the port may be moving between two Services of the chain. It becomes free when the old
            // Service is updated.
            Err(error) if error.is_about_node_ports() => match preview.live {
                Some(_) => Outcome::Configured,
                None => Outcome::Created,
            },
            Err(error) => return Err(error),
        };
        let is_left = plan.options.from_git && outcome != Outcome::Unchanged;
        outcomes.push((
            preview.id,
            if is_left { Outcome::OutOfSync } else { outcome },
        ));
    }
    Ok(outcomes)
}

/// Like [`planned_outcomes`], but only compares with the live objects and sends no dry runs. In case of doubt, an object counts as
/// changed. Fails if an object has another owner.
pub async fn compared_outcomes(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<Vec<(ObjectId, Outcome)>, ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    let live = list_live(connection, plan, &kinds).await?;
    let items = items(connection, plan, &kinds, &live)?;
    let applier = Applier::new(connection, plan, &NoHooks);
    let mut outcomes = Vec::new();
    for item in items {
        let outcome = match item.live.filter(|live| !is_terminating(live)) {
            None => Outcome::Created,
            Some(there) => {
                applier.check_owner(&item, there).await?;
                // Treat an immutable object as unchanged, because its name contains a hash of its content.
                let immutable = item.object.get("immutable") == Some(&Value::Bool(true));
                let is_synced = (is_applied_from_git(there) || is_recreated(there))
                    && covers(there, item.object);
                if immutable || is_synced || item.is_unchanged {
                    Outcome::Unchanged
                } else {
                    Outcome::Configured
                }
            }
        };
        outcomes.push((item.id, outcome));
    }
    Ok(outcomes)
}

/// The dry-run results for a representative sample of the plan.
#[derive(Debug)]
pub struct Samples {
    /// The dry-run results. Covers the existing objects that would change, and one sample from each group of similar new objects. The
    /// objects of different nodes differ only in numbers, so one sample covers all nodes. Mounted files that are updated without a pod
    /// restart are sampled in the same way.
    pub objects: Vec<Preview>,
    /// A sample pod for each distinct pod spec that the plan would start.
    pub pods: Vec<PodSample>,
    /// Objects that do not exist yet.
    pub new_objects: BTreeSet<ObjectId>,
    /// Workloads that have no pods yet.
    pub new_workloads: BTreeSet<ObjectId>,
}

/// Like [`preview`], but sends only a sample of the objects. The preflight checks use this. The sample includes pods, because the API
/// server accepts a workload even if it will reject the workload's pods. Such a rejection would otherwise appear only in events.
pub async fn preview_samples(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<Samples, ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    let live = list_live(connection, plan, &kinds).await?;
    let items = items(connection, plan, &kinds, &live)?;
    let applier = Applier::new(connection, plan, &NoHooks);
    let mut seen = BTreeSet::new();
    let mut asked = Vec::new();
    let mut started = Vec::new();
    for item in items.iter().filter(|item| !item.is_unchanged) {
        let starts = starts_pods(item);
        let is_sampled = item
            .live
            .is_none_or(|live| is_own_config_map(live, plan.uid));
        let shape = if is_sampled || starts {
            shape(item.object)
        } else {
            String::new()
        };
        if !is_sampled || seen.insert((item.live.is_some(), shape.clone())) {
            asked.push(applier.preview_one(item));
        }
        if starts {
            started.push((item, shape));
        }
    }
    let concurrency = plan.options.concurrency.max(1);
    let (objects, pods) = join(
        stream::iter(asked).buffered(concurrency).collect(),
        try_pods(connection, started),
    )
    .await;
    let ids = |wanted: fn(&Item<'_>) -> bool| {
        let all = items.iter().filter(|item| wanted(item));
        all.map(|item| item.id.clone()).collect()
    };
    Ok(Samples {
        objects,
        pods,
        new_objects: ids(|item| item.live.is_none()),
        new_workloads: ids(adds_pods),
    })
}

/// Creates each sample pod in a dry run, only to receive the API server's warnings. The user then also sees the warnings about unchanged
/// workloads.
pub async fn request_warnings(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<(), ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    let live = LiveObjects::default();
    let items = items(connection, plan, &kinds, &live)?;
    let workloads = items.iter().filter(|item| starts_pods(item));
    try_pods(
        connection,
        workloads.map(|item| (item, shape(item.object))).collect(),
    )
    .await;
    Ok(())
}

/// Returns whether a live object is a mutable `ConfigMap` that only this chain has written. Updating such an object cannot conflict, so
/// it needs no dry run. This matters because adding a node may change a `ConfigMap` of every other node.
fn is_own_config_map(live: &Value, uid: &str) -> bool {
    live.get("kind").is_some_and(|kind| kind == "ConfigMap")
        && live.get("immutable").is_none()
        && is_of_chain(live, uid)
        && is_ours_alone(live)
}

/// Returns a key for grouping similar objects (the object's "shape"). The key is the object's text without the parts that differ between
/// nodes: decimal digits, hexadecimal digits and file contents.
fn shape(object: &Value) -> String {
    fn plain(value: &Value) -> Value {
        match value {
            Value::Object(map) => map
                .iter()
                .filter(|(key, _)| !matches!(key.as_str(), "data" | "binaryData"))
                .map(|(key, value)| (without_digits(key), plain(value)))
                .collect(),
            Value::Array(list) => list.iter().map(plain).collect(),
            Value::String(text) => Value::String(without_digits(text)),
            Value::Number(_) => Value::from(0),
            other => other.clone(),
        }
    }
    fn without_digits(text: &str) -> String {
        text.chars().filter(|c| !c.is_ascii_hexdigit()).collect()
    }
    plain(object).to_string()
}

impl<H: Hooks> Applier<'_, H> {
    pub(super) async fn preview_one(&self, item: &Item<'_>) -> Preview {
        let mut live = item.live.cloned();
        let result = loop {
            match &live {
                // The apply waits for the deletion and then creates the object again.
                Some(there) if is_terminating(there) => break Ok(item.object.clone()),
                Some(there) => match self.check_owner(item, there).await {
                    Ok(())
                        if self.plan.options.from_git
                            || is_applied_from_git(there)
                            || is_recreated(there) =>
                    {
                        break self.preview_sync(item, there).await;
                    }
                    Ok(())
                        if crate::checks::storage_class::needs_replacement(there, item.object) =>
                    {
                        let deletion = self.connection.try_delete(&item.kind, &item.id).await;
                        break deletion.map(|()| item.object.clone());
                    }
                    Ok(()) => break self.patch(item, false, true).await,
                    Err(error) => break Err(error),
                },
                None => match self.patch(item, true, true).await {
                    Err(
                        error
                        @ (ClusterError::Conflict { .. } | ClusterError::FieldConflict { .. }),
                    ) => {
                        match self
                            .connection
                            .get(&item.kind, &item.id.namespace, &item.id.name)
                            .await
                        {
                            Ok(Some(there)) => live = Some(there),
                            Ok(None) => break Err(error),
                            Err(error) => break Err(error),
                        }
                    }
                    // Ignore this error. The server checks that the Role of a `RoleBinding` exists, but a dry run has not created that
                    // Role.
                    Err(error) if item.id.kind == "RoleBinding" && error.is_not_found() => {
                        break Ok(item.object.clone());
                    }
                    result => break result,
                },
            }
        };
        Preview {
            id: item.id.clone(),
            live,
            result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_differ_in_numbers_have_one_shape() {
        let claim = |name: &str, size: &str, mode: &str| {
            shape(&serde_json::json!({
                "kind": "PersistentVolumeClaim",
                "metadata": {"name": name},
                "spec": {"accessModes": [mode], "resources": {"requests": {"storage": size}}},
            }))
        };
        let one = claim("x-0-data", "10Gi", "ReadWriteOnce");
        assert_eq!(one, claim("x-17-data", "20Gi", "ReadWriteOnce"));
        assert_ne!(one, claim("x-1-data", "10Gi", "ReadOnlyMany"));
        let files =
            |text: &str| shape(&serde_json::json!({"kind": "ConfigMap", "data": {"f": text}}));
        assert_eq!(files("one"), files("other"));
    }
}
