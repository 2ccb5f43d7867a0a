//! Deletes a chain's objects, but keeps everything that cannot be recreated.
//!
//! Workloads are deleted first, in stop order, and then the other objects. Volumes, key Secrets and the state `ConfigMap` are kept. The
//! state is marked as deleted, and `create` can recreate the chain from it. `purge` also deletes the volumes, key Secrets and
//! revisions. It deletes the state `ConfigMap` last, so that the next run can finish an interrupted purge. Deletion is idempotent.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use serde_json::Value;

use crate::apply::{Hooks, Outcome, wait_gone};
use crate::connect::{Connection, DEFAULT_CONCURRENCY};
use crate::error::ClusterError;
use crate::labels::{
    CHAIN, HEAD, HOME_REFERENCE, RECORD, UID, VAULT_TYPE, WORKLOAD, annotation, label, meta,
};
use crate::live::{LiveObjects, is_of_chain, is_terminating};
use crate::object_api::ApiKind;
use crate::prune::{delete_if, is_kept, may_delete};
use crate::request::ListQuery;
use crate::stop_order::{LeavingPods, StopOrder};
use crate::volume_pod;
use chain_model::state::{Inventory, ObjectId};

/// The objects to delete in one cluster.
#[derive(Debug, Clone)]
pub struct DeletePlan<'a> {
    /// The cluster's name in the spec, or "" for the primary cluster.
    pub cluster: &'a str,
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's UID.
    pub uid: &'a str,
    /// The namespaces of this cluster in which the chain has objects.
    pub namespaces: &'a BTreeSet<String>,
    /// The objects that the last revision applied. Their kinds are searched in addition to the standard kinds.
    pub inventory: &'a Inventory,
    /// The order in which workloads stop.
    pub stop_order: &'a StopOrder,
    /// Whether to delete volumes too. The chain's key Secrets and revisions are deleted separately, by [`purge_records`].
    pub purge: bool,
    /// How long to wait for all deletions to complete.
    pub timeout: Duration,
}

/// The namespaced kinds that any chain may have without a special grant from the user.
const USUAL_KINDS: &[(&str, &str)] = &[
    ("apps", "StatefulSet"),
    ("apps", "Deployment"),
    ("", "Pod"),
    ("networking.k8s.io", "Ingress"),
    ("policy", "PodDisruptionBudget"),
    ("networking.k8s.io", "NetworkPolicy"),
    ("", "Service"),
    ("", "ConfigMap"),
    ("", "Secret"),
    ("", "ServiceAccount"),
    ("rbac.authorization.k8s.io", "RoleBinding"),
    ("rbac.authorization.k8s.io", "Role"),
];

/// An annotation that the External Secrets Operator puts on the Secrets that it creates.
const EXTERNAL_SECRET_HASH: &str = "reconcile.external-secrets.io/data-hash";

/// Whether an object runs pods, or is a pod.
pub fn is_workload(id: &ObjectId) -> bool {
    matches!(id.group.as_str(), "apps" | "batch") || (id.group.is_empty() && id.kind == "Pod")
}

fn is_volume(id: &ObjectId) -> bool {
    id.group.is_empty()
        && matches!(
            id.kind.as_str(),
            "PersistentVolumeClaim" | "PersistentVolume"
        )
}

/// Returns whether an object has an owner reference. Kubernetes deletes such an object together with its owner.
fn has_owner(object: &Value) -> bool {
    object
        .pointer("/metadata/ownerReferences")
        .and_then(Value::as_array)
        .is_some_and(|owners| !owners.is_empty())
}

/// Returns whether deleting the chain also deletes this object. If a revision lists the object, a label with the chain's UID is sufficient.
/// The field managers are then not checked, because a restore or sync tool may have replaced them.
fn is_deleted(plan: &DeletePlan<'_>, id: &ObjectId, object: &Value) -> bool {
    let is_known =
        plan.inventory.contains(id) || !annotation(object, EXTERNAL_SECRET_HASH).is_empty();
    let is_own = may_delete(object, plan.uid)
        || (is_known && is_of_chain(object, plan.uid) && !is_kept(object));
    is_own && (plan.purge || !is_volume(id))
}

/// The chain's objects that no controller owns.
fn own_objects<'a>(live: &'a LiveObjects, uid: &str) -> Vec<(&'a ObjectId, &'a Value)> {
    live.iter()
        .filter(|(_, object)| is_of_chain(object, uid) && !has_owner(object))
        .collect()
}

/// Workloads are deleted first, and volumes last.
fn wave_of(id: &ObjectId) -> u8 {
    match (is_workload(id), is_volume(id)) {
        (true, _) => 0,
        (false, false) => 1,
        (false, true) => 2,
    }
}

