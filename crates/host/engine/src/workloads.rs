//! The Kubernetes objects of a node.

use anyhow::Result;
use chain_cluster::labels::{KIND, NODE};
use chain_cluster::live::{LiveObjects, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_cluster::readiness::readiness;
use chain_cluster::{ClusterError, Clusters};
use chain_model::state::ObjectId;
use chain_runtime::contract::Subject;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the ID of an object in a subject's cluster and namespace.
pub fn object_id(subject: &Subject, group: &str, kind: &str, name: &str) -> ObjectId {
    ObjectId {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: subject.namespace.clone(),
        name: name.to_owned(),
        cluster: subject.cluster.clone(),
    }
}

/// The ID of a subject's Deployment or StatefulSet.
pub fn workload_id(subject: &Subject) -> Option<ObjectId> {
    let (kind, name) = subject.workload.as_deref()?.split_once('/')?;
    let kind = match kind {
        "deployment" => "Deployment",
        _ => "StatefulSet",
    };
    Some(object_id(subject, "apps", kind, name))
}

/// Returns the IDs of the `subjects` whose pods are ready and not about to stop. Sends one list request for each namespace and kind.
pub async fn ready_nodes(
    clusters: &Clusters,
    chain: &str,
    subjects: &[Subject],
) -> Result<BTreeSet<String>, ClusterError> {
    let mut places: BTreeMap<&str, BTreeSet<(ApiKind, String)>> = BTreeMap::new();
    for subject in subjects {
        let is_deployment = workload_id(subject).is_some_and(|id| id.kind == "Deployment");
        let kind = if is_deployment {
            "Deployment"
        } else {
            "StatefulSet"
        };
        let kinds = [ApiKind::known("apps", kind), ApiKind::known("", "Pod")];
        let kinds = kinds.into_iter().flatten();
        let of_cluster = places.entry(&subject.cluster).or_default();
        of_cluster.extend(kinds.map(|kind| (kind, subject.namespace.clone())));
    }
    let by_labels: BTreeMap<_, _> = subjects
        .iter()
        .map(|node| ((node.name.as_str(), node.kind.as_str()), node))
        .collect();
    let mut ready = BTreeSet::new();
    for (cluster, wanted) in places {
        let live = LiveObjects::list(clusters.of(cluster)?, cluster, chain, &wanted).await;
        let live = live.map_err(|error| error.of_cluster(cluster))?;
        for (id, object) in live.iter() {
            let state = readiness(object);
            // A StatefulSet counts a terminating pod as ready until its containers exit.
            let is_stopping = state.wanted == 0 || live.pod_of(id).is_some_and(is_terminating);
            if state.available == 0 || is_stopping {
                continue;
            }
            let labels = object.pointer("/spec/template/metadata/labels");
            let label = |name: &str| labels.and_then(|labels| labels.get(name)?.as_str());
            let found = label(NODE)
                .zip(label(KIND))
                .and_then(|key| by_labels.get(&key));
            ready.extend(found.map(|node| node.id.clone()));
        }
    }
    Ok(ready)
}

/// Returns whether one of these nodes still runs in the workload of another tool.
pub async fn has_running_predecessor(
    clusters: &Clusters,
    nodes: impl Iterator<Item = &Subject>,
) -> Result<bool, ClusterError> {
    for id in nodes
        .filter_map(workload_id)
        .filter(|id| id.kind == "StatefulSet")
    {
        let connection = clusters.of(&id.cluster)?;
        let kind = connection.kind_of("apps/v1", &id.kind).await?;
        let object = connection.get(&kind, &id.namespace, &id.name).await?;
        if let Some(predecessor) = object.as_ref().and_then(Predecessor::of)
            && predecessor.running(connection).await? != Running::No
        {
            return Ok(true);
        }
    }
    Ok(false)
}
