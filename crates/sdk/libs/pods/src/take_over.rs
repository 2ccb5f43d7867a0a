//! Helpers for converters that import an existing deployment, so that `kubectl chain take-over` can manage it.

use serde_json::{Map, Value};

/// The annotation on a new workload that identifies the old workload to replace, such as `deployment/node1`.
pub const REPLACES: &str = "chain.dev/replaces";

/// Sets the value at a JSON pointer such as `/spec/stopped`. Creates missing parents as maps, and replaces any non-map parent with a map.
pub fn set(mut place: &mut Value, pointer: &str, value: Value) {
    for key in pointer.split('/').skip(1) {
        if !place.is_object() {
            *place = Value::Object(Map::new());
        }
        let Some(map) = place.as_object_mut() else {
            return;
        };
        place = map.entry(key).or_insert(Value::Null);
    }
    *place = value;
}
