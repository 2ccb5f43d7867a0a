//! Opens the metrics ports of pods that a network policy already isolates.
//!
//! A policy isolates every pod that it selects. To avoid isolating more pods, each new policy selects only pods that are already isolated.
//! The existing policies are set as the owners of the new policy. Kubernetes therefore deletes the new policy when its last owner is
//! deleted.

use std::collections::{BTreeMap, BTreeSet};

use chain_cluster::labels::{CHAIN, KIND, label, meta};
use chain_cluster::live::LiveObjects;
use chain_cluster::network_policy::{in_namespace, is_for_metrics, isolates};
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterError, Connection};
use chain_model::object::{override_with, set};
use chain_plugin_sdk::metrics::Endpoint;
use serde_json::{Value, json};

use super::Watched;

const API_VERSION: &str = "networking.k8s.io/v1";
const POLICY: &str = "NetworkPolicy";

/// The namespace in which the Prometheus Operator's manifests install Prometheus.
const USUAL_NAMESPACE: &str = "monitoring";

/// Returns the namespaces that have Prometheus pods. Returns the usual namespace if the user can see no such pod.
pub(crate) async fn prometheus_namespaces(
    connection: &Connection,
) -> Result<BTreeSet<String>, ClusterError> {
    let query = ListQuery {
        labels: "app.kubernetes.io/name in (prometheus, prometheus-agent)",
        metadata_only: true,
        ..ListQuery::default()
    };
    let kind = connection.kind_of("v1", "Pod").await?;
    let pods = match connection.list(&kind, "", query).await {
        Err(error) if error.is_forbidden() => Vec::new(),
        pods => pods?,
    };
    if pods.is_empty() {
        return Ok([USUAL_NAMESPACE.to_owned()].into());
    }
    let namespaces = pods.iter().map(|pod| meta(pod, "namespace").to_owned());
    Ok(namespaces.collect())
}

/// Returns the policies for a namespace, or `None` if the user may not list its policies and workloads.
pub async fn read(
    connection: &Connection,
    chain: &Watched<'_>,
    namespace: &str,
    endpoints: &[Endpoint],
) -> Result<Option<Vec<Value>>, ClusterError> {
    let kinds = ["StatefulSet", "Deployment"]
        .into_iter()
        .filter_map(|kind| Some((ApiKind::known("apps", kind)?, namespace.to_owned())));
    let workloads = match LiveObjects::list(connection, "", chain.name, &kinds.collect()).await {
        Err(error) if error.is_forbidden() => return Ok(None),
        workloads => workloads?,
    };
    let pods: Vec<&Value> = workloads
        .iter()
        .filter_map(|(_, workload)| workload.pointer("/spec/template"))
        .collect();
    let existing = in_namespace(connection, namespace).await?;
    Ok(existing.map(|existing| objects(chain, namespace, endpoints, &existing, &pods)))
}

fn objects(
    chain: &Watched<'_>,
    namespace: &str,
    endpoints: &[Endpoint],
    existing: &[Value],
    pods: &[&Value],
) -> Vec<Value> {
    let mut ports = BTreeMap::<_, BTreeSet<_>>::new();
    for endpoint in endpoints {
        ports
            .entry(&endpoint.kind)
            .or_default()
            .insert(endpoint.number);
    }
    let scrapers = if chain.scrapers.is_empty() {
        json!({})
    } else {
        json!({"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "In", "values": chain.scrapers}]})
    };
    let mut policies = Vec::new();
    for (kind, ports) in ports {
        let ports: Value = ports
            .iter()
            .map(|port| json!({"port": port, "protocol": "TCP"}))
            .collect();
        let mut by_selector = BTreeMap::new();
        for owner in existing.iter().filter(|policy| {
            !is_for_metrics(policy, chain.name)
                && pods
                    .iter()
                    .any(|pod| label(pod, KIND) == kind && isolates(policy, pod))
        }) {
            let mut selector = json!({"matchLabels": {CHAIN: chain.name, KIND: kind}});
            override_with(
                &mut selector,
                owner.pointer("/spec/podSelector").unwrap_or(&json!({})),
            );
            let (_, owners) = by_selector
                .entry(selector.to_string())
                .or_insert((selector, Vec::new()));
            owners.push(json!({"apiVersion": API_VERSION, "kind": POLICY, "name": meta(owner, "name"), "uid": meta(owner, "uid")}));
        }
        for (index, (selector, owners)) in by_selector.into_values().enumerate() {
            let suffix = if index == 0 {
                String::new()
            } else {
                format!("-{index}")
            };
            let mut policy = chain.object(
                API_VERSION,
                POLICY,
                namespace,
                &format!("{}-metrics-{kind}{suffix}", chain.name),
            );
            set(&mut policy, &["metadata"], "ownerReferences", json!(owners));
            let ingress = json!([{"from": [{"namespaceSelector": scrapers}], "ports": ports}]);
            set(
                &mut policy,
                &[],
                "spec",
                json!({"podSelector": selector, "policyTypes": ["Ingress"], "ingress": ingress}),
            );
            policies.push(policy);
        }
    }
    policies
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn only_pods_that_are_already_isolated_are_selected() {
        let endpoints = [Endpoint {
            kind: "peer".to_owned(),
            port: "ops".to_owned(),
            number: 9443,
            path: String::new(),
        }];
        let [first, second] = ["a", "b"].map(
            |name| json!({"metadata": {"labels": {CHAIN: "demo", KIND: "peer", "name": name}}}),
        );
        let generate = |existing: &[Value]| {
            objects(&sample(), "org1", &endpoints, existing, &[&first, &second])
        };
        for (spec, expected) in [
            (json!({"podSelector": {}}), [true, true]),
            (
                json!({"podSelector": {}, "policyTypes": ["Egress"]}),
                [false, false],
            ),
            (
                json!({"podSelector": {"matchLabels": {CHAIN: "other"}}}),
                [false, false],
            ),
            (
                json!({"podSelector": {"matchLabels": {"name": "a"}}}),
                [true, false],
            ),
            (
                json!({"podSelector": {"matchExpressions": [{"key": "name", "operator": "NotIn", "values": ["a"]}]}}),
                [false, true],
            ),
        ] {
            let policies = generate(&[json!({"spec": spec})]);
            assert_eq!(
                [&first, &second].map(|pod| policies.iter().any(|policy| isolates(policy, pod))),
                expected,
                "{spec}"
            );
            assert!(
                generate(&policies).is_empty(),
                "a metrics policy justifies no other"
            );
        }
    }
}
