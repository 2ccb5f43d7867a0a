//! Formats JSON schema violations as messages that show the given value and the expected value.

use jsonschema::error::{TypeKind, ValidationErrorKind};
use jsonschema::{JsonType, ValidationError};
use serde_json::Value;

use super::{LIST_FILE, OptionFault, fault, is_file, properties, validator};
use chain_runtime::keywords::is_secret;
use chain_runtime::nearest;

/// The maximum size of a value that an error message quotes. For a larger value, the message shows only the size.
const MAX_SHOWN_BYTES: usize = 256;

/// Returns an error for each option that violates the schema. Never shows a secret or the content of a file, because the user may not have
/// agreed yet that the plugin reads that file.
pub(super) fn violations(schema: &Value, given: &Value) -> Vec<OptionFault> {
    let property = |pointer: &str| {
        let first = pointer.split('/').nth(1).unwrap_or_default();
        schema.get("properties").and_then(|all| all.get(first))
    };
    let is_read = |property: &Value| is_file(property) || property.get(LIST_FILE).is_some();
    let validator = match validator(schema) {
        Ok(validator) => validator,
        Err(cause) => {
            return vec![fault(
                "",
                format!("the plugin's option schema is invalid: {cause}"),
            )];
        }
    };
    validator
        .iter_errors(given)
        .map(|problem| {
            let pointer = problem.instance_path().to_string();
            let name = pointer.trim_start_matches('/').replace('/', ".");
            let rule = problem.schema_path().to_string();
            let rule = rule.rsplit('/').next().unwrap_or_default();
            let quotes_all =
                name.is_empty() && !["required", "additionalProperties"].contains(&rule);
            let message = if property(&pointer).is_some_and(is_secret) {
                format!("option `{name}` has an invalid value")
            } else if property(&pointer).is_some_and(is_read) {
                format!(
                    "option `{name}`: the content violates the rule `{rule}` of the plugin's schema"
                )
            } else if quotes_all
                && properties(schema).any(|(_, own)| is_secret(own) || is_read(own))
            {
                format!("the options violate the rule `{rule}` of the plugin's schema")
            } else if name.is_empty() {
                describe_violation(&problem, schema)
            } else {
                format!("option `{name}`: {}", describe_violation(&problem, schema))
            };
            fault(pointer, message)
        })
        .collect()
}

/// Describes one schema violation. `schema` is the schema of all options, not only of the invalid value.
pub fn describe_violation(problem: &ValidationError<'_>, schema: &Value) -> String {
    let given = problem.instance();
    let shown = plain(given);
    let summary = (shown.len() > MAX_SHOWN_BYTES).then(|| summarize(given));
    let subject = summary.clone().unwrap_or_else(|| format!("`{shown}`"));
    let expected = match problem.kind() {
        ValidationErrorKind::Enum { options } => return one_of(&subject, &shown, options),
        ValidationErrorKind::Required { property } => {
            return format!("`{}` is missing", plain(property));
        }
        ValidationErrorKind::AdditionalProperties { unexpected } => {
            let known = schema.get("properties").and_then(Value::as_object);
            let known = || known.into_iter().flat_map(|all| all.keys());
            let name = unexpected.first().map_or("", String::as_str);
            let near = nearest(name, known().map(String::as_str));
            let near = near.map(|near| format!("; did you mean `{near}`?"));
            return format!("unknown field `{name}`{}", near.unwrap_or_default());
        }
        ValidationErrorKind::Type {
            kind: TypeKind::Single(kind),
        } => noun(*kind).to_owned(),
        ValidationErrorKind::Minimum { limit } => format!("{limit} or more"),
        ValidationErrorKind::Maximum { limit } => format!("{limit} or less"),
        ValidationErrorKind::MinLength { .. } | ValidationErrorKind::MinItems { .. }
            if shown.is_empty() || given.as_array().is_some_and(Vec::is_empty) =>
        {
            "a non-empty value".to_owned()
        }
        ValidationErrorKind::Pattern { pattern } => format!("a string that matches {pattern}"),
        _ => {
            return match summary {
                Some(summary) => problem.masked_with(summary).to_string(),
                None => problem.to_string(),
            };
        }
    };
    let example = example(schema, &problem.instance_path().to_string());
    let example = example.map(|value| format!(", e.g. {}", plain(value)));
    format!(
        "{subject}: expected {expected}{}",
        example.unwrap_or_default()
    )
}