/// Returns the outcome that [`delete_objects`] would report for each object. Writes nothing.
pub async fn planned_outcomes(
    connection: &Connection,
    plan: &DeletePlan<'_>,
) -> Result<Vec<(ObjectId, Outcome)>, ClusterError> {
    let kinds = kinds(connection, plan).await?;
    let live = LiveObjects::list(connection, plan.cluster, plan.chain, &kinds).await?;
    let mut outcomes = Vec::new();
    for (id, object) in own_objects(&live, plan.uid) {
        let goes = is_deleted(plan, id, object) || is_terminating(object);
        let outcome = if goes {
            Outcome::Deleted
        } else {
            Outcome::Kept
        };
        outcomes.push((id.clone(), outcome));
    }
    outcomes.sort_by_key(|(id, _)| wave_of(id));
    Ok(outcomes)
}

/// Deletes an object in a server dry run. Fails if RBAC or an admission policy refuses the deletion.
pub async fn check_deletion(connection: &Connection, id: &ObjectId) -> Result<(), ClusterError> {
    let kind = connection.kind_of_id(id).await?;
    connection.try_delete(&kind, id).await
}

/// Deletes the chain's objects in one cluster, waits for the deletions to complete, and returns their number. Keeps the state
/// `ConfigMap`, key Secrets and revisions.
pub async fn delete_objects<H: Hooks>(
    connection: &Connection,
    plan: &DeletePlan<'_>,
    hooks: &H,
) -> Result<usize, ClusterError> {
    for namespace in plan.namespaces {
        volume_pod::remove_left(connection, namespace, plan.uid).await?;
    }
    let kinds = kinds(connection, plan).await?;
    let live = LiveObjects::list(connection, plan.cluster, plan.chain, &kinds).await?;
    let ours = own_objects(&live, plan.uid);
    let mut deleted = 0;
    for wave in 0..3 {
        let of_wave = ours.iter().filter(|(id, _)| wave_of(id) == wave);
        if wave == 2 && !plan.purge {
            for (id, _) in of_wave {
                hooks.done(id, Outcome::Kept);
            }
            continue;
        }
        let todo: Vec<_> = of_wave.copied().collect();
        if todo.is_empty() {
            continue;
        }
        if wave == 0 {
            deleted += delete_workloads(connection, plan, hooks, todo).await?;
            continue;
        }
        hooks.fence().await?;
        deleted += delete_wave(connection, plan, hooks, todo).await?;
    }
    Ok(deleted)
}

/// Deletes workloads in the order in which they stop, and waits until their pods are gone, so that no volume is deleted while a
/// pod uses it.
async fn delete_workloads<H: Hooks>(
    connection: &Connection,
    plan: &DeletePlan<'_>,
    hooks: &H,
    todo: Vec<(&ObjectId, &Value)>,
) -> Result<usize, ClusterError> {
    let leaving = LeavingPods {
        cluster: plan.cluster,
        chain: plan.chain,
        namespaces: plan.namespaces,
        timeout: plan.timeout,
    };
    let kept: BTreeSet<(&str, &str)> = todo
        .iter()
        .filter(|(id, object)| !is_deleted(plan, id, object) && !is_terminating(object))
        .map(|(id, _)| (id.namespace.as_str(), id.name.as_str()))
        .collect();
    let stays = |pod: &Value| {
        let names = [label(pod, WORKLOAD), meta(pod, "name")];
        let namespace = meta(pod, "namespace");
        names.iter().any(|name| kept.contains(&(namespace, *name)))
    };
    let stages = plan.stop_order.stages(todo);
    let last = stages.keys().next_back().copied();
    let mut deleted = 0;
    for (place, workloads) in stages {
        hooks.fence().await?;
        deleted += delete_wave(connection, plan, hooks, workloads).await?;
        let is_last = last == Some(place);
        let is_awaited =
            |pod: &Value| !stays(pod) && (is_last || plan.stop_order.of_pod(pod) <= place);
        leaving.wait(connection, hooks, is_awaited).await?;
    }
    Ok(deleted)
}

async fn delete_wave<H: Hooks>(
    connection: &Connection,
    plan: &DeletePlan<'_>,
    hooks: &H,
    todo: Vec<(&ObjectId, &Value)>,
) -> Result<usize, ClusterError> {
    let mut work = Vec::with_capacity(todo.len());
    for (id, there) in todo {
        work.push(delete_one(connection, plan, hooks, id, there));
    }
    let mut results = stream::iter(work).buffer_unordered(DEFAULT_CONCURRENCY);
    let mut deleted = 0;
    while let Some(result) = results.next().await {
        deleted += usize::from(result?);
    }
    Ok(deleted)
}

async fn delete_one<H: Hooks>(
    connection: &Connection,
    plan: &DeletePlan<'_>,
    hooks: &H,
    id: &ObjectId,
    there: &Value,
) -> Result<bool, ClusterError> {
    let kind = connection.kind_of_id(id).await?;
    let gone = delete_if(connection, &kind, id, there, |object| {
        is_deleted(plan, id, object)
    })
    .await?;
    if !gone {
        hooks.done(id, Outcome::Kept);
        return Ok(false);
    }
    wait_gone(connection, &kind, id, plan.timeout).await?;
    hooks.done(id, Outcome::Deleted);
    Ok(true)
}

