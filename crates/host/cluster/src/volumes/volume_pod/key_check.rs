//! Tests whether a stopped node can access its private keys in an external secret store. The test uses a temporary pod that mounts none of
//! the node's data.

use std::time::Duration;

use chain_model::object::{get, is_sidecar, list, set, text};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::manifest::manifest;
use super::{INIT, VolumePod, remove_temporary};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::monitoring::wakeup::Wakeup;
use crate::watch::list_events;
use chain_model::state::ObjectId;

/// With this variable, the node's container exits after it has checked its external keys.
const VARIABLE: &str = "CHAIN_CHECK_KEYS";
/// The timeout for mounting the keys. The kubelet retries a failed mount, so a short outage of the secret store is tolerated.
const MOUNT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_secs(2);

fn pod(name: &str, namespace: &str, (workload, uid): (&Value, &str), container: &str) -> Value {
    let mut pod = manifest(
        name,
        namespace,
        VolumePod {
            workload,
            uid,
            claims: &[],
            image: None,
        },
    );
    let node = get(workload, &["spec", "template", "spec"]).unwrap_or_default();
    let mut main = list(node, &["containers"])
        .iter()
        .find(|entry| text(entry, &["name"]) == container)
        .cloned()
        .unwrap_or_default();
    let mut variables = list(&main, &["env"]).to_vec();
    variables.push(json!({"name": VARIABLE, "value": "true"}));
    set(&mut main, &[], "env", variables.into());
    if let Some(fields) = main.as_object_mut() {
        fields.retain(|key, _| {
            !key.ends_with("Probe") && !["lifecycle", "ports"].contains(&key.as_str())
        });
    }
    let volumes = list(node, &["volumes"]).iter().map(|volume| {
        let is_own = text(volume, &["persistentVolumeClaim", "claimName"])
            .starts_with(meta(workload, "name"));
        if is_own {
            json!({"name": text(volume, &["name"]), "emptyDir": {}})
        } else {
            volume.clone()
        }
    });
    let inits = list(node, &["initContainers"]).iter();
    let inits = inits.filter(|entry| !is_sidecar(entry) && text(entry, &["name"]) != INIT);
    set(&mut pod, &["spec"], "volumes", volumes.collect());
    set(
        &mut pod,
        &["spec"],
        "initContainers",
        inits.cloned().collect(),
    );
    set(&mut pod, &["spec"], "containers", json!([main]));
    pod
}

/// Returns the exit code of `container`, if it has exited. The pod's phase is not enough, because the sidecar of a service mesh can keep
/// the pod running.
fn exit_code(pod: &Value, container: &str) -> Option<i64> {
    let mut statuses = list(pod, &["status", "containerStatuses"]).iter();
    let status = statuses.find(|status| text(status, &["name"]) == container)?;
    get(status, &["state", "terminated", "exitCode"])?.as_i64()
}

/// Returns why the `container` of a workload cannot use its external keys, or `None` if it can. `uid` is the chain's UID.
pub async fn check_keys(
    connection: &Connection,
    (workload, uid): (&Value, &str),
    container: &str,
    timeout: Duration,
) -> Result<Option<String>, ClusterError> {
    let (namespace, name) = (
        &connection.namespace,
        format!("{}-keys", meta(workload, "name")),
    );
    let kind = connection.kind_of("v1", "Pod").await?;
    let id = ObjectId {
        group: String::new(),
        kind: "Pod".to_owned(),
        namespace: namespace.clone(),
        name: name.clone(),
        cluster: String::new(),
    };
    remove_temporary(connection, &id, uid, timeout).await?;
    connection
        .create(
            &kind,
            namespace,
            &pod(&name, namespace, (workload, uid), container),
        )
        .await?;
    let (start, mut wakeup) = (
        Instant::now(),
        Wakeup::for_object(connection, &kind, namespace, &name),
    );
    let problem = loop {
        let pod = connection
            .get(&kind, namespace, &name)
            .await?
            .unwrap_or_default();
        let phase = text(&pod, &["status", "phase"]);
        let exit_code = exit_code(&pod, container);
        if phase == "Succeeded" || exit_code == Some(0) {
            break None;
        }
        let events = list_events(connection, namespace, [&pod]).await;
        let is_mount_failure = |event: &Value| {
            text(event, &["reason"]) == "FailedMount"
                && text(event, &["involvedObject", "uid"]) == meta(&pod, "uid")
        };
        let is_unmounted = text(&pod, &["status", "podIP"]).is_empty()
            && start.elapsed() >= MOUNT_TIMEOUT
            && events.iter().any(is_mount_failure);
        if phase == "Failed" || exit_code.is_some() || is_unmounted || start.elapsed() >= timeout {
            break Some(
                crate::readiness::pod_reason(&pod, &events)
                    .unwrap_or_else(|| "the check did not finish".to_owned()),
            );
        }
        // Poll as well as watch, because a new event does not change the pod.
        let _ = tokio::time::timeout(POLL_INTERVAL, wakeup.changed()).await;
    };
    remove_temporary(connection, &id, uid, timeout).await?;
    Ok(problem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_ends_while_a_sidecar_runs() {
        let pod = json!({"status": {"phase": "Running", "containerStatuses": [
            {"name": "linkerd-proxy", "state": {"running": {}}},
            {"name": "client", "state": {"terminated": {"exitCode": 0}}},
        ]}});
        assert_eq!(exit_code(&pod, "client"), Some(0));
        assert_eq!(exit_code(&pod, "linkerd-proxy"), None);
    }
}
