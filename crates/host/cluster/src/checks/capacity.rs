//! Checks that the Kubernetes nodes and storage classes can satisfy a chain's requests. Both are cluster-scoped, so the user may lack the
//! permission to list them. The affected check is then skipped.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::checks::quota::{pod_amounts, quantity};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, UID, label, meta};
use crate::object_api::ApiKind;
use crate::preflight::Finding;
use crate::request::ListQuery;
use chain_model::finding::Code;

/// The resources to check, each with its display unit and the size of that unit.
const RESOURCES: [(&str, &str, f64); 2] = [("cpu", "", 1.0), ("memory", "Gi", 1_073_741_824.0)];

/// The maximum cluster size, in Kubernetes nodes, at which [`shortage`] lists all pods. In a larger cluster, listing all pods would delay
/// every `create`.
const SMALL_CLUSTER: usize = 10;

/// Compares the requests of a chain's objects with the cluster's capacity. `uid` is the chain's UID.
pub async fn check(
    connection: &Connection,
    objects: &[Value],
    uid: &str,
) -> Result<Vec<Finding>, ClusterError> {
    let listed = futures::future::try_join3(
        list(connection, "", "Node"),
        list(connection, "", "Pod"),
        crate::checks::storage_class::check(connection, objects),
    );
    let (nodes, pods, mut findings) = listed.await?;
    if let Some(nodes) = nodes {
        findings.extend(check_machines(&nodes, pods.as_deref(), objects, uid));
    }
    Ok(findings)
}

/// The resources that a cluster lacks for a new chain.
#[derive(Debug)]
#[non_exhaustive]
pub struct Shortage {
    /// One message for each resource.
    pub messages: Vec<String>,
    /// How many of the chain's nodes would fit.
    pub fitting_nodes: usize,
}

/// Checks whether the objects of a new chain fit. `workloads` has the names of the nodes' workloads, in order. Returns `None` if
/// they fit, or if the Kubernetes nodes cannot be read.
pub async fn shortage(
    connection: &Connection,
    objects: &[Value],
    uid: &str,
    workloads: &[String],
) -> Option<Shortage> {
    let nodes = list(connection, "", "Node").await.ok()??;
    let mut pods = Vec::new();
    if nodes.len() <= SMALL_CLUSTER {
        pods = list(connection, "", "Pod").await.ok()?.unwrap_or_default();
    }
    shortage_of(&nodes, &pods, objects, uid, workloads)
}

fn shortage_of(
    nodes: &[Value],
    pods: &[Value],
    objects: &[Value],
    uid: &str,
    workloads: &[String],
) -> Option<Shortage> {
    let findings = check_machines(nodes, Some(pods), objects, uid);
    if findings.is_empty() {
        return None;
    }
    let fits = |count: &usize| {
        let omitted: BTreeSet<&str> = workloads.iter().skip(*count).map(String::as_str).collect();
        let kept = objects
            .iter()
            .filter(|object| !omitted.contains(meta(object, "name")));
        check_machines(nodes, Some(pods), &kept.cloned().collect::<Vec<_>>(), uid).is_empty()
    };
    Some(Shortage {
        messages: findings
            .into_iter()
            .map(|finding| finding.message.to_string())
            .collect(),
        fitting_nodes: (1..workloads.len())
            .collect::<Vec<_>>()
            .partition_point(fits),
    })
}

/// Lists all objects of a kind in the cluster. Returns `None` if the user may not list them.
pub(crate) async fn list(
    connection: &Connection,
    group: &str,
    kind: &str,
) -> Result<Option<Vec<Value>>, ClusterError> {
    let Some(kind) = ApiKind::known(group, kind) else {
        return Ok(None);
    };
    crate::scheduling::permitted(connection.list(&kind, "", ListQuery::default()).await)
}

