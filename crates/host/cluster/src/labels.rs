//! Reads the labels and annotations by which the host finds a chain's objects and records in a cluster again.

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
