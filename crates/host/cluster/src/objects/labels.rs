//! Reads the labels and annotations that identify a chain's objects and records in a cluster.

use chain_model::object::{get, list, text};
use serde_json::Value;

pub use chain_model::state::labels::*;

/// Returns the value of an object's label, or "" if the label is missing.
pub fn label<'a>(object: &'a Value, name: &str) -> &'a str {
    entry(object, "labels", name)
}

/// Returns the value of an object's annotation, or "" if the annotation is missing.
pub fn annotation<'a>(object: &'a Value, name: &str) -> &'a str {
    entry(object, "annotations", name)
}

pub(crate) fn entry<'a>(object: &'a Value, map: &str, name: &str) -> &'a str {
    object
        .get("metadata")
        .and_then(|m| m.get(map))
        .and_then(|m| m.get(name))
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// Returns a string field of an object's `metadata`, or "" if the field is missing.
pub fn meta<'a>(object: &'a Value, name: &str) -> &'a str {
    object
        .get("metadata")
        .and_then(|m| m.get(name))
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// Returns whether a label selector matches an object.
pub(crate) fn selects(selector: &Value, object: &Value) -> bool {
    let value = |key: &str| get(object, &["metadata", "labels", key]);
    let mut labels = selector
        .get("matchLabels")
        .and_then(Value::as_object)
        .into_iter()
        .flatten();
    labels.all(|(key, wanted)| value(key) == Some(wanted))
        && list(selector, &["matchExpressions"])
            .iter()
            .all(|expression| {
                let actual = value(text(expression, &["key"])).and_then(Value::as_str);
                crate::scheduling::satisfies(actual, expression)
            })
}
