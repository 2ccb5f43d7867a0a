//! Determines which default operations of a stack apply to a chain, and which of them other plugins override. Also finds the features that
//! are unavailable because a third-party plugin does not support them.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::object::get;
use chain_model::state::PublicData;
use chain_plugin_sdk::descriptor::{Descriptor, Operation, Phase};
use serde::Deserialize;
use serde_json::Value;

use crate::service::ResolvedService;

/// The schema keyword under which a stack declares its default operations and optional features. It appears at the top level of the stack's
/// options schema.
pub const KEYWORD: &str = "x-chain-inheritance";

/// The value of [`KEYWORD`] in a stack's options schema.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Inheritance {
    /// The stack's default operations, by name. Each value lists the roles whose plugins may override the operation.
    #[serde(rename = "operations")]
    _operations: BTreeMap<String, Vec<String>>,
    on_demand: OnDemand,
    /// For each role, the features that work only if the role's plugin supports them.
    features: BTreeMap<String, Vec<Feature>>,
}

/// The phases and images of a stack plugin that are used only on request. The plugin that fills `role` requests them by listing the stack
/// under `needs` in its descriptor.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct OnDemand {
    role: String,
    /// The stack plugin's phases that run only on request.
    pub phases: Vec<Phase>,
    /// The names of the stack plugin's images that are used only on request.
    pub images: Vec<String>,
}

/// A feature of a chain that works only if a service's plugin supports it.
#[derive(Debug, Deserialize)]
#[non_exhaustive]
pub struct Feature {
    /// The feature's name for messages, such as `repair of a forked node`.
    pub name: String,
    /// A hint that tells the plugin's author how to support the feature.
    pub hint: Option<String>,
    /// What a plugin must declare to support the feature. Each entry is a space-separated list of requirements in the form `KIND:NAME`. The
    /// plugin supports the feature if it meets all requirements of any one entry.
    requires: Vec<String>,
}

impl Inheritance {
    /// Parses `x-chain-inheritance` from a stack's options schema. Fails if the value is malformed.
    pub fn parse(stack: &Descriptor) -> Result<Self, serde_json::Error> {
        let declared = stack.options.get(KEYWORD).filter(|_| stack.role.is_empty());
        declared.map_or_else(|| Ok(Self::default()), Self::deserialize)
    }

    fn of(stack: &ResolvedService) -> Self {
        Self::parse(&stack.plugin.descriptor).unwrap_or_default()
    }
}

/// Returns the roles whose plugins may override one of the stack's default operations. Returns `None` for any other operation. This
/// function is called for every operation, so it reads the JSON directly instead of deserializing it.
fn overriding_roles<'a>(owner: &'a ResolvedService, operation: &Operation) -> Option<&'a [Value]> {
    let stack = Some(&owner.plugin.descriptor).filter(|plugin| plugin.role.is_empty())?;
    let roles = get(&stack.options, &[KEYWORD, "operations", &operation.name])?;
    roles.as_array().map(Vec::as_slice)
}

/// Returns whether this is one of the stack's default operations, which other plugins may override.
pub fn is_default(owner: &ResolvedService, operation: &Operation) -> bool {
    overriding_roles(owner, operation).is_some()
}

/// Returns whether a service overrides this default operation. A service does so by declaring its own operation for the same hook.
pub(crate) fn is_overridden<'a>(
    owner: &ResolvedService,
    operation: &Operation,
    services: impl IntoIterator<Item = &'a ResolvedService>,
) -> bool {
    let roles = overriding_roles(owner, operation).unwrap_or_default();
    services
        .into_iter()
        .filter(|service| !service.is_addon() && roles.iter().any(|role| *role == service.role))
        .flat_map(|service| &service.plugin.descriptor.operations)
        .any(|own| !own.hook.is_empty() && own.hook == operation.hook)
}

/// Returns whether users can run an operation by name. A default operation is hidden if another plugin overrides it, or has an operation
/// with the same name. If only the name is the same, the host still calls the default operation as a hook.
pub fn is_listed(
    owner: &ResolvedService,
    operation: &Operation,
    services: &[&ResolvedService],
) -> bool {
    let is_name_taken = services
        .iter()
        .filter(|service| service.role != owner.role)
        .flat_map(|service| &service.plugin.descriptor.operations)
        .any(|other| other.name == operation.name);
    !(is_overridden(owner, operation, services.iter().copied())
        || (is_name_taken && is_default(owner, operation)))
}

