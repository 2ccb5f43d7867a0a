//! Computes a node's status from its workload and pod.

use std::collections::BTreeMap;

use chain_diagnostic::Text;
use serde::Serialize;
use serde_json::Value;

use super::endpoint::{self, EndpointStatus};
use super::namespace_objects::NamespaceObjects;
use super::{entries, text};
use crate::labels::{CHAIN, KIND, NODE, WORKLOAD, label};
use crate::readiness;
use chain_model::finding::Remedy;
use chain_model::object::is_sidecar;

/// The status of a chain's node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeStatus {
    /// The node's name.
    pub name: String,
    /// The stack's term for this kind of node, such as `node` or `peer`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// The cluster's name in the chain's spec. Empty for the primary cluster.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// The name of the node's `StatefulSet` or Deployment, or "" if it is missing.
    pub workload: String,
    /// The name of the node's pod, if it exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
    /// A one-word status like kubectl's STATUS column: `Running`, `Pending`, `CrashLoopBackOff` or `FailedCreate`. Also `Stopped` after
    /// `kubectl chain stop`, `Scaled` if another tool changed the replica count, `NotMoved` before a take-over, and `Missing` if the workload does not exist.
    pub status: String,
    /// A one-line reason why the node is not ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// How to fix the problem, if a `kubectl chain` command can fix it.
    #[serde(
        rename = "hint",
        skip_serializing_if = "Vec::is_empty",
        serialize_with = "chain_diagnostic::serialize_hints"
    )]
    pub hints: Vec<Text>,
    /// The fix that the text in `hints` describes, as a structured value.
    #[serde(skip)]
    pub remedy: Remedy,
    /// Whether a pod with the latest template is ready.
    pub is_ready: bool,
    /// Whether the node is meant to have no pod.
    pub is_stopped: bool,
    /// The workload's desired replica count. `None` if the workload is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i64>,
    /// For an add-on with more than one pod: the number of replicas that it has when it is not stopped.
    #[serde(skip)]
    pub running_replicas: Option<i64>,
    /// The workload of another tool that this node replaces.
    #[serde(skip)]
    pub predecessor: Option<crate::predecessor::Predecessor>,
    /// Whether the pod belongs to an add-on.
    #[serde(skip)]
    pub is_addon: bool,
    /// The number of ready containers.
    pub ready_containers: usize,
    /// The status of each container.
    pub containers: Vec<ContainerStatus>,
    /// The total number of container restarts in the pod.
    pub restarts: i64,
    /// The creation time of the pod, or else of the workload, in RFC 3339 format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created: Option<String>,
    /// The Kubernetes node that runs the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The pod's IP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// The addresses at which the node is reachable.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<EndpointStatus>,
}

/// The status of a node whose Kubernetes node is down.
const UNREACHABLE: &str = "Unreachable";
const UNMOVED: &str = "NotMoved";

const TERMINATING: &str = "Terminating";

impl NodeStatus {
    /// Returns whether the node runs in the workload from which the chain will take it over.
    pub fn is_unmoved(&self) -> bool {
        self.status == UNMOVED
    }

    /// Counts a stopped node as running if its earlier workload is ready.
    pub(super) async fn follow_predecessor(&mut self, connection: &crate::Connection) {
        if let Some(predecessor) = self
            .predecessor
            .as_ref()
            .filter(|_| self.is_stopped && self.cluster.is_empty())
            && predecessor
                .running(connection)
                .await
                .is_ok_and(|running| running == crate::predecessor::Running::Ready)
        {
            (self.status, self.is_ready, self.is_stopped) = (UNMOVED.to_owned(), true, false);
        }
    }

    /// Returns whether the node has a pod that may answer requests.
    pub fn is_reachable(&self) -> bool {
        (self.pod.is_some() || self.is_unmoved()) && self.status != UNREACHABLE
    }

    /// Returns whether the node should be ready but is not. Returns false for a leftover pod whose workload was removed.
    pub fn is_unavailable(&self) -> bool {
        let is_removed = self.replicas.is_none() && self.status == TERMINATING;
        !(self.is_ready || self.is_stopped || is_removed)
    }

