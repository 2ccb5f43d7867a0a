//! A pod that has the volumes of a node while the node is stopped, so that its data can be read and written: claims cannot be
//! reached in any other way. It runs as the node's own, of the same image, user and place, and does nothing.

use std::time::Duration;

use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::connect::Connection;
use super::error::ClusterError;
use super::exec::ExecRequest;
use super::labels::{MANAGED_BY, MANAGER, RECORD, UID, meta};
use super::object_api::ApiKind;
use super::quota;
use super::request::{ListQuery, Preconditions};
use super::wait::{WaitCondition, WaitError, WaitTarget, wait};
use super::wakeup::Wakeup;
use crate::labels::label;
use crate::scheduling::condition;
use chain_model::object::{get, is_sidecar, list, override_with, set};
use chain_model::state::ObjectId;

/// Name of its container.
const CONTAINER: &str = "volumes";
/// Value of [`RECORD`]: no command takes the pod for one of the chain's nodes.
const VOLUMES: &str = "volumes";
/// The container of a node that prepares its volumes, and so has a shell and the right to write to them.
pub(super) const INIT: &str = "chain-init";
/// If the command is killed, the pod ends by itself after this time.
const LONGEST: Duration = Duration::from_hours(48);
/// Idles, and exits at once on SIGTERM, which the first process of a container ignores by default.
const IDLE: &str = "trap 'kill $!; exit' TERM; while :; do sleep 60 & wait $!; done";
/// What the pod takes over from that of the node: who it is, and where it may run.
const SHARED: [&str; 10] = [
    "affinity",
    "hostUsers",
    "imagePullSecrets",
    "nodeSelector",
    "priorityClassName",
    "runtimeClassName",
    "schedulerName",
    "securityContext",
    "serviceAccountName",
    "tolerations",
];

/// The prefixes of the labels and annotations that identify a node, or that refer to its containers. The pod inherits all
/// others, because admission policies may require them.
const NOT_INHERITED: [&str; 4] = [
    "chain.dev/",
    "container.apparmor.",
    "kubectl.kubernetes.io/",
    "prometheus.io/",
];

/// The volumes of one node.
#[derive(Debug, Clone, Copy)]
pub struct VolumePod<'a> {
    /// The node's workload, as the server has it.
    pub workload: &'a Value,
    /// The chain's UID.
    pub uid: &'a str,
    /// Folders below which the volumes appear, each with its claim.
    pub claims: &'a [(String, String)],
    /// An image with `sh` and `tar`, where the node's own has none.
    pub image: Option<&'a str>,
}

/// The claims that the pods of a workload use.
pub fn claims(workload: &Value) -> Vec<String> {
    let volumes = workload.pointer("/spec/template/spec/volumes");
    let volumes = volumes.and_then(Value::as_array).into_iter().flatten();
    let names = volumes.filter_map(|it| it.pointer("/persistentVolumeClaim/claimName")?.as_str());
    names.map(ToOwned::to_owned).collect()
}

/// Asks the server in a dry run whether it would accept the pod. Call this before stopping a node. `stops_node` tells whether the
/// node is stopped first, which frees its share of a quota.
///
/// # Errors
/// The server refuses the pod, or does not answer.
pub async fn check(
    connection: &Connection,
    volumes: VolumePod<'_>,
    stops_node: bool,
) -> Result<(), ClusterError> {
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Ok(());
    };
    let namespace = &connection.namespace;
    // A killed run may have left a pod with the real name.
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

/// Starts the pod in the connection's namespace, and waits until commands can run in it. `command` of the result is to
/// be filled in. A pod that a killed run left is replaced.
///
/// # Errors
/// It is not ready in time, or the server refuses it.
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
    if let Err(fault) = wait_for(connection, &name, ("ContainersReady", "ready"), timeout).await {
        remove(connection, &request).await.ok();
        return Err(fault);
    }
    Ok(request)
}

/// Creates a pod that the scheduler treats exactly like the node's pod, and waits until it is scheduled. That binds the PVCs
/// where the node can run. The pod must exist until the other nodes are placed too.
pub async fn place(
    connection: &Connection,
    volumes: VolumePod<'_>,
    timeout: Duration,
) -> Result<(), WaitError> {
    let (name, kind) = (
        name_for(volumes.workload),
        connection.kind_of("v1", "Pod").await?,
    );
    connection
        .create(
            &kind,
            &connection.namespace,
            &placeholder(&name, &connection.namespace, volumes),
        )
        .await?;
    wait_for(connection, &name, ("PodScheduled", "scheduled"), timeout).await
}

