//! Parses the `env` field of a service or an add-on, which lists environment variables.
//!
//! A new field in [`Service`](super::Service) or [`Addon`](super::Addon) would break the code that uses these types. So the variables are
//! stored inside the existing field `resources`, which also describes the main container. Use [`split`] to read that field. Add new keys to
//! [`Settings`](super::settings::Settings) instead.

use std::collections::BTreeSet;
use std::fmt;

use schemars::Schema;
use serde::de::{DeserializeSeed, Error, IntoDeserializer as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use crate::object::{list, set, text};

const KEY: &str = "env";
/// The internal map key that stores the environment variables inside `resources`. A chain file cannot set this key, because `resources`
/// accepts only the fields that Kubernetes defines.
const IN_RESOURCES: &str = "\0env";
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

/// Splits the `resources` field into the Kubernetes resources and the environment variables that are stored with them. The returned
/// resources are null if none are set.
pub fn split(resources: &Value) -> (Value, &[Value]) {
    let mut own = resources.clone();
    if let Some(fields) = own.as_object_mut()
        && fields.remove(IN_RESOURCES).is_some()
        && fields.is_empty()
    {
        own = Value::Null;
    }
    (own, list(resources, &[IN_RESOURCES]))
}

fn join(mut resources: Value, variables: Vec<Value>) -> Value {
    if !variables.is_empty() {
        set(&mut resources, &[], IN_RESOURCES, variables.into());
    }
    resources
}

/// Merges a node's `resources` field with the chain's `resources` field. The node's requests and limits replace those of the chain. The
/// node's environment variables override the chain's variables of the same name.
pub fn merge(chain: &Value, node: &Value) -> Value {
    let ((resources, inherited), (own_resources, own)) = (split(chain), split(node));
    let is_kept = |variable: &&Value| {
        own.iter()
            .all(|other| other.get("name") != variable.get("name"))
    };
    let variables = inherited
        .iter()
        .filter(is_kept)
        .chain(own)
        .cloned()
        .collect();
    join(
        if own_resources.is_null() {
            resources
        } else {
            own_resources
        },
        variables,
    )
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

/// Serializes a service or an add-on that has environment variables, and moves the variables from `resources` to `env`. `fields` is the
/// output of the derived `Serialize` implementation.
pub(super) fn serialize<S: Serializer>(
    fields: serde_json::Result<Value>,
    to: S,
) -> Result<S::Ok, S::Error> {
    let mut fields = fields.map_err(serde::ser::Error::custom)?;
    if let Some(fields) = fields.as_object_mut() {
        let joined = fields.remove("resources").unwrap_or_default();
        let (resources, variables) = split(&joined);
        fields.insert(KEY.to_owned(), variables.into());
        if !resources.is_null() {
            fields.insert("resources".to_owned(), resources);
        }
    }
    fields.serialize(to)
}

/// Adds the `env` property to the JSON schema of a service or an add-on.
pub(super) fn extend_schema(schema: &mut Schema) {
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
    if let Some(keys) = schema.get_mut("properties") {
        let field = json!({
            "description": "additional environment variables of the main container",
            "examples": [[{"name": "TZ", "value": "UTC"}]],
            "type": ["array", "object"], "items": variable,
        });
        set(keys, &[], KEY, field);
    }
}

/// Wraps a map, and hides its entry `env` from the derived `Deserialize` implementation. We avoid `#[serde(flatten)]`, because it would
/// lose the line numbers of errors.
pub(super) struct WithoutEnv<A> {
    map: A,
    variables: Vec<Variable>,
}

impl<A> WithoutEnv<A> {
    pub(super) fn new(map: A) -> Self {
        Self {
            map,
            variables: Vec::new(),
        }
    }

    /// Checks the variables that were read, and adds them to the field `resources`.
    pub(super) fn add_to<E: Error>(self, resources: &mut Value) -> Result<(), E> {
        let mut names = BTreeSet::new();
        for variable in &self.variables {
            let is_repeated = !names.insert(&variable.name);
            if let Some(mistake) = variable
                .mistake()
                .or(is_repeated.then_some("is listed twice"))
            {
                return Err(E::custom(format!(
                    "the variable `{}` in `env` {mistake}",
                    variable.name
                )));
            }
        }
        let is_map = resources.is_null() || resources.is_object();
        if !is_map && !self.variables.is_empty() || resources.get(IN_RESOURCES).is_some() {
            return Err(E::custom(
                "`resources` must be a map with `requests` and `limits`",
            ));
        }
        *resources = join(
            resources.take(),
            self.variables
                .iter()
                .map(|variable| json!(variable))
                .collect(),
        );
        Ok(())
    }
}

/// Deserializes a map key by passing it to the wrapped `DeserializeSeed`. Returns `None` for the map key `env`.
struct OtherKey<'a, K>(&'a mut Option<K>);

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for OtherKey<'_, K> {
    type Value = Option<K::Value>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        let key = String::deserialize(from)?;
        let seed = self.0.take_if(|_| key != KEY);
        seed.map(|seed| seed.deserialize(key.into_deserializer()))
            .transpose()
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for WithoutEnv<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        let mut seed = Some(seed);
        while let Some(key) = self.map.next_key_seed(OtherKey(&mut seed))? {
            if key.is_some() {
                return Ok(key);
            }
            let variables: Option<Variables> = self.map.next_value()?;
            self.variables = variables.unwrap_or_default().0;
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}
