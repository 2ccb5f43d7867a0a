//! Represents a chain spec as JSON, so that profile rules can read and set values by path. Unset values fall back to the plugins' defaults.

use std::collections::BTreeMap;

use chain_model::object::{fill_missing, get, list, set, text};
use chain_model::spec::names::quantity;
use chain_model::spec::{ChainSpec, Services};
use chain_runtime::{Catalog, Plugin, SharedPlugin};
use serde_json::{Value, json};

use super::{Comparison, Rule};
use crate::options::{PREVIOUS_DEFAULT, rename};
use crate::resolve::{Resolved, STACK_ROLE, host_keys};
use chain_runtime::keywords::is_secret;

/// The maximum path depth for setting a value and creating its missing parent maps.
const MAX_DEPTH: usize = 16;

pub(crate) struct SpecTree {
    spec: Value,
    /// The plugins by role, including the stack plugin. Roles with several instances are omitted.
    plugins: BTreeMap<String, SharedPlugin>,
    /// Whether the spec comes from a stored revision. A stored spec lists all options, except options that were introduced after the chain
    /// was created.
    is_stored: bool,
}

pub(crate) struct PluginOption<'a> {
    pub role: &'a str,
    pub plugin: &'a Plugin,
    pub name: &'a str,
    pub schema: &'a Value,
}

fn segments(path: &str) -> Vec<&str> {
    path.split('/').skip(1).collect()
}

impl SpecTree {
    pub(crate) fn of_request(
        spec: &ChainSpec,
        stack: &SharedPlugin,
        catalog: &mut Catalog,
    ) -> Self {
        let (mut spec, descriptor) = (spec.clone(), &stack.descriptor);
        rename(&descriptor.options, &mut spec.options);
        let mut plugins = BTreeMap::from([(STACK_ROLE.to_owned(), stack.clone())]);
        let release = spec
            .release
            .get_or_insert_with(|| descriptor.default_release.clone());
        let release = descriptor.releases.get(release.as_str());
        for role in release.into_iter().flat_map(|release| &release.roles) {
            let services = spec.services.get(&role.name).cloned();
            let services = services.unwrap_or_else(|| Services::One(Box::default()));
            if let [service] = services.instances().as_mut_slice()
                && let Ok(plugin) =
                    catalog.find_for(&spec, service.plugin.as_ref().unwrap_or(&role.default))
            {
                rename(&plugin.descriptor.options, &mut service.options);
                spec.services
                    .insert(role.name.clone(), Services::One(Box::new(service.clone())));
                plugins.insert(role.name.clone(), plugin);
            }
        }
        Self {
            spec: json!(spec),
            plugins,
            is_stored: false,
        }
    }

    pub(crate) fn of_stored(spec: Value, resolved: &Resolved) -> Self {
        let single = resolved.all().filter(|service| {
            !service.is_addon() && list(&spec, &["services", service.role.as_str()]).is_empty()
        });
        Self {
            plugins: single
                .map(|service| (service.role.clone(), service.plugin.clone()))
                .collect(),
            spec,
            is_stored: true,
        }
    }

    pub(crate) fn into_spec(self) -> Result<ChainSpec, serde_json::Error> {
        ChainSpec::from_json(self.spec)
    }

    pub fn given(&self, path: &str) -> Option<&Value> {
        self.spec.pointer(path).filter(|value| !value.is_null())
    }

    pub fn option<'a>(&'a self, path: &'a str) -> Option<PluginOption<'a>> {
        let (role, name) = match *segments(path).as_slice() {
            ["options", name] => (STACK_ROLE, name),
            ["services", role, "options", name] => (role, name),
            _ => return None,
        };
        let plugin: &Plugin = self.plugins.get(role)?;
        let schema = get(&plugin.descriptor.options, &["properties", name])?;
        Some(PluginOption {
            role,
            plugin,
            name,
            schema,
        })
    }

    fn default_value(&self, path: &str) -> Option<Value> {
        match *segments(path).as_slice() {
            ["services", role, "plugin"] => {
                let plugin = self.plugins.get(role)?;
                Some(plugin.base().unwrap_or(plugin).name().into())
            }
            ["services", role, "resources"] => {
                Some(self.plugins.get(role)?.descriptor.resources.clone())
            }
            ["storage", "size"] => {
                let volumes = self
                    .plugins
                    .values()
                    .flat_map(|plugin| &plugin.descriptor.volumes);
                let sizes =
                    volumes.filter_map(|volume| Some((quantity(&volume.size)?, &volume.size)));
                sizes
                    .max_by(|a, b| a.0.total_cmp(&b.0))
                    .map(|(_, size)| json!(size))
            }
            _ => {
                let schema = self.option(path)?.schema;
                let previous = schema.get(PREVIOUS_DEFAULT).filter(|_| self.is_stored);
                previous.or(schema.get("default")).cloned()
            }
        }
    }