/// Describes a large value by its size.
fn summarize(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("a list of length {}", items.len()),
        Value::Object(entries) => format!("a map of size {}", entries.len()),
        _ => format!("a string of {} characters", plain(value).chars().count()),
    }
}

/// Returns the schema's first example for the value at `pointer`, or else its default.
fn example<'s>(schema: &'s Value, pointer: &str) -> Option<&'s Value> {
    let mut here = schema;
    for part in pointer.split('/').skip(1) {
        let below = here.get("properties").and_then(|all| all.get(part));
        here = below.or_else(|| here.get("items"))?;
    }
    let listed = here.get("examples").and_then(|all| all.get(0));
    listed.or_else(|| {
        here.get("default")
            .filter(|default| !default.is_null() && **default != "")
    })
}

fn noun(kind: JsonType) -> &'static str {
    match kind {
        JsonType::Array => "a list",
        JsonType::Boolean => "true or false",
        JsonType::Integer => "an integer",
        JsonType::Null => "null",
        JsonType::Number => "a number",
        JsonType::Object => "a map",
        JsonType::String => "a string",
    }
}

/// Builds a message such as "`inof` is not one of error, warn, info; did you mean `info`?"
fn one_of(subject: &str, given: &str, options: &Value) -> String {
    let options = options.as_array().into_iter().flatten();
    let known: Vec<String> = options.map(plain).collect();
    let near = nearest(given, known.iter().map(String::as_str))
        .map(|near| format!("; did you mean `{near}`?"))
        .unwrap_or_default();
    format!("{subject} is not one of {}{near}", known.join(", "))
}

fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), ToOwned::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_large_value_is_described_by_its_size() {
        for (rule, value, expected) in [
            (
                json!({"maxItems": 1000}),
                json!(vec![0; 1001]),
                "a list of length 1001 has more than 1000 items",
            ),
            (
                json!({"type": "array"}),
                json!({"a": "x".repeat(999)}),
                "a map of size 1: expected a list",
            ),
            (
                json!({"enum": ["a"]}),
                json!("x".repeat(999)),
                "a string of 999 characters is not one of a",
            ),
        ] {
            let faults = violations(
                &json!({"properties": {"big": rule}}),
                &json!({"big": value}),
            );
            assert_eq!(faults[0].message, format!("option `big`: {expected}"));
        }
    }

    #[test]
    fn what_was_expected_is_said_with_an_example() {
        let schema = json!({"type": "object", "additionalProperties": false, "required": ["name"], "properties": {
            "name": {"type": "string"},
            "port": {"type": "integer", "minimum": 1, "default": 7},
            "level": {"enum": ["info", "warn"]},
            "pause": {"type": "string", "pattern": "^[0-9]+s$", "examples": ["5s"]},
        }});
        for (given, said) in [
            (
                json!({"name": "a", "port": "x"}),
                "option `port`: `x`: expected an integer, e.g. 7",
            ),
            (
                json!({"name": "a", "port": 0}),
                "option `port`: `0`: expected 1 or more, e.g. 7",
            ),
            (
                json!({"name": "a", "level": "inof"}),
                "option `level`: `inof` is not one of info, warn; did you mean `info`?",
            ),
            (
                json!({"name": "a", "pause": "5"}),
                "option `pause`: `5`: expected a string that matches ^[0-9]+s$, e.g. 5s",
            ),
            (
                json!({"name": "a", "prot": 1}),
                "unknown field `prot`; did you mean `port`?",
            ),
            (json!({}), "`name` is missing"),
        ] {
            let faults = violations(&schema, &given);
            assert_eq!(faults[0].message, said);
        }
    }
}