/// Waits for a condition of a pod. `until` describes the condition in the error.
async fn wait_for(
    connection: &Connection,
    name: &str,
    (wanted, until): (&str, &'static str),
    timeout: Duration,
) -> Result<(), WaitError> {
    let (kind, start) = (connection.kind_of("v1", "Pod").await?, Instant::now());
    let mut wakeup = Wakeup::for_object(connection, &kind, &connection.namespace, name);
    loop {
        let pod = connection
            .get(&kind, &connection.namespace, name)
            .await?
            .unwrap_or_default();
        if condition(&pod, wanted, "status") == "True" {
            return Ok(());
        }
        if start.elapsed() >= timeout {
            return Err(WaitError::Timeout {
                what: kind.show(name),
                until,
                after: timeout,
                why: crate::readiness::pod_reason(&pod),
            });
        }
        wakeup.changed().await;
    }
}

/// Removes the pod, and waits until it has let go of the volumes.
///
/// # Errors
/// It does not go in time, or the server does not answer.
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
    let conditions = Preconditions {
        uid: Some(meta(&object, "uid").to_owned()),
        resource_version: None,
    };
    connection
        .delete(&kind, &id.namespace, &id.name, &conditions)
        .await?;
    // The pod runs no key, so it needs no proof that its Kubernetes node is powered off.
    for outage in Box::pin(crate::outage::find(connection, std::iter::once(&object))).await? {
        connection.force_delete_pod(&outage.pod).await?;
    }
    crate::apply::wait_gone(connection, &kind, id, timeout).await
}

/// Removes the pods of a chain that killed runs have left in a namespace. As long as one has a volume, that cannot be deleted,
/// nor may its node start on another machine.
///
/// # Errors
/// The server does not answer, or refuses.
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

/// Waits until a workload that was scaled to zero has no pod any more.
///
/// # Errors
/// One is still there after `timeout`, or the server does not answer.
pub async fn wait_stopped(
    connection: &Connection,
    workload: &Value,
    timeout: Duration,
) -> Result<(), ClusterError> {
    let selector = workload.pointer("/spec/selector/matchLabels");
    let selector = selector.and_then(Value::as_object).into_iter().flatten();
    let labels = selector.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
    let labels = labels.collect::<Vec<_>>().join(",");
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

fn manifest(name: &str, namespace: &str, volumes: VolumePod<'_>) -> Value {
    let VolumePod {
        workload,
        uid,
        claims,
        image,
    } = volumes;
    let node = workload.pointer("/spec/template/spec");
    let containers = |key: &str| {
        let all = node.and_then(|it| it.get(key)?.as_array());
        all.into_iter().flatten()
    };
    let is_init = |it: &&Value| it.get("name").and_then(Value::as_str) == Some(INIT);
    let like = containers("initContainers").find(is_init);
    let like = like.or_else(|| containers("containers").next());
    let of_node = |key: &str| like.and_then(|it| it.get(key)).cloned();
    let mounts = claims.iter().enumerate().map(|(number, (folder, _))| {
        json!({"name": format!("volume{number}"), "mountPath": format!("/volumes/{folder}")})
    });
    let claims = claims.iter().enumerate().map(|(number, (_, claim))| {
        json!({"name": format!("volume{number}"), "persistentVolumeClaim": {"claimName": claim}})
    });
    let mut container = json!({
        "name": CONTAINER,
        "image": image.map(Value::from).or_else(|| of_node("image")),
        "command": ["sh", "-c", IDLE],
        "workingDir": "/volumes",
        "resources": {"requests": {"cpu": "10m", "memory": "32Mi"}},
        "volumeMounts": mounts.collect::<Vec<_>>(),
    });
    let mut spec = json!({
        "activeDeadlineSeconds": LONGEST.as_secs(),
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        // The pod never becomes ready, so a Service that matches its labels sends it no requests.
        "readinessGates": [{"conditionType": "chain.dev/serving"}],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "volumes": claims.collect::<Vec<_>>(),
    });
    let add = |to: &mut Value, key: &str, value: Option<Value>| {
        if let (Some(map), Some(value)) = (to.as_object_mut(), value) {
            map.insert(key.to_owned(), value);
        }
    };
    for key in ["imagePullPolicy", "securityContext"] {
        add(&mut container, key, of_node(key));
    }
    // A quota on limits accepts these as it accepts the node's. Without them it refuses this pod, and the node's next pod too.
    let resources = of_node("resources").filter(|it| it.get("limits").is_some());
    add(&mut container, "resources", resources);
    for key in SHARED {
        add(&mut spec, key, node.and_then(|it| it.get(key)).cloned());
    }
    add(&mut spec, "containers", Some(json!([container])));
    // The copy of a snapshot runs beside its node.
    if let Some(affinity) = spec.get_mut("affinity").and_then(Value::as_object_mut) {
        affinity.remove("podAntiAffinity");
    }
    let inherited = |field| -> Map<String, Value> {
        let entries = get(workload, &["spec", "template", "metadata", field])
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        let entries =
            entries.filter(|(key, _)| !NOT_INHERITED.iter().any(|prefix| key.starts_with(prefix)));
        entries
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    };
    let mut labels = inherited("labels");
    // The anti-affinity of the nodes may select these labels.
    for key in ["name", "instance", "component"] {
        labels.insert(format!("app.kubernetes.io/{key}"), "chain-volumes".into());
    }
    for (key, value) in [(MANAGED_BY, MANAGER), (UID, uid), (RECORD, VOLUMES)] {
        labels.insert(key.to_owned(), value.into());
    }
    let mut metadata = json!({"name": name, "namespace": namespace, "labels": labels, "annotations": inherited("annotations")});
    if [&spec, &container]
        .iter()
        .all(|part| part.pointer("/securityContext/runAsUser").is_none())
    {
        // OpenShift would admit an administrator's pod under `anyuid`, which does not assign the node's user ID.
        chain_model::object::fill_missing(
            &mut metadata,
            json!({"annotations": {"openshift.io/required-scc": "restricted-v2"}}),
        );
    }
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": spec,
    })
}