/// Returns the stack plugin's optional phases and images that can be skipped, because none of these services needs them.
pub fn unused(stack: &ResolvedService, services: &[ResolvedService]) -> OnDemand {
    let parts = Inheritance::of(stack).on_demand;
    let is_needed = services
        .iter()
        .filter(|service| !service.is_addon() && service.role == parts.role)
        .flat_map(|service| &service.plugin.descriptor.needs)
        .any(|need| need.role == stack.role);
    if is_needed {
        OnDemand::default()
    } else {
        parts
    }
}

/// Returns the features that are unavailable because the service's third-party plugin does not support them.
pub fn lost_features(
    stack: &ResolvedService,
    service: &ResolvedService,
    public: &PublicData,
) -> Vec<Feature> {
    if service.plugin.is_built_in() || service.is_addon() {
        return Vec::new();
    }
    let declared = declarations(service, public);
    let is_met = |required: &String| required.split(' ').all(|word| declared.contains(word));
    let mut features = Inheritance::of(stack)
        .features
        .remove(&service.role)
        .unwrap_or_default();
    features.retain(|feature| !feature.requires.iter().any(is_met));
    if service.plugin.base().is_some() {
        // For a derived plugin, check only the features that require a specific value of a fact. A derived plugin inherits all declarations
        // of its base, so it cannot lose any other feature.
        features.retain(|feature| {
            feature
                .requires
                .iter()
                .any(|requirement| requirement.contains('='))
        });
    }
    features
}

/// Returns the properties of a service's plugin that a feature can require. Each has the form `KIND:NAME`, where the kind is `plugin`,
/// `container` or `fact`, for example.
fn declarations(service: &ResolvedService, public: &PublicData) -> BTreeSet<String> {
    let (plugin, key) = (&service.plugin.descriptor, service.key());
    let keys = plugin.keys();
    let facts = public
        .facts
        .values()
        .filter_map(|facts| facts.get(&key)?.as_object());
    let values = facts
        .clone()
        .flatten()
        .filter_map(|(name, value)| Some(format!("fact:{name}={}", value.as_str()?)));
    let known = service.plugin.base().unwrap_or(&service.plugin);
    [
        ("plugin", &known.descriptor.name),
        ("container", &plugin.container),
    ]
    .into_iter()
    .chain(
        plugin
            .operations
            .iter()
            .flat_map(|operation| [("operation", &operation.name), ("hook", &operation.hook)]),
    )
    .chain(plugin.needs.iter().map(|need| ("needs", &need.role)))
    .chain(plugin.ports.iter().map(|port| ("port", &port.purpose)))
    .chain(plugin.images.iter().map(|image| ("image", &image.name)))
    .chain(plugin.kept.iter().map(|item| ("kept", &item.name)))
    .chain(keys.keys().map(|name| ("key", name)))
    .chain(facts.flatten().map(|(name, _)| ("fact", name)))
    .map(|(kind, name)| format!("{kind}:{name}"))
    .chain(values)
    .collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chain_runtime::Plugin;
    use serde_json::json;

    use super::*;
    use crate::operate::hooks;
    use crate::service::Options;

    fn service(role: &str, descriptor: &Value) -> ResolvedService {
        let plugin = Plugin::built_in(&descriptor.to_string(), "sha256:0", &[]);
        ResolvedService {
            plugin: Arc::new(plugin.unwrap()),
            role: role.to_owned(),
            instance: role.to_owned(),
            options: Options::default(),
            images: Vec::new(),
            resources: Value::Null,
            env: Vec::new(),
            is_addon: false,
        }
    }

    #[test]
    fn only_the_same_hook_in_a_listed_role_replaces_a_default_check() {
        let stack = json!({
            "name": "s", "operations": [{"name": "voters", "hook": "quorum"}],
            "options": {KEYWORD: {"operations": {"voters": ["engine"]}}},
        });
        for (role, name, hook, called, listed) in [
            ("engine", "other", "", vec!["stack"], true),
            ("engine", "voters", "", vec!["stack"], false),
            ("engine", "other", "quorum", vec!["engine"], false),
            ("store", "other", "quorum", vec!["stack", "store"], true),
        ] {
            let own =
                json!({"name": "p", "role": role, "operations": [{"name": name, "hook": hook}]});
            let services = [service("stack", &stack), service(role, &own)];
            let roles = hooks(&services, "quorum").map(|(owner, _)| owner.role.as_str());
            assert_eq!(roles.collect::<Vec<_>>(), called, "{own}");
            let default = &services[0].plugin.descriptor.operations[0];
            assert_eq!(
                is_listed(&services[0], default, &services.each_ref()),
                listed,
                "{own}"
            );
        }
    }
}
