//! Finds the pod templates in an object of any kind.

use chain_model::object::{get, pod_spec_pointer, text};
use plugin_yaml::json_pointer::escape;
use serde_json::Value;

/// Returns the JSON pointer of each pod template in `object`. For an unknown kind, any nested map with `spec.containers` counts as a
/// pod template.
pub fn pointers(object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    let is_custom = text(object, &["apiVersion"]).contains('.');
    if let Some(template) =
        pod_spec_pointer(text(object, &["kind"])).and_then(|spec| spec.strip_suffix("/spec"))
    {
        found.extend(object.pointer(template).map(|_| template.to_owned()));
        if !is_custom {
            return found;
        }
    }
    search(object, "", &mut found);
    found
}

fn search(value: &Value, pointer: &str, found: &mut Vec<String>) {
    let is_tree = |value: &Value| value.is_object() || value.is_array();
    let fields = value
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, field)| is_tree(field));
    let items = value.as_array().into_iter().flatten().enumerate();
    let children = fields.map(|(key, field)| (format!("{pointer}/{}", escape(key)), field));
    for (pointer, child) in
        children.chain(items.map(|(index, item)| (format!("{pointer}/{index}"), item)))
    {
        if get(child, &["spec", "containers"]).is_none() {
            search(child, &pointer, found);
        } else if !found.contains(&pointer) {
            found.push(pointer);
        }
    }
}

/// Returns each pod template in `object`, together with its path for error messages, such as `spec.template.`.
pub fn all(object: &Value) -> impl Iterator<Item = (String, &Value)> {
    pointers(object).into_iter().filter_map(|pointer| {
        let prefix = pointer
            .split('/')
            .skip(1)
            .flat_map(|key| [key, "."])
            .collect();
        Some((prefix, object.pointer(&pointer)?))
    })
}

/// Calls `change` on each pod template in `object`.
pub fn edit(object: &mut Value, mut change: impl FnMut(&mut Value)) {
    for pointer in pointers(object) {
        if let Some(template) = object.pointer_mut(&pointer) {
            change(template);
        }
    }
}
