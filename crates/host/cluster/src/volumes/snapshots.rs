//! Creates point-in-time copies of volumes while their nodes run. This requires the `VolumeSnapshot` API and a storage driver that
//! supports it. Each snapshot is restored to a second PVC, which can be read like the original.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{MANAGED_BY, MANAGER, RECORD, UID, annotation, meta};
use crate::object_api::ApiKind;
use crate::request::{ListQuery, Preconditions};
use chain_model::object::text;
use chain_model::spec::names::quantity;
use chain_model::state::ObjectId;

/// The API group of snapshots.
pub const GROUP: &str = "snapshot.storage.k8s.io";
const API_VERSION: &str = "snapshot.storage.k8s.io/v1";
/// The annotation that marks the default `VolumeSnapshotClass`.
const DEFAULT_CLASS: &str = "snapshot.storage.kubernetes.io/is-default-class";
/// How long a driver may take to upload a snapshot, while it reports no error.
const LONGEST_UPLOAD: Duration = Duration::from_hours(12);
const POLL: Duration = Duration::from_millis(500);

/// Returns the snapshot class for a PVC in the connection's namespace. Returns `None` if the cluster or the PVC's storage driver does
/// not support snapshots, or if the user may not read the classes.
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
    let driver = storage.as_ref().and_then(|class| class.get("provisioner"));
    let Some(driver) = driver else {
        return Ok(None);
    };
    let all = connection.list(&classes, "", ListQuery::default()).await?;
    let mut fitting: Vec<&Value> = all
        .iter()
        .filter(|class| class.get("driver") == Some(driver))
        .collect();
    fitting.sort_by_key(|class| {
        (
            text(class, &["deletionPolicy"]) != "Delete",
            annotation(class, DEFAULT_CLASS) != "true",
        )
    });
    Ok(fitting.first().map(|class| meta(class, "name").to_owned()))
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

/// Returns the name of a PVC's snapshot, which is also the name of the PVC restored from it.
pub fn copy_name(claim: &str) -> String {
    format!("{claim}-backup")
}

/// Takes a snapshot of a PVC in the connection's namespace, and returns the name of a new PVC with its content. Replaces leftovers from
/// a killed run.
///
/// Fails with the storage driver's message if the snapshot is not ready in time.
pub async fn copy(
    connection: &Connection,
    claim: &str,
    class: &str,
    uid: &str,
    timeout: Duration,
) -> Result<String, ClusterError> {
    take(connection, claim, class, uid, timeout).await?;
    provision(connection, claim, uid, timeout).await
}

fn metadata(name: &str, namespace: &str, uid: &str) -> Value {
    json!({"name": name, "namespace": namespace, "labels": {MANAGED_BY: MANAGER, UID: uid, RECORD: "volumes"}})
}

/// Takes a snapshot of a PVC. Returns as soon as the snapshot's content is fixed, so that later writes cannot affect it. The snapshot may
/// not be ready to use yet.
pub async fn take(
    connection: &Connection,
    claim: &str,
    class: &str,
    uid: &str,
    timeout: Duration,
) -> Result<(), ClusterError> {
    remove(connection, claim).await?;
    let kind = connection.kind_of(API_VERSION, "VolumeSnapshot").await?;
    let (name, namespace) = (copy_name(claim), &connection.namespace);
    let snapshot = json!({
        "apiVersion": API_VERSION,
        "kind": "VolumeSnapshot",
        "metadata": metadata(&name, namespace, uid),
        "spec": {
            "volumeSnapshotClassName": class,
            "source": {"persistentVolumeClaimName": claim},
        },
    });
    connection.create(&kind, namespace, &snapshot).await?;
    wait_for(connection, &name, Stage::Taken, timeout)
        .await
        .map(drop)
}

/// Waits until the snapshot of a PVC is ready, and returns the name of a new PVC with its content.
pub async fn provision(
    connection: &Connection,
    claim: &str,
    uid: &str,
    timeout: Duration,
) -> Result<String, ClusterError> {
    let (name, namespace) = (copy_name(claim), &connection.namespace);
    let snapshot = wait_for(connection, &name, Stage::Ready, timeout).await?;
    let smallest = snapshot
        .pointer("/status/restoreSize")
        .and_then(Value::as_str);
    let original = existing(connection, "PersistentVolumeClaim", claim).await?;
    let size = [
        "/status/capacity/storage",
        "/spec/resources/requests/storage",
    ]
    .iter()
    .find_map(|pointer| original.pointer(pointer)?.as_str());
    let size = [smallest, size].into_iter().flatten();
    let size = size.max_by(|one, other| {
        let order = quantity(one).partial_cmp(&quantity(other));
        order.unwrap_or(std::cmp::Ordering::Equal)
    });
    let volume = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata(&name, namespace, uid),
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

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Pending,
    Taken,
    Ready,
}

