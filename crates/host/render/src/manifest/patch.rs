//! Applies the user's patches to the final objects.
//!
//! Patches use the same list-map keys as fragments, so patching one port cannot overwrite another. Null deletes a field, and
//! `$patch: delete` deletes a list entry. Lists without keys are replaced. The fields that identify an object cannot be patched.

mod valid_pod;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use serde_json::{Map, Value};

use super::input::Patch;
use super::lists::{ListKind, entry_key, list_kind_at};
use super::problem::Problem;
use super::schema::{self, Extent, SchemaError};
use chain_model::object::{get, is_sidecar, list, push, text};
use chain_model::state::ObjectId;

/// The valid patches, each with its index in the user's list.
pub struct Patches<'a> {
    usable: Vec<(usize, &'a Patch)>,
    /// Tracks the containers that patches name, keyed by patch index and container name. The value is true if any pod has that container.
    containers: Mutex<BTreeMap<(usize, String), bool>>,
}

const POD_SPECS: [&str; 2] = [
    "/spec/template/spec",
    "/spec/jobTemplate/spec/template/spec",
];

impl<'a> Patches<'a> {
    /// Checks the patches. If all `objects` are known, a patch that matches no object is reported as a likely typo.
    pub fn new(
        all: &'a [Patch],
        objects: Option<&[ObjectId]>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut usable = Vec::new();
        for (index, patch) in all.iter().enumerate() {
            let why = if !patch.patch.is_object() {
                "a patch must be a map".to_owned()
            } else if let Some(field) = touches_identity(&patch.patch) {
                format!("{field} cannot be patched")
            } else if objects.is_some_and(|ids| !ids.iter().any(|id| fits(patch, id))) {
                "no object of the chain has this kind and name".to_owned()
            } else {
                usable.push((index, patch));
                continue;
            };
            problems.push(problem(index, patch, why));
        }
        Self {
            usable,
            containers: Mutex::default(),
        }
    }

    /// Returns whether any patch matches the object.
    pub(crate) fn has_one_for(&self, id: &ObjectId) -> bool {
        self.usable.iter().any(|(_, patch)| fits(patch, id))
    }

    /// Applies the patches that match an object, in order.
    pub fn apply(&self, id: &ObjectId, object: &mut Value, problems: &mut Vec<Problem>) {
        if !self.has_one_for(id) {
            return;
        }
        let original = container_names(object);
        let fitting = || self.usable.iter().filter(|(_, patch)| fits(patch, id));
        let mut invalid = None;
        for (index, patch) in fitting() {
            let mut changes = redirect_to_sidecars(object, patch.patch.clone());
            for pod in POD_SPECS {
                if let Some(volumes) = changes.pointer_mut(&format!("{pod}/volumes")) {
                    parse_modes(volumes);
                }
            }
            let merged = merge(&patch.kind, object, &changes, &mut Vec::new());
            if let Some(why) = merged.err().or_else(|| type_error(object, changes.clone())) {
                problems.push(problem(*index, patch, why));
            }
            super::requests::cap_patched(object, &changes);
            one_limit(object, &patch.patch);
            // Report an invalid pod only after the last patch, because a later patch may complete an earlier one.
            let cause = invalid.map_or((*index, *patch), |(cause, _)| cause);
            invalid = valid_pod::error(object).map(|why| (cause, why));
        }
        problems.extend(invalid.map(|((index, patch), why)| problem(index, patch, why)));
        // Remove any new container that has no image. A patch can match several workloads, and it may name a container that exists in
        // only some of them.
        for pointer in container_lists() {
            if let Some(Value::Array(containers)) = object.pointer_mut(&pointer) {
                containers.retain(|container| {
                    container.get("image").is_some()
                        || original
                            .iter()
                            .any(|name| name == text(container, &["name"]))
                });
            }
        }
        let existing = [original, container_names(object)].concat();
        let mut found = self
            .containers
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        for (index, patch) in fitting() {
            for name in container_names(&patch.patch) {
                let exists = existing.contains(&name);
                *found.entry((*index, name)).or_default() |= exists;
            }
        }
    }

