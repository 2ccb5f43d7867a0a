//! Reads a container's state from its pod's status. A container has one run per start. The state shows which run's log the API server
//! returns, and whether that run has ended.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};

/// A snapshot of one container's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ContainerView {
    /// The run whose log the server returns. `None` if the container has not started.
    pub run: Option<Run>,
    /// The pod object. Set only while the container has not started.
    pub unstarted_pod: serde_json::Value,
    /// The `StatefulSet` that will replace the pod.
    pub owner: Option<String>,
    /// Whether the pod has terminated and will not restart its containers.
    pub finished: bool,
    /// The pod's Kubernetes node, if its kubelet has stopped reporting.
    pub silent_host: Option<String>,
    /// The names of the pod's containers, init containers last.
    pub containers: Vec<String>,
}

/// One run of a container, from start to exit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Run {
    pod_uid: String,
    restarts: i32,
    id: String,
    previous_id: String,
    /// The start time.
    pub started: Option<Timestamp>,
    /// How the run ended. `None` while it is running.
    pub ended: Option<String>,
    /// How the previous run ended.
    pub previous_ended: Option<String>,
}

impl Run {
    /// Returns whether both values describe the same run.
    pub fn is_same(&self, other: &Self) -> bool {
        self.is_same_pod(other)
            && self.restarts == other.restarts
            && (self.id == other.id || self.id.is_empty() || other.id.is_empty())
    }

    /// Returns whether both runs belong to the same pod, so that their timestamps are comparable.
    pub(crate) fn is_same_pod(&self, other: &Self) -> bool {
        self.pod_uid == other.pod_uid
    }

    /// Returns whether this run of the container directly follows the given earlier run (`before`). If so, Kubernetes serves the earlier
    /// run's log as the "previous" log.
    pub(crate) fn is_next_after(&self, before: &Self) -> bool {
        self.is_same_pod(before)
            && self.restarts == before.restarts + 1
            && (self.previous_id == before.id
                || self.previous_id.is_empty()
                || before.id.is_empty())
    }

    /// Returns whether the container has run before in this pod, so that a `previous` log may exist.
    pub(crate) fn has_previous(&self) -> bool {
        self.restarts > 0
    }

    /// Returns how often the container has restarted since the given earlier run (`before`). The result is at least 1.
    pub(crate) fn restarts_since(&self, before: &Self) -> i32 {
        (self.restarts - before.restarts).max(1)
    }
}

impl ContainerView {
    /// Reads the state of `container` from a pod. `run` is `None` if the pod has no such container.
    pub fn of(pod: &Pod, container: &str) -> Self {
        let status = pod.status.as_ref();
        let statuses = [
            status.and_then(|status| status.container_statuses.as_ref()),
            status.and_then(|status| status.init_container_statuses.as_ref()),
            status.and_then(|status| status.ephemeral_container_statuses.as_ref()),
        ];
        let found = statuses
            .into_iter()
            .flatten()
            .flatten()
            .find(|s| s.name == container);
        let uid = pod.metadata.uid.clone().unwrap_or_default();
        let run = found.and_then(|status| run_of(&uid, status));
        let unstarted_pod = serde_json::json!(run.is_none().then_some(pod));
        let owners = pod.metadata.owner_references.iter().flatten();
        let owner = owners
            .filter(|o| o.kind == "StatefulSet")
            .map(|o| o.name.clone())
            .next();
        let phase = status
            .and_then(|status| status.phase.as_deref())
            .unwrap_or_default();
        let spec = pod.spec.as_ref();
        let names = spec.into_iter().flat_map(|spec| {
            let own = spec.containers.iter().map(|container| &container.name);
            let init = spec
                .init_containers
                .iter()
                .flatten()
                .map(|container| &container.name);
            let extra = spec
                .ephemeral_containers
                .iter()
                .flatten()
                .map(|container| &container.name);
            own.chain(init).chain(extra)
        });
        Self {
            run,
            unstarted_pod,
            owner,
            silent_host: spec
                .and_then(|spec| spec.node_name.clone())
                .filter(|_| crate::outage::has_silent_kubelet(&serde_json::json!(pod))),
            finished: matches!(phase, "Succeeded" | "Failed"),
            containers: names.cloned().collect(),
        }
    }
}

