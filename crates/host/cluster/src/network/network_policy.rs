//! Finds the network policies that isolate a chain's pods.
//!
//! Once any policy selects a pod, Kubernetes denies all incoming traffic that no policy allows. If the pod's only policy opens just the
//! metrics port, all other ports of the pod are therefore blocked.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::{Suggestion, text};
use chain_model::finding::{Code, Finding};
use chain_model::object::{list, text};
use serde_json::Value;

use crate::apply::ApplyPlan;
use crate::labels::{NODE, UID, label, meta, selects};
use crate::live::is_of_chain;
use crate::request::ListQuery;
use crate::scheduling::permitted;
use crate::{ClusterError, Connection, reasons};

/// Lists all network policies in a namespace. Returns `None` if the user may not list them.
pub async fn in_namespace(
    connection: &Connection,
    namespace: &str,
) -> Result<Option<Vec<Value>>, ClusterError> {
    let kind = connection
        .kind_of("networking.k8s.io/v1", "NetworkPolicy")
        .await?;
    permitted(
        connection
            .list(&kind, namespace, ListQuery::default())
            .await,
    )
}

/// Returns whether a policy limits the ingress of a pod or pod template in its namespace.
pub fn isolates(policy: &Value, pod: &Value) -> bool {
    let types = list(policy, &["spec", "policyTypes"]);
    (types.is_empty() || types.iter().any(|kind| kind == "Ingress"))
        && selects(policy.pointer("/spec/podSelector").unwrap_or_default(), pod)
}

/// Returns whether a policy was generated for a chain by the `metrics` command.
pub fn is_for_metrics(policy: &Value, chain: &str) -> bool {
    meta(policy, "name").starts_with(&format!("{chain}-metrics-"))
        && label(policy, UID).is_empty()
        && matches!(list(policy, &["spec", "ingress"]), [rule] if !list(rule, &["ports"]).is_empty())
}

/// Reports each pod that has no network policy other than a policy for metrics. All other ports of such a pod are blocked. `cluster` is the
/// cluster's name in the spec.
pub async fn check_pods(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    pods: &[&Value],
) -> Result<Vec<Finding>, ClusterError> {
    let pods = pods.iter().map(|pod| (meta(pod, "namespace"), *pod));
    // The `metrics` command generates policies only for the primary cluster.
    check(
        connection,
        chain,
        pods.filter(|_| cluster.is_empty()),
        |_| true,
        "blocks",
    )
    .await
}

/// Reports each pod that would have no network policy other than a policy for metrics after the plan is applied. Sends no request if the
/// plan's own policies select all pods.
pub async fn check_plan(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<Vec<Finding>, ClusterError> {
    let of_kind = |kind: &'static str| {
        plan.objects
            .iter()
            .filter(move |object| text(object, &["kind"]) == kind)
    };
    let own: Vec<&Value> = of_kind("NetworkPolicy").collect();
    let pods = of_kind("StatefulSet")
        .chain(of_kind("Deployment"))
        .filter_map(|workload| {
            Some((
                meta(workload, "namespace"),
                workload.pointer("/spec/template")?,
            ))
        })
        .filter(|(namespace, pod)| {
            plan.cluster.is_empty()
                && !own
                    .iter()
                    .any(|policy| meta(policy, "namespace") == *namespace && isolates(policy, pod))
        });
    // Kubernetes deletes a metrics policy together with the policies that own it.
    let remains = |policy: &Value| {
        !is_of_chain(policy, plan.uid)
            && (!is_for_metrics(policy, plan.chain)
                || list(policy, &["metadata", "ownerReferences"]).is_empty())
    };
    check(connection, plan.chain, pods, remains, "would block").await
}

/// Reports each pod that has no network policy other than a policy for metrics. `pods` pairs each pod with its namespace. Only the live
/// policies that pass `is_counted` are considered.
async fn check<'a>(
    connection: &Connection,
    chain: &str,
    pods: impl Iterator<Item = (&'a str, &'a Value)>,
    is_counted: impl Fn(&Value) -> bool,
    verb: &str,
) -> Result<Vec<Finding>, ClusterError> {
    let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
    for (namespace, pod) in pods {
        by_namespace.entry(namespace).or_default().push(pod);
    }
    let mut findings = Vec::new();
    for (namespace, pods) in by_namespace {
        let policies = in_namespace(connection, namespace)
            .await?
            .unwrap_or_default();
        let (mut names, mut nodes) = (BTreeSet::new(), Vec::new());
        for pod in pods {
            let selecting: Vec<&Value> = policies
                .iter()
                .filter(|policy| is_counted(policy) && isolates(policy, pod))
                .collect();
            if !selecting.is_empty() && selecting.iter().all(|policy| is_for_metrics(policy, chain))
            {
                names.extend(selecting.iter().map(|policy| meta(policy, "name")));
                nodes.push(label(pod, NODE));
            }
        }
        if !nodes.is_empty() {
            let names = Vec::from_iter(names);
            let message = format!(
                "NetworkPolicy {} {verb} all new connections to {}, except to the metrics ports",
                reasons::list(&names),
                reasons::list(&nodes)
            );
            let delete = Suggestion::kubectl(["delete", "networkpolicy"])
                .with(names)
                .in_namespace(namespace);
            findings.push(Code::NetworkPolicy.error(message).hint(text!("Prometheus does not need the policy; remove it from your manifests, and run: {delete}")));
        }
    }
    Ok(findings)
}
