//! Reads the labels and annotations by which the host finds a chain's objects and records in a cluster again.

use chain_model::object::{get, list, text};
use serde_json::Value;

pub use chain_model::state::labels::*;

/// A label of an object, "" if it has none of that name.
pub fn label<'a>(object: &'a Value, name: &str) -> &'a str {
    entry(object, "labels", name)
}

/// An annotation of an object, "" if it has none of that name.
pub fn annotation<'a>(object: &'a Value, name: &str) -> &'a str {
    entry(object, "annotations", name)
}

pub(super) fn entry<'a>(object: &'a Value, map: &str, name: &str) -> &'a str {
    object
        .get("metadata")
        .and_then(|m| m.get(map))
        .and_then(|m| m.get(name))
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// A string under `metadata`, "" if it is not there.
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
