//! The catalog of known plugins: built-in plugins, installed plugins, and `.wasm` files that the user names.
//!
//! A plugin can exist in several builds, and one of them is the default. A `.wasm` file has the highest priority, then an installed plugin,
//! then a built-in plugin. An existing chain ignores the defaults and uses the builds that are recorded in its state; see
//! [`Catalog::select_recorded`].
//!
//! Several plugins may claim the same stack name or alias. In that case, the built-in plugin wins, or the plugin that replaces it. So
//! installing a plugin never changes what a command means.

mod selection;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use chain_diagnostic::{Diagnostic, diagnostic};
use chain_model::spec::ChainSpec;
use chain_plugin_sdk::descriptor::Descriptor;

use super::builtin;
use super::component::{Plugin, SharedPlugin};
use super::error::PluginError;
use super::installed::{InstalledError, InstalledPlugin, InstalledPlugins, KeptBuilds};
use super::template;

/// The schema keyword that sets a stack's default number of nodes. It appears at the top level of the stack's options schema.
pub const DEFAULT_NODES: &str = "x-chain-default-nodes";

/// Returns the value of [`DEFAULT_NODES`].
pub fn default_nodes(stack: &Descriptor) -> Option<u64> {
    stack.options.get(DEFAULT_NODES)?.as_u64()
}

/// The known plugins, indexed by name.
#[derive(Debug, Clone, Default)]
pub struct Catalog {
    plugins: BTreeMap<String, SharedPlugin>,
    /// The installed plugins that this host cannot use, each with the reason.
    unusable: BTreeMap<String, Diagnostic>,
    /// The default builds that are temporarily replaced, by plugin name. A default build is moved here when the current chain needs a
    /// different build of the same plugin.
    displaced: BTreeMap<String, Option<SharedPlugin>>,
    /// The plugin builds that were downloaded from a chain's storage, and that the user accepted in this process. All clones of the catalog
    /// share this list.
    accepted: Arc<std::sync::Mutex<Vec<SharedPlugin>>>,
    /// The folder of saved plugin builds, and a list of its content that is read on first use. Saved builds are not installed, but existing
    /// chains may still need them.
    kept: Option<(KeptBuilds, Arc<OnceLock<Vec<SharedPlugin>>>)>,
}

impl Catalog {
    /// Returns a catalog of the built-in plugins.
    pub fn built_in() -> Result<Self, PluginError> {
        let mut catalog = Self::default();
        let plugins = builtin::table().plugins;
        let read = chain_process::parallel::map(plugins, 24, |(descriptor, digest, code)| {
            Plugin::built_in(descriptor, digest, code)
        });
        for plugin in read {
            catalog.add(plugin?);
        }
        Ok(catalog)
    }

    /// Adds all installed plugins. If their folder or index is unusable, fails without adding any plugin.
    pub fn add_installed(&mut self, installed: &InstalledPlugins) -> Result<(), InstalledError> {
        self.add_index(installed, installed.all())
    }

    /// Returns the built-in and the installed plugins. If the installed plugins cannot be used, also returns the error. Every command
    /// starts with this step, so both sets are read in parallel.
    pub fn with_installed(
        installed: &InstalledPlugins,
    ) -> Result<(Self, Option<InstalledError>), PluginError> {
        let (index, built_in) = chain_process::parallel::join(|| installed.all(), Self::built_in);
        let mut catalog = built_in?;
        let error = catalog.add_index(installed, index).err();
        Ok((catalog, error))
    }

    fn add_index(
        &mut self,
        installed: &InstalledPlugins,
        index: Result<Vec<InstalledPlugin>, InstalledError>,
    ) -> Result<(), InstalledError> {
        self.kept = Some((installed.kept(), Arc::default()));
        for plugin in index? {
            let (name, path) = (plugin.name().to_owned(), installed.component(&plugin));
            match Plugin::installed(plugin, path) {
                Ok(mut plugin) => {
                    let built_in = self.plugins.get(&name).cloned();
                    if built_in
                        .as_ref()
                        .is_none_or(|original| original.digest != plugin.digest)
                    {
                        plugin.replaces = built_in;
                        self.add(plugin);
                    }
                }
                // Report the error only when this plugin is requested.
                Err(fault) => {
                    self.unusable.insert(name, diagnostic!("{fault}"));
                }
            }
        }
        Ok(())
    }

    /// Adds a plugin, replacing any plugin with the same name.
    pub fn add(&mut self, plugin: Plugin) -> SharedPlugin {
        self.add_shared(Arc::new(plugin))
    }

    /// Like [`Self::add`], but takes a plugin that is already wrapped in an `Arc`.
    pub fn add_shared(&mut self, shared: SharedPlugin) -> SharedPlugin {
        self.displaced.remove(shared.name());
        self.plugins
            .insert(shared.name().to_owned(), Arc::clone(&shared));
        shared
    }

    /// Adds the files that `--plugin` names, in order. See [`Self::add_file`].
    pub fn add_files(&mut self, paths: &[impl AsRef<Path>]) -> Result<(), PluginError> {
        paths
            .iter()
            .try_for_each(|path| self.add_file(path.as_ref()).map(drop))
    }

