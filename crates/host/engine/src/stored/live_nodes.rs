//! Reads the pod and the PVCs of each node.

use std::collections::BTreeMap;

use chain_cluster::labels::{label, meta};
use chain_cluster::live::{LiveObjects, is_of_chain, is_ready, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::outage::{self, Outage};
use chain_cluster::scheduling::claims;
use chain_cluster::{ClusterError, Connection};
use chain_model::state::labels::{KIND, NODE};
use chain_runtime::contract::Subject;
use futures::future::try_join_all;
use serde_json::Value;

use super::chain_context::ChainContext;
use crate::workloads::object_id;

const CLAIM: &str = "PersistentVolumeClaim";

/// A node that has a pod.
pub struct LiveNode<'a> {
    /// The node.
    pub subject: &'a Subject,
    /// The connection to the node's cluster.
    pub connection: &'a Connection,
    /// The newest pod.
    pub pod: Value,
    /// The pod's PVCs that belong to the chain.
    pub claims: Vec<Value>,
}

impl LiveNode<'_> {
    /// Returns whether the node's pod is ready.
    pub fn is_ready(&self) -> bool {
        is_ready(&self.pod)
    }
}

/// Reads the pod and the PVCs of each selected node. Sends two list requests per namespace: one for pods and one for PVCs.
pub async fn read<'a>(
    chain: &'a ChainContext,
    is_selected: &dyn Fn(&Subject) -> bool,
) -> Result<Vec<LiveNode<'a>>, ClusterError> {
    let mut found = Vec::new();
    for (cluster, connection) in chain.clusters.all() {
        let nodes = || {
            chain
                .nodes()
                .filter(|node| node.cluster == cluster && is_selected(node))
        };
        let list = async |kind| {
            let wanted = nodes()
                .filter_map(|node| Some((ApiKind::known("", kind)?, node.namespace.clone())))
                .collect();
            LiveObjects::list(connection, cluster, &chain.head.chain, &wanted).await
        };
        let (pods, volumes) = match tokio::join!(list("Pod"), list(CLAIM)) {
            (pods, Err(error)) if error.is_forbidden() => (pods?, LiveObjects::default()),
            (pods, volumes) => (pods?, volumes?),
        };
        let mut pods: Vec<&Value> = pods.iter().map(|(_, pod)| pod).collect();
        pods.sort_by_key(|pod| (!is_terminating(pod), meta(pod, "creationTimestamp")));
        let pods: BTreeMap<_, _> = pods
            .into_iter()
            .map(|pod| ((label(pod, KIND), label(pod, NODE)), pod))
            .collect();
        found.extend(nodes().filter_map(|subject| {
            let pod = *pods.get(&(subject.kind.as_str(), subject.name.as_str()))?;
            let claims =
                claims(pod).filter_map(|name| volumes.get(&object_id(subject, "", CLAIM, name)));
            let claims = claims
                .filter(|claim| is_of_chain(claim, &chain.head.uid))
                .cloned()
                .collect();
            Some(LiveNode {
                subject,
                connection,
                pod: pod.clone(),
                claims,
            })
        }));
    }
    Ok(found)
}

/// Returns the nodes that are down because their Kubernetes node has failed.
pub async fn outages<'a>(
    nodes: &'a [LiveNode<'a>],
) -> Result<Vec<(&'a LiveNode<'a>, Outage)>, ClusterError> {
    let outages = try_join_all(
        nodes
            .iter()
            .map(|node| outage::find(node.connection, std::iter::once(&node.pod))),
    )
    .await?;
    Ok(nodes
        .iter()
        .zip(outages)
        .filter_map(|(node, mut outages)| Some((node, outages.pop()?)))
        .collect())
}