/// Waits until a snapshot is taken or ready to use, as selected by `wanted`. Time does not count toward `timeout` while the storage driver
/// is uploading the snapshot and reports no error.
async fn wait_for(
    connection: &Connection,
    name: &str,
    wanted: Stage,
    timeout: Duration,
) -> Result<Value, ClusterError> {
    let kind = connection.kind_of(API_VERSION, "VolumeSnapshot").await?;
    let start = Instant::now();
    let mut deadline = start + timeout;
    loop {
        let snapshot = connection
            .get(&kind, &connection.namespace, name)
            .await?
            .unwrap_or_default();
        let stage = if snapshot.pointer("/status/readyToUse") == Some(&Value::Bool(true)) {
            Stage::Ready
        } else if text(&snapshot, &["status", "creationTime"]).is_empty() {
            Stage::Pending
        } else {
            Stage::Taken
        };
        if stage >= wanted {
            return Ok(snapshot);
        }
        let error = snapshot
            .pointer("/status/error/message")
            .and_then(Value::as_str);
        if stage == Stage::Taken && error.is_none() && start.elapsed() < LONGEST_UPLOAD {
            deadline = Instant::now() + timeout;
        } else if Instant::now() >= deadline {
            return Err(ClusterError::NotReady {
                what: kind.show(name),
                after: start.elapsed(),
                why: error
                    .unwrap_or("the storage driver has not reported a result")
                    .to_owned(),
            });
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Ensures that the underlying storage is freed when a PVC's snapshot and temporary copy are deleted. Returns the names of the objects for
/// which this could not be ensured.
pub async fn release_storage(
    connection: &Connection,
    claim: &str,
) -> Result<Vec<String>, ClusterError> {
    let mut retained = Vec::new();
    for (version, kind) in [
        ("v1", "PersistentVolumeClaim"),
        (API_VERSION, "VolumeSnapshot"),
    ] {
        let kind = connection.kind_of(version, kind).await?;
        if let Some(object) = connection
            .get(&kind, &connection.namespace, &copy_name(claim))
            .await?
        {
            retained.extend(unretain(connection, &object).await);
        }
    }
    Ok(retained)
}

/// Makes Kubernetes delete the storage of a temporary PVC or snapshot together with the object. To do so, sets the policy `Delete` on the
/// bound `PersistentVolume` or `VolumeSnapshotContent`. Returns the name of that bound object if its policy cannot be read or changed.
pub(crate) async fn unretain(connection: &Connection, temporary: &Value) -> Option<String> {
    let (version, kind, pointer, owner, policy) = match text(temporary, &["kind"]) {
        "PersistentVolumeClaim" => (
            "v1",
            "PersistentVolume",
            "/spec/volumeName",
            "claimRef",
            "persistentVolumeReclaimPolicy",
        ),
        "VolumeSnapshot" => (
            API_VERSION,
            "VolumeSnapshotContent",
            "/status/boundVolumeSnapshotContentName",
            "volumeSnapshotRef",
            "deletionPolicy",
        ),
        _ => return None,
    };
    let name = temporary.pointer(pointer)?.as_str()?;
    let patching = async {
        let api = connection.kind_of(version, kind).await?;
        let bound = connection.get(&api, "", name).await?.unwrap_or_default();
        let is_own = text(&bound, &["spec", owner, "uid"]) == meta(temporary, "uid");
        if is_own && text(&bound, &["spec", policy]) == "Retain" {
            let id = ObjectId {
                group: api.group.clone(),
                kind: kind.to_owned(),
                namespace: String::new(),
                name: name.to_owned(),
                cluster: String::new(),
            };
            connection
                .merge_patch(&api, &id, &json!({"spec": {policy: "Delete"}}))
                .await?;
        }
        Ok::<(), ClusterError>(())
    };
    patching
        .await
        .is_err()
        .then(|| format!("{}/{name}", kind.to_lowercase()))
}

/// Deletes a PVC's copy and snapshot, if they exist.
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

/// Waits up to one minute for an object's deletion, because a later run reuses its name.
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