    /// Returns the value at `path`. Falls back to the default if the spec does not set the value, and to null if there is no default.
    pub fn value(&self, path: &str) -> Value {
        let default = self.default_value(path).unwrap_or_default();
        // For a `plugin` setting, ignore the text in the spec and return the plugin's real name. The spec may contain a file path or an
        // alias.
        let Some(mut value) = self
            .given(path)
            .filter(|_| !path.ends_with("/plugin"))
            .cloned()
        else {
            return default;
        };
        fill_missing(&mut value, default);
        value
    }

    /// Returns the paths to which a rule applies.
    pub fn paths(&self, rule: &Rule) -> Vec<String> {
        let exists = match *segments(&rule.path).as_slice() {
            ["options", _] | ["services", _, "options", _] => self.option(&rule.path).is_some(),
            ["services", service, ..] => self.plugins.contains_key(service),
            _ => true,
        };
        let is_met = rule.when.iter().all(|(path, values)| {
            let actual = self.value(path);
            values
                .iter()
                .any(|value| Comparison::Equal.accepts(&actual, value))
        });
        if exists && is_met {
            self.expand(&rule.path)
        } else {
            Vec::new()
        }
    }

    /// Like [`Self::paths`], but also returns the paths at which single nodes override the setting.
    pub(crate) fn paths_with_nodes(&self, rule: &Rule) -> Vec<String> {
        let mut paths = self.paths(rule);
        if !paths.is_empty() && rule.hint.is_none() {
            let of_nodes = self.expand(&format!("/nodes/*{}", rule.path)).into_iter();
            paths.extend(of_nodes.filter(|path| self.given(path).is_some()));
        }
        paths
    }

    /// Expands a path pattern into paths, by replacing each `*` with every index of the list at that position. If the spec has a single map
    /// instead of a list, the `*` segment is dropped.
    pub fn expand(&self, pattern: &str) -> Vec<String> {
        let Some((parent, rest)) = pattern.split_once("/*") else {
            return vec![pattern.to_owned()];
        };
        match self.given(parent) {
            Some(Value::Array(entries)) => (0..entries.len())
                .flat_map(|index| self.expand(&format!("{parent}/{index}{rest}")))
                .collect(),
            // The spec has a single map here instead of a list, so drop the `*` segment. Require a named segment after it, so that each
            // recursive call goes one level deeper into the spec and the recursion ends.
            Some(Value::Object(_)) if rest.starts_with('/') && !rest.starts_with("/*") => {
                self.expand(&format!("{parent}{rest}"))
            }
            _ => Vec::new(),
        }
    }

    /// Returns the path of a setting that conflicts with a rule.
    pub fn conflict(&self, rule: &Rule) -> Option<String> {
        let mut paths = rule
            .conflicts
            .iter()
            .flat_map(|pattern| self.expand(pattern));
        paths.find(|path| {
            self.given(path)
                .is_some_and(|value| self.default_value(path).as_ref() != Some(value))
        })
    }

    /// Returns whether a profile may write `value` at `path`. Profiles come from plugins, but the host trusts the spec as if the user wrote
    /// it. A profile therefore must not write arbitrary text, such as a patch or the name of a file, a Secret or an image.
    pub(crate) fn may_set(&self, path: &str, value: &Value) -> bool {
        let is_plain = value.is_boolean() || value.is_number();
        if let Some(PluginOption { schema, .. }) = self.option(path) {
            let is_choice =
                text(schema, &["format"]).is_empty() && list(schema, &["enum"]).contains(value);
            return !is_secret(schema) && (is_plain || is_choice);
        }
        match *segments(path).as_slice() {
            ["storage", "size"]
            | ["placement", "spread"]
            | ["expose", "type"]
            | ["services", _, "resources"] => true,
            ["nodes"] => is_plain,
            [key, ..] => is_plain && host_keys().all(|own| own != key) && !path.contains('~'),
            [] => false,
        }
    }

    /// Sets a value and creates its missing parents. Does nothing if a parent is not a map.
    pub fn set(&mut self, path: &str, value: Value) {
        let Some((parent, key)) = path.rsplit_once('/') else {
            return;
        };
        match self.spec.pointer_mut(parent) {
            Some(map) if map.is_object() => set(map, &[], key, value),
            None if segments(path).len() <= MAX_DEPTH => self.set(parent, json!({key: value})),
            _ => {}
        }
    }
}
