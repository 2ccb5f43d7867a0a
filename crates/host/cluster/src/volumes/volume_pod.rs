//! An idle helper pod that mounts a stopped node's volumes, because a PVC can be read and written only through a pod. The helper uses
//! the node's image, user and scheduling constraints.

mod key_check;
mod manifest;
mod placing;

use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

pub use self::key_check::check_keys;
use self::manifest::manifest;
pub use self::placing::{is_placed, place};
use crate::checks::quota;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::exec::ExecRequest;
use crate::labels::label;
use crate::labels::{RECORD, UID, meta};
use crate::monitoring::wakeup::Wakeup;
use crate::object_api::ApiKind;
use crate::request::{ListQuery, Preconditions};
use crate::scheduling::condition;
use crate::wait::{WaitCondition, WaitError, WaitTarget, wait};
use chain_model::state::ObjectId;

/// The name of the pod's container.
const CONTAINER: &str = "volumes";
/// The value of the [`RECORD`] label, which keeps commands from mistaking the pod for a node.
const VOLUMES: &str = "volumes";
/// The node's init container. It prepares the volumes, so it has a shell and write access to them.
pub(crate) const INIT: &str = "chain-init";

/// The volumes of one node.
#[derive(Debug, Clone, Copy)]
pub struct VolumePod<'a> {
    /// The node's live workload.
    pub workload: &'a Value,
    /// The chain's UID.
    pub uid: &'a str,
    /// Pairs of mount folder and PVC name.
    pub claims: &'a [(String, String)],
    /// An image with `sh` and `tar`, if the node's image lacks them.
    pub image: Option<&'a str>,
}

/// Returns the names of the PVCs that a workload's pods use.
pub fn claims(workload: &Value) -> Vec<String> {
    let pod = workload.pointer("/spec/template").unwrap_or_default();
    crate::scheduling::claims(pod).map(str::to_owned).collect()
}

/// Checks in a dry run that the API server would accept the pod. Call this before stopping a node. Set `stops_node` if the node will be
/// stopped before the pod starts. The quota that the node uses is then available to the pod.
pub async fn check(
    connection: &Connection,
    volumes: VolumePod<'_>,
    stops_node: bool,
) -> Result<(), ClusterError> {
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Ok(());
    };
    let namespace = &connection.namespace;
    // Use a separate name, because a killed run may have left a pod with the real name.
    let name = format!("{}-dry-run", meta(volumes.workload, "name"));
    let object = manifest(&name, namespace, volumes);
    let Err(error) = connection.try_create(&kind, namespace, &object).await else {
        return Ok(());
    };
    let is_full = matches!(&error, ClusterError::Refused { message, .. } if message.contains("exceeded quota: "));
    if stops_node && is_full {
        let quotas = quota::quotas(connection, namespace).await?;
        if !quotas.iter().any(quota::is_exceeded_by_pods) {
            return Ok(());
        }
    }
    Err(error)
}

/// Starts the pod in the connection's namespace and waits until it can run commands. Replaces a pod left by a killed run. The caller
/// sets `command` in the returned request.
pub async fn start(
    connection: &Connection,
    volumes: VolumePod<'_>,
    timeout: Duration,
) -> Result<ExecRequest, WaitError> {
    let name = name_for(volumes.workload);
    let request = ExecRequest {
        namespace: connection.namespace.clone(),
        pod: name.clone(),
        container: CONTAINER.to_owned(),
        command: Vec::new(),
        stdin: Vec::new(),
        timeout,
    };
    remove(connection, &request).await?;
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Ok(request);
    };
    let object = manifest(&name, &connection.namespace, volumes);
    let namespace = &connection.namespace;
    connection.create(&kind, namespace, &object).await?;
    if let Err(fault) = wait_for_containers(connection, &name, timeout).await {
        remove(connection, &request).await.ok();
        return Err(fault);
    }
    Ok(request)
}

async fn wait_for_containers(
    connection: &Connection,
    name: &str,
    timeout: Duration,
) -> Result<(), WaitError> {
    let (kind, start) = (connection.kind_of("v1", "Pod").await?, Instant::now());
    let mut wakeup = Wakeup::for_object(connection, &kind, &connection.namespace, name);
    loop {
        let pod = connection
            .get(&kind, &connection.namespace, name)
            .await?
            .unwrap_or_default();
        if condition(&pod, "ContainersReady", "status") == "True" {
            return Ok(());
        }
        if start.elapsed() >= timeout {
            return Err(WaitError::Timeout {
                what: kind.show(name),
                until: "ready",
                after: timeout,
                why: Box::pin(crate::wait::explain_pod(connection, &pod)).await,
            });
        }
        wakeup.changed().await;
    }
}

