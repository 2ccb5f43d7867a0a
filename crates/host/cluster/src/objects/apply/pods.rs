//! Validates the pods of the plan's workloads with server dry runs. Similar pods share one dry run.
//!
//! The API server may reject a pod because of Pod Security, a `LimitRange`, or a missing priority class. It also rejects a pod that omits a
//! request or limit that a quota requires. The dry run also fills in the defaults of a `LimitRange`.

use std::collections::BTreeMap;

use futures::future::join_all;
use serde_json::{Value, json};

use super::Item;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::object_api::ApiKind;
use chain_model::state::ObjectId;

/// The result of one dry run that represents a group of similar pods.
#[derive(Debug)]
pub struct PodSample {
    /// The workloads whose pods this sample represents.
    pub workloads: Vec<ObjectId>,
    /// Whether one of these workloads has no pods yet.
    pub has_new_workload: bool,
    /// The pod as it would be stored, or the reason for its rejection.
    pub result: Result<Value, ClusterError>,
}

/// Returns whether an item is a workload that will have pods. A stopped workload has no pods.
pub(super) fn starts_pods(item: &Item<'_>) -> bool {
    matches!(item.kind.kind.as_str(), "StatefulSet" | "Deployment")
        && item
            .object
            .pointer("/spec/replicas")
            .and_then(Value::as_u64)
            != Some(0)
}

/// Returns whether applying a workload adds pods to the namespace, because the workload is new or was stopped. Replacing pods needs no
/// additional quota.
pub(super) fn adds_pods(item: &Item<'_>) -> bool {
    let replicas = |live: &Value| live.pointer("/spec/replicas").and_then(Value::as_u64);
    starts_pods(item) && item.live.is_none_or(|live| replicas(live) == Some(0))
}

/// Groups similar workloads, and creates one pod per group in a dry run. `workloads` pairs each workload with its shape, which is its
/// manifest without the node-specific parts.
pub(super) async fn try_pods<'a>(
    connection: &Connection,
    workloads: Vec<(&'a Item<'a>, String)>,
) -> Vec<PodSample> {
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Vec::new();
    };
    let mut shapes: BTreeMap<(String, String), Vec<&Item<'_>>> = BTreeMap::new();
    for (item, mut shape) in workloads {
        // Add the resource amounts to the grouping key, because quotas and limits depend on them. The key (`shape`) otherwise omits all
        // digits.
        for list in ["containers", "initContainers"] {
            shape.push_str(&amounts(item.object, list));
        }
        let alike = shapes.entry((item.id.namespace.clone(), shape));
        alike.or_default().push(item);
    }
    let asked = shapes.into_iter().filter_map(|((namespace, _), alike)| {
        let pod = pod_of(alike.first()?)?;
        let kind = &kind;
        Some(async move {
            PodSample {
                result: connection.try_create(kind, &namespace, &pod).await,
                has_new_workload: alike.iter().any(|item| adds_pods(item)),
                workloads: alike.iter().map(|item| item.id.clone()).collect(),
            }
        })
    });
    join_all(asked).await
}

/// Serializes the resources of a workload's containers.
fn amounts(workload: &Value, list: &str) -> String {
    let containers = workload.pointer(&format!("/spec/template/spec/{list}"));
    let containers = containers.and_then(Value::as_array).into_iter().flatten();
    let amounts: Vec<Option<&Value>> = containers
        .map(|container| container.get("resources"))
        .collect();
    serde_json::to_string(&amounts).unwrap_or_default()
}

/// Builds the pod that the workload's controller would create.
fn pod_of(item: &Item<'_>) -> Option<Value> {
    let template = item.object.pointer("/spec/template")?;
    let mut metadata = template.get("metadata").cloned().unwrap_or(json!({}));
    let mut spec = template.get("spec")?.clone();
    if let (Some(metadata), Some(spec)) = (metadata.as_object_mut(), spec.as_object_mut()) {
        metadata.insert(
            "generateName".to_owned(),
            format!("{}-", item.id.name).into(),
        );
        metadata.insert("namespace".to_owned(), item.id.namespace.as_str().into());
        // The service account may not exist yet, and the API server would then reject the pod.
        spec.remove("serviceAccountName");
        spec.remove("serviceAccount");
    }
    Some(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}))
}