    /// Reports the patched containers that no pod has. Call it after all objects are patched.
    pub(super) fn unknown_containers(&self) -> Vec<Problem> {
        let found = self
            .containers
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let unknown =
            found
                .iter()
                .filter(|(_, exists)| !**exists)
                .filter_map(|((index, name), _)| {
                    let (_, patch) = self.usable.iter().find(|(own, _)| own == index)?;
                    Some(problem(
                        *index,
                        patch,
                        format!("no pod has the container `{name}`; to add it, set its image"),
                    ))
                });
        unknown.collect()
    }
}

fn container_lists() -> impl Iterator<Item = String> {
    POD_SPECS
        .into_iter()
        .flat_map(|pod| [format!("{pod}/containers"), format!("{pod}/initContainers")])
}

/// Returns the container names in a workload. If the argument is a patch, returns the names of the containers that the patch adds or
/// changes.
fn container_names(workload: &Value) -> Vec<String> {
    let containers = container_lists()
        .filter_map(|pointer| workload.pointer(&pointer)?.as_array())
        .flatten();
    containers
        .filter(|container| container.get("$patch").is_none())
        .filter_map(|container| Some(container.get("name")?.as_str()?.to_owned()))
        .collect()
}

/// Converts file modes in volumes from strings, such as `0440`, to numbers. The YAML 1.2 parser reads such modes as strings, but
/// kubectl reads them as octal numbers.
fn parse_modes(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(parse_modes),
        Value::Object(fields) => {
            let is_file = fields.contains_key("path");
            for (key, field) in fields {
                let is_mode = key == "defaultMode" || (key == "mode" && is_file);
                let digits = field
                    .as_str()
                    .and_then(|text| text.strip_prefix('0'))
                    .filter(|_| is_mode);
                match digits
                    .and_then(|digits| u32::from_str_radix(digits.trim_start_matches('o'), 8).ok())
                {
                    Some(mode) => *field = mode.into(),
                    None => parse_modes(field),
                }
            }
        }
        _ => {}
    }
}

/// Describes the first value of a patch whose type the API server would refuse.
fn type_error(object: &Value, mut patch: Value) -> Option<String> {
    for key in ["apiVersion", "kind"] {
        patch
            .as_object_mut()?
            .insert(key.to_owned(), object.get(key)?.clone());
    }
    let errors = schema::check(&patch, Extent::Part)?;
    errors
        .iter()
        .find(|error| matches!(error, SchemaError::Type { .. }))
        .map(ToString::to_string)
}

fn fits(patch: &Patch, id: &ObjectId) -> bool {
    let has_ends = |(start, end): (&str, &str)| {
        let rest = id.name.strip_prefix(start);
        rest.is_some_and(|rest| rest.ends_with(end))
    };
    id.kind == patch.kind
        && patch
            .name
            .split_once('*')
            .map_or(id.name == patch.name, has_ends)
}

fn problem(index: usize, patch: &Patch, why: String) -> Problem {
    let target = format!("{}/{}", patch.kind, patch.name);
    Problem::Patch { index, target, why }
}

/// Redirects a patch to native sidecars. If an entry under the patch's `containers` names a sidecar of the workload, moves that entry to
/// `initContainers`. A stored patch then keeps working when a plugin turns a container into a sidecar.
fn redirect_to_sidecars(workload: &Value, mut patch: Value) -> Value {
    let names_sidecar = |entry: &mut Value| {
        list(workload, &["spec", "template", "spec", "initContainers"])
            .iter()
            .any(|init| is_sidecar(init) && text(init, &["name"]) == text(entry, &["name"]))
    };
    if let Some(pod) = patch.pointer_mut("/spec/template/spec")
        && let Some(Value::Array(entries)) = pod.get_mut("containers")
    {
        let sidecars: Vec<Value> = entries.extract_if(.., names_sidecar).collect();
        for sidecar in sidecars {
            push(pod, &[], "initContainers", sidecar);
        }
    }
    patch
}

/// If a patch sets one of `minAvailable` and `maxUnavailable`, removes the other, because a disruption budget may not have both.
fn one_limit(object: &mut Value, patch: &Value) {
    let limits = ["minAvailable", "maxUnavailable"];
    let is_set = |key: &str| get(patch, &["spec", key]).is_some_and(|limit| !limit.is_null());
    for (one, other) in [(limits[0], limits[1]), (limits[1], limits[0])] {
        if is_set(one)
            && !is_set(other)
            && let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut)
        {
            spec.remove(other);
        }
    }
}

