//! A plugin in its role, with its options and images.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chain_plugin_sdk::descriptor::Phase;
use chain_plugin_sdk::spec::ServiceSpec;
use chain_runtime::SharedPlugin;
use serde_json::{Map, Value};

/// A role with its plugin, options and images.
#[derive(Debug, Clone)]
pub struct ResolvedService {
    /// The role, or `stack` for the stack plugin.
    pub role: String,
    /// The instance name. Equals the role's name if the role has one instance.
    pub instance: String,
    /// The plugin that fills the role.
    pub plugin: SharedPlugin,
    /// The plugin's options.
    pub options: Options,
    /// The image references, by their names in the descriptor.
    pub images: Vec<(String, String)>,
    /// The Kubernetes `resources` of the main container. Null selects the descriptor's defaults.
    pub resources: Value,
    /// Whether the entry is in `spec.addons`. A stack may also name one of its roles `addon`.
    pub is_addon: bool,
}

impl ResolvedService {
    /// Whether this is an add-on. Its instance is then the add-on's name.
    pub fn is_addon(&self) -> bool {
        self.is_addon
    }

    /// Returns the service's key: `role`, or `role/instance` for a named instance.
    pub fn key(&self) -> String {
        service_key(&self.role, &self.instance)
    }
}

/// Returns a service key: `role`, or `role/instance` for a named instance.
pub fn service_key(role: &str, instance: &str) -> String {
    if role == instance {
        role.to_owned()
    } else {
        format!("{role}/{instance}")
    }
}

/// Splits a key from [`service_key`] into role and instance.
pub fn split_key(key: &str) -> (&str, &str) {
    key.split_once('/').unwrap_or((key, key))
}

/// Describes a service for other plugins. A derived plugin is reported under the name of its base plugin, because other plugins know how
/// the base plugin behaves.
pub fn service_spec(service: &ResolvedService) -> ServiceSpec {
    let known = service.plugin.base().unwrap_or(&service.plugin);
    ServiceSpec {
        role: service.role.clone(),
        instance: service.instance.clone(),
        plugin: known.name().to_owned(),
        version: known.descriptor.version.clone(),
        ports: service.plugin.descriptor.ports.clone(),
    }
}

/// A secret string. `Debug` redacts the value.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A plugin's options, validated against its schema.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Options {
    /// The options that may be shown and stored, with defaults filled in.
    pub public: Map<String, Value>,
    /// Shortened copies of large JSON files, by option name. The copies omit the JSON keys that `x-chain-bulk` lists.
    pub abridged: Map<String, Value>,
    /// The options that must not be shown or stored, by property.
    pub secret: BTreeMap<String, Secret>,
    /// The names of the options that the user set.
    pub given: BTreeSet<String>,
    /// The settings that the spec lists, such as `options/rate`, `image` or `images/proxy`. The value is true if a command-line flag set
    /// the setting.
    pub listed: BTreeMap<String, bool>,
}

impl Options {
    /// Returns the JSON for a call about a subject of this kind. Only `provision` gets secrets, and only a call about the chain
    /// gets large files in full.
    pub fn for_call(&self, phase: Phase, kind: &str) -> String {
        self.to_value(phase == Phase::Provision, kind == "chain")
            .to_string()
    }

    /// All options as JSON.
    pub fn with_secrets(&self) -> String {
        self.to_value(true, true).to_string()
    }

    /// Returns the JSON for an operation: without secrets, and with large files abridged.
    pub fn without_secrets(&self) -> String {
        self.to_value(false, false).to_string()
    }

    /// Returns the options as JSON. Large files are abridged unless `is_complete` is set.
    pub fn to_value(&self, has_secrets: bool, is_complete: bool) -> Value {
        let public = self.public.iter().map(|(name, value)| {
            let abridged = self.abridged.get(name).filter(|_| !is_complete);
            (name.clone(), abridged.unwrap_or(value).clone())
        });
        let secrets = self.secret.iter().filter(|_| has_secrets);
        let secrets = secrets.map(|(name, Secret(text))| (name.clone(), text.as_str().into()));
        Value::Object(public.chain(secrets).collect())
    }
}