fn run_of(uid: &str, status: &ContainerStatus) -> Option<Run> {
    let state = status.state.as_ref();
    let last = status
        .last_state
        .as_ref()
        .and_then(|state| state.terminated.as_ref());
    let ended = state.and_then(|state| state.terminated.as_ref());
    let running = state.and_then(|state| state.running.as_ref());
    let id = status.container_id.clone().unwrap_or_default();
    let previous_id = |of: Option<&ContainerStateTerminated>| {
        of.and_then(|ended| ended.container_id.clone())
            .unwrap_or_default()
    };
    let time =
        |time: Option<&k8s_openapi::apimachinery::pkg::apis::meta::v1::Time>| time.map(|t| t.0);
    let run = Run {
        pod_uid: uid.to_owned(),
        restarts: status.restart_count,
        id,
        previous_id: previous_id(last),
        started: None,
        ended: None,
        previous_ended: last.map(describe_exit),
    };
    if let Some(running) = running {
        return Some(Run {
            started: time(running.started_at.as_ref()),
            ..run
        });
    }
    if let Some(ended) = ended {
        return Some(Run {
            started: time(ended.started_at.as_ref()),
            ended: Some(describe_exit(ended)),
            ..run
        });
    }
    // Between runs (`CrashLoopBackOff`), the server returns the log of the run that has ended.
    last.map(|last| Run {
        id: previous_id(Some(last)),
        previous_id: String::new(),
        started: time(last.started_at.as_ref()),
        ended: Some(describe_exit(last)),
        previous_ended: None,
        ..run
    })
}

fn describe_exit(ended: &ContainerStateTerminated) -> String {
    match ended.reason.as_deref().filter(|reason| !reason.is_empty()) {
        Some(reason) => format!("{reason}, exit code {}", ended.exit_code),
        None => format!("exit code {}", ended.exit_code),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn view(status: serde_json::Value) -> ContainerView {
        let pod: Pod = serde_json::from_value(json!({
            "metadata": {"name": "c-0-0", "uid": "u1",
                "ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "c-0", "uid": "s"}]},
            "spec": {"containers": [{"name": "consensus"}], "initContainers": [{"name": "seed"}]},
            "status": {"containerStatuses": [status]},
        }))
        .unwrap();
        ContainerView::of(&pod, "consensus")
    }

    fn status(
        restarts: i32,
        id: &str,
        state: serde_json::Value,
        last: serde_json::Value,
    ) -> serde_json::Value {
        json!({"name": "consensus", "image": "i", "imageID": "", "ready": false, "restartCount": restarts,
            "containerID": id, "state": state, "lastState": last})
    }

    #[test]
    fn a_restart_is_the_next_run_and_shows_the_one_before() {
        let first = view(status(
            0,
            "a",
            json!({"running": {"startedAt": "2026-01-01T00:00:00Z"}}),
            json!({}),
        ));
        let ended =
            json!({"terminated": {"exitCode": 137, "reason": "OOMKilled", "containerID": "a"}});
        let crashed = view(status(
            0,
            "a",
            json!({"waiting": {"reason": "CrashLoopBackOff"}}),
            ended.clone(),
        ));
        let second = view(status(1, "b", json!({"running": {}}), ended));
        let (first, crashed, second) = (
            first.run.unwrap(),
            crashed.run.unwrap(),
            second.run.unwrap(),
        );
        assert!(first.is_same(&crashed));
        assert_eq!(crashed.ended.as_deref(), Some("OOMKilled, exit code 137"));
        assert!(second.is_next_after(&crashed) && !second.is_same(&first));
        assert_eq!(
            second.previous_ended.as_deref(),
            Some("OOMKilled, exit code 137")
        );
    }

    #[test]
    fn a_container_that_never_ran_has_no_run_and_a_reason() {
        let waiting = json!({"waiting": {"reason": "ImagePullBackOff", "message": "not found"}});
        let view = view(status(0, "", waiting, json!({})));
        assert_eq!(view.run, None);
        assert_eq!(
            crate::readiness::pod_reason(&view.unstarted_pod, &[]).as_deref(),
            Some("container consensus: ImagePullBackOff: not found (image i)")
        );
        assert_eq!(view.owner.as_deref(), Some("c-0"));
        assert_eq!(view.containers, ["consensus", "seed"]);
    }
}
