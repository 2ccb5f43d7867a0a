//! The JSON schema of the chain.yaml keys that every stack has, derived from [`ChainFile`].
//!
//! The doc comment of a field is its description in `explain`. The schema describes the usual form of each value, not every
//! spelling that the parser accepts.

use schemars::transform::transform_subschemas;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

use super::{ChainFile, Service};
use crate::object::set;

/// Returns the schema of chain.yaml without any plugin's additions. `options` and `services` accept anything, and stack-specific keys
/// are absent.
pub fn host_schema() -> Value {
    derive::<ChainFile>()
}

/// Returns the schema of a role, which accepts a plugin name, one service or a list of services.
pub fn services(service: &Value) -> Value {
    json!({"anyOf": [{"type": "string"}, service, {"type": "array", "items": service}]})
}

/// Returns the schema of a service, with `options` as the schema of its options.
pub fn service(options: &Value) -> Value {
    let mut schema = derive::<Service>();
    if let Some(field) = schema.pointer_mut("/properties/options")
        && let Value::Object(mut help) = std::mem::replace(field, options.clone())
        && let Value::Object(field) = field
    {
        help.remove("type");
        field.extend(help);
    }
    schema
}

/// An entry that may be shortened to a name.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "only the schema of this type is used")]
pub(super) enum NameOr<T> {
    Name(String),
    Entry(T),
}

/// The `resources` of a container.
pub(super) fn resources(_: &mut SchemaGenerator) -> Schema {
    let amounts = json!({"type": "object", "additionalProperties": {"type": ["string", "number"]}});
    let claims = json!({"type": "array", "items": {"type": "object"}});
    json_schema!({"type": "object", "properties": {"requests": amounts, "limits": amounts, "claims": claims}})
}

/// Returns a schema transform that adds the `byKind` property. Only chain-wide settings, such as `spec.storage`, have this property.
pub(super) fn by_kind(example: Value) -> impl FnMut(&mut Schema) {
    move |schema| {
        if let Some(keys) = schema.get_mut("properties") {
            let field = json!({
                "description": "overrides for one kind of component, such as `node`; these take precedence over the general settings",
                "examples": [{"node": example}],
                "type": "object",
                "additionalProperties": {"type": "object", "properties": keys},
            });
            set(keys, &[], "byKind", field);
        }
    }
}

pub(super) fn derive<T: JsonSchema>() -> Value {
    let mut schema = chain_plugin_sdk::schema::of::<T>();
    if let Ok(schema) = (&mut schema).try_into() {
        simplify(schema);
    }
    schema
}

/// Removes keywords that tell users nothing, and forbids unknown keys at every level.
fn simplify(schema: &mut Schema) {
    if let Some(map) = schema.as_object_mut() {
        // Keep the descriptions of fields, but drop those of types, which are not written for users. A field is recognized by its examples.
        let is_field = map.contains_key("examples");
        let lists_values = map.contains_key("enum") || map.contains_key("const");
        map.retain(|keyword, value| match keyword.as_str() {
            "additionalProperties" => *value != true,
            "default" => ![json!(""), json!([]), json!({})].contains(value),
            "description" => is_field,
            "type" => !lists_values,
            _ => true,
        });
        if map.contains_key("properties") {
            map.insert("additionalProperties".to_owned(), false.into());
        }
    }
    transform_subschemas(&mut simplify, schema);
}

#[cfg(test)]
mod tests;
