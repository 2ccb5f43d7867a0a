//! Determines from the live object alone whether an apply would change anything.
//!
//! `managedFields` records which fields our field manager owns. When another manager changes a field, that manager becomes the owner. An
//! apply is therefore a no-op if we own exactly the fields that we would send, and their values are equal. This detects both manual edits
//! and fields that we no longer send. In case of doubt, such as when the API server has normalized `1000m` to `1`, the object counts as
//! changed and a real apply decides.

mod applied_fields;
pub mod git_managers;
pub(crate) mod recreated;

pub use applied_fields::applied_fields;
pub use recreated::is_copy_of;

use std::borrow::Cow;

use serde_json::{Map, Value};

use crate::request::FIELD_MANAGER;

/// Returns whether applying the manifest (`sent`) would leave the existing object (`live`) unchanged.
pub fn is_unchanged(sent: &Value, live: &Value) -> bool {
    let Some(fields) = our_fields(live, sent) else {
        return false;
    };
    let (Value::Object(sent), Value::Object(live), Value::Object(fields)) = (sent, live, fields)
    else {
        return false;
    };
    same_map(sent, live, fields, &["apiVersion", "kind"], true)
}

/// Returns whether our field manager has ever applied this object. Only such objects may be pruned.
pub(crate) fn is_applied_by_us(live: &Value) -> bool {
    entries(live).any(is_ours)
}

/// Returns whether our field manager is the object's only manager, so that an apply cannot conflict.
pub(crate) fn is_ours_alone(live: &Value) -> bool {
    is_applied_by_us(live) && entries(live).all(is_ours)
}

fn entries(live: &Value) -> impl Iterator<Item = &Value> {
    live.pointer("/metadata/managedFields")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
}

fn is_ours(entry: &Value) -> bool {
    let text = |key: &str| entry.get(key).and_then(Value::as_str).unwrap_or_default();
    text("manager") == FIELD_MANAGER
        && text("operation") == "Apply"
        && text("subresource").is_empty()
}

/// Returns the fields that our field manager owns, from its `Apply` entry in `managedFields`. Returns `None` unless there is exactly one
/// such entry and its API version matches the manifest (`sent`).
fn our_fields<'a>(live: &'a Value, sent: &Value) -> Option<&'a Value> {
    let mut ours = entries(live).filter(|entry| is_ours(entry));
    let entry = ours.next()?;
    if ours.next().is_some() || entry.get("apiVersion") != sent.get("apiVersion") {
        return None;
    }
    entry.get("fieldsV1")
}

/// Compares a map of the manifest (`sent`) with the same map of the existing object (`live`). `fields` lists the fields that we own. The
/// fields in `ignored` never have an owner. If `top` is true, the same holds for the object's name and namespace.
fn same_map(
    sent: &Map<String, Value>,
    live: &Map<String, Value>,
    fields: &Map<String, Value>,
    ignored: &[&str],
    top: bool,
) -> bool {
    // Every field that we own must still be sent, and must equal the live value.
    let mut owned = 0;
    for (path, below) in fields {
        if path == "." {
            continue;
        }
        let Some(name) = path.strip_prefix("f:") else {
            return false;
        };
        let (Some(sent), Some(live)) = (sent.get(name), live.get(name)) else {
            return false;
        };
        let same = match (top && name == "metadata", sent, live, below) {
            (true, Value::Object(sent), Value::Object(live), Value::Object(below)) => {
                same_map(sent, live, below, &["name", "namespace"], false)
            }
            _ => same(sent, live, below),
        };
        if !same {
            return false;
        }
        owned += 1;
    }
    // Our field manager must already own every field of the manifest.
    let mut not_owned = 0;
    for name in sent.keys() {
        if ignored.contains(&name.as_str()) {
            not_owned += 1;
        } else if top && name == "metadata" && !fields.contains_key("f:metadata") {
            let bare = sent
                .get(name)
                .and_then(Value::as_object)
                .is_some_and(|m| m.keys().all(|k| k == "name" || k == "namespace"));
            if !bare {
                return false;
            }
            not_owned += 1;
        }
    }
    sent.len() == owned + not_owned
}

