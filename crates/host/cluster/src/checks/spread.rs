//! Checks that the cluster has enough zones or Kubernetes nodes to spread a chain's new pods. Also checks that spread constraints do not
//! keep a restarted pod away from its volumes.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::object::{list, text};
use chain_plugin_sdk::quorum::SPREAD_GROUP;
use serde_json::Value;

use crate::labels::{MIN_DOMAINS, NODE, SPREAD_ACROSS, ZONE, annotation, label, meta, selects};
use crate::live::is_terminating;
use crate::outage::host_of;
use crate::scheduling::{self, admits, condition};
use crate::{ClusterError, Connection, reasons};

fn template(workload: &Value) -> &Value {
    workload.pointer("/spec/template").unwrap_or_default()
}

/// Returns the topology key, such as the zone label, if a workload requires its pods to be spread. The requirement applies when a pod is
/// first scheduled.
pub fn required_key(workload: &Value) -> Option<&str> {
    Some(annotation(template(workload), SPREAD_ACROSS)).filter(|key| !key.is_empty())
}

/// Returns the hint to show when the pods cannot be spread across the topology key `key`.
pub(crate) fn hint(key: &str) -> &'static str {
    if key == ZONE {
        "provide Kubernetes nodes with free resources in three zones, or set `placement.spread` to `strict-nodes` or `preferred` in the chain file"
    } else {
        "provide at least three Kubernetes nodes with free resources, or set `placement.spread` to `preferred` in the chain file"
    }
}

/// Checks that the cluster has enough zones or Kubernetes nodes to spread each group of new workloads. Reports the first group that does
/// not fit. A shortage is only a warning, because an autoscaler may add Kubernetes nodes. A missing topology label is an error. Reports
/// nothing if the user may not list Kubernetes nodes.
pub async fn check_domains<'a>(
    connection: &Connection,
    workloads: impl Iterator<Item = &'a Value>,
) -> Result<Option<Finding>, ClusterError> {
    let mut groups = BTreeMap::<_, Vec<&Value>>::new();
    for workload in workloads {
        if let Some(key) = required_key(workload) {
            let (namespace, pod) = (meta(workload, "namespace"), template(workload));
            groups
                .entry((key, namespace, label(pod, SPREAD_GROUP)))
                .or_default()
                .push(pod);
        }
    }
    if groups.is_empty() {
        return Ok(None);
    }
    let hosts = scheduling::hosts(connection, false)
        .await?
        .unwrap_or_default();
    Ok(groups
        .iter()
        .find_map(|((key, ..), pods)| too_few_domains(key, pods, &hosts)))
}

fn too_few_domains(key: &str, pods: &[&Value], hosts: &[Value]) -> Option<Finding> {
    let usable = hosts
        .iter()
        .filter(|host| pods.iter().any(|pod| admits(host, pod)));
    let mut domains: BTreeSet<&str> = usable.map(|host| label(host, key)).collect();
    let (has_unlabeled, needed) = (domains.remove(""), pods.len().min(MIN_DOMAINS));
    let (severity, cause) = match domains.len() {
        0 if has_unlabeled => (
            Severity::Error,
            format!("no schedulable Kubernetes node has the label {key}"),
        ),
        count if count > 0 && count < needed => (
            Severity::Warning,
            format!("the cluster offers only {count} of {needed}"),
        ),
        _ => return None,
    };
    let nodes: Vec<&str> = pods.iter().map(|pod| label(pod, NODE)).collect();
    let noun = if key == ZONE {
        "zones"
    } else {
        "Kubernetes nodes"
    };
    let message = format!(
        "{} must spread across {noun}, but {cause}",
        reasons::list(&nodes)
    );
    Some(
        Code::Placement
            .finding(severity, message)
            .hint(hint(key).to_owned()),
    )
}

/// Returns a pod's mandatory topology spread constraints from version 0.2.0. That version added them to every pod of a chain with strict
/// spreading.
fn required_constraints(pod: &Value) -> impl Iterator<Item = &Value> {
    list(pod, &["spec", "topologySpreadConstraints"])
        .iter()
        .filter(|constraint| {
            constraint.get("minDomains") == Some(&MIN_DOMAINS.into())
                && constraint.get("maxSkew") == Some(&1.into())
                && text(constraint, &["nodeTaintsPolicy"]) == "Honor"
                && !text(constraint, &["labelSelector", "matchLabels", SPREAD_GROUP]).is_empty()
        })
}

