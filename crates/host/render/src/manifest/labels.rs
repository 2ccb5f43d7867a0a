//! Builds selector labels, which never change, and ownership labels, which identify an object's chain.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::input::{ChainLayout, Subject};
use chain_model::object::{Object, map_mut};
use chain_model::state::ObjectId;

pub use chain_model::state::labels::*;

/// Returns the labels that select the pod of one workload.
pub fn selector(chain: &str, workload: &str) -> Value {
    json!({CHAIN: chain, WORKLOAD: workload})
}

/// Returns all labels of a pod. They exclude [`APPLYSET_PART_OF`], because an `ApplySet` would otherwise prune the pod.
pub fn pod(layout: &ChainLayout, subject: &Subject, workload: &str, group: Option<&str>) -> Value {
    let mut labels = json!({
        "app.kubernetes.io/name": layout.stack,
        "app.kubernetes.io/instance": layout.chain,
        MANAGED_BY: MANAGER,
        "app.kubernetes.io/component": subject.kind,
        CHAIN: layout.chain,
        WORKLOAD: workload,
        NODE: subject.name,
        KIND: subject.kind,
    });
    if let (Some(group), Some(map)) = (group, labels.as_object_mut()) {
        map.insert(GROUP.to_owned(), json!(group));
    }
    let addon = chain_runtime::addon::addon_of(subject);
    if let (Some(addon), Some(map)) = (addon, labels.as_object_mut()) {
        map.insert(chain_model::addon::LABEL.to_owned(), json!(addon));
        let name = json!(format!("addon-{addon}"));
        map.insert("app.kubernetes.io/name".to_owned(), name);
    }
    labels
}

/// Sets the ownership labels on objects, replacing any existing values.
pub struct OwnershipLabels<'a> {
    layout: &'a ChainLayout,
    /// The ID of the `ApplySet` in each namespace.
    part_of: BTreeMap<&'a str, String>,
}

impl<'a> OwnershipLabels<'a> {
    /// Prepares the labels for the given objects of a chain.
    pub fn new(layout: &'a ChainLayout, objects: &'a [ObjectId]) -> Self {
        let mut part_of = BTreeMap::new();
        for id in objects {
            let entry = part_of.entry(id.namespace.as_str());
            entry.or_insert_with(|| applyset_id(&layout.chain, &id.namespace));
        }
        Self { layout, part_of }
    }

    /// Sets the labels and annotations on one object.
    pub fn apply(&self, object: &mut Object) {
        let layout = self.layout;
        let part_of = self.part_of.get(object.namespace());
        let part_of = part_of.map_or("", String::as_str);
        if let Some(labels) = map_mut(&mut object.value, &["metadata", "labels"]) {
            insert_missing(labels, &layout.labels);
            for (key, value) in [
                ("app.kubernetes.io/name", layout.stack.as_str()),
                ("app.kubernetes.io/instance", &layout.chain),
                (MANAGED_BY, MANAGER),
                (CHAIN, &layout.chain),
                (UID, &layout.uid),
                (APPLYSET_PART_OF, part_of),
            ] {
                labels.insert(key.to_owned(), json!(value));
            }
        }
        if !layout.annotations.is_empty()
            && let Some(annotations) = map_mut(&mut object.value, &["metadata", "annotations"])
        {
            insert_missing(annotations, &layout.annotations);
        }
        let cluster = object.cluster.clone();
        if !cluster.is_empty()
            && let Some(annotations) = map_mut(&mut object.value, &["metadata", "annotations"])
        {
            annotations.insert(CLUSTER.to_owned(), json!(cluster));
        }
    }
}

fn insert_missing(map: &mut Map<String, Value>, more: &BTreeMap<String, String>) {
    for (key, value) in more {
        map.entry(key.as_str()).or_insert_with(|| json!(value));
    }
}
