//! Lists a chain's live objects by label, with one request per kind and namespace.
//!
//! Only the metadata of Secrets is read and key Secrets are excluded, so no private key is transferred.

use std::collections::{BTreeMap, BTreeSet};

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, RECORD, UID, entry, label, meta};
use crate::object_api::ApiKind;
use crate::request::ListQuery;
use chain_model::state::{Head, ObjectId, ObjectMetadata, SubjectRecord};

/// The live objects that have a chain's label, indexed by ID.
#[derive(Debug, Clone, Default)]
pub struct LiveObjects {
    objects: BTreeMap<ObjectId, Value>,
}

impl LiveObjects {
    /// Lists the objects of `chain` for each kind and namespace in `wanted`. `cluster` is the cluster's name in the spec.
    ///
    /// If the user may not list Secrets, they are treated as missing, and the apply discovers whether they exist.
    pub async fn list(
        connection: &Connection,
        cluster: &str,
        chain: &str,
        wanted: &BTreeSet<(ApiKind, String)>,
    ) -> Result<Self, ClusterError> {
        let lists: Vec<Vec<(ObjectId, Value)>> = stream::iter(wanted)
            .map(|(kind, namespace)| list_kind(connection, cluster, chain, kind, namespace))
            .buffer_unordered(crate::connect::DEFAULT_CONCURRENCY)
            .try_collect()
            .await?;
        Ok(Self {
            objects: lists.into_iter().flatten().collect(),
        })
    }

    /// Returns the object with the given ID.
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

    /// Iterates over all objects, sorted by ID.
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

/// Recovers the labels and annotations that the user set in the chain file, for use when no revision records them. Returns the labels and
/// annotations that all of the chain's objects share, except those that this program adds itself. `connection` must point to the chain's
/// primary namespace.
pub async fn common_metadata(
    connection: &Connection,
    head: &Head,
) -> Result<ObjectMetadata, ClusterError> {
    // It is enough to read one namespace. Choose a namespace that has a node, because it has objects of several kinds to compare.
    let with_pod = |record: &&SubjectRecord| record.pod && record.cluster.is_empty();
    let place = head.subjects.values().find(with_pod);
    let place = place.map_or(&connection.namespace, |record| &record.namespace);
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

/// Returns an object's labels or annotations, except those that this program adds itself.
fn entries(object: &Value, map: &str) -> BTreeMap<String, String> {
    let is_host = |key: &str| {
        key.starts_with("chain.dev/") || key.starts_with("applyset.kubernetes.io/") || {
            let recommended = key.strip_prefix("app.kubernetes.io/");
            recommended.is_some_and(|suffix| matches!(suffix, "name" | "instance" | "managed-by"))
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

/// Returns whether an object is being deleted.
pub fn is_terminating(object: &Value) -> bool {
    !meta(object, "deletionTimestamp").is_empty()
}

/// Returns whether a pod is ready and is not terminating.
pub fn is_ready(pod: &Value) -> bool {
    crate::scheduling::condition(pod, "Ready", "status") == "True" && !is_terminating(pod)
}

/// Returns whether an object is labeled with this chain UID.
pub fn is_of_chain(object: &Value, uid: &str) -> bool {
    !uid.is_empty() && label(object, UID) == uid
}

/// Returns the finalizers that block an object's deletion.
pub(crate) fn finalizers(object: &Value) -> Vec<String> {
    object
        .pointer("/metadata/finalizers")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(|f| f.as_str().map(str::to_owned))
        .collect()
}
