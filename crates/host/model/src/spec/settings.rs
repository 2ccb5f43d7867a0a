//! Declares the newer keys under `spec`. Add every new key here, because a new field in [`ChainSpec`](super::ChainSpec) would break the
//! code that uses that type.
//!
//! Each field of [`Settings`] is a key directly under `spec`. Declaring the field is enough: parsing, storage, the schema and `explain`
//! then work automatically, and a stack's key with the same name takes precedence. Read the settings as `spec.shared.settings`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::shared_keys::qualified;

/// The keys of `spec` that were added after 0.3.0.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct Settings {
    /// existing PVCs by node name; each node uses the root of its PVC as its own volume, and a purge keeps that PVC
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"node0": "data-besu-node-validator-1-0"}))]
    pub node_claims: BTreeMap<String, String>,
    /// a setting that shows how to declare one; only this crate's tests have it
    #[cfg(test)]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = 3)]
    pub sample_limit: Option<u32>,
}

static PROPERTIES: LazyLock<Map<String, Value>> = LazyLock::new(|| {
    let schema = super::schema::derive::<Settings>();
    let properties = schema.get("properties").and_then(Value::as_object);
    properties.cloned().unwrap_or_default()
});

impl Settings {
    /// Returns the JSON schema of each setting, by the setting's name.
    pub(super) fn properties() -> &'static Map<String, Value> {
        &PROPERTIES
    }

    /// Removes the settings from the map `rest`, and parses them. That map holds the keys of `spec` that have no field in `ChainSpec`.
    pub(super) fn take_from(rest: &mut BTreeMap<String, Value>) -> serde_json::Result<Self> {
        let fields = PROPERTIES.keys().filter_map(|key| {
            let value = rest.remove(&qualified(key)).or_else(|| rest.remove(key))?;
            (!value.is_null()).then(|| (key.clone(), value))
        });
        serde_json::from_value(Value::Object(fields.collect()))
    }

    /// Returns the settings that have a value, as a JSON map.
    pub(super) fn fields(&self) -> Map<String, Value> {
        match json!(self) {
            Value::Object(fields) => fields,
            _ => Map::new(),
        }
    }

    /// Resets the setting named `key` to its default.
    pub(super) fn unset(&mut self, key: &str) {
        let mut fields = self.fields();
        fields.remove(key);
        *self = serde_json::from_value(Value::Object(fields)).unwrap_or_default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::{ChainSpec, LoadedSpec, RawFile};

    fn load(text: &str) -> LoadedSpec {
        let (path, text) = ("chain.yaml".into(), text.to_owned());
        LoadedSpec::parse(RawFile { path, text }).unwrap()
    }

    #[test]
    fn a_declared_field_is_parsed_stored_and_described() {
        for key in ["sampleLimit", "chain.dev/sampleLimit"] {
            let spec = load(&format!("spec: {{{key}: 5}}")).file.spec;
            assert_eq!(spec.shared.settings.sample_limit, Some(5));
            assert_eq!(json!(spec), json!({"sampleLimit": 5}));
            assert_eq!(ChainSpec::from_json(json!(spec)).unwrap(), spec);
            assert_ne!(spec, ChainSpec::default());
        }
        let schema = crate::spec::schema::host_schema();
        let field = &schema["properties"]["spec"]["properties"]["sampleLimit"];
        assert_eq!(field["examples"], json!([3]));
    }

    #[test]
    fn an_invalid_value_is_reported_with_its_line() {
        let error = load("spec:\n  nodes: 4\n  sampleLimit: many\n")
            .check()
            .unwrap_err();
        assert!(error.to_string().starts_with("chain.yaml:3: "), "{error}");
    }
}
