//! Finds the pods that cannot run because a Kubernetes node has failed.

mod advice;

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::{Suggestion, suggest};
use chain_model::finding::Finding;
use chain_model::object::{list, text};
use chain_model::state::labels::NODE;
use futures::future::try_join_all;
use serde_json::Value;

pub use self::advice::Advice;
use crate::labels::{label, meta};
use crate::live::is_terminating;
use crate::scheduling::{self, condition, permitted};
use crate::{ClusterError, Connection};

const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// The state of a pod's Kubernetes node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostState {
    /// The kubelet is reporting its status.
    Up,
    /// The Kubernetes node may be powered off, or only unreachable. Its pods may still be running.
    Silent,
    /// The Kubernetes node is confirmed to be down. An administrator or the cloud provider has deleted its Node object or set the
    /// out-of-service taint.
    Fenced,
}

impl HostState {
    fn of(host: &Value) -> Self {
        let is_tainted = list(host, &["spec", "taints"])
            .iter()
            .any(|taint| text(taint, &["key"]) == OUT_OF_SERVICE);
        match condition(host, "Ready", "status") {
            "True" => Self::Up,
            _ if is_tainted => Self::Fenced,
            _ => Self::Silent,
        }
    }
}

/// A pod that cannot recover by itself from the failure of a Kubernetes node.
#[derive(Debug, Clone)]
pub struct Outage {
    /// The affected pod.
    pub pod: Value,
    /// The state of its Kubernetes node, or `None` if the pod is not scheduled.
    pub host: Option<HostState>,
    /// The PVCs that no working Kubernetes node can mount.
    pub unreachable_claims: Vec<String>,
}

/// Returns the name of a pod's Kubernetes node, or "".
pub fn host_of(pod: &Value) -> &str {
    text(pod, &["spec", "nodeName"])
}

/// Returns whether a pod's status shows that its kubelet has stopped reporting. In that case, the node controller sets only the `Ready`
/// condition to false, and evicts the pod some minutes later. A working kubelet would set `ContainersReady` to false too, unless a
/// readiness gate is the cause.
pub(crate) fn has_silent_kubelet(pod: &Value) -> bool {
    let is_overdue = meta(pod, "deletionTimestamp")
        .parse()
        .is_ok_and(|end| crate::clock::now().duration_since(end).as_secs() > 30);
    (condition(pod, "Ready", "status") == "False"
        && condition(pod, "ContainersReady", "status") == "True"
        && condition(pod, "Ready", "reason") != "ReadinessGatesNotReady")
        || (is_overdue && condition(pod, "DisruptionTarget", "reason") == "DeletionByTaintManager")
}

/// Returns whether the scheduler reports that a pod cannot be scheduled because of its volumes. Returns false if the cause is a drain or a
/// lack of resources.
fn has_volume_conflict(pod: &Value) -> bool {
    let mentions = |texts: &[&str]| {
        texts
            .iter()
            .any(|text| condition(pod, "PodScheduled", "message").contains(text))
    };
    mentions(&[
        "volume node affinity conflict",
        "PersistentVolume's node affinity",
        "nodeinfo not found",
    ]) && !mentions(&[
        "were unschedulable",
        "Insufficient",
        "Too many pods",
        "anti-affinity",
        "topology spread",
        "affinity/selector",
    ])
}

/// Finds the pods that cannot run because a Kubernetes node has failed. All `pods` must be in one cluster. Sends no request if all pods are
/// ready. If the user may not read Nodes and PVs, uses only the status of the pods.
pub async fn find<'a>(
    connection: &Connection,
    pods: impl Iterator<Item = &'a Value>,
) -> Result<Vec<Outage>, ClusterError> {
    let pods: Vec<&Value> = pods
        .filter(|pod| condition(pod, "Ready", "status") != "True" || is_terminating(pod))
        .collect();
    let names: BTreeSet<&str> = pods
        .iter()
        .map(|pod| host_of(pod))
        .filter(|name| !name.is_empty())
        .collect();
    let states = names.into_iter().map(|name| async move {
        let host = permitted(scheduling::read(connection, "Node", "", name).await)?;
        Ok::<_, ClusterError>((
            name,
            host.map(|host| host.as_ref().map_or(HostState::Fenced, HostState::of)),
        ))
    });
    let states: BTreeMap<_, _> = try_join_all(states).await?.into_iter().collect();
    let suspects = pods
        .into_iter()
        .filter_map(|pod| match states.get(host_of(pod)) {
            None => (condition(pod, "PodScheduled", "status") == "False").then_some((pod, None)),
            Some(None) => has_silent_kubelet(pod).then_some((pod, Some(HostState::Silent))),
            Some(Some(HostState::Up)) => None,
            Some(state) => Some((pod, *state)),
        });
    let suspects: Vec<_> = suspects.collect();
    if suspects.is_empty() {
        return Ok(Vec::new());
    }
    let hosts = &scheduling::hosts(connection, false).await?;
    let outages = suspects.into_iter().map(|(pod, host)| async move {
        let unreachable_claims: Vec<String> = match scheduling::volume_affinities(connection, pod)
            .await?
            .zip(hosts.as_ref())
        {
            Some((volumes, hosts)) => {
                let is_reachable = |affinity: &Value| {
                    hosts.iter().any(|host| {
                        HostState::of(host) == HostState::Up && scheduling::matches(host, affinity)
                    })
                };
                volumes
                    .into_iter()
                    .filter(|(_, affinity)| !is_reachable(affinity))
                    .map(|(claim, _)| claim)
                    .collect()
            }
            None => scheduling::claims(pod)
                .filter(|_| has_volume_conflict(pod))
                .map(str::to_owned)
                .collect(),
        };
        let is_stuck = host.is_some() || !unreachable_claims.is_empty();
        Ok::<_, ClusterError>(is_stuck.then(|| Outage {
            pod: pod.clone(),
            host,
            unreachable_claims,
        }))
    });
    Ok(try_join_all(outages).await?.into_iter().flatten().collect())
}

/// Returns the [findings](Advice::findings) for some outages, using the default [`Advice`].
pub fn findings(outages: &[&Outage], chain: &str, home: &str) -> Vec<Finding> {
    Advice::default().findings(outages, chain, home)
}

/// Returns the command that repairs these outages, with the confirmations that it needs.
pub fn repair_command(outages: &[&Outage], chain: &str, home: &str) -> Suggestion {
    suggest!("repair")
        .with(
            outages
                .iter()
                .map(|outage| label(&outage.pod, NODE))
                .collect::<BTreeSet<_>>(),
        )
        .with(["--chain", chain])
        .with(
            outages
                .iter()
                .any(|outage| outage.host == Some(HostState::Silent))
                .then_some("--original-is-gone"),
        )
        .with(
            outages
                .iter()
                .any(|outage| !outage.unreachable_claims.is_empty())
                .then_some("--delete-unreachable-volumes"),
        )
        .in_namespace(home)
}