    /// Returns whether a container has exited again after a restart. The restart count alone is not enough, because a reboot also
    /// increases it.
    pub fn is_crashing(&self) -> bool {
        let mut containers = self.containers.iter();
        self.is_reachable()
            && !self.is_stopped
            && containers.any(|container| container.restarts > 0 && container.state != "running")
    }

    /// Returns whether a container seems to hang. That is the case if all containers run, one container is not ready, and a different
    /// container has restarted. A liveness probe restarts only its own container. The restarted container may then wait for the hung
    /// container before it opens its port.
    pub fn has_stuck_container(&self) -> bool {
        let containers = || self.containers.iter();
        let most_restarts = containers().map(|container| container.restarts).max();
        containers().all(|container| container.state == "running")
            && containers()
                .any(|container| !container.is_ready && Some(container.restarts) < most_restarts)
    }

    /// Marks the node as unreachable. Discards the pod's last reported status, which is outdated because the kubelet is down.
    pub(super) fn mark_unreachable(&mut self) {
        UNREACHABLE.clone_into(&mut self.status);
        (self.is_ready, self.ready_containers) = (false, 0);
        for container in &mut self.containers {
            (container.is_ready, container.state) = (false, "unknown".to_owned());
        }
        self.why = self
            .host
            .as_ref()
            .map(|host| format!("Kubernetes node {host} is not ready"));
    }
}

/// The status of a node's container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ContainerStatus {
    /// The container's name.
    pub name: String,
    /// Whether the container is ready.
    pub is_ready: bool,
    /// The container's restart count in this pod.
    pub restarts: i64,
    /// `running`, or the reason why the container is waiting or has terminated.
    pub state: String,
}

/// Returns a chain's nodes in one namespace: one per `StatefulSet` or Deployment, and one per pod that has no workload.
pub(super) fn nodes(place: &NamespaceObjects, chain: &str) -> Vec<NodeStatus> {
    let own = |object: &&Value| label(object, CHAIN) == chain;
    let workloads: Vec<&Value> = place.workloads().filter(own).collect();
    let mut pods: BTreeMap<(&str, &str), Vec<&Value>> = BTreeMap::new();
    let is_temporary = |pod| {
        !label(pod, chain_model::state::labels::RECORD).is_empty()
            || text(pod, "/metadata/ownerReferences/0/kind") == "Job"
    };
    for pod in place
        .all("", "Pod")
        .filter(|pod| own(pod) && !is_temporary(*pod))
    {
        let owner = readiness::owner(pod).unwrap_or_default();
        pods.entry(owner).or_default().push(pod);
    }
    let mut found: Vec<(Option<&Value>, Vec<&Value>)> = workloads
        .into_iter()
        .map(|workload| {
            let owner = (text(workload, "/kind"), text(workload, "/metadata/name"));
            (Some(workload), pods.remove(&owner).unwrap_or_default())
        })
        .collect();
    let orphans = pods.into_values().flatten();
    found.extend(orphans.map(|pod| (None, vec![pod])));
    let labels = found.iter().map(|(workload, pods)| {
        let template = workload.and_then(|workload| workload.pointer("/spec/template"));
        let named = template.or_else(|| pods.first().copied());
        named.and_then(|object| object.pointer("/metadata/labels"))
    });
    let labels: Vec<Option<&Value>> = labels.collect();
    let mut endpoints = endpoint::endpoints(&labels, place);
    let nodes = found.iter().enumerate().map(|(at, (workload, pods))| {
        let mut node = node(*workload, pods, &place.events);
        node.cluster.clone_from(&place.cluster);
        node.endpoints = endpoints.remove(&at).unwrap_or_default();
        node
    });
    nodes.collect()
}

/// Returns the newest pod, preferring pods that are not terminating. During a Deployment's rollout, the older pods have the old
/// template.
fn newest_pod<'a>(pods: &[&'a Value]) -> Option<&'a Value> {
    let age = |pod: &&&Value| {
        let stays = pod.pointer("/metadata/deletionTimestamp").is_none();
        (stays, text(pod, "/metadata/creationTimestamp").to_owned())
    };
    pods.iter().max_by_key(age).copied()
}