fn same(sent: &Value, live: &Value, fields: &Value) -> bool {
    let Value::Object(fields) = fields else {
        return false;
    };
    if fields.keys().all(|key| key == ".") {
        // `managedFields` lists no children for this field. It is a scalar, or a map or list that is owned as a whole. An empty map is also
        // listed without children, but other managers may own entries in it.
        let is_empty = sent.as_object().is_some_and(Map::is_empty);
        return covers(live, sent) && (is_empty || adds_only_defaults(live, sent));
    }
    match (sent, live) {
        (Value::Object(sent), Value::Object(live)) => same_map(sent, live, fields, &[], false),
        (Value::Array(sent), Value::Array(live)) => same_list(sent, live, fields),
        _ => false,
    }
}

/// Returns whether all extra fields of the existing value (`live`), compared with the manifest (`sent`), could be server defaults. This
/// check is needed for atomic values, such as a node selector or the rules of a `NetworkPolicy`. `managedFields` does not show that a field
/// was removed inside such a value.
fn adds_only_defaults(live: &Value, sent: &Value) -> bool {
    match (live, sent) {
        (Value::Object(live), Value::Object(sent)) => {
            live.iter().all(|(key, value)| match sent.get(key) {
                Some(sent) => adds_only_defaults(value, sent),
                None => is_default(key, value),
            })
        }
        (Value::Array(live), Value::Array(sent)) => live
            .iter()
            .zip(sent)
            .all(|(live, sent)| adds_only_defaults(live, sent)),
        _ => true,
    }
}

/// Returns whether a field and its value are a known default inside an atomic value of Kubernetes or the Gateway API. If a default is
/// missing from this list, the only effect is a redundant apply.
fn is_default(key: &str, value: &Value) -> bool {
    match (key, value.as_str()) {
        ("apiVersion", Some("v1"))
        | ("apiGroup", Some("rbac.authorization.k8s.io"))
        | ("divisor", Some("0"))
        | ("group", Some("" | "gateway.networking.k8s.io"))
        | ("kind", Some("Gateway" | "PersistentVolumeClaim" | "Service"))
        | ("protocol", Some("TCP"))
        | ("volumeMode", Some("Filesystem"))
        | ("creationTimestamp" | "status", None) => true,
        ("expirationSeconds", None) => value == 3600,
        ("weight", None) => value == 1,
        _ => false,
    }
}

/// Compares lists whose entries are identified by key fields (`k:`) or by value (`v:`).
fn same_list(sent: &[Value], live: &[Value], fields: &Map<String, Value>) -> bool {
    let mut matched = vec![false; sent.len()];
    for (path, below) in fields {
        if path == "." {
            continue;
        }
        if let Some(keys) = path.strip_prefix("k:") {
            let Ok(Value::Object(keys)) = serde_json::from_str(keys) else {
                return false;
            };
            let Some(live) = live.iter().find(|item| has_keys(item, &keys, false)) else {
                return false;
            };
            // The sent entry may omit a key field that has a default, such as a port's protocol. Prefer an exact match.
            let found = [false, true].into_iter().find_map(|lenient| {
                sent.iter()
                    .zip(&matched)
                    .position(|(item, taken)| !taken && has_keys(item, &keys, lenient))
            });
            let Some(at) = found else { return false };
            let (Some(Value::Object(sent)), Value::Object(live), Value::Object(below)) =
                (sent.get(at), live, below)
            else {
                return false;
            };
            if !same_keyed(sent, live, below, &keys) {
                return false;
            }
            if let Some(taken) = matched.get_mut(at) {
                *taken = true;
            }
        } else if let Some(value) = path.strip_prefix("v:") {
            let Ok(value) = serde_json::from_str::<Value>(value) else {
                return false;
            };
            let found = sent
                .iter()
                .zip(&matched)
                .position(|(item, taken)| !taken && *item == value);
            let Some(at) = found else { return false };
            if !live.contains(&value) {
                return false;
            }
            if let Some(taken) = matched.get_mut(at) {
                *taken = true;
            }
        } else {
            return false;
        }
    }
    matched.into_iter().all(|taken| taken)
}

/// Compares one entry of a list whose entries are identified by key fields, such as `name`. Our field manager always owns the key fields,
/// even if the manifest (`sent`) omits them and relies on their defaults.
fn same_keyed(
    sent: &Map<String, Value>,
    live: &Map<String, Value>,
    fields: &Map<String, Value>,
    keys: &Map<String, Value>,
) -> bool {
    let mut fields = Cow::Borrowed(fields);
    for key in keys.keys() {
        if !sent.contains_key(key) {
            fields.to_mut().remove(&format!("f:{key}"));
        }
    }
    same_map(sent, live, &fields, &[], false)
}

