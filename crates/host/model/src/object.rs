//! Represents Kubernetes objects as JSON, with helpers to identify, sort and edit them.
//!
//! Map keys are sorted (`serde_json` without `preserve_order`), so equal objects serialize to the same bytes.

use serde_json::{Map, Value};

use crate::state::ObjectId;

/// A Kubernetes object and the cluster that it belongs in.
#[derive(Debug, Clone, PartialEq)]
pub struct Object {
    /// The cluster's name in the spec, or "" for the primary cluster.
    pub cluster: String,
    /// The manifest, including `apiVersion`, `kind` and `metadata.name`.
    pub value: Value,
}

impl Object {
    /// Returns the object's group, kind, namespace, name and cluster.
    pub fn id(&self) -> ObjectId {
        let (group, _) = split_api_version(text(&self.value, &["apiVersion"]));
        ObjectId {
            group: group.to_owned(),
            kind: self.kind().to_owned(),
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            cluster: self.cluster.clone(),
        }
    }

    /// Returns `kind`, or "" if it is missing.
    pub fn kind(&self) -> &str {
        text(&self.value, &["kind"])
    }

    /// Returns `metadata.name`, or "" if it is missing.
    pub fn name(&self) -> &str {
        text(&self.value, &["metadata", "name"])
    }

    /// Returns `metadata.namespace`, or "" if it is missing.
    pub fn namespace(&self) -> &str {
        text(&self.value, &["metadata", "namespace"])
    }

    /// Formats the kind and name as kubectl does: `statefulset.apps/test-chain-0`, `service/test-chain-0`.
    pub fn display(&self) -> String {
        self.id().to_string()
    }
}

/// Formats an object's kind and name for messages, in the same way as [`ObjectId`].
pub fn display(api_version: &str, kind: &str, name: &str) -> String {
    let (group, _) = split_api_version(api_version);
    let id = ObjectId {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: String::new(),
        name: name.to_owned(),
        cluster: String::new(),
    };
    id.to_string()
}

/// Splits an `apiVersion` into group and version: `apps/v1` becomes (`apps`, `v1`), and `v1` becomes ("", `v1`).
pub fn split_api_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

/// Returns the position of this kind in the apply order. Objects with lower numbers are applied first. The order is: service accounts and
/// RBAC, the objects that workloads depend on, workloads, and routes.
pub(crate) fn apply_wave(kind: &str) -> u8 {
    match kind {
        "ServiceAccount" => 0,
        "Role" | "ClusterRole" => 1,
        "RoleBinding" | "ClusterRoleBinding" => 2,
        "StatefulSet" | "Deployment" => 5,
        "Ingress" | "HTTPRoute" | "TLSRoute" | "Route" => 6,
        "Service" => 3,
        _ => 4,
    }
}

/// Returns the sort key for printing and applying objects. Sorts by cluster, apply order of the kind, namespace, kind and name. Trailing
/// digits in a name compare as a number, so `node-2` comes before `node-10`.
pub fn apply_order(object: &Object) -> impl Ord + use<> {
    let name = object.name();
    let (head, digits) = name.split_at(name.trim_end_matches(|c: char| c.is_ascii_digit()).len());
    (
        object.cluster.clone(),
        apply_wave(object.kind()),
        [object.namespace(), object.kind(), head].map(str::to_owned),
        digits.trim_start_matches('0').len(),
        [digits, text(&object.value, &["apiVersion"])].map(str::to_owned),
    )
}

/// Returns the value at a path of map keys.
pub fn get<'a>(value: &'a Value, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(value, |at, key| at.get(key))
}

/// Returns the string at `path`, or "" if there is no string.
pub fn text<'a>(value: &'a Value, path: &[&str]) -> &'a str {
    get(value, path).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the list at `path`, or an empty slice if there is no list.
pub fn list<'a>(value: &'a Value, path: &[&str]) -> &'a [Value] {
    get(value, path)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Returns the JSON pointer of the pod spec in an object of this kind, if the kind has pods.
pub fn pod_spec_pointer(kind: &str) -> Option<&'static str> {
    match kind {
        "Pod" => Some("/spec"),
        "StatefulSet"
        | "Deployment"
        | "DaemonSet"
        | "Job"
        | "ReplicaSet"
        | "ReplicationController" => Some("/spec/template/spec"),
        "CronJob" => Some("/spec/jobTemplate/spec/template/spec"),
        _ => None,
    }
}

/// Returns the images of all containers in a pod spec, starting with the init containers.
pub fn pod_images(pod: &Value) -> impl Iterator<Item = &str> {
    let containers = list(pod, &["initContainers"]).iter();
    let containers = containers.chain(list(pod, &["containers"]));
    containers.map(|container| text(container, &["image"]))
}

/// Whether an init container is a native sidecar, which keeps running beside the pod's containers.
pub fn is_sidecar(init_container: &Value) -> bool {
    text(init_container, &["restartPolicy"]) == "Always"
}

