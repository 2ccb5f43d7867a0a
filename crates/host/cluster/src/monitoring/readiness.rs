//! Pure functions that determine whether a workload is ready, and if not, why.
//!
//! The reason comes from the most specific source available. In order, these are the pod's scheduling condition, its containers'
//! waiting reasons, the workload's `FailedCreate` event, and the pod's events. `FailedCreate` covers Pod Security and quota errors,
//! where no pod exists.

use chain_model::object::{list, text};
use serde_json::Value;

use crate::labels::meta;
use crate::scheduling::{claims, condition};

/// The end of the "not ready" message for a PVC that is not provisioned. The message starts with the PVC's name.
const NO_VOLUME: &str = "has no volume";
const NOT_OBSERVED: &str = "the controller has not observed the change yet";
const NO_POD: &str = "no pod has been created yet";
const PODS_READY: &str = "pods are ready";
/// The prefix and the suffix of the message "init container NAME is running".
const INIT_RUNNING: (&str, &str) = ("init container ", " is running");

/// The readiness of one workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Readiness {
    /// Whether all desired replicas are up to date and ready.
    pub ready: bool,
    /// The number of ready replicas.
    pub available: i64,
    /// The number of desired replicas.
    pub wanted: i64,
    /// Whether the controller has seen the latest change.
    pub observed: bool,
}

fn number(object: &Value, pointer: &str) -> Option<i64> {
    object.pointer(pointer).and_then(Value::as_i64)
}

/// Returns the readiness of a `StatefulSet` or Deployment.
pub fn readiness(workload: &Value) -> Readiness {
    let wanted = number(workload, "/spec/replicas").unwrap_or(1);
    let available = number(workload, "/status/readyReplicas").unwrap_or(0);
    let generation = number(workload, "/metadata/generation").unwrap_or(0);
    let observed = number(workload, "/status/observedGeneration").unwrap_or(-1) >= generation;
    let updated = number(workload, "/status/updatedReplicas").unwrap_or(0);
    let present = number(workload, "/status/replicas").unwrap_or(0);
    // With `OnDelete`, the controller does not replace pods. A partition deliberately leaves some pods on the old revision.
    let strategy = text(workload, &["spec", "updateStrategy", "type"]);
    let held_back = number(workload, "/spec/updateStrategy/rollingUpdate/partition").unwrap_or(0);
    let rolls = matches!(strategy, "" | "RollingUpdate");
    let current = !rolls || updated >= wanted - held_back.min(wanted);
    // Wait until the old revision is replaced. Otherwise a ready pod with the old template would count.
    let revision = |key: &str| text(workload, &["status", key]);
    let settled = !rolls
        || held_back > 0
        || wanted == 0
        || revision("updateRevision").is_empty()
        || revision("currentRevision") == revision("updateRevision");
    Readiness {
        ready: observed && current && settled && available >= wanted && present <= wanted,
        available,
        wanted,
        observed,
    }
}

