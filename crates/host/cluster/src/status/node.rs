//! One node: its workload and its pod.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::endpoint::{self, EndpointStatus};
use super::namespace_objects::NamespaceObjects;
use super::{entries, text};
use crate::labels::{CHAIN, KIND, NODE, WORKLOAD, label};
use crate::readiness;
use chain_model::finding::Remedy;
use chain_model::object::is_sidecar;

/// A node of a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeStatus {
    /// Name of the node.
    pub name: String,
    /// What the stack calls such a node: `node`, `peer`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// Cluster by its name in the chain's spec; not said of the home.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// Name of its workload: the `StatefulSet` or Deployment; "" when there is none.
    pub workload: String,
    /// Name of its pod, when there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
    /// One word, as kubectl's STATUS: `Running`, `Pending`, `CrashLoopBackOff`, `FailedCreate`; `Stopped` when `kubectl
    /// chain stop` made it so, `Scaled` when somebody else changed the number of its pods, `Missing` when its workload is
    /// not there.
    pub status: String,
    /// Why it is not ready, in one line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// What to do about it, when that is a command of kubectl chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// The action that `hint` describes.
    #[serde(skip)]
    pub remedy: Remedy,
    /// The latest template runs and is ready.
    pub is_ready: bool,
    /// No pod is wanted.
    pub is_stopped: bool,
    /// Pods that its workload is set to have; nothing where there is no workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i64>,
    /// The replicas of an add-on that runs more than one pod.
    #[serde(skip)]
    pub running_replicas: Option<i64>,
    /// Whether the pod belongs to an add-on.
    #[serde(skip)]
    pub is_addon: bool,
    /// Containers that are ready.
    pub ready_containers: usize,
    /// All containers.
    pub containers: Vec<ContainerStatus>,
    /// Restarts of all containers in this pod.
    pub restarts: i64,
    /// When the pod was made (else the workload), RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created: Option<String>,
    /// The Kubernetes node that it runs on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Address of the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// How it is reached.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<EndpointStatus>,
}

/// The status of a node whose Kubernetes node is down.
const UNREACHABLE: &str = "Unreachable";
const TERMINATING: &str = "Terminating";

impl NodeStatus {
    /// Returns whether the node has a pod that may answer requests.
    pub fn is_reachable(&self) -> bool {
        self.pod.is_some() && self.status != UNREACHABLE
    }

    /// Returns whether the node should be ready and is not. The last pod of a removed workload does not count.
    pub fn is_unavailable(&self) -> bool {
        let is_removed = self.replicas.is_none() && self.status == TERMINATING;
        !(self.is_ready || self.is_stopped || is_removed)
    }

    /// Returns whether a container has exited again after a restart. A reboot alone also counts as a restart.
    pub fn is_crashing(&self) -> bool {
        let mut containers = self.containers.iter();
        self.is_reachable()
            && !self.is_stopped
            && containers.any(|container| container.restarts > 0 && container.state != "running")
    }

    /// Returns whether all containers run, but one stays unready while another was restarted. A liveness probe restarts
    /// only its own container, which may then wait for a hung container before it opens its port.
    pub fn has_stuck_container(&self) -> bool {
        let containers = || self.containers.iter();
        let most_restarts = containers().map(|container| container.restarts).max();
        containers().all(|container| container.state == "running")
            && containers()
                .any(|container| !container.is_ready && Some(container.restarts) < most_restarts)
    }

    /// Discards the last report of a kubelet that is down.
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

/// A container of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ContainerStatus {
    /// Its name.
    pub name: String,
    /// It is ready.
    pub is_ready: bool,
    /// How often it was restarted in this pod.
    pub restarts: i64,
    /// `running`, or why it waits or how it ended.
    pub state: String,
}

/// The nodes of one chain in one namespace: one per `StatefulSet` and Deployment, and one per pod without either.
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
        let template = workload.and_then(|it| it.pointer("/spec/template"));
        let named = template.or_else(|| pods.first().copied());
        named.and_then(|it| it.pointer("/metadata/labels"))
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

/// The newest pod that is not being deleted. There are several while a Deployment rolls, and the others have the old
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
    let labelled = |name: &str| {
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
    let workload = first_non_empty(&[set_name, labelled(WORKLOAD), pod_name]);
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
        name: first_non_empty(&[labelled(NODE), workload]).to_owned(),
        kind: labelled(KIND).to_owned(),
        cluster: String::new(),
        workload: workload.to_owned(),
        pod: some(pod_name),
        status: status(pod, is_stopped, why.as_deref()),
        // A ready pod of an old template does not count as ready, so there can be a reason even then.
        why,
        hint: None,
        remedy: Remedy::Manual,
        is_ready,
        is_stopped,
        replicas: state.map(|state| state.wanted),
        running_replicas: set
            .map(chain_model::addon::running_replicas)
            .filter(|replicas| *replicas > 1),
        is_addon: !labelled(chain_model::addon::LABEL).is_empty(),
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

/// The STATUS of a pod, computed as kubectl does.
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
            let sidecars = entries(source, "/spec/initContainers").filter(|it| is_sidecar(it));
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
        let found = found.iter().map(|it| (&*it.name, it.is_ready, it.restarts));
        assert!(found.eq([("main", true, 0), ("proxy", false, 3)]));
    }
}