fn touches_identity(patch: &Value) -> Option<&'static str> {
    if get(patch, &["apiVersion"]).is_some() {
        return Some("apiVersion");
    }
    if get(patch, &["kind"]).is_some() {
        return Some("kind");
    }
    if get(patch, &["metadata", "name"]).is_some() {
        return Some("metadata.name");
    }
    get(patch, &["metadata", "namespace"]).map(|_| "metadata.namespace")
}

fn merge<'a>(
    kind: &str,
    target: &mut Value,
    patch: &'a Value,
    at: &mut Vec<&'a str>,
) -> Result<(), String> {
    match patch {
        Value::Object(patch) => {
            if !target.is_object() {
                *target = Value::Object(Map::new());
            }
            let Some(target) = target.as_object_mut() else {
                return Ok(());
            };
            valid_pod::remove_alternatives(at.last().copied().unwrap_or_default(), target, patch);
            for (key, value) in patch {
                if value.is_null() {
                    target.remove(key);
                    continue;
                }
                at.push(key);
                merge(
                    kind,
                    target.entry(key.as_str()).or_insert(Value::Null),
                    value,
                    at,
                )?;
                at.pop();
            }
            Ok(())
        }
        Value::Array(patch) => {
            let (ListKind::Keyed(keys) | ListKind::Owned(keys)) = list_kind_at(kind, at) else {
                *target = Value::Array(patch.clone());
                return Ok(());
            };
            if !target.is_array() {
                *target = Value::Array(Vec::new());
            }
            let Some(list) = target.as_array_mut() else {
                return Ok(());
            };
            for entry in patch {
                merge_entry(kind, list, entry, keys, at)?;
            }
            Ok(())
        }
        scalar => {
            *target = scalar.clone();
            Ok(())
        }
    }
}