fn node(set: Option<&Value>, pods: &[&Value], events: &[Value]) -> NodeStatus {
    let pod = newest_pod(pods);
    let template = set.and_then(|set| set.pointer("/spec/template"));
    let labeled = |name: &str| {
        let sources = [pod, template, set];
        sources
            .into_iter()
            .flatten()
            .map(|o| label(o, name))
            .find(|l| !l.is_empty())
            .unwrap_or_default()
    };
    let set_name = set
        .map(|set| text(set, "/metadata/name"))
        .unwrap_or_default();
    let pod_name = pod
        .map(|pod| text(pod, "/metadata/name"))
        .unwrap_or_default();
    let workload = first_non_empty(&[set_name, labeled(WORKLOAD), pod_name]);
    let containers = containers(pod, template);
    let state = set.map(readiness::readiness);
    let is_stopped = state.as_ref().is_some_and(|state| state.wanted == 0);
    let is_ready = match (&state, pod) {
        (Some(state), _) => state.ready && !is_stopped,
        (None, Some(pod)) => crate::scheduling::condition(pod, "Ready", "status") == "True",
        (None, None) => false,
    };
    let why = match set {
        Some(set) if !is_stopped => readiness::not_ready_reason(set, pods.iter().copied(), events),
        _ => None,
    };
    let created = pod
        .or(set)
        .map(|object| text(object, "/metadata/creationTimestamp"));
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let at = |pointer: &str| pod.and_then(|pod| some(text(pod, pointer)));
    NodeStatus {
        name: first_non_empty(&[labeled(NODE), workload]).to_owned(),
        kind: labeled(KIND).to_owned(),
        cluster: String::new(),
        workload: workload.to_owned(),
        pod: some(pod_name),
        status: status(pod, is_stopped, why.as_deref()),
        // Keep the "not ready" reason even if the pod is running. A ready pod with an old template does not count as ready.
        why,
        hints: Vec::new(),
        remedy: Remedy::Manual,
        is_ready,
        is_stopped,
        replicas: state.map(|state| state.wanted),
        running_replicas: set
            .map(chain_model::addon::running_replicas)
            .filter(|replicas| *replicas > 1),
        predecessor: set.and_then(crate::predecessor::Predecessor::of),
        is_addon: !labeled(chain_model::addon::LABEL).is_empty(),
        ready_containers: containers
            .iter()
            .filter(|container| container.is_ready)
            .count(),
        restarts: containers.iter().map(|container| container.restarts).sum(),
        containers,
        created: created.and_then(some),
        host: at("/spec/nodeName"),
        ip: at("/status/podIP"),
        endpoints: Vec::new(),
    }
}

fn first_non_empty<'a>(names: &[&'a str]) -> &'a str {
    names
        .iter()
        .find(|name| !name.is_empty())
        .copied()
        .unwrap_or_default()
}

/// Computes a pod's STATUS like kubectl does.
fn status(pod: Option<&Value>, is_stopped: bool, why: Option<&str>) -> String {
    let Some(pod) = pod else {
        let event = why
            .and_then(|why| why.split_once(": "))
            .map(|(reason, _)| reason);
        return match event.filter(|reason| reason.starts_with("Failed")) {
            _ if is_stopped => "Stopped".to_owned(),
            Some(reason) => reason.to_owned(),
            None => "Pending".to_owned(),
        };
    };
    if pod.pointer("/metadata/deletionTimestamp").is_some() {
        return TERMINATING.to_owned();
    }
    for status in entries(pod, "/status/initContainerStatuses") {
        let waiting = text(status, "/state/waiting/reason");
        let failed = status
            .pointer("/state/terminated/exitCode")
            .and_then(Value::as_i64);
        if !waiting.is_empty() && waiting != "PodInitializing" {
            return format!("Init:{waiting}");
        }
        if failed.is_some_and(|code| code != 0) {
            return "Init:Error".to_owned();
        }
    }
    for status in entries(pod, "/status/containerStatuses") {
        let reasons = ["/state/waiting/reason", "/state/terminated/reason"];
        if let Some(reason) = reasons
            .iter()
            .map(|at| text(status, at))
            .find(|r| !r.is_empty())
        {
            return reason.to_owned();
        }
    }
    let reason = text(pod, "/status/reason");
    let phase = text(pod, "/status/phase");
    first_non_empty(&[reason, phase, "Unknown"]).to_owned()
}

