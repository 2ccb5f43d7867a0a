//! Finds the ready pod of a node.

use chain_cluster::labels::{CHAIN, WORKLOAD, meta};
use chain_cluster::live::is_ready;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterError, Connection};
use chain_runtime::contract::Subject;

/// Returns the name of the node's pod, if the pod is ready and is not terminating.
pub async fn ready_pod(
    connection: &Connection,
    chain: &str,
    node: &Subject,
) -> Result<Option<String>, ClusterError> {
    let workload = node
        .workload
        .as_deref()
        .and_then(|workload| workload.split_once('/'));
    let (Some((_, workload)), Some(kind)) = (workload, ApiKind::known("", "Pod")) else {
        return Ok(None);
    };
    let labels = format!("{CHAIN}={chain},{WORKLOAD}={workload}");
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    let pods = connection.list(&kind, &node.namespace, query).await?;
    let ready = pods.iter().find(|pod| is_ready(pod));
    Ok(ready.map(|pod| meta(pod, "name").to_owned()))
}
