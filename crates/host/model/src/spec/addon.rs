//! An entry of `spec.addons`.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::{Expose, Placement, Service, Storage};

/// The most add-ons that one chain may have.
pub const MAX_ADDONS: usize = 64;
/// The longest name of an add-on. The name is part of the names of workloads and volumes.
pub const MAX_NAME: usize = 20;

/// A plugin that runs beside the stack's nodes and fills none of the stack's roles.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, remote = "Self")]
pub struct Addon {
    /// The add-on's name in this chain. Defaults to the plugin's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The name or path of the plugin. Defaults to `name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plugin: Option<String>,
    /// The plugin's options.
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub options: Map<String, Value>,
    /// The image of its main container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Its other images, by the names in its descriptor.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<String, String>,
    /// Kubernetes `resources` of its main container.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub resources: Value,
    /// The identity whose connection settings the add-on receives.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The volumes of its own pods.
    #[serde(skip_serializing_if = "is_default")]
    pub storage: Storage,
    /// Where its own pods run.
    #[serde(skip_serializing_if = "is_default")]
    pub placement: Placement,
    /// How its client ports are reached from outside the cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub expose: Expose,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Addon {
    /// Returns the name or path of the plugin.
    pub fn plugin(&self) -> Option<&str> {
        self.plugin.as_deref().or(self.name.as_deref())
    }

    /// Returns the add-on's name, given the name in its plugin's descriptor.
    pub fn name_with(&self, plugin: &str) -> String {
        let default = || plugin.replace('_', "-");
        self.name.clone().unwrap_or_else(default)
    }

    /// Returns the settings that an add-on has in common with a service.
    pub fn service(&self) -> Service {
        Service {
            name: self.name.clone(),
            plugin: self.plugin.clone(),
            options: self.options.clone(),
            image: self.image.clone(),
            images: self.images.clone(),
            resources: self.resources.clone(),
        }
    }
}

impl Serialize for Addon {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, to)
    }
}

/// Accepts an entry, or only the name of its plugin.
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
