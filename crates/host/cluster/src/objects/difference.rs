//! Compares a live object with the object that an apply would store. Omits server-managed fields and the values of Secrets.
//!
//! Only the metadata of a Secret is read, so its keys come from `managedFields`. A dry run reveals whether its values change; see
//! [`Preview::outcome`](crate::apply::Preview::outcome).

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use chain_model::spec::changes::changes;
use chain_model::state::ObjectId;

/// Fields of `metadata` that the server sets itself.
const OF_SERVER: [&str; 6] = [
    "creationTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// The placeholder for a Secret value.
const MASKED: &str = "***";

/// An object that is created, changed or removed.
#[derive(Debug, Clone, PartialEq)]
pub struct ObjectChange {
    /// The object's ID.
    pub id: ObjectId,
    /// The current object. `None` if the object is new.
    pub live: Option<Value>,
    /// The object after the apply. `None` if the object is removed.
    pub merged: Option<Value>,
}

impl ObjectChange {
    /// Builds the change from the existing object (`live`) to the object after the apply (`merged`). Returns `None` if they differ only in
    /// fields that a diff omits, such as server-managed fields.
    pub fn new(id: &ObjectId, live: Option<&Value>, merged: Option<&Value>) -> Option<Self> {
        let is_secret = id.group.is_empty() && id.kind == "Secret";
        let mut change = Self {
            id: id.clone(),
            live: live.map(visible),
            merged: merged.map(visible),
        };
        if is_secret {
            let keys = live.map(owned_keys).unwrap_or_default();
            change.mask(&keys);
        }
        (change.live != change.merged).then_some(change)
    }

    /// Replaces each value of a Secret with a placeholder. `keys` holds the names of the entries in the live Secret's `data`.
    fn mask(&mut self, keys: &BTreeSet<String>) {
        let put = |object: &mut Value, keys: &BTreeSet<String>, mark: &str| {
            if let Value::Object(object) = object {
                object.retain(|key, _| ["apiVersion", "kind", "metadata"].contains(&key.as_str()));
                let data: Map<String, Value> =
                    keys.iter().map(|key| (key.clone(), json!(mark))).collect();
                object.insert("data".to_owned(), Value::Object(data));
            }
        };
        let data = self.merged.as_ref().and_then(|merged| merged.get("data"));
        let data = data.and_then(Value::as_object).into_iter().flatten();
        let after: BTreeSet<String> = data.map(|(key, _)| key.clone()).collect();
        if let Some(live) = &mut self.live {
            put(live, keys, MASKED);
        }
        if let Some(merged) = &mut self.merged {
            put(merged, &after, MASKED);
        }
        if let (Some(live), Some(merged)) = (&mut self.live, &mut self.merged)
            && live == merged
        {
            // Only the values differ. The live values were not read, so mark every key as possibly changed.
            put(live, keys, "*** (before)");
            put(merged, &after, "*** (after)");
        }
    }

    /// Returns the object's file name in a diff, in kubectl's format: `apps.v1.StatefulSet.team.demo-0`.
    pub fn file_name(&self) -> String {
        let ObjectId {
            kind,
            namespace,
            name,
            cluster,
            ..
        } = &self.id;
        let object = self.merged.as_ref().or(self.live.as_ref());
        let version = object.and_then(|object| object.get("apiVersion")?.as_str());
        let version = version.unwrap_or_default().replace('/', ".");
        let cluster = if cluster.is_empty() {
            String::new()
        } else {
            format!("{cluster}.")
        };
        format!("{cluster}{version}.{kind}.{namespace}.{name}")
    }

    /// Returns the changes to a running workload's pod template, which cause its pods to be replaced. The list is empty for other
    /// objects and for workloads without pods.
    pub fn template_changes(&self) -> Vec<String> {
        let (Some(live), Some(merged)) = (&self.live, &self.merged) else {
            return Vec::new();
        };
        let replicas = live.pointer("/spec/replicas").and_then(Value::as_i64);
        if self.id.group != "apps" || replicas == Some(0) {
            return Vec::new();
        }
        let template = |of: &Value| of.pointer("/spec/template").cloned().unwrap_or_default();
        let all = changes(&template(live), &template(merged)).into_iter();
        all.map(|change| match change.strip_prefix("spec.") {
            Some(rest) => rest.to_owned(),
            None => change,
        })
        .collect()
    }
}

/// Returns a copy of an object without its server-managed fields.
fn visible(object: &Value) -> Value {
    let mut object = object.clone();
    if let Value::Object(fields) = &mut object {
        fields.remove("status");
        if let Some(Value::Object(metadata)) = fields.get_mut("metadata") {
            metadata.retain(|key, _| !OF_SERVER.contains(&key.as_str()));
        }
    }
    object
}

/// Returns the names of the entries in `data`, as listed in the object's `managedFields`.
fn owned_keys(object: &Value) -> BTreeSet<String> {
    let managers = object
        .pointer("/metadata/managedFields")
        .and_then(Value::as_array);
    let fields = managers.into_iter().flatten().filter_map(|manager| {
        let data = manager.get("fieldsV1")?.get("f:data")?;
        data.as_object()
    });
    fields
        .flat_map(|data| data.keys())
        .filter_map(|key| key.strip_prefix("f:"))
        .map(ToOwned::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object_api::test_id;

    fn id(group: &str, kind: &str) -> ObjectId {
        test_id(group, kind, "team", "c-0")
    }

    #[test]
    fn values_of_secrets_are_never_shown() {
        let live = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "c-0", "managedFields": [
            {"manager": "kubectl-chain", "fieldsV1": {"f:data": {"f:key": {}, "f:old": {}}}}]}});
        let after = |data: Value| json!({"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "metadata": {"name": "c-0"}, "data": data});
        let change = |data: Value| {
            let merged = after(data);
            ObjectChange::new(&id("", "Secret"), Some(&live), Some(&merged)).unwrap()
        };
        let other_keys = change(json!({"key": "c2VjcmV0", "new": "c2VjcmV0"}));
        assert_eq!(
            other_keys.live.unwrap()["data"],
            json!({"key": "***", "old": "***"})
        );
        assert_eq!(
            other_keys.merged.unwrap()["data"],
            json!({"key": "***", "new": "***"})
        );
        let other_values = change(json!({"key": "c2VjcmV0", "old": "c2VjcmV0"}));
        assert_eq!(other_values.live.unwrap()["data"]["key"], "*** (before)");
        let merged = other_values.merged.unwrap();
        assert_eq!(merged["data"]["key"], "*** (after)");
        assert!(!merged.to_string().contains("c2VjcmV0"), "{merged}");
    }

    #[test]
    fn a_restart_is_explained_by_the_template() {
        let set = |image: &str, replicas: i64, generation: i64| {
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "c-0", "generation": generation},
                "spec": {"replicas": replicas, "template": {"spec": {"containers": [{"name": "kms", "image": image}]}}}})
        };
        let change = |before: &Value, after: &Value| {
            ObjectChange::new(&id("apps", "StatefulSet"), Some(before), Some(after))
        };
        let one = change(&set("a", 1, 1), &set("b", 1, 2)).unwrap();
        assert_eq!(one.template_changes(), ["containers.kms.image: a -> b"]);
        assert_eq!(one.file_name(), "apps.v1.StatefulSet.team.c-0");
        let stopped = change(&set("a", 0, 1), &set("b", 0, 2)).unwrap();
        assert_eq!(stopped.template_changes(), [""; 0], "no pod runs");
        assert_eq!(change(&set("a", 1, 1), &set("a", 1, 2)), None);
    }
}