/// Checks that the `selected` pods could be scheduled again next to their volumes. Reports the pods that have spread constraints which
/// could prevent this. The finding is an error if the scheduler would refuse the pod now.
///
/// `all` holds all of the chain's pods in the same namespaces. Sends no request for pods without such constraints.
pub async fn check_return(
    connection: &Connection,
    selected: &[&Value],
    all: &[&Value],
    chain: &str,
    home: &str,
) -> Result<Option<Finding>, ClusterError> {
    let is_constrained = |pod: &&Value| {
        required_constraints(pod).next().is_some() && scheduling::claims(pod).next().is_some()
    };
    let constrained: Vec<&Value> = selected.iter().copied().filter(is_constrained).collect();
    if constrained.is_empty() {
        return Ok(None);
    }
    let hosts = scheduling::hosts(connection, false).await?;
    let mut nodes = BTreeMap::<_, Vec<&str>>::new();
    for pod in constrained {
        let is_blocked = match (
            scheduling::volume_affinities(connection, pod).await?,
            &hosts,
        ) {
            (Some(volumes), _) if volumes.is_empty() => continue,
            (Some(volumes), Some(hosts)) => is_blocked(pod, &volumes, all, hosts),
            _ => condition(pod, "PodScheduled", "message").contains("topology spread"),
        };
        nodes.entry(is_blocked).or_default().push(label(pod, NODE));
    }
    Ok(nodes.pop_last().map(|(is_blocked, nodes)| {
        let (severity, verb) = if is_blocked { (Severity::Error, "keep") } else { (Severity::Warning, "can keep") };
        let message = format!("{}: required topology spread constraints {verb} a new pod from its volumes", reasons::list(&nodes));
        let lead = "remove any such constraints from the chain file; to replace the constraints of version 0.2.0, run";
        Code::Placement.finding(severity, message).hint(lead).resolved_by(Remedy::APPLY, chain, home)
    }))
}

/// Returns whether a pod's spread constraints exclude every Kubernetes node that can mount the pod's volumes. Returns false if no
/// Kubernetes node can mount them anyway.
fn is_blocked(pod: &Value, volumes: &[(String, Value)], all: &[&Value], hosts: &[Value]) -> bool {
    let has_labels = |host| {
        required_constraints(pod)
            .all(|constraint| !label(host, text(constraint, &["topologyKey"])).is_empty())
    };
    let usable: Vec<&Value> = hosts
        .iter()
        .filter(|host| admits(host, pod) && has_labels(*host))
        .collect();
    let mut candidates = usable.clone();
    for (_, affinity) in volumes {
        candidates.retain(|host| scheduling::matches(host, affinity));
    }
    let can_mount = !candidates.is_empty();
    for constraint in required_constraints(pod) {
        let key = text(constraint, &["topologyKey"]);
        let group = all.iter().filter(|other| {
            meta(other, "namespace") == meta(pod, "namespace")
                && meta(other, "name") != meta(pod, "name")
                && !is_terminating(other)
                && selects(constraint.get("labelSelector").unwrap_or_default(), other)
        });
        let mut occupied = BTreeMap::<_, usize>::new();
        for other in group {
            *occupied.entry(host_of(other)).or_default() += 1;
        }
        let mut counts = BTreeMap::<_, usize>::new();
        for host in &usable {
            *counts.entry(label(host, key)).or_default() +=
                occupied.get(meta(host, "name")).unwrap_or(&0);
        }
        let least = counts
            .values()
            .min()
            .filter(|_| counts.len() >= MIN_DOMAINS);
        candidates.retain(|host| counts.get(label(host, key)) <= least.or(Some(&0)));
    }
    can_mount && candidates.is_empty()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_missing_zone_labels_are_an_error() {
        for (zones, pods, expected) in [
            (&["", "", ""][..], 6, Some(Severity::Error)),
            (&["a", "b", "b", ""], 6, Some(Severity::Warning)),
            (&["a", "b"], 2, None),
            (&["a", "b", "c", ""], 6, None),
            (&[], 6, None),
        ] {
            let hosts: Vec<Value> = zones
                .iter()
                .map(|zone| json!({"metadata": {"labels": {ZONE: zone}}}))
                .collect();
            let finding = too_few_domains(ZONE, &vec![&json!({}); pods], &hosts);
            assert_eq!(
                finding.map(|finding| finding.severity),
                expected,
                "{zones:?}"
            );
        }
    }
}
