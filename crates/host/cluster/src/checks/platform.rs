//! Detects OpenShift. Also checks that a cluster matches a chain's configured platform and has the required CPU architectures.

use std::collections::BTreeSet;

use chain_model::object::{list, pod_spec_pointer, text};
use chain_model::spec::Platform;
use chain_model::state::labels::ARCHITECTURE;
use serde_json::{Value, json};

use crate::labels::{label, meta};
use crate::preflight::Finding;
use crate::scheduling::hosts;
use crate::{ClusterError, Connection};
use chain_model::finding::Code;

/// Detects the type of a cluster through API discovery, which every user may read by default.
pub async fn detect(connection: &Connection) -> Result<Platform, ClusterError> {
    match connection
        .kind_of("security.openshift.io/v1", "SecurityContextConstraints")
        .await
    {
        Ok(_) => Ok(Platform::OpenShift),
        Err(ClusterError::UnknownKind { .. }) => Ok(Platform::Kubernetes),
        Err(error) if error.is_forbidden() => Ok(Platform::Kubernetes),
        Err(error) => Err(error),
    }
}

/// Warns if pods are unlikely to start with the `configured` platform. A dry run does not show this, because OpenShift admits
/// an administrator's pod with any user ID.
pub async fn check(
    connection: &Connection,
    configured: Option<Platform>,
) -> Result<Option<Finding>, ClusterError> {
    let (message, hint) = match (configured, detect(connection).await) {
        (None, Ok(Platform::OpenShift)) => (
            "the cluster runs OpenShift, which by default rejects the fixed user ID of the chain's pods",
            "set `platform: openshift`; to keep the fixed IDs, set `platform: kubernetes`",
        ),
        (Some(Platform::OpenShift), Ok(Platform::Kubernetes)) => (
            "the platform is `openshift`, but the cluster does not run OpenShift; pods without a user ID may not start",
            "set `platform: kubernetes`, unless a patch or an admission policy assigns the IDs",
        ),
        (_, Err(error)) if error.is_fatal() => return Err(error),
        _ => return Ok(None),
    };
    Ok(Some(Code::Platform.warning(message.to_owned()).hint(hint)))
}

/// Checks that the cluster has the CPU architectures that the node affinities of the workloads require. Reports the first workload that
/// cannot be scheduled. Reports nothing if the user may not list Kubernetes nodes.
pub async fn check_architectures(
    connection: &Connection,
    objects: &[Value],
) -> Result<Option<Finding>, ClusterError> {
    let running = objects
        .iter()
        .filter(|object| object.pointer("/spec/replicas") != Some(&json!(0)));
    let workloads: Vec<_> = running
        .filter_map(|object| Some((object, required_architectures(object)?)))
        .collect();
    if workloads.is_empty() {
        return Ok(None);
    }
    let nodes = hosts(connection, true).await?.unwrap_or_default();
    let available: BTreeSet<&str> = nodes.iter().map(|node| label(node, ARCHITECTURE)).collect();
    // Skip the check for a cluster without Kubernetes nodes, because it may scale up for the pods.
    let unschedulable = workloads
        .into_iter()
        .find(|(_, required)| !nodes.is_empty() && required.is_disjoint(&available));
    Ok(unschedulable.map(|(workload, required)| {
        let message = format!(
            "{} requires the CPU architecture {}, but the Kubernetes nodes have only {}",
            meta(workload, "name"),
            Vec::from_iter(required).join(" or "),
            Vec::from_iter(available).join(" and "),
        );
        let hint = format!(
            "add such a Kubernetes node, or use other images; with emulation or an autoscaler, set `placement: {{nodeSelector: {{{ARCHITECTURE}: ARCHITECTURE}}}}`"
        );
        Code::Platform.error(message).hint(hint)
    }))
}

/// Returns the architectures that a workload's node affinity allows, or `None` if it allows all.
fn required_architectures(workload: &Value) -> Option<BTreeSet<&str>> {
    let pod = workload.pointer(pod_spec_pointer(text(workload, &["kind"]))?)?;
    let required =
        pod.pointer("/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution")?;
    let mut allowed = BTreeSet::new();
    for term in list(required, &["nodeSelectorTerms"]) {
        let condition = list(term, &["matchExpressions"]).iter().find(|condition| {
            text(condition, &["key"]) == ARCHITECTURE && text(condition, &["operator"]) == "In"
        })?;
        allowed.extend(
            list(condition, &["values"])
                .iter()
                .filter_map(Value::as_str),
        );
    }
    (!allowed.is_empty()).then_some(allowed)
}
