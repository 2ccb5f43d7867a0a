//! Converts between JSON and the values of templates.

use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, Value};
use serde_json::{Map, Value as Json};

use crate::escaping;

/// The maximum nesting of a printed value. A template can build a value that contains itself.
const MAX_DEPTH: usize = 100;

/// An error that the engine reports at the current line of the template.
pub fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidOperation, message.into())
}

/// Parses JSON from the host. Invalid JSON becomes `none`.
pub fn parse(text: &str) -> Value {
    from_json(&serde_json::from_str(text).unwrap_or_default())
}

pub fn from_json(json: &Json) -> Value {
    match json {
        Json::Null => Value::from(()),
        Json::Bool(value) => Value::from(*value),
        Json::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(number), _) => Value::from(number),
            (None, Some(number)) => Value::from(number),
            (None, None) => Value::from(number.as_f64()),
        },
        Json::String(text) => Value::from(text),
        Json::Array(items) => items.iter().map(from_json).collect(),
        Json::Object(entries) => {
            Value::from_pairs(entries.iter().map(|(key, value)| (key, from_json(value))))
        }
    }
}

/// Fails if the value contains an undefined value, or something that JSON cannot represent.
pub fn to_json(value: &Value) -> Result<Json, Error> {
    to_json_at(value, 0)
}

fn to_json_at(value: &Value, depth: usize) -> Result<Json, Error> {
    if depth > MAX_DEPTH {
        return Err(invalid(format!(
            "the value is nested deeper than {MAX_DEPTH} levels"
        )));
    }
    match value.kind() {
        ValueKind::Undefined => Err(Error::from(ErrorKind::UndefinedError)),
        ValueKind::None => Ok(Json::Null),
        ValueKind::Bool => Ok(Json::Bool(value.is_true())),
        ValueKind::Number => serde_json::from_str(&value.to_string())
            .map_err(|_| invalid("cannot print a number that is not finite")),
        // Restore the special characters in a string that is marked as safe. Such a string can be the output of a macro, where special
        // characters were temporarily replaced with private-use characters.
        ValueKind::String if value.is_safe() => Ok(value.as_str().map(escaping::finish).into()),
        ValueKind::String => Ok(Json::from(value.as_str())),
        ValueKind::Seq | ValueKind::Iterable => value
            .try_iter()?
            .map(|item| to_json_at(&item, depth + 1))
            .collect(),
        ValueKind::Map => {
            let mut entries = Map::new();
            for key in value.try_iter()? {
                let item = to_json_at(&value.get_item(&key)?, depth + 1)?;
                entries.insert(key.to_string(), item);
            }
            Ok(Json::Object(entries))
        }
        ValueKind::Bytes => Err(invalid(
            "cannot print bytes; add `| hexencode`, `| b64encode`, `| b58encode` or `| list`",
        )),
        kind => Err(invalid(format!("cannot print a value of type {kind}"))),
    }
}

/// Returns a string as it is, and any other value as JSON.
pub fn to_text(json: &Json) -> Result<String, &'static str> {
    match json {
        Json::Null => Err("cannot print `none` as text"),
        Json::String(text) => Ok(text.clone()),
        other => Ok(other.to_string()),
    }
}
