//! Detects container failures that make it pointless to wait until the timeout. An example is a container that fails to compile the user's
//! code.

use chain_diagnostic::{Text, indented, text};
use serde_json::Value;

use crate::labels::{annotation, meta};
use crate::readiness::{owner, readiness};

/// The pod annotation with a comma-separated list of container names. A plugin sets it. If a listed container fails, the command stops
/// waiting for the pod.
const FAIL_FAST: &str = "chain.dev/fail-fast";

/// A container that has exited with an error and is listed in its pod's `chain.dev/fail-fast` annotation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedContainer {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub pod: String,
    /// The container's name.
    pub container: String,
    /// How the container ended, such as `exit code 1` or `OOMKilled`.
    pub cause: String,
    /// The container's termination message.
    pub message: String,
}

impl FailedContainer {
    /// Describes the failure, with the container's last output.
    pub(crate) fn describe(&self) -> Text {
        let Self {
            namespace,
            pod,
            container,
            cause,
            message,
        } = self;
        let colon = if message.trim().is_empty() { "" } else { ":" };
        let output = indented(message.lines().filter(|line| !line.trim().is_empty()));
        text!("container {container} of pod {namespace}/{pod} failed ({cause}){colon}{output}")
    }
}

/// Looks for a failed container in the pod with the workload's current template. Ignores older pods, because the current template may fix
/// their failure. The list `pods` must not have been read before `workload`.
pub(super) fn find<'a>(
    workload: &Value,
    pods: impl IntoIterator<Item = &'a Value>,
) -> Option<FailedContainer> {
    let state = readiness(workload);
    let updated = workload.pointer("/status/updatedReplicas");
    if state.ready || !state.observed || updated.and_then(Value::as_i64).unwrap_or(0) == 0 {
        return None;
    }
    let own = (workload.get("kind")?.as_str()?, meta(workload, "name"));
    let pod = pods
        .into_iter()
        .filter(|pod| owner(pod) == Some(own) && meta(pod, "deletionTimestamp").is_empty())
        .max_by_key(|pod| meta(pod, "creationTimestamp"))?;
    let mut statuses = ["/status/initContainerStatuses", "/status/containerStatuses"]
        .into_iter()
        .filter_map(|list| pod.pointer(list)?.as_array())
        .flatten();
    statuses.find_map(|status| failure(pod, status))
}

fn failure(pod: &Value, status: &Value) -> Option<FailedContainer> {
    let container = status.get("name")?.as_str()?;
    let mut watched = annotation(pod, FAIL_FAST).split(',');
    // Skip a container that is running again, because it may succeed this time.
    if !watched.any(|name| name == container) || status.pointer("/state/running").is_some() {
        return None;
    }
    let ended = status
        .pointer("/state/terminated")
        .or_else(|| status.pointer("/lastState/terminated"))?;
    let code = ended.get("exitCode")?.as_i64().filter(|code| *code != 0)?;
    let text = |key: &str| ended.get(key).and_then(Value::as_str).unwrap_or_default();
    Some(FailedContainer {
        namespace: meta(pod, "namespace").to_owned(),
        pod: meta(pod, "name").to_owned(),
        container: container.to_owned(),
        cause: match text("reason") {
            "" | "Error" => format!("exit code {code}"),
            reason => reason.to_owned(),
        },
        message: text("message").to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment(updated: u32) -> Value {
        json!({"kind": "Deployment", "metadata": {"name": "app", "generation": 2},
               "status": {"observedGeneration": 2, "updatedReplicas": updated}})
    }

    fn pod(second: u32, watched: &str, state: &Value) -> Value {
        let ended = json!({"exitCode": 1, "reason": "Error", "message": "# app\n\nmain.c:3: syntax error\n"});
        json!({
            "metadata": {
                "name": format!("app-1-{second}"), "namespace": "team", "annotations": {FAIL_FAST: watched},
                "creationTimestamp": format!("2026-01-01T00:00:0{second}Z"),
                "ownerReferences": [{"kind": "ReplicaSet", "name": "app-1"}],
            },
            "status": {"initContainerStatuses": [{"name": "build", "state": state, "lastState": {"terminated": ended}}]},
        })
    }

    fn backing_off() -> Value {
        json!({"waiting": {"reason": "CrashLoopBackOff"}})
    }

    #[test]
    fn a_failure_shows_the_lines_of_the_termination_message() {
        let failed = find(&deployment(1), &[pod(1, "main,build", &backing_off())]);
        assert_eq!(
            failed.unwrap().describe().to_string(),
            "container build of pod team/app-1-1 failed (exit code 1):\n  # app\n  main.c:3: syntax error"
        );
        let killed = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}});
        let failed = find(&deployment(1), &[pod(1, "build", &killed)]);
        assert_eq!(
            failed.unwrap().describe().to_string(),
            "container build of pod team/app-1-1 failed (OOMKilled)"
        );
    }

    #[test]
    fn unlisted_running_and_finished_containers_are_no_failure() {
        for (watched, state) in [
            ("", backing_off()),
            ("builder", backing_off()),
            ("build", json!({"running": {}})),
            ("build", json!({"terminated": {"exitCode": 0}})),
        ] {
            assert_eq!(find(&deployment(1), &[pod(1, watched, &state)]), None);
        }
    }

    #[test]
    fn a_pod_of_an_earlier_template_is_no_failure() {
        let old = pod(1, "build", &backing_off());
        assert_eq!(find(&deployment(0), [&old]), None);
        let new = pod(2, "build", &json!({"running": {}}));
        assert_eq!(find(&deployment(1), [&new, &old]), None);
    }
}