/// Adds the labels, the scheduling rules and the resources of the node to the pod's manifest.
fn placeholder(name: &str, namespace: &str, volumes: VolumePod<'_>) -> Value {
    let mut pod = manifest(name, namespace, volumes);
    let node = get(volumes.workload, &["spec", "template"]).unwrap_or(&Value::Null);
    override_with(
        &mut pod,
        &json!({"metadata": {"labels": get(node, &["metadata", "labels"])}}),
    );
    for key in ["affinity", "resources", "topologySpreadConstraints"] {
        set(&mut pod, &["spec"], key, json!(get(node, &["spec", key])));
    }
    let sidecars = list(node, &["spec", "initContainers"])
        .iter()
        .filter(|container| is_sidecar(container));
    let containers = list(node, &["spec", "containers"])
        .iter()
        .chain(sidecars)
        .map(|original| {
            let mut idle = json!(pod.pointer("/spec/containers/0"));
            for key in ["name", "resources"] {
                set(&mut idle, &[], key, json!(original.get(key)));
            }
            idle
        });
    let containers = containers.collect();
    set(&mut pod, &["spec"], "containers", containers);
    pod
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pod_is_as_the_nodes_own_and_has_its_volumes() {
        let workload = json!({"metadata": {"name": "c-0"}, "spec": {"template": {"spec": {
            "securityContext": {"runAsUser": 7}, "nodeSelector": {"disk": "fast"},
            "initContainers": [{"name": "chain-init", "image": "seed:1", "securityContext": {"a": 1}}],
            "containers": [{"name": "main", "image": "main:1"}],
            "volumes": [
                {"name": "data", "persistentVolumeClaim": {"claimName": "c-0-data"}},
                {"name": "tmp", "emptyDir": {}},
            ],
        }}}});
        assert_eq!(claims(&workload), ["c-0-data"]);
        let volumes = VolumePod {
            workload: &workload,
            uid: "u",
            claims: &[("c-0-data".to_owned(), "copy".to_owned())],
            image: None,
        };
        let pod = manifest("c-0-volumes", "n", volumes);
        let at = |pointer: &str| pod.pointer(pointer).cloned().unwrap_or_default();
        assert_eq!(at("/spec/containers/0/image"), "seed:1");
        assert_eq!(at("/spec/containers/0/securityContext/a"), 1);
        assert_eq!(at("/spec/securityContext/runAsUser"), 7);
        assert_eq!(at("/spec/nodeSelector/disk"), "fast");
        assert_eq!(
            at("/spec/volumes/0/persistentVolumeClaim/claimName"),
            "copy"
        );
        let path = at("/spec/containers/0/volumeMounts/0/mountPath");
        assert_eq!(path, "/volumes/c-0-data");
        assert_eq!(at("/metadata/annotations"), Value::Null);
        let workload = &json!({"spec": {"template": {"spec": {"containers": [{"name": "main"}]}}}});
        let without_id = manifest(
            "c-0-volumes",
            "n",
            VolumePod {
                workload,
                ..volumes
            },
        );
        let annotations = &without_id["metadata"]["annotations"];
        assert_eq!(annotations["openshift.io/required-scc"], "restricted-v2");
    }
}
