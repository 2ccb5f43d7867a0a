//! How Prometheus finds the pods of a chain.

use std::collections::BTreeSet;

use chain_plugin_sdk::metrics::Endpoint;
use serde_json::{Value, json};

use super::{OPERATOR, Scrape, Watched};
use chain_model::state::labels::{CHAIN, KIND};

/// Returns a `PodMonitor` or an annotated Service for each namespace and kind of node.
pub fn objects(chain: &Watched<'_>, scrape: Scrape, endpoints: &[Endpoint]) -> Vec<Value> {
    let endpoints: BTreeSet<&Endpoint> = endpoints.iter().collect();
    let mut all = Vec::new();
    for namespace in &chain.namespaces {
        for endpoint in &endpoints {
            let name = format!("{}-metrics-{}", chain.name, endpoint.kind);
            let pods = json!({CHAIN: chain.name, KIND: endpoint.kind});
            all.push(match scrape {
                Scrape::Operator => monitor(chain, namespace, &name, endpoint, &pods),
                Scrape::Annotations => service(chain, namespace, &name, endpoint, &pods),
            });
        }
    }
    all
}

pub(super) fn set(object: &mut Value, key: &str, value: Value) {
    if let Some(object) = object.as_object_mut() {
        object.insert(key.to_owned(), value);
    }
}

fn monitor(
    chain: &Watched<'_>,
    namespace: &str,
    name: &str,
    endpoint: &Endpoint,
    pods: &Value,
) -> Value {
    let mut monitor = chain.object(OPERATOR, "PodMonitor", namespace, name);
    set(
        &mut monitor,
        "spec",
        json!({
            "selector": {"matchLabels": pods},
            "podTargetLabels": [CHAIN],
            "podMetricsEndpoints": [{
                "port": endpoint.port,
                "path": endpoint.path,
                // Make charts and alerts show a node name, such as node0, instead of an address.
                "relabelings": [{
                    "sourceLabels": ["__meta_kubernetes_pod_label_chain_dev_node"],
                    "targetLabel": "instance",
                }],
            }],
        }),
    );
    monitor
}

fn service(
    chain: &Watched<'_>,
    namespace: &str,
    name: &str,
    endpoint: &Endpoint,
    pods: &Value,
) -> Value {
    let mut service = chain.object("v1", "Service", namespace, name);
    if let Some(metadata) = service.get_mut("metadata") {
        set(
            metadata,
            "annotations",
            json!({
                "prometheus.io/scrape": "true",
                "prometheus.io/path": endpoint.path,
                "prometheus.io/port": endpoint.number.to_string(),
            }),
        );
    }
    set(
        &mut service,
        "spec",
        json!({
            "clusterIP": "None",
            "selector": pods,
            "ports": [{"name": "metrics", "port": endpoint.number}],
        }),
    );
    service
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    fn endpoint() -> Endpoint {
        Endpoint {
            kind: "peer".to_owned(),
            port: "peer-ops".to_owned(),
            number: 9443,
            path: "/metrics".to_owned(),
        }
    }

    #[test]
    fn pods_are_found_by_their_labels_so_that_new_nodes_are_too() {
        let all = objects(&sample(), Scrape::Operator, &[endpoint(), endpoint()]);
        assert_eq!(all.len(), 2, "one monitor in each of two namespaces");
        assert_eq!(all[0]["kind"], "PodMonitor");
        assert_eq!(all[0]["metadata"]["name"], "demo-metrics-peer");
        let selected = &all[0]["spec"]["selector"]["matchLabels"];
        assert_eq!(
            *selected,
            json!({"chain.dev/chain": "demo", "chain.dev/kind": "peer"})
        );
        assert_eq!(all[1]["metadata"]["namespace"], "org2");
    }

    #[test]
    fn without_the_operator_a_service_has_the_annotations() {
        let all = objects(&sample(), Scrape::Annotations, &[endpoint()]);
        let annotations = &all[0]["metadata"]["annotations"];
        assert_eq!(annotations["prometheus.io/port"], "9443");
        assert_eq!(all[0]["spec"]["clusterIP"], "None");
    }
}
