//! Validates `CouchDB` index definitions by the rules in Fabric's `internal/ccmetadata/validators.go`.
//!
//! A Fabric 1.4 peer rejects a chaincode with an invalid index. Later peers commit the chaincode, log a message and skip the index.
//! Queries are then slow, and sorted queries fail.

use serde_json::{Map, Value};
use thiserror::Error;

/// The reason why a peer rejects an index definition.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum IndexFault {
    /// The definition is not valid JSON.
    #[error("invalid JSON: {reason} at line {line}, column {column}")]
    Syntax {
        /// The parser's error message.
        reason: String,
        /// The line number, starting at 1.
        line: usize,
        /// The column number, starting at 1.
        column: usize,
    },
    /// The definition has an invalid key or value.
    #[error("{}{expected}", if pointer.is_empty() { String::new() } else { format!("{pointer}: ") })]
    Content {
        /// The JSON pointer to the invalid part.
        pointer: String,
        /// A description of what the peer expects.
        expected: String,
    },
}

impl IndexFault {
    /// Returns the JSON pointer to the invalid part. It is empty if the error concerns the whole definition.
    pub fn pointer(&self) -> &str {
        match self {
            Self::Syntax { .. } => "",
            Self::Content { pointer, .. } => pointer,
        }
    }
}

fn fault(pointer: &str, expected: impl Into<String>) -> IndexFault {
    IndexFault::Content {
        pointer: pointer.to_owned(),
        expected: expected.into(),
    }
}

/// Validates the JSON text of an index definition, and returns the first error.
pub fn check(definition: &[u8]) -> Result<(), IndexFault> {
    let parsed: Result<Value, _> = serde_json::from_slice(definition);
    let value = parsed.map_err(|error| {
        let text = error.to_string();
        let place = format!(" at line {} column {}", error.line(), error.column());
        IndexFault::Syntax {
            reason: text.strip_suffix(&place).unwrap_or(&text).to_owned(),
            line: error.line(),
            column: error.column(),
        }
    })?;
    let Value::Object(keys) = &value else {
        return Err(fault("", "expected a JSON object"));
    };
    for (key, value) in keys {
        match key.as_str() {
            "index" => {}
            "ddoc" | "name" if value.is_string() => {}
            "ddoc" | "name" => return Err(fault(&pointer(key), "expected a string")),
            "type" if value == "json" => {}
            "type" => return Err(fault(&pointer(key), "expected `json`")),
            _ => {
                let expected = "unknown key: expected index, ddoc, name or type";
                return Err(fault(&pointer(key), expected));
            }
        }
    }
    match keys.get("index") {
        Some(Value::Object(index)) => check_content(index),
        Some(_) => Err(fault("/index", "expected a JSON object")),
        None => Err(fault("", "expected a JSON object with a key `index`")),
    }
}

fn pointer(key: &str) -> String {
    format!("/{}", plugin_yaml::json_pointer::escape(key))
}

/// Checks the object under the `index` key.
fn check_content(index: &Map<String, Value>) -> Result<(), IndexFault> {
    for (key, value) in index {
        let at = format!("/index{}", pointer(key));
        match (key.as_str(), value) {
            ("fields", Value::Array(fields)) => {
                for (place, field) in fields.iter().enumerate() {
                    check_field(field, &format!("{at}/{place}"))?;
                }
            }
            ("fields", _) => return Err(fault(&at, "expected a list of fields")),
            ("partial_filter_selector", _) => {}
            _ => {
                let expected = "unknown key: expected fields or partial_filter_selector";
                return Err(fault(&at, expected));
            }
        }
    }
    Ok(())
}

/// Checks one entry of `fields`. It must be a field name, or an object that maps names to `asc` or `desc`.
fn check_field(field: &Value, at: &str) -> Result<(), IndexFault> {
    let Value::Object(sorted) = field else {
        return if field.is_string() {
            Ok(())
        } else {
            Err(fault(at, "expected a field name, or {NAME: asc}"))
        };
    };
    for (name, order) in sorted {
        let order = order.as_str().unwrap_or_default().to_ascii_lowercase();
        if !["asc", "desc"].contains(&order.as_str()) {
            return Err(fault(
                &format!("{at}{}", pointer(name)),
                "expected asc or desc",
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(text: &str) -> String {
        check(text.as_bytes()).map_or_else(|fault| fault.to_string(), |()| String::new())
    }

    #[test]
    fn what_a_peer_takes_passes() {
        for good in [
            r#"{"index": {"fields": ["owner"]}, "ddoc": "d", "name": "n", "type": "json"}"#,
            r#"{"index": {"fields": [{"size": "desc"}, {"color": "ASC"}], "partial_filter_selector": {"a": 1}}}"#,
            r#"{"index": {}}"#,
        ] {
            assert_eq!(said(good), "", "{good}");
        }
    }

    #[test]
    fn what_a_peer_refuses_is_told_with_its_place() {
        for (bad, words) in [
            ("{\n  \"index\": {\n}", "line 3, column 1"),
            ("[]", "expected a JSON object"),
            (r#"{"name": "n"}"#, "a key `index`"),
            (
                r#"{"index": [], "name": "n"}"#,
                "/index: expected a JSON object",
            ),
            (r#"{"index": {}, "ddoc": 1}"#, "/ddoc: expected a string"),
            (r#"{"index": {}, "type": "text"}"#, "/type: expected `json`"),
            (r#"{"index": {}, "indexes": {}}"#, "/indexes: unknown key"),
            (
                r#"{"index": {"fields": "owner"}}"#,
                "/index/fields: expected a list",
            ),
            (
                r#"{"index": {"field": ["a"]}}"#,
                "/index/field: unknown key",
            ),
            (
                r#"{"index": {"fields": ["a", 7]}}"#,
                "/index/fields/1: expected a field",
            ),
            (
                r#"{"index": {"fields": [{"a/b": "up"}]}}"#,
                "/index/fields/0/a~1b: expected asc",
            ),
        ] {
            let found = said(bad);
            assert!(found.contains(words), "{bad}: {found}");
        }
    }
}
