//! Reconstructs our last server-side apply from a live object, like the `Extract` functions of client-go. `kube` has no equivalent.
//!
//! To change one field, edit the result and apply it. A merge patch would move that field to another field manager, and the next
//! apply of any version would then fail with a conflict.

use serde_json::{Map, Value, json};

use super::{entries, has_keys, is_ours, recreated};

/// Extracts from an existing object the fields that our field manager owns, and the fields that our next apply will take over. The result
/// has no `apiVersion`, `kind`, name or namespace.
pub fn applied_fields(live: &Value) -> Value {
    let managers =
        recreated::taken_over(live, false).unwrap_or_else(|| entries(live).cloned().collect());
    let fields = managers
        .iter()
        .find(|entry| is_ours(entry))
        .and_then(|entry| entry.get("fieldsV1"));
    fields.map_or_else(|| json!({}), |fields| extract(live, fields))
}

fn extract(live: &Value, fields: &Value) -> Value {
    let Some(fields) = fields.as_object().filter(|fields| !fields.is_empty()) else {
        return live.clone();
    };
    match live {
        Value::Object(map) => {
            let owned = |(name, value): (&String, _)| {
                Some((
                    name.clone(),
                    extract(value, fields.get(&format!("f:{name}"))?),
                ))
            };
            map.iter().filter_map(owned).collect()
        }
        Value::Array(items) => {
            let parse = |(path, below): (&String, _)| {
                Some((serde_json::from_str(path.strip_prefix("k:")?).ok()?, below))
            };
            let keyed: Vec<(Map<String, Value>, &Value)> =
                fields.iter().filter_map(parse).collect();
            let owned =
                |item: &Value| match keyed.iter().find(|(keys, _)| has_keys(item, keys, false)) {
                    Some((_, below)) => Some(extract(item, below)),
                    None => fields
                        .contains_key(&format!("v:{item}"))
                        .then(|| item.clone()),
                };
            items.iter().filter_map(owned).collect()
        }
        _ => live.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_and_the_fields_of_other_managers_are_left_out() {
        let port = json!({r#"k:{"port":1,"protocol":"TCP"}"#: {".": {}, "f:port": {}}});
        let fields = json!({"f:spec": {
            "f:replicas": {},
            "f:selector": {},
            "f:set": {r#"v:"ours""#: {}},
            "f:containers": {r#"k:{"name":"a"}"#: {".": {}, "f:name": {}, "f:ports": port}, r#"k:{"name":"b"}"#: {"f:name": {}}},
        }});
        let live = json!({
            "metadata": {"managedFields": [
                {"manager": "kubectl", "operation": "Apply", "fieldsV1": {"f:spec": {"f:paused": {}}}},
                {"manager": "kubectl-chain", "operation": "Apply", "fieldsV1": fields},
            ]},
            "spec": {
                "replicas": 1, "paused": true, "selector": {"a": "b"}, "set": ["theirs", "ours"],
                "containers": [{"name": "b"}, {"name": "injected"}, {"name": "a", "image": "i", "ports": [{"port": 1, "protocol": "TCP"}]}],
            },
        });
        let containers = json!([{"name": "b"}, {"name": "a", "ports": [{"port": 1}]}]);
        let spec = json!({"replicas": 1, "selector": {"a": "b"}, "set": ["ours"], "containers": containers});
        assert_eq!(applied_fields(&live), json!({"spec": spec}));
        assert_eq!(applied_fields(&json!({"spec": {"replicas": 1}})), json!({}));
    }
}