/// Deletes the pod and waits until it has released the volumes.
pub async fn remove(connection: &Connection, request: &ExecRequest) -> Result<(), WaitError> {
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Ok(());
    };
    let (namespace, name) = (&request.namespace, &request.pod);
    let conditions = Preconditions::default();
    if connection
        .delete(&kind, namespace, name, &conditions)
        .await?
    {
        let target = WaitTarget::Pod(name.clone());
        let timeout = request.timeout;
        wait(connection, namespace, &target, WaitCondition::Gone, timeout).await?;
    }
    Ok(())
}

/// Returns the name of the pod that mounts the volumes of a workload.
pub fn name_for(workload: &Value) -> String {
    format!("{}-volumes", meta(workload, "name"))
}

/// Returns the name of the pod that [`place`] creates.
pub fn placeholder_name(workload: &Value) -> String {
    format!("{}-placing", meta(workload, "name"))
}

/// Deletes a temporary pod, PVC or snapshot of the chain with this UID, and waits for its deletion. Keeps any other object.
pub async fn remove_temporary(
    connection: &Connection,
    id: &ObjectId,
    uid: &str,
    timeout: Duration,
) -> Result<(), ClusterError> {
    let kind = match connection.kind_of_id(id).await {
        Err(ClusterError::UnknownKind { .. }) => return Ok(()),
        kind => kind?,
    };
    let object = connection.get(&kind, &id.namespace, &id.name).await?;
    let Some(object) =
        object.filter(|object| label(object, UID) == uid && label(object, RECORD) == VOLUMES)
    else {
        return Ok(());
    };
    Box::pin(crate::snapshots::unretain(connection, &object)).await;
    let conditions = Preconditions {
        uid: Some(meta(&object, "uid").to_owned()),
        resource_version: None,
    };
    connection
        .delete(&kind, &id.namespace, &id.name, &conditions)
        .await?;
    // Force-delete the pod if its Kubernetes node has failed. This is safe even if that Kubernetes node is still running, because the pod
    // uses no private keys.
    for outage in Box::pin(crate::outage::find(connection, std::iter::once(&object))).await? {
        connection.force_delete_pod(&outage.pod).await?;
    }
    crate::apply::wait_gone(connection, &kind, id, timeout).await
}

/// Deletes the helper pods that killed commands have left in a namespace. While such a pod mounts a volume, the volume cannot be deleted.
/// The blockchain node that owns the volume may also be unable to start on another Kubernetes node.
pub async fn remove_left(
    connection: &Connection,
    namespace: &str,
    uid: &str,
) -> Result<(), ClusterError> {
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Ok(());
    };
    let labels = format!("{UID}={uid},{RECORD}={VOLUMES}");
    let query = ListQuery {
        labels: &labels,
        metadata_only: true,
        ..ListQuery::default()
    };
    for pod in connection.list(&kind, namespace, query).await? {
        let (name, conditions) = (meta(&pod, "name"), Preconditions::default());
        connection
            .delete(&kind, namespace, name, &conditions)
            .await?;
    }
    Ok(())
}

fn selector_of(workload: &Value) -> String {
    let selector = workload.pointer("/spec/selector/matchLabels");
    let selector = selector.and_then(Value::as_object).into_iter().flatten();
    let labels = selector.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
    labels.collect::<Vec<_>>().join(",")
}

/// Returns the pod of a workload, unless the workload is stopped.
pub async fn node_pod(
    connection: &Connection,
    workload: &Value,
) -> Result<Option<Value>, ClusterError> {
    let (kind, labels) = (
        connection.kind_of("v1", "Pod").await?,
        selector_of(workload),
    );
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    Ok(connection
        .list(&kind, &connection.namespace, query)
        .await?
        .pop())
}

/// Waits until a workload that was scaled to zero has no pods. Fails if a pod remains after `timeout`.
pub async fn wait_stopped(
    connection: &Connection,
    workload: &Value,
    timeout: Duration,
) -> Result<(), ClusterError> {
    let labels = selector_of(workload);
    let Some(kind) = ApiKind::known("", "Pod").filter(|_| !labels.is_empty()) else {
        return Ok(());
    };
    let query = ListQuery {
        labels: &labels,
        metadata_only: true,
        ..ListQuery::default()
    };
    let namespace = &connection.namespace;
    let end = Instant::now() + timeout;
    let mut wakeup = Wakeup::default();
    wakeup.watch(connection, &kind, namespace, query);
    loop {
        let pods = connection.list(&kind, namespace, query).await?;
        let Some(pod) = pods.first() else {
            return Ok(());
        };
        if Instant::now() >= end {
            return Err(ClusterError::Terminating {
                what: kind.show(meta(pod, "name")),
                namespace: namespace.clone(),
                after: timeout,
                finalizers: Vec::new(),
            });
        }
        wakeup.changed().await;
    }
}
