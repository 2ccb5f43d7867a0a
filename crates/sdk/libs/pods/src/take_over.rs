//! Parts of the converters that prepare a chain for `kubectl chain take-over`.

use serde_json::{Map, Value};

/// The annotation that names the workload that a new workload replaces, such as `deployment/node1`.
pub const REPLACES: &str = "chain.dev/replaces";

/// Sets the value at a `pointer` such as `/spec/stopped`. Each parent that is missing or is not a map becomes a map.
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
