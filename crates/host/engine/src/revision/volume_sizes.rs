//! Carries the current volume sizes into an earlier spec, because Kubernetes cannot shrink a PVC.

use serde_json::{Map, Value, json};

/// Copies every `storage.size` from the current spec to the earlier spec. This covers sizes at any depth: for the chain, for a kind of
/// node, or for one node.
pub(super) fn keep(earlier: &mut Value, current: &Value) {
    if !has_size(current) {
        return;
    }
    match current {
        Value::Object(fields) => {
            for (key, value) in fields {
                if key == "storage" && storage_has_size(value) {
                    keep_in_storage(field(earlier, key), value);
                } else if has_size(value) && (value.is_object() || earlier.get(key).is_some()) {
                    keep(field(earlier, key), value);
                }
            }
        }
        Value::Array(entries) => keep_in_list(earlier, entries),
        _ => {}
    }
}

/// Copies the volume sizes from a list in the current spec, such as `nodes`, to the same list in the earlier spec. Entries are matched by
/// name, or by position if they have no name. If the earlier spec has only a count, such as `nodes: 3`, the count is first expanded into a
/// list.
fn keep_in_list(earlier: &mut Value, current: &[Value]) {
    if let Some(count) = earlier.as_u64() {
        let entry = |(index, _)| {
            let name = current
                .get(index)
                .and_then(|entry: &Value| entry.get("name"));
            name.map_or_else(|| json!({}), |name| json!({"name": name}))
        };
        *earlier = (0..count).enumerate().map(entry).collect();
    }
    let entries = earlier.as_array_mut().into_iter().flatten();
    for (index, entry) in entries.enumerate() {
        let same = match entry.get("name") {
            Some(name) => current.iter().find(|other| other.get("name") == Some(name)),
            None => current.get(index),
        };
        if let Some(same) = same {
            keep(entry, same);
        }
    }
}

fn keep_in_storage(earlier: &mut Value, current: &Value) {
    if let Some(size) = current.get("size") {
        field(earlier, "size").clone_from(size);
    }
    for (kind, storage) in kinds(current).filter(|(_, storage)| storage_has_size(storage)) {
        keep_in_storage(field(field(earlier, "byKind"), kind), storage);
    }
}

fn kinds(storage: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let by_kind = storage.get("byKind").and_then(Value::as_object);
    by_kind.into_iter().flatten()
}

fn storage_has_size(storage: &Value) -> bool {
    storage.get("size").is_some() || kinds(storage).any(|(_, kind)| storage_has_size(kind))
}

/// Returns whether a spec sets a `storage.size` at any depth.
pub(crate) fn has_size(value: &Value) -> bool {
    match value {
        Value::Object(fields) => {
            fields.get("storage").is_some_and(storage_has_size) || fields.values().any(has_size)
        }
        Value::Array(entries) => entries.iter().any(has_size),
        _ => false,
    }
}

/// Returns a field of `object`, and creates the field or the object if it is missing.
fn field<'a>(object: &'a mut Value, key: &str) -> &'a mut Value {
    if !object.is_object() {
        *object = Value::Object(Map::new());
    }
    match object {
        Value::Object(fields) => fields.entry(key).or_insert(Value::Null),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_stay_and_everything_else_goes_back() {
        let sized = json!({"storage": {"size": "20Gi"}});
        for (mut earlier, current, expected) in [
            (
                json!({"nodes": 3, "storage": {"class": "a", "size": "1Gi"}}),
                json!({"nodes": 4, "storage": {"size": "2Gi", "byKind": {"peer": {"size": "5Gi"}}}}),
                json!({"nodes": 3, "storage": {"class": "a", "size": "2Gi", "byKind": {"peer": {"size": "5Gi"}}}}),
            ),
            (
                json!({"nodes": 2}),
                json!({"nodes": [{"labels": {"a": "b"}}, sized, sized]}),
                json!({"nodes": [{}, sized]}),
            ),
            (
                json!({"orgs": [{"name": "a", "peers": 1}]}),
                json!({"orgs": [{"name": "b", "peers": [sized]}, {"name": "a", "peers": [sized]}]}),
                json!({"orgs": [{"name": "a", "peers": [sized]}]}),
            ),
            (
                json!({"services": {"storage": {"plugin": "a"}}}),
                json!({"services": {"storage": {"plugin": "b"}}}),
                json!({"services": {"storage": {"plugin": "a"}}}),
            ),
        ] {
            keep(&mut earlier, &current);
            assert_eq!(earlier, expected);
        }
    }
}
