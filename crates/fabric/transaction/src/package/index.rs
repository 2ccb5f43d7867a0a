//! Checks the definition of an index for `CouchDB` by the rules of Fabric's own tools (`internal/ccmetadata/validators.go`).
//!
//! A peer of 1.4 refuses the chaincode otherwise. A later one commits it, writes a line into its log, and has no index: queries
//! are slow, or fail when they sort.

use serde_json::{Map, Value};
use thiserror::Error;

/// Why a peer refuses the definition of an index.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum IndexFault {
    /// It cannot be parsed.
    #[error("invalid JSON: {reason} at line {line}, column {column}")]
    Syntax {
        /// What the parser says.
        reason: String,
        /// The line, from 1.
        line: usize,
        /// The column, from 1.
        column: usize,
    },
    /// A part of it is not what a peer takes.
    #[error("{}{expected}", if pointer.is_empty() { String::new() } else { format!("{pointer}: ") })]
    Content {
        /// JSON pointer to the part.
        pointer: String,
        /// What a peer takes there.
        expected: String,
    },
}

impl IndexFault {
    /// JSON pointer to the part that is wrong; empty for the whole.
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

/// Checks the text of a definition.
///
/// # Errors
/// The first fault.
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

/// Checks what stands under `index`.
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

/// A field is a name, or a name with the order in which it is sorted.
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
