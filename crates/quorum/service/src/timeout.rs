//! The `timeout` argument of operations that wait for the chain, and its deprecated alias `patience`.

use serde_json::{Value, json};

/// The timeout of an operation that is run without the argument.
pub const DEFAULT_SECONDS: u64 = 180;

const MAX_SECONDS: u64 = 86_400;

/// Returns the schema of `timeout`.
pub fn schema() -> Value {
    json!({
        "type": "integer", "minimum": 1, "maximum": MAX_SECONDS, "default": DEFAULT_SECONDS,
        "description": "seconds to wait before the operation fails",
    })
}

/// Returns the schema of `patience`.
pub fn alias_schema() -> Value {
    json!({
        "type": "integer", "minimum": 1, "maximum": MAX_SECONDS, "deprecated": true,
        "description": "deprecated alias of `timeout`",
    })
}
