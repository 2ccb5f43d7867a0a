//! The chain's objects as they are in the cluster: one list per kind and namespace, by label.
//!
//! Of Secrets only the metadata is read, and vaults are left out: no private key is transferred.

use std::collections::{BTreeMap, BTreeSet};

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::Value;

use super::connect::Connection;
use super::error::ClusterError;
use super::labels::{CHAIN, RECORD, UID, entry, label, meta};
use super::object_api::ApiKind;
use super::request::ListQuery;
use chain_model::state::{Head, ObjectId, ObjectMetadata, SubjectRecord};

/// Objects that carry a chain's label, by identity.
#[derive(Debug, Clone, Default)]
pub struct LiveObjects {
    objects: BTreeMap<ObjectId, Value>,
}

impl LiveObjects {
    /// Lists the objects of `chain` of these kinds in these namespaces. `cluster` is the cluster's name in the spec.
    /// Secrets that may not be listed count as missing: applying them finds out.
    ///
    /// # Errors
    /// A kind may not be listed, or the server does not answer.
    pub async fn list(
        connection: &Connection,
        cluster: &str,
        chain: &str,
        wanted: &BTreeSet<(ApiKind, String)>,
    ) -> Result<Self, ClusterError> {
        let lists: Vec<Vec<(ObjectId, Value)>> = stream::iter(wanted)
            .map(|(kind, namespace)| list_kind(connection, cluster, chain, kind, namespace))
            .buffer_unordered(super::connect::DEFAULT_CONCURRENCY)
            .try_collect()
            .await?;
        Ok(Self {
            objects: lists.into_iter().flatten().collect(),
        })
    }

    /// One object.
    pub fn get(&self, id: &ObjectId) -> Option<&Value> {
        self.objects.get(id)
    }

    /// The pod of a StatefulSet. Pods must be among the listed kinds.
    pub fn pod_of(&self, workload: &ObjectId) -> Option<&Value> {
        let pod = ObjectId {
            group: String::new(),
            kind: "Pod".to_owned(),
            name: format!("{}-0", workload.name),
            ..workload.clone()
        };
        self.get(&pod).filter(|_| workload.kind == "StatefulSet")
    }

    /// All objects, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&ObjectId, &Value)> {
        self.objects.iter()
    }
}

async fn list_kind(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    kind: &ApiKind,
    namespace: &str,
) -> Result<Vec<(ObjectId, Value)>, ClusterError> {
    let secret = kind.group.is_empty() && kind.kind == "Secret";
    let labels = format!("{CHAIN}={chain},!{RECORD}");
    let query = ListQuery {
        labels: &labels,
        metadata_only: secret,
        ..ListQuery::default()
    };
    let items = match connection.list(kind, namespace, query).await {
        Err(error) if secret && error.is_forbidden() => Vec::new(),
        // A namespace or kind that does not exist has no objects.
        Err(error) if error.is_not_found() => Vec::new(),
        other => other?,
    };
    let identified = items.into_iter().map(|item| {
        let id = ObjectId {
            group: kind.group.clone(),
            kind: kind.kind.clone(),
            namespace: meta(&item, "namespace").to_owned(),
            name: meta(&item, "name").to_owned(),
            cluster: cluster.to_owned(),
        };
        (id, item)
    });
    Ok(identified.collect())
}

/// Labels and annotations that all objects of a chain have in common, without those that the host sets itself: what the
/// user's file gives to every object, for chains without a revision that has it. The connection must be to the chain's
/// home.
///
/// # Errors
/// The objects may not be listed, or the server does not answer.
pub async fn common_metadata(
    connection: &Connection,
    head: &Head,
) -> Result<ObjectMetadata, ClusterError> {
    // One namespace is enough, and one with a pod has objects of several kinds.
    let with_pod = |it: &&SubjectRecord| it.pod && it.cluster.is_empty();
    let place = head.subjects.values().find(with_pod);
    let place = place.map_or(&connection.namespace, |it| &it.namespace);
    let kinds = ["ConfigMap", "Service"];
    let kinds = kinds.iter().filter_map(|kind| ApiKind::known("", kind));
    let wanted = kinds.map(|kind| (kind, place.clone())).collect();
    let live = LiveObjects::list(connection, "", &head.chain, &wanted).await?;
    let objects = live.iter().map(|(_, object)| object);
    let mut own = objects.filter(|object| is_of_chain(object, &head.uid));
    let Some(first) = own.next() else {
        return Ok(ObjectMetadata::default());
    };
    let mut common = ObjectMetadata {
        labels: entries(first, "labels"),
        annotations: entries(first, "annotations"),
    };
    for object in own {
        let has = |map, key: &str, value: &str| entry(object, map, key) == value;
        common.labels.retain(|key, value| has("labels", key, value));
        let annotations = &mut common.annotations;
        annotations.retain(|key, value| has("annotations", key, value));
    }
    Ok(common)
}

/// The labels or annotations of an object that the host does not set itself.
fn entries(object: &Value, map: &str) -> BTreeMap<String, String> {
    let is_host = |key: &str| {
        key.starts_with("chain.dev/") || key.starts_with("applyset.kubernetes.io/") || {
            let recommended = key.strip_prefix("app.kubernetes.io/");
            recommended.is_some_and(|it| matches!(it, "name" | "instance" | "managed-by"))
        }
    };
    let all = object
        .get("metadata")
        .and_then(|metadata| metadata.get(map));
    let all = all.and_then(Value::as_object).into_iter().flatten();
    all.filter(|(key, _)| !is_host(key))
        .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// Whether an object is being deleted.
pub fn is_terminating(object: &Value) -> bool {
    !meta(object, "deletionTimestamp").is_empty()
}

/// Whether an object has the label with this chain's UID.
pub fn is_of_chain(object: &Value, uid: &str) -> bool {
    !uid.is_empty() && label(object, UID) == uid
}

/// The finalizers that keep an object from being deleted.
pub(super) fn finalizers(object: &Value) -> Vec<String> {
    object
        .pointer("/metadata/finalizers")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(|f| f.as_str().map(str::to_owned))
        .collect()
}
