//! An entry of `spec.addons`.

// Allow names without backticks in doc comments, because the field comments become descriptions in the JSON schema.
#![allow(clippy::doc_markdown)]

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};

use super::{Placement, Service, Storage};

/// The maximum number of add-ons in one chain.
pub const MAX_ADDONS: usize = 64;
/// The longest name of an add-on. The name is part of the names of workloads and volumes.
pub const MAX_NAME: usize = 20;

/// A plugin that runs beside the stack's nodes and fills none of the stack's roles.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, remote = "Self")]
pub struct Addon {
    /// name of the add-on in this chain; defaults to the plugin's name
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"explorer")]
    pub name: Option<String>,
    /// plugin of the add-on: a name or a path; defaults to `name`
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"blockscout")]
    pub plugin: Option<String>,
    /// options of the plugin
    #[serde(skip_serializing_if = "Map::is_empty")]
    #[schemars(example = json!({"NAME": "value"}))]
    pub options: Map<String, Value>,
    /// image of the main container; `images.prefix` does not apply to it
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"mirror.example/node:v1")]
    pub image: Option<String>,
    /// additional images, keyed by the names that `plugin info` shows
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"NAME": "mirror.example/tool:v1"}))]
    pub images: BTreeMap<String, String>,
    /// resource requests and limits of the main container; defaults to the plugin's values
    #[serde(skip_serializing_if = "Value::is_null")]
    #[schemars(example = json!({"requests": {"cpu": "500m", "memory": "1Gi"}, "limits": {"memory": "2Gi"}}))]
    #[schemars(schema_with = "super::schema::resources")]
    pub resources: Value,
    /// additional environment variables of the main container
    #[serde(
        skip_serializing_if = "Vec::is_empty",
        deserialize_with = "super::env::deserialize"
    )]
    #[schemars(schema_with = "super::env::schema")]
    pub env: Vec<Value>,
    /// identity whose connection settings the add-on receives; defaults to an ordinary user or account
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"NAME")]
    pub user: Option<String>,
    /// storage settings for the add-on's pods; `spec.storage.size` does not apply to them
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(example = json!({"size": "50Gi"}))]
    pub storage: Storage,
    /// scheduling constraints for the add-on's pods
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(example = json!({"nodeSelector": {"zone": "a"}}))]
    pub placement: Placement,
    /// access to the add-on from outside the cluster
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(example = json!({"type": "LoadBalancer"}))]
    pub expose: AddonExpose,
}

/// The access to an add-on from outside the cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct AddonExpose {
    /// type of a second Service with the add-on's client ports; by default, the add-on is not exposed
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"LoadBalancer", extend("enum" = ["ClusterIP", "NodePort", "LoadBalancer"]))]
    pub kind: Option<String>,
    /// first NodePort of the add-on; by default, Kubernetes assigns the ports
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = 30004, range(min = 1))]
    pub port: Option<u16>,
    /// annotations to add to the external Services
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"example.com/internal": "true"}))]
    pub annotations: BTreeMap<String, String>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Addon {
    /// Returns the name or path of the plugin.
    pub fn plugin(&self) -> Option<&str> {
        self.plugin.as_deref().or(self.name.as_deref())
    }

    /// Returns the add-on's name. It defaults to the plugin's name (`plugin`), with `_` replaced by `-`.
    pub fn name_with(&self, plugin: &str) -> String {
        let default = || plugin.replace('_', "-");
        self.name.clone().unwrap_or_else(default)
    }

    /// Converts the add-on to a `Service`. Copies only the fields that both types have.
    pub fn service(&self) -> Service {
        Service {
            name: self.name.clone(),
            plugin: self.plugin.clone(),
            options: self.options.clone(),
            image: self.image.clone(),
            images: self.images.clone(),
            resources: self.resources.clone(),
            env: self.env.clone(),
        }
    }
}

impl Serialize for Addon {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, to)
    }
}

/// Accepts either a map with the add-on's settings, or just a plugin name.
impl<'de> Deserialize<'de> for Addon {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct AddonVisitor;
        impl<'de> Visitor<'de> for AddonVisitor {
            type Value = Addon;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a plugin name, or an add-on with `plugin` and `options`")
            }

            fn visit_str<E: Error>(self, plugin: &str) -> Result<Addon, E> {
                Ok(Addon {
                    plugin: Some(plugin.to_owned()),
                    ..Addon::default()
                })
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Addon, A::Error> {
                Addon::deserialize(MapAccessDeserializer::new(map))
            }
        }
        from.deserialize_any(AddonVisitor)
    }
}
