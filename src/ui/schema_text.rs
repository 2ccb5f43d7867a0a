//! The attributes of a JSON schema as text for help.

use serde_json::Value;

/// Returns the description, or an empty string.
pub fn description(schema: &Value) -> &str {
    let text = schema.get("description").and_then(Value::as_str);
    text.unwrap_or_default()
}

/// Returns the first sentence of a description, without its period.
pub(crate) fn first_sentence(text: &str) -> &str {
    let mut ends = text.match_indices(". ");
    let first = ends.find_map(|(end, _)| {
        text.get(..end)
            .filter(|sentence| !sentence.ends_with("e.g"))
    });
    first.unwrap_or(text).trim_end_matches('.')
}

/// Returns the schemas under `anyOf` or `oneOf`.
pub fn alternatives(schema: &Value) -> impl Iterator<Item = &Value> {
    let list = schema.get("anyOf").or_else(|| schema.get("oneOf"));
    list.and_then(Value::as_array).into_iter().flatten()
}

/// Returns the type, such as `string` or `integer or array`.
pub(crate) fn type_name(schema: &Value) -> String {
    let mut names: Vec<String> = match schema.get("type") {
        Some(Value::Array(names)) => names.iter().map(plain).collect(),
        Some(name) => vec![plain(name)],
        None => alternatives(schema).map(type_name).collect(),
    };
    names.dedup();
    if !names.is_empty() {
        return names.join(" or ");
    }
    let sample = schema.get("const").or_else(|| schema.pointer("/enum/0"));
    let is_string = sample.is_some_and(Value::is_string);
    if is_string { "string" } else { "any" }.to_owned()
}

/// Returns the allowed values, if the schema lists them.
pub fn values(schema: &Value) -> Vec<String> {
    let list = schema.get("enum").and_then(Value::as_array);
    list.into_iter().flatten().map(plain).collect()
}

/// Returns the default, unless it is missing, null or an empty string.
pub fn default(schema: &Value) -> Option<String> {
    let value = schema.get("default").filter(|value| !value.is_null());
    value.map(plain).filter(|text| !text.is_empty())
}

/// Returns the first example.
pub fn example(schema: &Value) -> Option<String> {
    schema.pointer("/examples/0").map(plain)
}

/// Formats a string without quotes, and any other value as JSON.
fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), ToOwned::to_owned)
}
