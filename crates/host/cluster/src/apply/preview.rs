//! Previews an apply by server dry runs; nothing is written.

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
    /// The object.
    pub id: ObjectId,
    /// The live object; `None` if there is none. Of a Secret only the metadata.
    pub live: Option<Value>,
    /// As the server would store it, or why it would refuse.
    pub result: Result<Value, ClusterError>,
}

/// Asks the server what applying would do, writing nothing; for `--dry-run=server`, `diff` and the plan's checks.
/// Objects that would not change are asked for only with `all`.
///
/// # Errors
/// The server does not answer. Errors of one object are in its [`Preview`].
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
    /// What the server would do. Whenever an apply changes something, also in a dry run, the server updates the time of
    /// our entry in `managedFields`. So a change shows even for a Secret, whose values are not read.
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

/// The outcome for each object that applying would change, by server dry runs; nothing is written.
///
/// # Errors
/// The server refuses an object, or does not answer.
pub async fn planned_outcomes(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<Vec<(ObjectId, Outcome)>, ClusterError> {
    let mut outcomes = Vec::new();
    for mut preview in preview(connection, plan, false).await? {
        let outcome = match std::mem::replace(&mut preview.result, Ok(Value::Null)) {
            Ok(result) => preview.outcome(&result),
            // A node port that moves within the chain is free once its old Service has been changed.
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

/// As [`planned_outcomes`], by comparing with the live objects alone: no object is sent. When in doubt it counts as changed.
///
/// # Errors
/// An object belongs to somebody else, or the server does not answer.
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
                // The name of an immutable object contains a hash of its content.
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

/// The server's answers for a sample of the plan that stands for all of it.
#[derive(Debug)]
pub struct Samples {
    /// Existing objects that would change, and one new object of each shape: a server that accepts the objects of one node
    /// accepts those of the others, which differ in numbers only. The same holds for files that change in place.
    pub objects: Vec<Preview>,
    /// One pod of each shape that the plan would start.
    pub pods: Vec<PodSample>,
    /// Objects that do not exist yet.
    pub new_objects: BTreeSet<ObjectId>,
    /// Workloads that have no pods yet.
    pub new_workloads: BTreeSet<ObjectId>,
}

/// As [`preview`], for the plan's checks. The server accepts a workload even if it will refuse its pods, which then
/// shows in events only: so pods are tried, too.
///
/// # Errors
/// As [`preview`].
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

/// Sends one pod of each shape as a dry run, so that the server repeats its warnings about workloads that do not change.
///
/// # Errors
/// As [`preview`].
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

/// Whether a live object is a mutable `ConfigMap` that nobody but this chain has written. Nothing in it can be in the way of a
/// change, and a node that is added may change one of every other node.
fn is_own_config_map(live: &Value, uid: &str) -> bool {
    live.get("kind").is_some_and(|kind| kind == "ConfigMap")
        && live.get("immutable").is_none()
        && is_of_chain(live, uid)
        && is_ours_alone(live)
}

/// An object as text without what differs from node to node: digits (also hexadecimal ones), and the contents of files.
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
                // It will be gone by then, and is created again.
                Some(there) if is_terminating(there) => break Ok(item.object.clone()),
                Some(there) => match self.check_owner(item, there).await {
                    Ok(())
                        if self.plan.options.from_git
                            || is_applied_from_git(there)
                            || is_recreated(there) =>
                    {
                        break self.preview_sync(item, there).await;
                    }
                    Ok(()) if crate::storage_class::needs_replacement(there, item.object) => {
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
                    // The server looks up the Role of a binding, and a dry run has not created that Role.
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