/// Returns a one-line reason why a workload is not ready, or `None` if it is ready. `pods` and `events` may include unrelated entries,
/// which are ignored.
pub(crate) fn not_ready_reason<'a>(
    workload: &Value,
    pods: impl IntoIterator<Item = &'a Value>,
    events: &[Value],
) -> Option<String> {
    let state = readiness(workload);
    if state.ready {
        return None;
    }
    let kind = kind_of(workload);
    let own = (kind, meta(workload, "name"));
    let mut own: Vec<&Value> = pods
        .into_iter()
        .filter(|pod| owner(pod) == Some(own))
        .collect();
    own.sort_by_key(|pod| meta(pod, "name"));
    for pod in &own {
        if let Some(reason) = pod_reason(pod, events) {
            return Some(format!("pod {}: {reason}", meta(pod, "name")));
        }
    }
    if i64::try_from(own.len()).unwrap_or(i64::MAX) < state.wanted
        && let Some(refusal) = latest_event(events, kind, workload, |e| {
            field(e, "reason").starts_with("Failed")
        })
        .or_else(|| replica_failure(workload))
    {
        return Some(format!(
            "{}: {}",
            field(refusal, "reason"),
            one_line(field(refusal, "message"))
        ));
    }
    // Skip ready pods. The workload's status lags behind its pods, and a ready pod's warnings are outdated.
    for pod in own
        .iter()
        .filter(|pod| condition(pod, "Ready", "status") != "True")
    {
        let pod_name = meta(pod, "name");
        if let Some(event) = latest_event(events, "Pod", pod, is_warning) {
            return Some(format!(
                "pod {pod_name}: {}: {}",
                field(event, "reason"),
                one_line(field(event, "message"))
            ));
        }
    }
    if !state.observed {
        return Some(NOT_OBSERVED.to_owned());
    }
    if own.is_empty() && state.wanted > 0 {
        return Some(NO_POD.to_owned());
    }
    Some(format!(
        "{} of {} {PODS_READY}",
        state.available, state.wanted
    ))
}

fn kind_of(workload: &Value) -> &str {
    match field(workload, "kind") {
        "" => "StatefulSet",
        kind => kind,
    }
}

/// Returns a Deployment's failure condition if the API server rejects its pods. The condition is needed because the events about the
/// rejection belong to the `ReplicaSet`.
fn replica_failure(workload: &Value) -> Option<&Value> {
    list(workload, &["status", "conditions"])
        .iter()
        .find(|c| field(c, "type") == "ReplicaFailure" && field(c, "status") == "True")
}

/// Returns the kind and name of a pod's workload. If the owner is a `ReplicaSet`, derives the Deployment's name from it.
pub(crate) fn owner(pod: &Value) -> Option<(&str, &str)> {
    let owners = list(pod, &["metadata", "ownerReferences"]);
    owners.iter().find_map(|owner| {
        let name = field(owner, "name");
        match field(owner, "kind") {
            "ReplicaSet" => Some(("Deployment", name.rsplit_once('-')?.0)),
            kind => Some((kind, name)),
        }
    })
}

fn field<'a>(object: &'a Value, key: &str) -> &'a str {
    object.get(key).and_then(Value::as_str).unwrap_or_default()
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns whether a pod may be waiting for a volume: it has PVCs and is not scheduled yet. The scheduler sets no pod condition during that
/// wait.
pub(crate) fn may_wait_for_volume(pod: &Value) -> bool {
    let message = condition(pod, "PodScheduled", "message");
    crate::outage::host_of(pod).is_empty()
        && claims(pod).next().is_some()
        && (message.is_empty()
            || ["VolumeBinding", "unbound immediate"]
                .iter()
                .any(|cause| message.contains(cause)))
}

/// Returns a message about a PVC of the pod that is not provisioned yet. The message includes the provisioner's last event.
fn volume_reason(pod: &Value, events: &[Value]) -> Option<String> {
    let mut pending = claims(pod).filter(|_| may_wait_for_volume(pod));
    pending.find_map(|claim| {
        let object = serde_json::json!({"metadata": {"name": claim}});
        let latest = |wanted: &dyn Fn(&Value) -> bool| {
            latest_event(events, "PersistentVolumeClaim", &object, wanted)
        };
        let event = latest(&is_warning).or_else(|| latest(&|_| true))?;
        Some(format!(
            "PVC {claim} {NO_VOLUME}: {}: {}",
            field(event, "reason"),
            one_line(field(event, "message"))
        ))
    })
}

fn is_warning(event: &Value) -> bool {
    field(event, "type") == "Warning"
}