    /// Adds a `.wasm` file. It takes precedence over a built-in or installed plugin with the same name.
    ///
    /// Fails if the file is not a plugin, or if another file in this command has the same plugin name.
    pub fn add_file(&mut self, path: &Path) -> Result<SharedPlugin, PluginError> {
        let mut plugin = Plugin::from_file(path)?;
        if let Some(old) = self.plugins.get(plugin.name()) {
            if old.digest == plugin.digest {
                return Ok(Arc::clone(old));
            }
            if old.is_from_file() && old.origin != plugin.origin {
                return Err(PluginError::Foreign {
                    plugin: path.display().to_string(),
                    cause: format!(
                        "the name `{}` is already used by {}; rename one of the plugins",
                        plugin.name(),
                        old.origin
                    ),
                });
            }
        }
        plugin.replaces = self.built_in_named(plugin.name());
        Ok(self.add(plugin))
    }

    /// The built-in plugin with this name, even if another plugin takes precedence over it.
    pub fn built_in_named(&self, name: &str) -> Option<SharedPlugin> {
        let plugin = self.plugins.get(name)?;
        let plugin = plugin.replaces.as_ref().unwrap_or(plugin);
        plugin.is_built_in().then(|| Arc::clone(plugin))
    }

    /// Finds a plugin by name or alias. If `name` is the path of a `.wasm` file or of a template folder, loads that plugin and adds it to
    /// the catalog.
    ///
    /// `name` must come from the command line. For a name from any other source, use [`Self::find_for`].
    pub fn find(&mut self, name: &str) -> Result<SharedPlugin, PluginError> {
        if is_file_name(name) || name.starts_with(['.', '/']) {
            return self.add_file(Path::new(name));
        }
        self.known(name)
    }

    /// Like [`Self::find`], but for a plugin name from a chain spec. If `name` is a path, loads the plugin only if the user wrote that path
    /// in `spec`.
    pub fn find_for(&mut self, spec: &ChainSpec, name: &str) -> Result<SharedPlugin, PluginError> {
        if !name.contains(['.', '/', '\\']) || spec.user_names_plugin(name) {
            return self.find(name);
        }
        let loaded = self
            .all()
            .find(|plugin| plugin.is_from_file() && plugin.origin == name);
        loaded.cloned().map_or_else(|| self.known(name), Ok)
    }

    /// Looks up a plugin by name or alias.
    pub fn known(&self, name: &str) -> Result<SharedPlugin, PluginError> {
        let alias =
            |plugin: &&SharedPlugin| plugin.descriptor.aliases.iter().any(|alias| alias == name);
        self.plugins
            .get(name)
            .or_else(|| self.built_in_first().find(alias))
            .cloned()
            .ok_or_else(|| match self.unusable.get(name) {
                Some(why) => PluginError::Unusable(why.clone()),
                None => PluginError::Unknown {
                    name: name.to_owned(),
                    suggestion: nearest(name, self.plugins.keys().map(String::as_str)),
                },
            })
    }

    /// Returns the stack plugin with this name. If several plugins match, prefers a plugin that the user passed as a file, or that was
    /// selected for the current chain.
    pub fn stack(&self, name: &str) -> Result<SharedPlugin, PluginError> {
        let is_chosen = |plugin: &&SharedPlugin| {
            plugin.is_from_file() || self.displaced.contains_key(plugin.name())
        };
        self.stacks()
            .filter(is_chosen)
            .chain(self.stacks())
            .find(|plugin| plugin.descriptor.stack == name || plugin.name() == name)
            .cloned()
            .ok_or_else(|| {
                let known = || self.stacks().map(|plugin| plugin.descriptor.stack.as_str());
                PluginError::UnknownStack {
                    name: name.to_owned(),
                    suggestion: self
                        .stack_with_default(name)
                        .or_else(|| nearest(name, known())),
                    known: known().map(ToOwned::to_owned).collect(),
                }
            })
    }

    /// Finds the built-in stack that has `plugin` as a default plugin, and returns the stack's name. Returns `None` unless exactly one
    /// stack matches. This helps users who type the name of a node program instead of a stack name.
    pub fn stack_with_default(&self, plugin: &str) -> Option<String> {
        let stacks = self.stacks().map(|stack| &stack.descriptor);
        let mut matching = stacks.filter(|stack| {
            self.built_in_named(&stack.name).is_some()
                && self
                    .default_plugins(stack)
                    .iter()
                    .any(|default| default.name == plugin)
        });
        let first = matching.next()?;
        matching.next().is_none().then(|| first.stack.clone())
    }

    /// Returns the plugins that a stack uses by default, in the order of the stack's roles. Considers only the stack's default release.
    pub fn default_plugins(&self, stack: &Descriptor) -> Vec<&Descriptor> {
        let release = stack.releases.get(&stack.default_release);
        let roles = release.into_iter().flat_map(|release| &release.roles);
        roles
            .filter_map(|role| Some(&self.plugins.get(&role.default)?.descriptor))
            .collect()
    }

