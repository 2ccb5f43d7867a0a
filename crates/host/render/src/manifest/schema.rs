//! Validates the fields and types of Kubernetes objects offline, to find what the API server would reject.
//!
//! `schema/table.json` is generated from the Kubernetes OpenAPI document by the script next to it. It covers the kinds that plugins may
//! render and every type that they refer to. Other kinds are not checked. The table writes types as strings:
//!
//! | type | meaning |
//! | --- | --- |
//! | `string`, `boolean`, `integer`, `int32`, `number`, `any` | as in JSON |
//! | `quantity`, `int-or-string`, `base64` | the Kubernetes types with these names |
//! | `=TCP\|UDP` | one of these strings |
//! | `[TYPE]`, `{TYPE}` | a list; a map with any keys |
//! | `Container` | a definition in the table |
//!
//! A `!` before the type marks a required field.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::Value;
use thiserror::Error;

use chain_model::object::{split_api_version, text};
use chain_model::spec::names::quantity;
use chain_runtime::nearest;

/// Whether a value is checked as a complete object or as a fragment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// A complete object, which must have all required fields.
    Whole,
    /// A fragment that will be merged with others. Only its list entries must be complete, because each entry has a single owner.
    Part,
}

/// An error for which the API server would reject an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum SchemaError {
    /// A field that Kubernetes does not have.
    #[error("{path}: unknown field{}", suggestion(.near.as_ref()))]
    Unknown {
        /// The path of the field.
        path: String,
        /// The field's name.
        field: String,
        /// The field that was probably meant.
        near: Option<String>,
    },
    /// A required field is missing.
    #[error("{path} is required")]
    Missing {
        /// The path of the field.
        path: String,
    },
    /// A value has the wrong type.
    #[error("{path}: expected {expected}, found {found}")]
    Type {
        /// The path of the value.
        path: String,
        /// The type that Kubernetes expects.
        expected: &'static str,
        /// The actual type. The value itself is omitted, because it may be a secret.
        found: &'static str,
    },
    /// A string is not among the values that Kubernetes allows.
    #[error("{path}: expected {expected}, found `{found}`")]
    Choice {
        /// The path of the value.
        path: String,
        /// The allowed values.
        expected: String,
        /// The actual value.
        found: String,
    },
}

fn suggestion(near: Option<&String>) -> String {
    near.map(|name| format!("; did you mean `{name}`?"))
        .unwrap_or_default()
}

/// Returns the schema errors in an object or fragment, or `None` if the table does not cover its kind.
pub fn check(object: &Value, extent: Extent) -> Option<Vec<SchemaError>> {
    let (api_version, kind) = (text(object, &["apiVersion"]), text(object, &["kind"]));
    let name = format!("{api_version}/{kind}");
    let mut found = Vec::new();
    if let Some(definition) = TABLE.kinds.get(name.as_str()) {
        TABLE.check_fields(definition, object, "", extent, &mut found);
        return Some(found);
    }
    // If the table has this kind only in another version of the same API group, report the `apiVersion` as an error. Current Kubernetes
    // does not serve the requested version.
    let (group, _) = split_api_version(api_version);
    let served = TABLE.kinds.keys().find_map(|known| {
        let (served, known_kind) = known.rsplit_once('/')?;
        (known_kind == kind && split_api_version(served).0 == group).then_some(served)
    })?;
    found.push(SchemaError::Choice {
        path: "apiVersion".to_owned(),
        expected: served.to_owned(),
        found: api_version.to_owned(),
    });
    Some(found)
}

/// Returns the schema errors in a fragment of a pod template: `{"metadata": …, "spec": …}`.
pub fn check_pod(template: &Value) -> Vec<SchemaError> {
    let mut found = Vec::new();
    TABLE.check_fields("PodTemplateSpec", template, "", Extent::Part, &mut found);
    found
}

static TABLE: LazyLock<Table<'static>> = LazyLock::new(|| {
    // A test verifies that the table parses.
    serde_json::from_str(include_str!("schema/table.json")).unwrap_or_default()
});

/// The content of `table.json`.
#[derive(Debug, Default, Deserialize)]
struct Table<'a> {
    /// The definition name for each `apiVersion/kind`.
    #[serde(borrow)]
    kinds: BTreeMap<&'a str, &'a str>,
    /// The field types, by definition name and field name.
    #[serde(borrow)]
    definitions: BTreeMap<&'a str, BTreeMap<&'a str, &'a str>>,
}

