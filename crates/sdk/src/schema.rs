//! Derives the JSON Schema of options or operation arguments from their struct. Requires the feature `schema`.
//!
//! ```
//! use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
//!
//! #[derive(SmartDefault, serde::Deserialize, JsonSchema)]
//! #[serde(rename_all = "camelCase", default)]
//! struct Options {
//!     /// seconds between blocks
//!     #[default = 5]
//!     #[schemars(range(min = 1), extend("x-chain-fixed" = true))]
//!     block_period: u32,
//! }
//!
//! assert_eq!(schema::of::<Options>()["properties"]["blockPeriod"]["default"], 5);
//! ```

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::transform_subschemas;
use serde_json::{Map, Value, json};

pub use schemars::{self, JsonSchema};
pub use smart_default::SmartDefault;

/// The largest integer that every JSON parser reads exactly.
pub const MAX_SAFE_INTEGER: u64 = (1 << 53) - 1;

/// Returns the schema of the struct `T` for a descriptor. The schema rejects unknown properties. `T` must not be recursive.
///
/// The doc comment of a field is its help text. A field gets the `default` keyword if it has a serde default. For this, the field's type
/// must implement `Serialize`. To remove a keyword, set it to null: `#[schemars(extend("default" = null))]`.
pub fn of<T: JsonSchema>() -> Value {
    let mut settings = SchemaSettings::default();
    settings.inline_subschemas = true;
    let mut schema = T::json_schema(&mut settings.into_generator());
    simplify(&mut schema);
    schema.remove("description");
    schema.insert("additionalProperties".to_owned(), false.into());
    schema.to_value()
}

/// Adds the properties of all later schemas to the first. Use it when several structs each read some of the options.
/// If a property occurs twice, the earlier one is kept.
pub fn merge(schemas: impl IntoIterator<Item = Value>) -> Value {
    let mut schemas = schemas.into_iter();
    let mut merged = schemas.next().unwrap_or_default();
    for schema in schemas {
        if let Some(Value::Object(properties)) = merged.get_mut("properties")
            && let Some(Value::Object(added)) = schema.get("properties")
        {
            add_missing(properties, added);
        }
    }
    merged
}

fn add_missing(target: &mut Map<String, Value>, source: &Map<String, Value>) {
    for (key, value) in source {
        target.entry(key).or_insert_with(|| value.clone());
    }
}

/// Reduces a schema and its subschemas to the plain form from which the host builds flags, help and completions.
fn simplify(schema: &mut Schema) {
    let Some(keywords) = schema.as_object_mut() else {
        return;
    };
    // Remove the null alternative from the schema of an `Option`. The user may omit such a field, but may not set it to null.
    if let Some(Value::Array(choices)) = keywords.get("anyOf")
        && let [Value::Object(inner), last] = choices.clone().as_slice()
        && *last == json!({"type": "null"})
    {
        keywords.remove("anyOf");
        add_missing(keywords, inner);
    }
    if let Some(Value::Array(types)) = keywords.get("type")
        && let [single, last] = types.as_slice()
        && last == "null"
    {
        keywords.insert("type".to_owned(), single.clone());
    }
    if let Some(Value::Array(values)) = keywords.get_mut("enum") {
        values.retain(|value| !value.is_null());
    }
    if let Some(names) = keywords.get("oneOf").and_then(variant_names) {
        keywords.remove("oneOf");
        keywords.entry("type").or_insert_with(|| "string".into());
        keywords.insert("enum".to_owned(), names.into());
    }
    if let Some(Value::String(text)) = keywords.get_mut("description") {
        *text = text.replace('\n', " ");
    }
    // Remove the `format` keyword from numbers, because it only names the Rust type.
    let kind = keywords.get("type").and_then(Value::as_str);
    if matches!(kind, Some("integer" | "number")) {
        keywords.remove("format");
    }
    keywords.retain(|_, value| !value.is_null());
    transform_subschemas(&mut simplify, schema);
}

/// Returns the variant names of an enum from its `oneOf` schema. The schemars crate writes that form if the variants have doc comments.
/// Returns `None` if a variant has data.
fn variant_names(choices: &Value) -> Option<Vec<Value>> {
    let mut names = Vec::new();
    for choice in choices.as_array()? {
        match choice.get("const") {
            Some(name) => names.push(name.clone()),
            None => names.extend_from_slice(choice.get("enum")?.as_array()?),
        }
    }
    Some(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Serialize, serde::Deserialize, JsonSchema)]
    enum Mode {
        Fast,
        /// Not help text.
        Safe,
    }

    /// Not help text.
    #[derive(SmartDefault, serde::Serialize, JsonSchema)]
    #[serde(default)]
    struct Options {
        /// wrapped
        /// text
        #[default = 3]
        level: u8,
        #[schemars(extend("format" = "file", "x-chain-fixed" = true))]
        file: Option<String>,
        /// the mode
        mode: Option<Mode>,
        #[schemars(extend("default" = null))]
        debug: bool,
    }

    #[test]
    fn derived_and_merged_schemas_are_plain() {
        let other = json!({"properties": {"level": {}, "added": {}}});
        let properties = json!({
            "level": {"type": "integer", "minimum": 0, "maximum": 255, "default": 3, "description": "wrapped text"},
            "file": {"type": "string", "format": "file", "x-chain-fixed": true},
            "mode": {"type": "string", "enum": ["Fast", "Safe"], "description": "the mode"},
            "debug": {"type": "boolean"},
            "added": {},
        });
        assert_eq!(
            merge([of::<Options>(), other]),
            json!({"type": "object", "additionalProperties": false, "properties": properties})
        );
    }
}
