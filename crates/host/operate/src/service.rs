//! Defines a service: a plugin that fills one role in a chain, together with the plugin's options and images.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chain_plugin_sdk::descriptor::Phase;
use chain_plugin_sdk::spec::ServiceSpec;
use chain_runtime::SharedPlugin;
use serde_json::{Map, Value};

/// A service after its settings are resolved. Holds the role, the loaded plugin, and the plugin's options and images.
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
    /// The environment variables that the user adds to the main container.
    pub env: Vec<Value>,
    /// Whether the service is listed in `spec.addons`. The role name cannot show this, because a stack may also name one of its roles
    /// `addon`.
    pub is_addon: bool,
}

impl ResolvedService {
    /// Returns whether this service is an add-on. For an add-on, `instance` holds the add-on's name.
    pub fn is_addon(&self) -> bool {
        self.is_addon
    }

    /// Returns the service's identifier: `role`, or `role/instance` for a named instance.
    pub fn key(&self) -> String {
        service_key(&self.role, &self.instance)
    }
}

/// Returns the identifier of a service: `role`, or `role/instance` for a named instance.
pub fn service_key(role: &str, instance: &str) -> String {
    if role == instance {
        role.to_owned()
    } else {
        format!("{role}/{instance}")
    }
}

/// Splits an identifier from [`service_key`] into role and instance.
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
    /// Smaller copies of the options that contain large JSON files, by option name. Each copy omits the JSON fields that the schema lists
    /// under `x-chain-bulk`. Most plugin calls receive these copies instead of the full files.
    pub abridged: Map<String, Value>,
    /// The secret options, by option name. They must not be shown or stored.
    pub secret: BTreeMap<String, Secret>,
    /// The names of the options that the user set.
    pub given: BTreeSet<String>,
    /// The settings that appear explicitly in the spec, such as `options/rate`, `image` or `images/proxy`. The map value is true if the
    /// setting came from a command-line flag.
    pub listed: BTreeMap<String, bool>,
}

impl Options {
    /// Returns the options as JSON for one plugin call. Secret options are included only in the `provision` phase. Large files are included
    /// in full only if the subject's `kind` is `chain`.
    pub fn for_call(&self, phase: Phase, kind: &str) -> String {
        self.to_value(phase == Phase::Provision, kind == "chain")
            .to_string()
    }

    /// All options as JSON.
    pub fn with_secrets(&self) -> String {
        self.to_value(true, true).to_string()
    }

    /// Returns the options as JSON for an operation. Omits secret options, and replaces large files with their smaller copies.
    pub fn without_secrets(&self) -> String {
        self.to_value(false, false).to_string()
    }

    /// Returns the options as JSON. Large files are replaced with their smaller copies, unless `is_complete` is true.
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