impl Table<'_> {
    /// Validates a map against a definition.
    fn check_fields(
        &self,
        definition: &str,
        value: &Value,
        path: &str,
        extent: Extent,
        found: &mut Vec<SchemaError>,
    ) {
        let Some(fields) = self.definitions.get(definition) else {
            return;
        };
        let Value::Object(map) = value else {
            found.push(wrong_type(path, "a map", value));
            return;
        };
        for (key, value) in map {
            let path = below(path, key);
            match fields.get(key.as_str()) {
                // The API server treats null as an absent field.
                Some(_) if value.is_null() => {}
                Some(kind) => {
                    let kind = kind.strip_prefix('!').unwrap_or(kind);
                    self.check_value(kind, value, &path, extent, found);
                }
                None => found.push(SchemaError::Unknown {
                    path,
                    field: key.clone(),
                    near: nearest(key, fields.keys().copied()),
                }),
            }
        }
        if extent == Extent::Whole {
            let required = fields.iter().filter(|(_, kind)| kind.starts_with('!'));
            for (key, _) in required.filter(|(key, _)| map.get(**key).is_none_or(Value::is_null)) {
                let path = below(path, key);
                found.push(SchemaError::Missing { path });
            }
        }
    }

    /// Validates a value against a type.
    fn check_value(
        &self,
        kind: &str,
        value: &Value,
        path: &str,
        extent: Extent,
        found: &mut Vec<SchemaError>,
    ) {
        if let Some(kind) = between(kind, '[', ']') {
            let Value::Array(list) = value else {
                found.push(wrong_type(path, "a list", value));
                return;
            };
            for (index, entry) in list.iter().enumerate() {
                let path = match text(entry, &["name"]) {
                    "" => format!("{path}[{index}]"),
                    name => format!("{path}[{name}]"),
                };
                self.check_value(kind, entry, &path, Extent::Whole, found);
            }
        } else if let Some(kind) = between(kind, '{', '}') {
            let Value::Object(map) = value else {
                found.push(wrong_type(path, "a map", value));
                return;
            };
            for (key, entry) in map.iter().filter(|(_, entry)| !entry.is_null()) {
                self.check_value(kind, entry, &below(path, key), extent, found);
            }
        } else if let Some(choices) = kind.strip_prefix('=') {
            match value.as_str() {
                // An empty string selects the default.
                Some("") => {}
                Some(given) if choices.split('|').any(|choice| choice == given) => {}
                Some(given) => found.push(SchemaError::Choice {
                    path: path.to_owned(),
                    expected: one_of(choices),
                    found: given.to_owned(),
                }),
                None => found.push(wrong_type(path, "a string", value)),
            }
        } else if self.definitions.contains_key(kind) {
            self.check_fields(kind, value, path, extent, found);
        } else if let Some(expected) = unmet(kind, value) {
            found.push(wrong_type(path, expected, value));
        }
    }
}

/// Checks `value` against the scalar type `kind`. On a mismatch, returns the expected type for the error message, such as "a string".
fn unmet(kind: &str, value: &Value) -> Option<&'static str> {
    let is_int32 = || {
        value
            .as_i64()
            .is_some_and(|number| i32::try_from(number).is_ok())
    };
    let (fits, expected) = match kind {
        "string" => (value.is_string(), "a string"),
        "boolean" => (value.is_boolean(), "true or false"),
        "number" => (value.is_number(), "a number"),
        "integer" => (value.is_i64(), "an integer"),
        "int32" => (is_int32(), "a 32-bit integer"),
        "int-or-string" => (value.is_string() || is_int32(), "an integer or a string"),
        "quantity" => (
            value.is_number()
                || value
                    .as_str()
                    .is_some_and(|amount| quantity(amount).is_some()),
            "a quantity such as 500m or 10Gi",
        ),
        "base64" => (value.as_str().is_some_and(is_base64), "base64"),
        _ => return None,
    };
    (!fits).then_some(expected)
}

/// Returns whether the API server accepts `text` as Base64. The server ignores line breaks.
fn is_base64(text: &str) -> bool {
    if text.contains(['\r', '\n']) {
        return STANDARD.decode(text.replace(['\r', '\n'], "")).is_ok();
    }
    STANDARD.decode(text).is_ok()
}

fn wrong_type(path: &str, expected: &'static str, value: &Value) -> SchemaError {
    let found = match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "a map",
    };
    SchemaError::Type {
        path: path.to_owned(),
        expected,
        found,
    }
}

/// Formats `A|B|C` as `A, B or C`.
fn one_of(choices: &str) -> String {
    let choices = choices.trim_start_matches('|');
    match choices.rsplit_once('|') {
        Some((others, last)) => format!("{} or {last}", others.replace('|', ", ")),
        None => choices.to_owned(),
    }
}

fn between(kind: &str, open: char, close: char) -> Option<&str> {
    kind.strip_prefix(open)?.strip_suffix(close)
}

fn below(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

#[cfg(test)]
mod tests;