fn has_keys(item: &Value, keys: &Map<String, Value>, lenient: bool) -> bool {
    keys.iter().all(|(key, value)| match item.get(key) {
        Some(found) => found == value,
        None => lenient,
    })
}

/// Returns whether the existing object (`live`) contains every value of the manifest (`sent`). The existing object may have additional
/// fields, such as defaults.
pub(crate) fn covers(live: &Value, sent: &Value) -> bool {
    match (live, sent) {
        (Value::Object(live), Value::Object(sent)) => sent
            .iter()
            .all(|(key, value)| live.get(key).is_some_and(|there| covers(there, value))),
        (Value::Array(live), Value::Array(sent)) => {
            live.len() == sent.len() && live.iter().zip(sent).all(|(a, b)| covers(a, b))
        }
        (Value::Number(live), Value::Number(sent)) => {
            live == sent || live.as_f64() == sent.as_f64()
        }
        (live, sent) => live == sent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn sent() -> Value {
        json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "s", "namespace": "n", "labels": {"a": "b"}},
            "spec": {"ports": [{"name": "p", "port": 80}], "selector": {"x": "y"}},
        })
    }

    fn live() -> Value {
        json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {
                "name": "s", "namespace": "n", "labels": {"a": "b", "other": "label"}, "resourceVersion": "9",
                "managedFields": [{
                    "manager": "kubectl-chain", "operation": "Apply", "apiVersion": "v1",
                    "fieldsV1": {
                        "f:metadata": {"f:labels": {"f:a": {}}},
                        "f:spec": {
                            "f:ports": {"k:{\"port\":80,\"protocol\":\"TCP\"}": {".": {}, "f:name": {}, "f:port": {}}},
                            "f:selector": {},
                        },
                    },
                }],
            },
            "spec": {
                "clusterIP": "10.0.0.1", "type": "ClusterIP", "selector": {"x": "y"},
                "ports": [{"name": "p", "port": 80, "protocol": "TCP", "targetPort": 80}],
            },
        })
    }

    #[test]
    fn equal_is_unchanged_whatever_was_defaulted() {
        assert!(is_unchanged(&sent(), &live()));
    }

    #[test]
    fn a_value_a_field_more_and_a_field_less_are_changes() {
        let mut other = sent();
        other["metadata"]["labels"]["a"] = json!("c");
        assert!(!is_unchanged(&other, &live()));
        let mut more = sent();
        more["spec"]["type"] = json!("ClusterIP");
        assert!(!is_unchanged(&more, &live()));
        let mut less = sent();
        less["metadata"]["labels"] = json!({});
        assert!(!is_unchanged(&less, &live()));
        let mut port = sent();
        port["spec"]["ports"] = json!([{"name": "p", "port": 80}, {"name": "q", "port": 81}]);
        assert!(!is_unchanged(&port, &live()));
    }

    #[test]
    fn a_key_that_is_removed_from_an_atomic_value_is_a_change() {
        let mut selected = live();
        selected["spec"]["selector"]["disk"] = json!("ssd");
        assert!(!is_unchanged(&sent(), &selected));
        let rules = json!([{"ports": [{"port": 80}]}]);
        let mut stored = json!([{"ports": [{"port": 80, "protocol": "TCP"}]}]);
        assert!(same(&rules, &stored, &json!({})));
        stored[0]["from"] = json!([{"podSelector": {}}]);
        assert!(!same(&rules, &stored, &json!({})));
    }

    #[test]
    fn drift_made_by_hand_is_seen_in_the_value_and_in_the_ownership() {
        let mut value = live();
        value["spec"]["selector"]["x"] = json!("z");
        assert!(!is_unchanged(&sent(), &value));
        let mut owner = live();
        owner["metadata"]["managedFields"][0]["fieldsV1"]["f:metadata"] = json!({});
        assert!(!is_unchanged(&sent(), &owner));
        let mut never = live();
        never["metadata"]["managedFields"] = json!([]);
        assert!(!is_unchanged(&sent(), &never));
        assert!(!is_applied_by_us(&never));
    }
}