async fn kinds(
    connection: &Connection,
    plan: &DeletePlan<'_>,
) -> Result<BTreeSet<(ApiKind, String)>, ClusterError> {
    let mut kinds = BTreeSet::new();
    // Few users may list `Role` and `RoleBinding` objects, so these kinds are listed only if the chain has applied them.
    let applied = |group: &str, kind: &str| {
        plan.inventory
            .iter()
            .any(|id| id.group == group && id.kind == kind)
    };
    for namespace in plan.namespaces {
        for (group, kind) in USUAL_KINDS {
            if group.starts_with("rbac.") && !applied(group, kind) {
                continue;
            }
            kinds.extend(ApiKind::known(group, kind).map(|kind| (kind, namespace.clone())));
        }
        kinds.extend(
            ApiKind::known("", "PersistentVolumeClaim").map(|kind| (kind, namespace.clone())),
        );
    }
    for id in plan
        .inventory
        .iter()
        .filter(|id| id.cluster == plan.cluster && id.kind != "Namespace")
    {
        match connection.kind_of_id(id).await {
            Ok(kind) => {
                kinds.insert((kind, id.namespace.clone()));
            }
            // The kind was removed from the cluster, which also deleted its objects.
            Err(ClusterError::UnknownKind { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(kinds)
}

/// Deletes the chain's key Secrets, revisions and stored public data in one namespace. Then deletes the reference `ConfigMap`, if it
/// exists.
///
/// Keeps the state `ConfigMap`, which the caller deletes last with `Store::delete_head`. Also keeps records that have the chain's name but
/// a different UID.
pub async fn purge_records<H: Hooks>(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    uid: &str,
    namespace: &str,
    hooks: &H,
) -> Result<usize, ClusterError> {
    hooks.fence().await?;
    let (mut work, mut references) = (Vec::new(), Vec::new());
    for (kind, id, there) in list_records(connection, cluster, chain, uid, namespace).await? {
        let last = label(&there, RECORD) == HOME_REFERENCE;
        let one = purge_one(connection, kind, id, there, uid, hooks);
        if last {
            references.push(one);
        } else {
            work.push(one);
        }
    }
    let mut results = stream::iter(work).buffer_unordered(DEFAULT_CONCURRENCY);
    let mut deleted = 0;
    while let Some(result) = results.next().await {
        result?;
        deleted += 1;
    }
    for reference in references {
        reference.await?;
        deleted += 1;
    }
    Ok(deleted)
}

/// Deletes one object of the chain, and waits for the deletion. Does not delete a PVC that the user has marked to be kept.
pub async fn purge_object(
    connection: &Connection,
    id: &ObjectId,
    object: &Value,
    uid: &str,
    timeout: Duration,
) -> Result<Outcome, ClusterError> {
    let kind = connection.kind_of_id(id).await?;
    if !delete_if(connection, &kind, id, object, |object| {
        is_of_chain(object, uid) && (id.kind == "Secret" || !is_kept(object))
    })
    .await?
    {
        return Ok(Outcome::Kept);
    }
    wait_gone(connection, &kind, id, timeout).await?;
    Ok(Outcome::Deleted)
}

/// Returns the records that [`purge_records`] would delete. Writes nothing.
pub async fn record_ids(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    uid: &str,
    namespace: &str,
) -> Result<Vec<ObjectId>, ClusterError> {
    let records = list_records(connection, cluster, chain, uid, namespace).await?;
    Ok(records.into_iter().map(|(_, id, _)| id).collect())
}

async fn list_records(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    uid: &str,
    namespace: &str,
) -> Result<Vec<(ApiKind, ObjectId, Value)>, ClusterError> {
    let mut records = Vec::new();
    let labels = format!("{CHAIN}={chain},{UID}={uid},{RECORD},{RECORD}!={HEAD}");
    for kind_name in ["ConfigMap", "Secret"] {
        let Some(kind) = ApiKind::known("", kind_name) else {
            continue;
        };
        // A Secret of another type is not a key Secret, even if its labels match.
        let fields = if kind_name == "Secret" {
            format!("type={VAULT_TYPE}")
        } else {
            String::new()
        };
        let query = ListQuery {
            labels: &labels,
            fields: &fields,
            metadata_only: true,
            ..ListQuery::default()
        };
        for there in connection.list(&kind, namespace, query).await? {
            let id = ObjectId {
                group: String::new(),
                kind: kind_name.to_owned(),
                namespace: namespace.to_owned(),
                name: meta(&there, "name").to_owned(),
                cluster: cluster.to_owned(),
            };
            records.push((kind.clone(), id, there));
        }
    }
    Ok(records)
}

async fn purge_one<H: Hooks>(
    connection: &Connection,
    kind: ApiKind,
    id: ObjectId,
    there: Value,
    uid: &str,
    hooks: &H,
) -> Result<(), ClusterError> {
    delete_if(connection, &kind, &id, &there, |object| {
        is_of_chain(object, uid)
    })
    .await?;
    hooks.done(&id, Outcome::Deleted);
    Ok(())
}
