//! Copies of volumes at one moment, while their nodes run: `VolumeSnapshot` objects, where the cluster has them and the
//! storage of a volume makes them. From a snapshot a second claim is made, which can be read like the first.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::connect::Connection;
use super::error::ClusterError;
use super::labels::{MANAGED_BY, MANAGER, RECORD, UID, annotation, meta};
use super::object_api::ApiKind;
use super::request::{ListQuery, Preconditions};
use chain_model::spec::names::quantity;

/// The API group of snapshots.
pub const GROUP: &str = "snapshot.storage.k8s.io";
const API_VERSION: &str = "snapshot.storage.k8s.io/v1";
/// Annotation of the class that is taken when none is named.
const DEFAULT_CLASS: &str = "snapshot.storage.kubernetes.io/is-default-class";
const POLL: Duration = Duration::from_millis(500);

/// The class of snapshots for a claim of the connection's namespace. None where the cluster has no snapshots, the
/// storage of the claim makes none, or the user may not see that.
///
/// # Errors
/// The server does not answer.
pub async fn class_for(
    connection: &Connection,
    claim: &str,
) -> Result<Option<String>, ClusterError> {
    match find_class(connection, claim).await {
        Err(ClusterError::UnknownKind { .. }) => Ok(None),
        Err(error) if error.is_forbidden() => Ok(None),
        found => found,
    }
}

async fn find_class(connection: &Connection, claim: &str) -> Result<Option<String>, ClusterError> {
    let classes = connection.kind_of(API_VERSION, "VolumeSnapshotClass");
    let classes = classes.await?;
    let claim = existing(connection, "PersistentVolumeClaim", claim).await?;
    let storage = claim.pointer("/spec/storageClassName");
    let (Some(storage), Some(kind)) = (
        storage.and_then(Value::as_str),
        ApiKind::known("storage.k8s.io", "StorageClass"),
    ) else {
        return Ok(None);
    };
    let storage = connection.get(&kind, "", storage).await?;
    let driver = storage.as_ref().and_then(|it| it.get("provisioner"));
    let Some(driver) = driver else {
        return Ok(None);
    };
    let all = connection.list(&classes, "", ListQuery::default()).await?;
    let mut fitting: Vec<&Value> = all
        .iter()
        .filter(|it| it.get("driver") == Some(driver))
        .collect();
    fitting.sort_by_key(|it| annotation(it, DEFAULT_CLASS) != "true");
    Ok(fitting.first().map(|it| meta(it, "name").to_owned()))
}

async fn existing(connection: &Connection, kind: &str, name: &str) -> Result<Value, ClusterError> {
    let missing = || ClusterError::NotFound {
        what: format!("{}/{name}", kind.to_lowercase()),
        message: "it was deleted".to_owned(),
    };
    let kind = ApiKind::known("", kind).ok_or_else(missing)?;
    let found = connection.get(&kind, &connection.namespace, name).await?;
    found.ok_or_else(missing)
}

/// The name of the snapshot of a claim, and of the claim that is made of it.
pub fn copy_name(claim: &str) -> String {
    format!("{claim}-backup")
}

/// Takes a snapshot of a claim of the connection's namespace, and returns the name of a claim with its content. What a
/// killed run left is replaced.
///
/// # Errors
/// The snapshot is not there in time, with what the storage says, or the server refuses.
pub async fn copy(
    connection: &Connection,
    claim: &str,
    class: &str,
    uid: &str,
    timeout: Duration,
) -> Result<String, ClusterError> {
    remove(connection, claim).await?;
    let kind = connection.kind_of(API_VERSION, "VolumeSnapshot").await?;
    let (name, namespace) = (copy_name(claim), &connection.namespace);
    let metadata = json!({"name": name, "namespace": namespace,
        "labels": {MANAGED_BY: MANAGER, UID: uid, RECORD: "volumes"}});
    let snapshot = json!({
        "apiVersion": API_VERSION,
        "kind": "VolumeSnapshot",
        "metadata": metadata,
        "spec": {
            "volumeSnapshotClassName": class,
            "source": {"persistentVolumeClaimName": claim},
        },
    });
    connection.create(&kind, namespace, &snapshot).await?;
    let smallest = wait_ready(connection, &kind, &name, timeout).await?;
    let original = existing(connection, "PersistentVolumeClaim", claim).await?;
    let size = [
        "/status/capacity/storage",
        "/spec/resources/requests/storage",
    ]
    .iter()
    .find_map(|it| original.pointer(it)?.as_str());
    let size = [smallest.as_deref(), size].into_iter().flatten();
    let size = size.max_by(|one, other| {
        let order = quantity(one).partial_cmp(&quantity(other));
        order.unwrap_or(std::cmp::Ordering::Equal)
    });
    let volume = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata,
        "spec": {
            "accessModes": original.pointer("/spec/accessModes"),
            "storageClassName": original.pointer("/spec/storageClassName"),
            "resources": {"requests": {"storage": size}},
            "dataSource": {"apiGroup": GROUP, "kind": "VolumeSnapshot", "name": name},
        },
    });
    if let Some(kind) = ApiKind::known("", "PersistentVolumeClaim") {
        connection.create(&kind, namespace, &volume).await?;
    }
    Ok(name)
}

/// Waits until a snapshot can be used. Returns the smallest size of a volume for it, where that is known.
async fn wait_ready(
    connection: &Connection,
    kind: &ApiKind,
    name: &str,
    timeout: Duration,
) -> Result<Option<String>, ClusterError> {
    let end = Instant::now() + timeout;
    loop {
        let found = connection.get(kind, &connection.namespace, name).await?;
        let status = found.as_ref().and_then(|it| it.get("status"));
        let text = |pointer: &str| {
            let text = status.and_then(|it| it.pointer(pointer)?.as_str());
            text.map(ToOwned::to_owned)
        };
        if status.and_then(|it| it.get("readyToUse")) == Some(&Value::Bool(true)) {
            return Ok(text("/restoreSize"));
        }
        if Instant::now() >= end {
            let why = text("/error/message");
            return Err(ClusterError::NotReady {
                what: kind.show(name),
                after: timeout,
                why: why
                    .unwrap_or_else(|| "the storage driver has not reported a status".to_owned()),
            });
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Removes the copy of a claim and its snapshot. Does nothing where there is none.
///
/// # Errors
/// The server refuses.
pub async fn remove(connection: &Connection, claim: &str) -> Result<(), ClusterError> {
    let (name, namespace) = (copy_name(claim), &connection.namespace);
    let conditions = Preconditions::default();
    let snapshots = connection.kind_of(API_VERSION, "VolumeSnapshot").await?;
    let volumes = ApiKind::known("", "PersistentVolumeClaim");
    for kind in volumes.into_iter().chain([snapshots]) {
        let deleting = connection.delete(&kind, namespace, &name, &conditions);
        if deleting.await? {
            wait_gone(connection, &kind, &name).await?;
        }
    }
    Ok(())
}

/// Gives an object a minute to go: a later run needs its name.
async fn wait_gone(
    connection: &Connection,
    kind: &ApiKind,
    name: &str,
) -> Result<(), ClusterError> {
    let end = Instant::now() + Duration::from_mins(1);
    while Instant::now() < end {
        let found = connection.get(kind, &connection.namespace, name).await?;
        if found.is_none() {
            break;
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