/// Reports each pod that is too large for every Kubernetes node. Also reports if the whole chain exceeds the free capacity. `pods` holds
/// the pods of all namespaces.
fn check_machines(
    nodes: &[Value],
    pods: Option<&[Value]>,
    objects: &[Value],
    uid: &str,
) -> Vec<Finding> {
    let is_open = |node: &&Value| node.pointer("/spec/unschedulable") != Some(&Value::Bool(true));
    let open: Vec<&Value> = nodes.iter().filter(is_open).collect();
    // An autoscaler may have removed all Kubernetes nodes. Their size is then unknown.
    if open.is_empty() {
        return Vec::new();
    }
    let workloads = objects.iter().filter_map(|object| {
        let spec = object.pointer("/spec/template/spec")?;
        let replicas = object.pointer("/spec/replicas").and_then(Value::as_f64);
        Some((object, pod_amounts(spec), replicas.unwrap_or(1.0)))
    });
    let workloads: Vec<_> = workloads.filter(|(.., replicas)| *replicas > 0.0).collect();
    // Identify the chain's own pods by namespace and chain name, because these pods have no label with the chain's UID.
    let own: BTreeSet<(&str, &str)> = objects
        .iter()
        .map(|object| (meta(object, "namespace"), label(object, CHAIN)))
        .filter(|(_, chain)| !chain.is_empty())
        .collect();
    let mut findings = Vec::new();
    for (resource, unit, size) in RESOURCES {
        let show = |amount: f64| format!("{:.1}{unit}", amount / size);
        let of_machine = |node: &&Value| {
            let amount = node.pointer(&format!("/status/allocatable/{resource}"));
            amount.and_then(quantity).unwrap_or(0.0)
        };
        let largest = open.iter().map(of_machine).fold(0.0, f64::max);
        let request = format!("requests.{resource}");
        let wanted =
            |amounts: &crate::checks::quota::Amounts| amounts.get(&request).copied().unwrap_or(0.0);
        let too_large: Vec<String> = workloads
            .iter()
            .filter(|(_, amounts, _)| wanted(amounts) > largest)
            .map(|(object, ..)| meta(object, "name").to_owned())
            .collect();
        if !too_large.is_empty() {
            let names: Vec<&str> = too_large.iter().map(String::as_str).collect();
            findings.push(Code::Capacity.error(format!(
                    "no Kubernetes node has enough {resource} for a pod of {}; the largest has {}",
                    crate::reasons::list(&names),
                    show(largest)
                )).hint("lower the resource requests in the chain file, or add a larger Kubernetes node"));
            continue;
        }
        let Some(pods) = pods else { continue };
        let needed: f64 = workloads
            .iter()
            .map(|(_, amounts, replicas)| wanted(amounts) * replicas)
            .sum();
        let all: f64 = open.iter().map(of_machine).sum();
        let is_other = |pod: &&Value| {
            let phase = pod.pointer("/status/phase").and_then(Value::as_str);
            let is_own = label(pod, UID) == uid
                || own.contains(&(meta(pod, "namespace"), label(pod, CHAIN)));
            !is_own && !matches!(phase, Some("Succeeded" | "Failed"))
        };
        let others = pods
            .iter()
            .filter(is_other)
            .filter_map(|pod| pod.get("spec"));
        let used: f64 = others.map(|spec| wanted(&pod_amounts(spec))).sum();
        if needed > all - used {
            findings.push(Code::Capacity.warning(format!(
                    "the chain requests {} {resource}, but the Kubernetes nodes have only {} available",
                    show(needed),
                    show((all - used).max(0.0))
                )).hint("add a Kubernetes node, or lower the resource requests in the chain file"));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn told(findings: &[Finding]) -> Vec<String> {
        findings
            .iter()
            .map(|finding| finding.message.to_string())
            .collect()
    }

    #[test]
    fn what_does_not_fit_is_told_with_numbers() {
        let node = |cpu: &str| json!({"status": {"allocatable": {"cpu": cpu, "memory": "8Gi"}}});
        let pod = |cpu: &str| json!({"containers": [{"resources": {"requests": {"cpu": cpu, "memory": "1Gi"}}}]});
        let set = |cpu: &str| json!({"metadata": {"name": "c-0", "namespace": "n", "labels": {CHAIN: "c"}}, "spec": {"replicas": 1, "template": {"spec": pod(cpu)}}});
        let nodes = [node("2"), node("4")];
        let check = |pods: Option<&[Value]>, cpu: &str| {
            let findings = check_machines(&nodes, pods, &[set(cpu)], "u");
            told(&findings).join("\n")
        };
        assert_eq!(check(None, "3"), "");
        assert_eq!(
            check(None, "5"),
            "no Kubernetes node has enough cpu for a pod of c-0; the largest has 4.0"
        );
        let others =
            [json!({"metadata": {"namespace": "other", "labels": {CHAIN: "c"}}, "spec": pod("4")})];
        assert_eq!(
            check(Some(&others), "3"),
            "the chain requests 3.0 cpu, but the Kubernetes nodes have only 2.0 available"
        );
        let own =
            [json!({"metadata": {"namespace": "n", "labels": {CHAIN: "c"}}, "spec": pod("4")})];
        assert_eq!(check(Some(&own), "3"), "");
    }

    #[test]
    fn a_shortage_has_the_totals_and_the_number_of_nodes_that_fit() {
        let requests =
            |memory: &str| json!({"containers": [{"resources": {"requests": {"memory": memory}}}]});
        let names = ["a", "b", "c", "d"].map(str::to_owned);
        let objects = names.each_ref().map(|name| json!({"metadata": {"name": name}, "spec": {"template": {"spec": requests("1536Mi")}}}));
        let pods = [json!({"spec": requests("512Mi")})];
        let on = |memory: &str| {
            let nodes = [json!({"status": {"allocatable": {"memory": memory}}})];
            shortage_of(&nodes, &pods, &objects, "uid", &names)
        };
        let laptop = on("4Gi").unwrap();
        assert_eq!(
            laptop.messages,
            ["the chain requests 6.0Gi memory, but the Kubernetes nodes have only 3.5Gi available"]
        );
        assert_eq!(laptop.fitting_nodes, 2);
        assert_eq!(on("1Gi").unwrap().fitting_nodes, 0);
        assert!(on("7Gi").is_none());
    }
}