fn merge_entry<'a>(
    kind: &str,
    list: &mut Vec<Value>,
    entry: &'a Value,
    keys: &[&str],
    at: &mut Vec<&'a str>,
) -> Result<(), String> {
    let key = entry_key(keys, entry)
        .ok_or_else(|| format!("an entry of {} has no {}", at.join("."), keys.join("/")))?;
    let place = list
        .iter()
        .position(|there| entry_key(keys, there).as_deref() == Some(key.as_str()));
    if get(entry, &["$patch"]).and_then(Value::as_str) == Some("delete") {
        if let Some(index) = place {
            list.remove(index);
        }
        return Ok(());
    }
    if let Some(there) = place.and_then(|index| list.get_mut(index)) {
        return merge(kind, there, entry, at);
    }
    let mut fresh = Value::Null;
    merge(kind, &mut fresh, entry, at)?;
    list.push(fresh);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::Object;
    use serde_json::json;

    #[test]
    fn a_patched_limit_lowers_only_a_default_request_that_exceeds_it() {
        let workload = |resources| json!({"spec": {"template": {"spec": {"containers": [{"name": "a", "resources": resources}]}}}});
        let (defaults, limits) = (
            json!({"cpu": "200m", "memory": "1Gi"}),
            json!({"cpu": 1, "memory": "512Mi"}),
        );
        let (value, _) = patched(
            "StatefulSet",
            workload(json!({"requests": defaults})),
            workload(json!({"limits": limits})),
        );
        assert_eq!(
            value,
            workload(json!({"requests": {"cpu": "200m", "memory": "512Mi"}, "limits": limits}))
        );
    }

    #[test]
    fn a_patch_leaves_a_valid_pod_or_is_refused() {
        let workload = |mut container: Value, volume: Value| {
            container["name"] = json!("a");
            container["image"] = json!("a:1");
            json!({"spec": {"template": {"spec": {"containers": [container], "volumes": [volume]}}}})
        };
        let original = workload(
            json!({"readinessProbe": {"httpGet": {"port": 1}}, "env": [{"name": "A", "value": "b"}]}),
            json!({"name": "v", "emptyDir": {}}),
        );
        let secret = |mode: u32| json!({"name": "v", "secret": {"defaultMode": mode}});
        let other = workload(
            json!({"readinessProbe": {"tcpSocket": {"port": 1}}, "env": [{"name": "A", "valueFrom": {}}]}),
            secret(0o644),
        );
        assert_eq!(
            patched("StatefulSet", original.clone(), other.clone()),
            (other, Vec::new())
        );
        for (container, mode, error) in [
            (json!({}), 644, "mode 644"),
            (
                json!({"volumeMounts": [{"name": "w", "mountPath": "/w"}]}),
                0,
                "mounts `w`",
            ),
            (
                json!({"resources": {"requests": {"cpu": 2}, "limits": {"cpu": "1"}}}),
                0,
                "cpu request",
            ),
        ] {
            let (_, problems) = patched(
                "StatefulSet",
                original.clone(),
                workload(container, secret(mode)),
            );
            assert!(problems.concat().contains(error), "{problems:?}");
        }
    }

    #[test]
    fn a_final_star_matches_any_suffix() {
        let value = json!({"kind": "Service", "metadata": {"name": "kv--b"}});
        let id = Object {
            cluster: String::new(),
            value,
        }
        .id();
        for (name, matches) in [
            ("*", true),
            ("kv*", true),
            ("kv--b*", true),
            ("kv", false),
            ("v*", false),
        ] {
            let patch = Patch {
                kind: id.kind.clone(),
                name: name.to_owned(),
                patch: json!({}),
            };
            assert_eq!(fits(&patch, &id), matches, "{name}");
        }
    }

    fn patched(kind: &str, value: Value, patch: Value) -> (Value, Vec<String>) {
        let mut value = value;
        value["kind"] = json!(kind);
        value["metadata"] = json!({"name": "x"});
        let object = Object {
            cluster: String::new(),
            value,
        };
        let mut problems = Vec::new();
        let patches = [Patch {
            kind: kind.to_owned(),
            name: "x".to_owned(),
            patch,
        }];
        let (id, mut value) = (object.id(), object.value);
        let patches = Patches::new(&patches, Some(std::slice::from_ref(&id)), &mut problems);
        patches.apply(&id, &mut value, &mut problems);
        value.as_object_mut().unwrap().remove("kind");
        value.as_object_mut().unwrap().remove("metadata");
        (value, problems.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_patch_of_the_udp_port_leaves_the_tcp_port_alone() {
        let (value, problems) = patched(
            "Service",
            json!({"spec": {"ports": [{"port": 1, "name": "a"}, {"port": 1, "protocol": "UDP", "name": "b"}]}}),
            json!({"spec": {"ports": [{"port": 1, "protocol": "UDP", "nodePort": 30000}]}}),
        );
        assert!(problems.is_empty());
        assert_eq!(
            value,
            json!({"spec": {"ports": [{"port": 1, "name": "a"}, {"port": 1, "protocol": "UDP", "name": "b", "nodePort": 30000}]}})
        );
    }

    #[test]
    fn null_deletes_a_field_and_patch_delete_an_entry() {
        let (value, _) = patched(
            "StatefulSet",
            json!({"spec": {"a": 1, "b": 2, "template": {"spec": {"containers": [{"name": "a"}, {"name": "b", "args": ["1", "2"]}]}}}}),
            json!({"spec": {"a": null, "template": {"spec": {"containers": [{"name": "a", "$patch": "delete"}, {"name": "b", "args": ["3"]}]}}}}),
        );
        assert_eq!(
            value,
            json!({"spec": {"b": 2, "template": {"spec": {"containers": [{"name": "b", "args": ["3"]}]}}}})
        );
    }

    #[test]
    fn a_native_sidecar_can_be_patched_as_a_container() {
        let workload = |pod: Value| json!({"spec": {"template": {"spec": pod}}});
        let with_proxy = |image: &str| {
            workload(json!({
                "initContainers": [{"name": "proxy", "restartPolicy": "Always", "image": image}],
                "containers": [{"name": "main"}],
            }))
        };
        let patch = workload(json!({"containers": [{"name": "proxy", "image": "new"}]}));
        let result = patched("StatefulSet", with_proxy("old"), patch);
        assert_eq!(result, (with_proxy("new"), Vec::new()));
    }

    #[test]
    fn identity_and_unknown_targets_are_refused() {
        let (_, problems) = patched("Service", json!({}), json!({"metadata": {"name": "y"}}));
        assert_eq!(
            problems,
            ["patches[0] (Service/x): metadata.name cannot be patched"]
        );
        let mut problems = Vec::new();
        let patches = [Patch {
            kind: "Service".to_owned(),
            name: "nobody".to_owned(),
            patch: json!({}),
        }];
        Patches::new(&patches, Some(&[]), &mut problems);
        assert_eq!(
            problems[0].to_string(),
            "patches[0] (Service/nobody): no object of the chain has this kind and name"
        );
    }
}