/// Why a pod is not ready, as its status and the `events` of its namespace show.
pub(crate) fn pod_reason(pod: &Value, events: &[Value]) -> Option<String> {
    if crate::outage::has_silent_kubelet(pod) {
        return Some(format!(
            "Kubernetes node {} is not ready",
            crate::outage::host_of(pod)
        ));
    }
    if !meta(pod, "deletionTimestamp").is_empty() {
        return Some("is terminating".to_owned());
    }
    if let Some(reason) = volume_reason(pod, events) {
        return Some(reason);
    }
    let condition = |kind: &str| {
        list(pod, &["status", "conditions"])
            .iter()
            .find(|c| field(c, "type") == kind && field(c, "status") == "False")
    };
    if let Some(scheduled) = condition("PodScheduled") {
        if field(scheduled, "message").contains("unbound immediate PersistentVolumeClaims") {
            return Some("Unschedulable: a PVC is not bound; its storage class may be missing, or the cluster may have no default class".to_owned());
        }
        return Some(format!(
            "{}: {}",
            non_empty_or(field(scheduled, "reason"), "Unschedulable"),
            one_line(field(scheduled, "message"))
        ));
    }
    for key in ["initContainerStatuses", "containerStatuses"] {
        for status in list(pod, &["status", key]) {
            if let Some(reason) = container_reason(status) {
                return Some(format!("container {}: {reason}", field(status, "name")));
            }
        }
    }
    if text(pod, &["status", "phase"]) == "Failed" {
        let status = pod.get("status").unwrap_or(&Value::Null);
        return Some(format!(
            "{}: {}",
            non_empty_or(field(status, "reason"), "Failed"),
            one_line(field(status, "message"))
        ));
    }
    let waiting = condition("Initialized").or_else(|| condition("ContainersReady"))?;
    if field(waiting, "type") == "Initialized"
        && let Some(reason) = running_init(pod)
    {
        return Some(reason);
    }
    let message = Some(one_line(field(waiting, "message"))).filter(|text| !text.is_empty())?;
    // Only events name the failing probe or mount. Skip the scheduler's events, which are outdated by now.
    let is_cause =
        |event: &Value| is_warning(event) && field(event, "reason") != "FailedScheduling";
    Some(match latest_event(events, "Pod", pod, is_cause) {
        Some(event) => {
            let cause = field(event, "message");
            secret_store_failure(cause).unwrap_or_else(|| format!("{message}; {}", one_line(cause)))
        }
        None => message,
    })
}

/// Extracts the cause from an error event of the Secrets Store CSI driver. The cause follows a long prefix in the event's message.
fn secret_store_failure(event: &str) -> Option<String> {
    let causes = [
        (
            "driver name secrets-store.csi.k8s.io not found",
            "the Secrets Store CSI driver is not installed on the pod's Kubernetes node",
        ),
        (
            "failed to get secretproviderclass",
            "the SecretProviderClass is missing",
        ),
        (
            "provider not found",
            "the provider of the SecretProviderClass is not installed on the pod's Kubernetes node",
        ),
        (
            "failed to mount secrets store objects",
            "the secret store is unreachable, or refuses the pod",
        ),
    ];
    let (_, cause) = causes.iter().find(|(words, _)| event.contains(words))?;
    let detail = event
        .rsplit_once("desc = ")
        .map(|(_, detail)| format!(" ({})", one_line(detail)));
    Some(format!("{cause}{}", detail.unwrap_or_default()))
}

/// Returns the name of the last running init container. Any earlier init containers that still run are sidecars.
pub(crate) fn running_init(pod: &Value) -> Option<String> {
    let mut inits = list(pod, &["status", "initContainerStatuses"]).iter();
    let status = inits.rfind(|status| status.pointer("/state/running").is_some())?;
    let (before, after) = INIT_RUNNING;
    Some(format!("{before}{}{after}", field(status, "name")))
}