/// The containers and native sidecars of the pod, or of the template if there is no pod.
fn containers(pod: Option<&Value>, template: Option<&Value>) -> Vec<ContainerStatus> {
    let statuses: Vec<&Value> = pod
        .into_iter()
        .flat_map(|pod| {
            let init = entries(pod, "/status/initContainerStatuses");
            entries(pod, "/status/containerStatuses").chain(init)
        })
        .collect();
    pod.or(template)
        .into_iter()
        .flat_map(|source| {
            let sidecars =
                entries(source, "/spec/initContainers").filter(|container| is_sidecar(container));
            entries(source, "/spec/containers").chain(sidecars)
        })
        .map(|container| {
            let name = text(container, "/name");
            let status = statuses
                .iter()
                .copied()
                .find(|status| text(status, "/name") == name);
            let number = |pointer: &str| {
                status
                    .and_then(|s| s.pointer(pointer))
                    .and_then(Value::as_i64)
            };
            ContainerStatus {
                name: name.to_owned(),
                is_ready: status
                    .and_then(|s| s.get("ready"))
                    .and_then(Value::as_bool)
                    .unwrap_or(false),
                restarts: number("/restartCount").unwrap_or(0),
                state: status.map_or_else(|| "waiting".to_owned(), container_state),
            }
        })
        .collect()
}

fn container_state(status: &Value) -> String {
    let reason = |pointer: &str| Some(text(status, pointer)).filter(|reason| !reason.is_empty());
    if status.pointer("/state/running").is_some() {
        "running".to_owned()
    } else if let Some(reason) =
        reason("/state/waiting/reason").or_else(|| reason("/state/terminated/reason"))
    {
        reason.to_owned()
    } else {
        "waiting".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{ContainerStatus, NodeStatus, containers, node};

    #[test]
    fn a_terminating_pod_is_unavailable_only_while_it_has_a_workload() {
        let pod = json!({"metadata": {"name": "a-0", "deletionTimestamp": "2026-01-01T00:00:00Z"}});
        let workload = json!({"kind": "StatefulSet", "spec": {"replicas": 1}});
        assert!(node(Some(&workload), &[&pod], &[]).is_unavailable());
        assert!(!node(None, &[&pod], &[]).is_unavailable());
    }

    #[test]
    fn a_node_that_starts_after_a_reboot_is_not_crashing() {
        for (restarts, state, expected) in [
            (0, "Error", false),
            (3, "running", false),
            (1, "Error", true),
            (1, "CrashLoopBackOff", true),
        ] {
            let node = NodeStatus {
                pod: Some("a-0".to_owned()),
                containers: vec![ContainerStatus {
                    name: "peer".to_owned(),
                    is_ready: false,
                    restarts,
                    state: state.to_owned(),
                }],
                ..NodeStatus::default()
            };
            assert_eq!(node.is_crashing(), expected, "{restarts} {state}");
        }
    }

    #[test]
    fn native_sidecars_count_as_containers() {
        let pod = json!({
            "spec": {
                "initContainers": [{"name": "seed"}, {"name": "proxy", "restartPolicy": "Always"}],
                "containers": [{"name": "main"}],
            },
            "status": {
                "initContainerStatuses": [{"name": "proxy", "restartCount": 3}],
                "containerStatuses": [{"name": "main", "ready": true}],
            },
        });
        let found = containers(Some(&pod), None);
        let found = found
            .iter()
            .map(|container| (&*container.name, container.is_ready, container.restarts));
        assert!(found.eq([("main", true, 0), ("proxy", false, 3)]));
    }
}
