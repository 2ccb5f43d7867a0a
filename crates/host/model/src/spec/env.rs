//! Parses the `env` field of a service or an add-on, which lists environment variables.

use std::collections::BTreeSet;
use std::fmt;

use schemars::{Schema, SchemaGenerator, json_schema};
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::object::text;

/// The fields of a [`Variable`].
const FIELDS: &[&str] = &["name", "value", "valueFrom"];

/// Kubernetes' `EnvVar`.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Variable {
    name: String,
    // Omit an empty value. The API server would drop it, and every later comparison would then find a change.
    #[serde(skip_serializing_if = "String::is_empty")]
    value: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_from: Option<Source>,
}

/// A list of environment variables. Accepts the forms that Kubernetes and Docker Compose use: `{name: NAME, value: VALUE}`, `{NAME: VALUE}`
/// or `NAME=VALUE`.
#[derive(Default)]
struct Variables(Vec<Variable>);

impl<'de> Deserialize<'de> for Variables {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self::default())
    }
}

impl<'de> Visitor<'de> for Variables {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list or a map of variables")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self, E> {
        let (name, value) = text.split_once('=').unwrap_or((text, ""));
        Ok(Self(vec![Variable::new(name.to_owned(), value.to_owned())]))
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some(Self(variables)) = list.next_element()? {
            self.0.extend(variables);
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        let mut single: Option<Variable> = None;
        while let Some(key) = map.next_key::<String>()? {
            match key.as_str() {
                "name" => single.get_or_insert_default().name = map.next_value()?,
                "value" => single.get_or_insert_default().value = map.next_value()?,
                "valueFrom" => single.get_or_insert_default().value_from = map.next_value()?,
                _ if single.is_some() => return Err(Error::unknown_field(&key, FIELDS)),
                _ => {
                    let value: Option<String> = map.next_value()?;
                    self.0.push(Variable::new(key, value.unwrap_or_default()));
                }
            }
        }
        if let Some(other) = self.0.first().filter(|_| single.is_some()) {
            return Err(Error::unknown_field(&other.name, FIELDS));
        }
        self.0.extend(single);
        Ok(self)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Source {
    #[serde(skip_serializing_if = "Option::is_none")]
    secret_key_ref: Option<KeyReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    config_map_key_ref: Option<KeyReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    field_ref: Option<serde_json::Map<String, Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource_field_ref: Option<serde_json::Map<String, Value>>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KeyReference {
    name: String,
    key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    optional: Option<bool>,
}

impl Variable {
    fn new(name: String, value: String) -> Self {
        Self {
            name,
            value,
            value_from: None,
        }
    }

    fn mistake(&self) -> Option<&'static str> {
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
        let sources = json!(self.value_from).as_object().map(serde_json::Map::len);
        if self.name.is_empty() || !self.name.chars().all(is_allowed) {
            Some("has an invalid name: expected letters, digits and `_-.`")
        } else if sources.is_some() && !self.value.is_empty() {
            Some("has both `value` and `valueFrom`")
        } else {
            sources
                .filter(|count| *count != 1)
                .map(|_| "needs exactly one source in `valueFrom`")
        }
    }
}

/// Reads and checks the field `env`. Returns the variables in the form that Kubernetes uses.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Value>, D::Error> {
    let Variables(variables) = Option::deserialize(from)?.unwrap_or_default();
    let mut names = BTreeSet::new();
    for variable in &variables {
        let is_repeated = !names.insert(&variable.name);
        if let Some(mistake) = variable
            .mistake()
            .or(is_repeated.then_some("is listed twice"))
        {
            let name = &variable.name;
            return Err(Error::custom(format!(
                "the variable `{name}` in `env` {mistake}"
            )));
        }
    }
    Ok(variables.iter().map(|variable| json!(variable)).collect())
}

/// Merges a node's variables with the chain's. The node's variables override those with the same name.
pub fn merge(chain: &[Value], node: &[Value]) -> Vec<Value> {
    let is_kept = |variable: &&Value| {
        node.iter()
            .all(|own| own.get("name") != variable.get("name"))
    };
    chain.iter().filter(is_kept).chain(node).cloned().collect()
}

/// Finds all `secretKeyRef` and `configMapKeyRef` entries in `value`, at any depth. Returns the kind and name of each referenced object.
pub fn references(value: &Value) -> Vec<(&'static str, &str)> {
    match value {
        Value::Array(items) => items.iter().flat_map(references).collect(),
        Value::Object(fields) => {
            let entries = fields.iter().flat_map(|(key, inner)| match key.as_str() {
                "secretKeyRef" => vec![("Secret", text(inner, &["name"]))],
                "configMapKeyRef" => vec![("ConfigMap", text(inner, &["name"]))],
                _ => references(inner),
            });
            entries.collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the JSON schema of the field `env`.
pub(super) fn schema(_: &mut SchemaGenerator) -> Schema {
    let variable = json!({
        "type": ["object", "string"], "required": ["name"], "additionalProperties": false,
        "properties": {
            "name": {"type": "string", "description": "name of the variable", "examples": ["TZ"]},
            "value": {"type": ["string", "number", "boolean"], "description": "value of the variable", "examples": ["UTC"]},
            "valueFrom": {
                "type": "object", "description": "source of the value, as in a Kubernetes container",
                "examples": [{"secretKeyRef": {"name": "settings", "key": "token"}}],
            },
        },
    });
    json_schema!({"examples": [[{"name": "TZ", "value": "UTC"}]], "type": ["array", "object"], "items": variable})
}