/// Returns why a container is not running, or `None` if it is running, is being created or has succeeded.
fn container_reason(status: &Value) -> Option<String> {
    let waiting = status.pointer("/state/waiting");
    let ended = status
        .pointer("/lastState/terminated")
        .or_else(|| status.pointer("/state/terminated"));
    if let Some(waiting) = waiting {
        let reason = field(waiting, "reason");
        if reason.is_empty() || reason == "ContainerCreating" || reason == "PodInitializing" {
            return None;
        }
        let mut text = reason.to_owned();
        // For a crashed container, show the exit code instead of the waiting message, which only gives the back-off delay.
        // `PostStartHookError` can also mean a crash, because the `postStart` hook fails if its container exits immediately.
        let has_message = ended.is_some_and(|ended| !field(ended, "message").is_empty());
        let has_crashed =
            reason == "CrashLoopBackOff" || (reason == "PostStartHookError" && has_message);
        if let (true, Some(ended)) = (has_crashed, ended) {
            text.push_str(&exit_text(ended));
            return Some(text);
        }
        let message = one_line(field(waiting, "message"));
        if !message.is_empty() {
            text.push_str(": ");
            text.push_str(&message);
        }
        let image = field(status, "image");
        if reason.contains("Image") && !text.contains(image) {
            text.push_str(" (image ");
            text.push_str(image);
            text.push(')');
        }
        return Some(text);
    }
    let ended = status.pointer("/state/terminated")?;
    if ended.get("exitCode").and_then(Value::as_i64) == Some(0) {
        return None;
    }
    Some(format!(
        "{}{}",
        non_empty_or(field(ended, "reason"), "Error"),
        exit_text(ended)
    ))
}

fn exit_text(ended: &Value) -> String {
    let code = ended.get("exitCode").and_then(Value::as_i64).unwrap_or(-1);
    let message = one_line(field(ended, "message"));
    if message.is_empty() {
        format!(" (exit code {code})")
    } else {
        format!(" (exit code {code}: {message})")
    }
}

fn non_empty_or<'a>(text: &'a str, other: &'a str) -> &'a str {
    if text.is_empty() { other } else { text }
}

/// Returns the latest event about an object that passes the filter `wanted`. Ignores events about an earlier object with the same name,
/// because a `StatefulSet` reuses pod names.
fn latest_event<'a>(
    events: &'a [Value],
    kind: &str,
    object: &Value,
    wanted: impl Fn(&Value) -> bool,
) -> Option<&'a Value> {
    let when = |event: &Value| {
        ["lastTimestamp", "eventTime", "firstTimestamp"]
            .iter()
            .map(|key| field(event, key))
            .find(|t| !t.is_empty())
            .unwrap_or_else(|| meta(event, "creationTimestamp"))
            .to_owned()
    };
    events
        .iter()
        .filter(|event| {
            let about = event.get("involvedObject").unwrap_or(&Value::Null);
            let (theirs, its) = (field(about, "uid"), meta(object, "uid"));
            let is_it = theirs.is_empty() || its.is_empty() || theirs == its;
            let name = meta(object, "name");
            is_it && field(about, "kind") == kind && field(about, "name") == name && wanted(event)
        })
        .max_by_key(|event| when(event))
}

/// Whether the status or reason of a pod reports that an image cannot be pulled.
pub fn is_image_pull_error(reason: &str) -> bool {
    ["ErrImagePull", "ImagePullBackOff", "InvalidImageName"]
        .iter()
        .any(|error| reason.contains(error))
}

/// Returns whether a pod's "not ready" reason means that its containers cannot start at all.
pub fn prevents_start(reason: &str) -> bool {
    is_image_pull_error(reason)
        || [NO_VOLUME, "Unschedulable", "CreateContainerConfigError"]
            .iter()
            .any(|cause| reason.contains(cause))
}

