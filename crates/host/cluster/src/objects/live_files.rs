//! Makes the kubelet update a mounted `ConfigMap` immediately. Otherwise the update takes 60 to 90 seconds.

use std::collections::BTreeSet;

use chain_model::object::{list, text};
use chain_model::state::ObjectId;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};

use crate::connect::{Connection, DEFAULT_CONCURRENCY};
use crate::error::ClusterError;
use crate::live::{LiveObjects, is_terminating};
use crate::object_api::ApiKind;

/// The pod annotation that holds the time when the mounted files last changed. Setting it makes the kubelet refresh the pod's volumes, as
/// any change to a pod does.
const UPDATED: &str = "chain.dev/files-updated";

/// Makes the kubelet refresh the `ConfigMap`s in `changed` immediately. To do so, annotates each running pod of `chain` that mounts one of
/// them. All of the `ConfigMap`s must be in one cluster.
pub async fn refresh(
    connection: &Connection,
    chain: &str,
    changed: &[&ObjectId],
    now_ms: u64,
) -> Result<(), ClusterError> {
    let (Some(kind), Some(first)) = (ApiKind::known("", "Pod"), changed.first()) else {
        return Ok(());
    };
    let wanted: BTreeSet<_> = changed
        .iter()
        .map(|id| (kind.clone(), id.namespace.clone()))
        .collect();
    let pods = LiveObjects::list(connection, &first.cluster, chain, &wanted).await?;
    let affected = pods.iter().filter(|(id, pod)| {
        let is_changed = |name: &str| {
            changed
                .iter()
                .any(|config_map| config_map.namespace == id.namespace && config_map.name == name)
        };
        text(pod, &["status", "phase"]) == "Running"
            && !is_terminating(pod)
            && config_maps(pod).any(is_changed)
    });
    let patch = json!({"metadata": {"annotations": {UPDATED: now_ms.to_string()}}});
    let requests: Vec<_> = affected
        .map(|(id, _)| connection.merge_patch(&kind, id, &patch))
        .collect();
    stream::iter(requests)
        .buffer_unordered(DEFAULT_CONCURRENCY)
        .try_collect()
        .await
}

fn config_maps(pod: &Value) -> impl Iterator<Item = &str> {
    list(pod, &["spec", "volumes"]).iter().flat_map(|volume| {
        let projected = list(volume, &["projected", "sources"]).iter();
        projected
            .chain([volume])
            .map(|source| text(source, &["configMap", "name"]))
    })
}
