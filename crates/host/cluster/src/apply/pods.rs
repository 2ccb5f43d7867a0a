//! Tries pods of the plan's workloads by a server dry run, one of each shape.
//!
//! The server refuses a pod for pod security, for a quota on resources that its containers do not set, for a
//! `LimitRange`, or for a missing priority class; and it fills in the defaults that a `LimitRange` gives.

use std::collections::BTreeMap;

use futures::future::join_all;
use serde_json::{Value, json};

use super::Item;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::object_api::ApiKind;
use chain_model::state::ObjectId;

/// The server's answer for pods of one shape.
#[derive(Debug)]
pub struct PodSample {
    /// The workloads with such pods.
    pub workloads: Vec<ObjectId>,
    /// Whether one of these workloads has no pods yet.
    pub has_new_workload: bool,
    /// The pod as it would be stored, or why it would be refused.
    pub result: Result<Value, ClusterError>,
}

/// Whether a workload will have pods: one that is stopped has none.
pub(super) fn starts_pods(item: &Item<'_>) -> bool {
    matches!(item.kind.kind.as_str(), "StatefulSet" | "Deployment")
        && item
            .object
            .pointer("/spec/replicas")
            .and_then(Value::as_u64)
            != Some(0)
}

/// Whether applying a workload adds pods to the namespace: it is new, or was stopped. Pods that are replaced need no
/// more quota than before.
pub(super) fn adds_pods(item: &Item<'_>) -> bool {
    let replicas = |live: &Value| live.pointer("/spec/replicas").and_then(Value::as_u64);
    starts_pods(item) && item.live.is_none_or(|live| replicas(live) == Some(0))
}

/// Tries one pod of each shape. `workloads` has each workload with its shape.
pub(super) async fn try_pods<'a>(
    connection: &Connection,
    workloads: Vec<(&'a Item<'a>, String)>,
) -> Vec<PodSample> {
    let Some(kind) = ApiKind::known("", "Pod") else {
        return Vec::new();
    };
    let mut shapes: BTreeMap<(String, String), Vec<&Item<'_>>> = BTreeMap::new();
    for (item, mut shape) in workloads {
        // A shape has no digits, but quotas and limits depend on the amounts.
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

/// The resources that the containers of a workload request, as text.
fn amounts(workload: &Value, list: &str) -> String {
    let containers = workload.pointer(&format!("/spec/template/spec/{list}"));
    let containers = containers.and_then(Value::as_array).into_iter().flatten();
    let amounts: Vec<Option<&Value>> = containers.map(|it| it.get("resources")).collect();
    serde_json::to_string(&amounts).unwrap_or_default()
}

/// A pod as the workload's controller would make it.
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
        // The service account may be new too, and a pod with an account that does not exist is refused.
        spec.remove("serviceAccountName");
        spec.remove("serviceAccount");
    }
    Some(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}))
}