/// Returns whether a pod's "not ready" reason is temporary and occurs during every normal start.
pub fn is_starting(reason: &str) -> bool {
    let conditions = [
        NOT_OBSERVED,
        NO_POD,
        // The following texts come from Kubernetes.
        "ExternalProvisioning",
        "FailedMount",
        "containers with incomplete status",
        "containers with unready status",
        "Readiness probe failed",
        "Startup probe failed",
    ];
    let (before, after) = INIT_RUNNING;
    conditions
        .iter()
        .any(|condition| reason.contains(condition))
        || reason.contains(&format!("0 of 1 {PODS_READY}"))
        || (reason.contains(before) && reason.ends_with(after))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn sts(ready: i64, generation: i64) -> Value {
        json!({
            "kind": "StatefulSet", "metadata": {"name": "c-0", "generation": generation},
            "spec": {"replicas": 1},
            "status": {"observedGeneration": 1, "replicas": ready, "readyReplicas": ready, "updatedReplicas": ready,
                       "currentRevision": "r1", "updateRevision": "r1"},
        })
    }

    fn pod(status: &Value) -> Value {
        json!({
            "metadata": {"name": "c-0-0", "ownerReferences": [{"kind": "StatefulSet", "name": "c-0"}]},
            "status": status,
        })
    }

    #[test]
    fn ready_means_that_the_latest_template_runs() {
        assert!(readiness(&sts(1, 1)).ready);
        assert!(
            !readiness(&sts(1, 2)).ready,
            "the controller has not seen generation 2"
        );
        let mut old = sts(1, 1);
        old["status"]["updateRevision"] = json!("r2");
        assert!(!readiness(&old).ready, "a pod of the old template runs");
        let mut stopped = sts(0, 1);
        stopped["spec"]["replicas"] = json!(0);
        assert!(
            readiness(&stopped).ready,
            "nothing is wanted and nothing runs"
        );
        stopped["status"]["replicas"] = json!(1);
        assert!(!readiness(&stopped).ready, "it still runs");
    }

    #[test]
    fn a_ready_workload_has_no_reason() {
        assert_eq!(not_ready_reason(&sts(1, 1), &[], &[]), None);
    }

    #[test]
    fn the_image_the_crash_and_the_scheduler_are_told() {
        let image = pod(&json!({"containerStatuses": [
            {"name": "geth", "state": {"waiting": {"reason": "ImagePullBackOff", "message": "Back-off pulling\n x:1"}}}]}));
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[image], &[]).unwrap(),
            "pod c-0-0: container geth: ImagePullBackOff: Back-off pulling x:1"
        );
        let unnamed = pod(&json!({"containerStatuses": [
            {"name": "geth", "image": "x:1", "state": {"waiting": {"reason": "ErrImagePull", "message": "not found"}}}]}));
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[unnamed], &[]).unwrap(),
            "pod c-0-0: container geth: ErrImagePull: not found (image x:1)"
        );
        let crash = pod(&json!({"containerStatuses": [
            {"name": "geth", "state": {"waiting": {"reason": "CrashLoopBackOff"}},
             "lastState": {"terminated": {"exitCode": 3, "message": "no genesis"}}}]}));
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[crash], &[]).unwrap(),
            "pod c-0-0: container geth: CrashLoopBackOff (exit code 3: no genesis)"
        );
        let nowhere = pod(&json!({"conditions": [
            {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes"}]}));
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[nowhere], &[]).unwrap(),
            "pod c-0-0: Unschedulable: 0/3 nodes"
        );
        let guard = pod(&json!({"initContainerStatuses": [
            {"name": "guard", "state": {"terminated": {"exitCode": 1, "reason": "Error"}}}]}));
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[guard], &[]).unwrap(),
            "pod c-0-0: container guard: Error (exit code 1)"
        );
    }

    fn event(kind: &str, name: &str, [level, reason, message]: [&str; 3]) -> Value {
        json!({"type": level, "reason": reason, "message": message, "involvedObject": {"kind": kind, "name": name}})
    }

    #[test]
    fn a_pvc_without_a_volume_is_named_with_the_error_of_its_driver() {
        let mut waiting = pod(&json!({}));
        waiting["spec"] = json!({"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]});
        let events = [
            ["Normal", "ExternalProvisioning", "waiting for ebs"],
            ["Warning", "ProvisioningFailed", "access denied"],
        ]
        .map(|fields| event("PersistentVolumeClaim", "data", fields));
        assert_eq!(
            pod_reason(&waiting, &events).unwrap(),
            "PVC data has no volume: ProvisioningFailed: access denied"
        );
        assert_eq!(
            pod_reason(&waiting, &events[..1]).unwrap(),
            "PVC data has no volume: ExternalProvisioning: waiting for ebs"
        );
        waiting["status"] = json!({"conditions": [
            {"type": "PodScheduled", "status": "False", "message": "Insufficient memory"}]});
        assert_eq!(
            pod_reason(&waiting, &events).unwrap(),
            "Unschedulable: Insufficient memory"
        );
    }

    #[test]
    fn a_running_init_container_is_named_until_the_pod_is_initialized() {
        for (condition, expected) in [
            ("Initialized", "init container build is running"),
            ("ContainersReady", "the kubelet's message"),
        ] {
            let starting = pod(&json!({
                "conditions": [{"type": condition, "status": "False", "message": "the kubelet's message"}],
                "initContainerStatuses": [{"name": "build", "state": {"running": {}}}],
            }));
            assert_eq!(pod_reason(&starting, &[]).unwrap(), expected);
        }
    }

    #[test]
    fn a_failing_probe_is_named() {
        let unready = pod(&json!({"conditions": [
            {"type": "ContainersReady", "status": "False", "message": "containers with unready status: [a]"}]}));
        let probe = ["Warning", "Unhealthy", "Startup probe failed: refused"];
        assert_eq!(
            pod_reason(&unready, &[event("Pod", "c-0-0", probe)]).unwrap(),
            "containers with unready status: [a]; Startup probe failed: refused"
        );
    }

    #[test]
    fn an_old_warning_of_a_ready_pod_is_not_the_reason() {
        let ready = pod(&json!({"conditions": [{"type": "Ready", "status": "True"}]}));
        let event = json!({"type": "Warning", "reason": "Failed", "message": "ImagePullBackOff",
                           "involvedObject": {"kind": "Pod", "name": "c-0-0"}});
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[ready], &[event]).unwrap(),
            "0 of 1 pods are ready"
        );
    }

    #[test]
    fn what_happened_to_an_earlier_pod_of_that_name_is_not_told() {
        let mut young = pod(&json!({}));
        young["metadata"]["uid"] = json!("u2");
        let event = |uid: &str, at: &str| {
            json!({"type": "Warning", "reason": "Unhealthy", "message": uid, "lastTimestamp": at,
                   "involvedObject": {"kind": "Pod", "name": "c-0-0", "uid": uid}})
        };
        let events = [
            event("u1", "2026-01-02T00:00:00Z"),
            event("u2", "2026-01-01T00:00:00Z"),
        ];
        assert_eq!(
            not_ready_reason(&sts(0, 1), std::slice::from_ref(&young), &events).unwrap(),
            "pod c-0-0: Unhealthy: u2"
        );
        let last = not_ready_reason(&sts(0, 1), &[young], &events[..1]).unwrap();
        assert!(!last.contains("u1"), "{last}");
    }

    #[test]
    fn without_a_pod_the_event_of_the_statefulset_is_told() {
        let event = |message: &str, at: &str| {
            json!({"type": "Warning", "reason": "FailedCreate", "message": message, "lastTimestamp": at,
                   "involvedObject": {"kind": "StatefulSet", "name": "c-0"}})
        };
        let events = [
            event("old", "2026-01-01T00:00:00Z"),
            event(
                "violates PodSecurity \"restricted\"",
                "2026-01-02T00:00:00Z",
            ),
        ];
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[], &events).unwrap(),
            "FailedCreate: violates PodSecurity \"restricted\""
        );
        assert_eq!(
            not_ready_reason(&sts(0, 1), &[], &[]).unwrap(),
            "no pod has been created yet"
        );
    }
}
