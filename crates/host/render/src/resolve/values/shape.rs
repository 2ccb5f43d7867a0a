//! Describes Kubernetes API types, and validates values against them.

use serde_json::{Map, Value};

use chain_model::spec::labels::{invalid_label_key, invalid_label_value};
use chain_runtime::nearest;

/// The type that is expected for a value.
pub(super) enum ExpectedType {
    /// Any string.
    Text,
    /// A label key.
    Key,
    /// A map of labels.
    Labels,
    /// An integer within this inclusive range.
    Number(i64, i64),
    /// One of these strings.
    Word(&'static [&'static str]),
    /// A list whose entries have this type.
    List(&'static ExpectedType),
    /// An object with these fields. The second list names the required fields.
    Fields(
        &'static [(&'static str, ExpectedType)],
        &'static [&'static str],
    ),
}

/// Checks `value` against the expected type (`shape`). Returns the first mismatch, as a relative JSON pointer and a message.
pub(super) fn differs(value: &Value, shape: &ExpectedType) -> Option<(String, String)> {
    let here = |why: String| Some((String::new(), why));
    match (shape, value) {
        // Accept null for any type, because null is treated as an omitted field.
        (_, Value::Null) | (ExpectedType::Text, Value::String(_)) => None,
        (ExpectedType::Key, Value::String(key)) => {
            here(format!("`{key}`: {}", invalid_label_key(key)?))
        }
        (ExpectedType::Word(words), Value::String(word)) => {
            if words.contains(&word.as_str()) {
                return None;
            }
            let near = nearest(word, words.iter().copied());
            let near = near.map(|suggestion| format!("; did you mean `{suggestion}`?"));
            here(format!(
                "`{word}`: expected {}{}",
                any_of(words),
                near.unwrap_or_default()
            ))
        }
        (ExpectedType::Number(least, most), Value::Number(number)) => {
            let fits = number
                .as_i64()
                .is_some_and(|integer| (*least..=*most).contains(&integer));
            if fits {
                return None;
            }
            here(if *most == i64::MAX {
                format!("`{number}`: expected an integer of at least {least}")
            } else {
                format!("`{number}`: expected an integer from {least} to {most}")
            })
        }
        (ExpectedType::Labels, Value::Object(labels)) => labels.iter().find_map(|(key, value)| {
            let why = invalid_label_key(key).or_else(|| match value {
                Value::String(value) => Some(format!("`{value}`: {}", invalid_label_value(value)?)),
                other => Some(format!("`{other}`: expected a quoted string")),
            });
            Some((below(key, ""), why?))
        }),
        (ExpectedType::List(shape), Value::Array(list)) => {
            list.iter().enumerate().find_map(|(at, entry)| {
                let (pointer, why) = differs(entry, shape)?;
                Some((below(&at.to_string(), &pointer), why))
            })
        }
        (ExpectedType::Fields(fields, wanted), Value::Object(map)) => {
            in_fields(map, fields, wanted)
        }
        (shape, other) => here(format!("`{other}`: expected {}", shape.noun())),
    }
}

fn in_fields(
    map: &Map<String, Value>,
    fields: &[(&str, ExpectedType)],
    wanted: &[&str],
) -> Option<(String, String)> {
    for (key, value) in map {
        let Some((_, shape)) = fields.iter().find(|(name, _)| name == key) else {
            let known: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
            let near = nearest(key, known.iter().copied());
            let known = near.map_or_else(
                || format!("expected {}", any_of(&known)),
                |near| format!("did you mean `{near}`?"),
            );
            return Some((below(key, ""), format!("unknown field; {known}")));
        };
        if let Some((pointer, why)) = differs(value, shape) {
            return Some((below(key, &pointer), why));
        }
    }
    let there = |name: &&&str| map.get(**name).is_some_and(|field| !field.is_null());
    let missing = wanted.iter().find(|name| !there(name))?;
    Some((String::new(), format!("`{missing}` is missing")))
}

impl ExpectedType {
    fn noun(&self) -> &'static str {
        match self {
            Self::Text | Self::Key | Self::Word(_) => "a quoted string",
            Self::Labels => "a map of labels",
            Self::Number(..) => "an integer",
            Self::List(_) => "a list",
            Self::Fields(..) => "a map",
        }
    }
}

fn below(key: &str, pointer: &str) -> String {
    format!("/{}{pointer}", plugin_yaml::json_pointer::escape(key))
}

/// Joins words as `a, b or c`.
pub(super) fn any_of(words: &[&str]) -> String {
    match words.split_last() {
        Some((last, [])) => (*last).to_owned(),
        Some((last, others)) => format!("{} or {last}", others.join(", ")),
        None => "nothing".to_owned(),
    }
}