    /// Iterates over all plugins, sorted by name.
    pub fn all(&self) -> impl Iterator<Item = &SharedPlugin> {
        self.plugins.values()
    }

    /// Iterates over all plugins. Built-in plugins, and plugins that replace a built-in plugin, come first.
    pub fn built_in_first(&self) -> impl Iterator<Item = &SharedPlugin> {
        let is_built_in =
            |plugin: &&SharedPlugin| plugin.is_built_in() || plugin.replaces.is_some();
        let built_in = self.all().filter(is_built_in);
        built_in.chain(self.all().filter(move |plugin| !is_built_in(plugin)))
    }

    /// Iterates over the stack plugins. The first is the default stack.
    pub fn stacks(&self) -> impl Iterator<Item = &SharedPlugin> {
        self.built_in_first()
            .filter(|plugin| plugin.descriptor.role.is_empty())
    }

    /// Returns whether a plugin can be used in `stack`. The plugin must be written for `stack`, for a base stack that `stack` extends, or
    /// for all stacks.
    pub fn is_of_stack(&self, plugin: &Descriptor, stack: &str) -> bool {
        let mut stacks = self.stacks().map(|shared| &shared.descriptor);
        plugin.stack == stack
            || plugin.stack == super::addon::ANY_STACK
            || stacks.any(|descriptor| descriptor.stack == stack && is_made_for(plugin, descriptor))
    }

    /// Returns whether a plugin is an add-on. If the plugin's stack defines its own role named `addon`, the plugin only fills that role and
    /// is not an add-on.
    pub fn is_addon(&self, plugin: &Descriptor) -> bool {
        let mut stacks = self.stacks().map(|stack| &stack.descriptor);
        super::addon::is_addon(plugin)
            && !stacks.any(|stack| stack.stack == plugin.stack && super::addon::is_role_of(stack))
    }

    /// Iterates over the plugins that fill `role` in `stack`.
    pub fn of_role<'a>(
        &'a self,
        stack: &'a str,
        role: &'a str,
    ) -> impl Iterator<Item = &'a SharedPlugin> {
        self.plugins.values().filter(move |plugin| {
            plugin.descriptor.role == role && self.is_of_stack(&plugin.descriptor, stack)
        })
    }
}

/// Returns whether a plugin is written for `stack`, or for a base stack that `stack` extends.
pub fn is_made_for(plugin: &Descriptor, stack: &Descriptor) -> bool {
    let is_extended = !plugin.role.is_empty() && stack.extends.contains_key(&plugin.stack);
    plugin.stack == stack.stack || is_extended
}

/// Returns whether a plugin supports a release of `stack`. The plugin must already satisfy [`is_made_for`].
pub fn fits_release(plugin: &Descriptor, stack: &Descriptor, release: &str) -> bool {
    let mut series = plugin.series.iter();
    match stack.extends.get(&plugin.stack) {
        Some(taken) if plugin.stack != stack.stack => series.any(|name| taken.contains(name)),
        _ => series.any(|name| name == release),
    }
}

/// Whether `name` is the path of a `.wasm` file or of a template plugin's folder. A single word is a plugin's name, even if a
/// folder has that name.
pub fn is_file_name(name: &str) -> bool {
    let path = Path::new(name);
    let is_path = name.starts_with('.') || name.contains(std::path::is_separator);
    path.extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("wasm"))
        || (is_path && template::is_folder(path))
}

/// Returns the name in `known` that is most similar to `name`, if the difference could be a typo.
pub fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<String> {
    known
        .map(|candidate| (strsim::damerau_levenshtein(name, candidate), candidate))
        .filter(|(distance, candidate)| *distance <= 1 + candidate.len() / 4)
        .min()
        .map(|(_, candidate)| candidate.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn descriptor(json: &str) -> Descriptor {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn a_stack_that_extends_another_takes_its_plugins_of_some_series() {
        let base = descriptor(r#"{"name": "brook", "stack": "brook"}"#);
        let wider =
            descriptor(r#"{"name": "river", "stack": "river", "extends": {"brook": ["v2"]}}"#);
        let bed = |series: &str| {
            let text = r#"{"name": "bed", "stack": "brook", "role": "bed", "series": ["SERIES"]}"#;
            descriptor(&text.replace("SERIES", series))
        };
        assert!(is_made_for(&bed("v2"), &wider) && is_made_for(&bed("v2"), &base));
        assert!(!is_made_for(&base, &wider), "a stack fills no role");
        assert!(fits_release(&bed("v2"), &wider, "v7"));
        assert!(!fits_release(&bed("v1"), &wider, "v7"));
        assert!(
            !fits_release(&bed("v7"), &wider, "v7"),
            "the name of another stack's release"
        );
        assert!(fits_release(&bed("v1"), &base, "v1") && !fits_release(&bed("v1"), &base, "v2"));
        let own = descriptor(r#"{"stack": "river", "role": "bed", "series": ["v7"]}"#);
        assert!(fits_release(&own, &wider, "v7") && !is_made_for(&own, &base));
    }
}