/// Returns the map at `path`. Any missing or non-map value along the path becomes an empty map, so the result is never `None`.
pub fn map_mut<'a>(value: &'a mut Value, path: &[&str]) -> Option<&'a mut Map<String, Value>> {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    let map = value.as_object_mut()?;
    match path {
        [] => Some(map),
        [head, rest @ ..] => map_mut(map.entry(*head).or_insert(Value::Null), rest),
    }
}

/// Sets `key` in the map at `path`, creating parent maps as needed.
pub fn set(value: &mut Value, path: &[&str], key: &str, new: Value) {
    if let Some(map) = map_mut(value, path) {
        map.insert(key.to_owned(), new);
    }
}

/// Appends to the list `key` in the map at `path`, creating the list and the map as needed.
pub fn push(value: &mut Value, path: &[&str], key: &str, new: Value) {
    if let Some(map) = map_mut(value, path) {
        let slot = map.entry(key).or_insert_with(|| Value::Array(Vec::new()));
        match slot {
            Value::Array(list) => list.push(new),
            other => *other = Value::Array(vec![new]),
        }
    }
}

/// Recursively copies missing fields from `defaults` into `target`. Existing values are kept, and lists are not merged.
pub fn fill_missing(target: &mut Value, defaults: Value) {
    match (target, defaults) {
        (Value::Object(target), Value::Object(defaults)) => {
            for (key, value) in defaults {
                match target.get_mut(&key) {
                    Some(there) => fill_missing(there, value),
                    None => {
                        target.insert(key, value);
                    }
                }
            }
        }
        (target @ Value::Null, defaults) => *target = defaults,
        _ => {}
    }
}

/// Recursively merges the overrides (`over`) into `target`. Lists and scalars are replaced. Null overrides are ignored.
pub fn override_with(target: &mut Value, over: &Value) {
    match (target, over) {
        (_, Value::Null) => {}
        (Value::Object(target), Value::Object(over)) => {
            for (key, value) in over {
                override_with(target.entry(key.as_str()).or_insert(Value::Null), value);
            }
        }
        (target, over) => *target = over.clone(),
    }
}

/// Searches `value` recursively, and returns every JSON object that has a field named `key`.
pub fn objects_with<'a>(value: &'a Value, key: &str) -> Vec<&'a Value> {
    let children: Vec<&Value> = match value {
        Value::Object(fields) => fields.values().collect(),
        Value::Array(items) => items.iter().collect(),
        _ => Vec::new(),
    };
    let inner = children
        .into_iter()
        .flat_map(|child| objects_with(child, key));
    value
        .get(key)
        .map(|_| value)
        .into_iter()
        .chain(inner)
        .collect()
}

/// All strings in a value, at any depth.
pub fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter().flat_map(strings).collect(),
        Value::Object(fields) => fields.values().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn object(api: &str, kind: &str, name: &str) -> Object {
        Object {
            cluster: String::new(),
            value: json!({"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": "ns"}}),
        }
    }

    #[test]
    fn identity_is_group_kind_namespace_name_and_cluster() {
        let id = object("apps/v1", "StatefulSet", "a").id();
        assert_eq!(
            (id.group.as_str(), id.kind.as_str()),
            ("apps", "StatefulSet")
        );
        assert_eq!(object("v1", "Service", "a").id().group, "");
    }

    #[test]
    fn objects_are_named_as_kubectl_names_them() {
        assert_eq!(
            object("apps/v1", "StatefulSet", "a").display(),
            "statefulset.apps/a"
        );
        assert_eq!(object("v1", "ConfigMap", "a").display(), "configmap/a");
    }

    #[test]
    fn services_come_before_workloads_and_node_2_before_node_10() {
        let mut all = [
            object("networking.k8s.io/v1", "Ingress", "a"),
            object("apps/v1", "StatefulSet", "c-10"),
            object("apps/v1", "StatefulSet", "c-2"),
            object("v1", "ConfigMap", "a"),
            object("v1", "Service", "z"),
            object("v1", "ServiceAccount", "z"),
        ];
        all.sort_by_cached_key(apply_order);
        let names: Vec<_> = all.iter().map(Object::display).collect();
        assert_eq!(
            names,
            [
                "serviceaccount/z",
                "service/z",
                "configmap/a",
                "statefulset.apps/c-2",
                "statefulset.apps/c-10",
                "ingress.networking.k8s.io/a"
            ]
        );
    }

    #[test]
    fn defaults_go_under_what_is_said_and_host_keys_over() {
        let mut value = json!({"a": {"x": 1}, "l": [1]});
        fill_missing(&mut value, json!({"a": {"x": 2, "y": 3}, "l": [2]}));
        assert_eq!(value, json!({"a": {"x": 1, "y": 3}, "l": [1]}));
        override_with(&mut value, &json!({"a": {"y": 4}, "l": null}));
        assert_eq!(value, json!({"a": {"x": 1, "y": 4}, "l": [1]}));
    }
}
