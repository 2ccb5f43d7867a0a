//! A Kubernetes object as ordered JSON, and its identity.
//!
//! Maps are sorted (`serde_json` without `preserve_order`), so equal objects have equal bytes.

use serde_json::{Map, Value};

use crate::state::ObjectId;

/// One object for one cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct Object {
    /// Cluster by its name in the spec, "" for home.
    pub cluster: String,
    /// The object, with `apiVersion`, `kind` and `metadata.name`.
    pub value: Value,
}

impl Object {
    /// Group, kind, namespace, name and cluster.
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

    /// `kind`, "" when there is none.
    pub fn kind(&self) -> &str {
        text(&self.value, &["kind"])
    }

    /// `metadata.name`, "" when there is none.
    pub fn name(&self) -> &str {
        text(&self.value, &["metadata", "name"])
    }

    /// `metadata.namespace`, "" when there is none.
    pub fn namespace(&self) -> &str {
        text(&self.value, &["metadata", "namespace"])
    }

    /// As kubectl says it: `statefulset.apps/test-chain-0`, `service/test-chain-0`.
    pub fn display(&self) -> String {
        self.id().to_string()
    }
}

/// How messages name an object of which only this is known; see [`ObjectId`].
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

/// `apps/v1` is (`apps`, `v1`), `v1` is ("", `v1`).
pub fn split_api_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

/// In which wave an object is applied: accounts and rights, then what workloads use, then workloads, then Ingress.
pub fn apply_wave(kind: &str) -> u8 {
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

/// The key for the order of output and of apply: cluster, wave, namespace, kind, name. Digits at the end of a name compare as
/// a number: `node-2` is before `node-10`.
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

/// The value at a path of map keys.
pub fn get<'a>(value: &'a Value, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(value, |at, key| at.get(key))
}

/// The text at a path, "" when there is none.
pub fn text<'a>(value: &'a Value, path: &[&str]) -> &'a str {
    get(value, path).and_then(Value::as_str).unwrap_or_default()
}

/// The list at a path, empty when there is none.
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

/// The map at a path; made, with its parents, where something else or nothing stands. It is always there.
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

/// Sets one field, making its parents.
pub fn set(value: &mut Value, path: &[&str], key: &str, new: Value) {
    if let Some(map) = map_mut(value, path) {
        map.insert(key.to_owned(), new);
    }
}

/// Appends to the list `key` in the map at `path`, making both.
pub fn push(value: &mut Value, path: &[&str], key: &str, new: Value) {
    if let Some(map) = map_mut(value, path) {
        let slot = map.entry(key).or_insert_with(|| Value::Array(Vec::new()));
        match slot {
            Value::Array(list) => list.push(new),
            other => *other = Value::Array(vec![new]),
        }
    }
}

/// Sets what is missing in `target` from `defaults`, map by map; never changes what is there, nor merges lists.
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

/// Sets everything of `over` in `target`, map by map; lists and scalars are replaced, null in `over` changes nothing.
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
