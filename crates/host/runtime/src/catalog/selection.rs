//! Selects the builds that one chain uses, when the catalog has several builds of a plugin.
//!
//! A selected build replaces the plugin's default build until the selection is reset. A plugin that the user gave by path is never
//! replaced.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::{MutexGuard, PoisonError};

use super::Catalog;
use crate::component::{Plugin, SharedPlugin};
use crate::recorded::{builds_of, was_built_in};
use chain_model::spec::ChainSpec;
use chain_model::spec::OutsidePlugin;
use chain_model::state::Head;
use chain_model::state::Revision;

impl Catalog {
    /// Selects the plugin builds that a chain's `revision` records, and discards any earlier selection. `accepted` lists the plugins that
    /// the user agreed to switch. These plugins use their default build instead of the recorded build.
    pub fn select_recorded(&mut self, revision: &Revision, accepted: &BTreeSet<String>) {
        for name in self.displaced.keys().cloned().collect::<Vec<_>>() {
            self.deselect(&name);
        }
        for pin in revision.lock.values() {
            let name = &pin.plugin;
            let built_in = self
                .plugins
                .get(name)
                .and_then(|plugin| plugin.replaces.clone());
            if let Some(built_in) = built_in
                && was_built_in(revision, name)
                && !accepted.contains(name)
            {
                self.select(built_in);
            }
        }
        self.select_pinned(&builds_of(revision), accepted);
    }

    /// Selects each plugin build in `pins`, if the build is available on this computer. `accepted` lists the plugins that the user agreed
    /// to switch. Such a plugin uses its default build instead, if it has one.
    pub fn select_pinned(&mut self, pins: &[OutsidePlugin], accepted: &BTreeSet<String>) {
        for pin in pins {
            if accepted.contains(&pin.name) && self.default_build(&pin.name).is_some() {
                self.deselect(&pin.name);
            } else if let Some(build) = self.build(pin) {
                self.select(build);
            }
        }
    }

    /// Replaces the add-ons of a stored chain with placeholders, which run no code. If `only_missing` is set, replaces an add-on only if
    /// its build is not available.
    pub fn select_placeholders(
        &mut self,
        spec: &ChainSpec,
        head: &Head,
        revision: &Revision,
        only_missing: bool,
    ) {
        for pin in &spec.plugins {
            if (!only_missing || self.build(pin).is_none())
                && let Some(placeholder) = crate::placeholder::of(pin, spec, head, revision)
            {
                self.select(Arc::new(placeholder));
            }
        }
    }

    /// Adds a plugin build that was read from a chain, and grants it `permissions`. Any chain that records this build can then use it.
    pub fn add_accepted(&self, mut build: Plugin, permissions: BTreeSet<String>) {
        build.replaces = self.built_in_named(build.name());
        self.accepted().push(Arc::new(build.accepted(permissions)));
    }

    fn accepted(&self) -> MutexGuard<'_, Vec<SharedPlugin>> {
        self.accepted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Converts the values of `--accept-plugin` to a set. A value may have the form `NAME@VERSION`. If the plugin's default build has that
    /// version, the plain `NAME` is added to the set too.
    pub fn accepted_names(&self, words: &[String]) -> BTreeSet<String> {
        let selected = words.iter().filter_map(|word| {
            let (name, version) = word.split_once('@')?;
            (self.default_build(name)?.descriptor.version == version).then(|| name.to_owned())
        });
        selected.chain(words.iter().cloned()).collect()
    }

    /// Returns the default build of the plugin `name`, which is the build that a new chain uses.
    pub fn default_build(&self, name: &str) -> Option<&SharedPlugin> {
        let displaced = self.displaced.get(name);
        displaced.map_or_else(|| self.plugins.get(name), Option::as_ref)
    }

    /// Finds the plugin build that has the same name and digest as `pin`. Returns `None` if this computer does not have that build.
    pub fn build(&self, pin: &OutsidePlugin) -> Option<SharedPlugin> {
        let digest = pin.digest.as_ref()?;
        let is_pinned =
            |plugin: &&SharedPlugin| plugin.name() == pin.name && plugin.digest == *digest;
        let default = self.default_build(&pin.name);
        let built_in = default.and_then(|plugin| plugin.replaces.as_ref());
        let accepted = self.accepted();
        let known = accepted
            .iter()
            .chain(default)
            .chain(built_in)
            .find(is_pinned);
        let found = known.or_else(|| self.kept_builds().iter().find(is_pinned));
        found.cloned()
    }

    /// Returns whether the catalog has any plugin build in addition to the default builds, such as an older build that a chain may still
    /// use.
    pub fn has_other_builds(&self) -> bool {
        self.all().any(|plugin| plugin.replaces.is_some())
            || !self.kept_builds().is_empty()
            || !self.accepted().is_empty()
    }

    /// Returns a copy of the catalog that also contains the saved plugin builds. Saved builds are not installed, but existing chains may
    /// still use them. The command line parser needs this copy, because it must accept the flags of those builds before it knows the chain.
    #[must_use]
    pub fn with_kept_builds(&self) -> Self {
        let mut catalog = self.clone();
        for build in self.kept_builds() {
            let key = format!("{}@{}", build.name(), build.digest);
            catalog.plugins.insert(key, Arc::clone(build));
        }
        catalog
    }

    /// Returns the saved plugin builds, which are not installed but which existing chains may still use. Reads them from disk on first use.
    /// Unusable builds are left out. If a chain needs such a build, the user gets an error that shows the install command.
    pub fn kept_builds(&self) -> &[SharedPlugin] {
        let Some((folder, builds)) = &self.kept else {
            return &[];
        };
        builds.get_or_init(|| {
            let entries = folder.all().unwrap_or_default().into_iter();
            let plugins = entries.filter_map(|entry| {
                let path = folder.component(&entry.digest);
                let origin = path.display().to_string();
                let mut plugin = Plugin::installed(entry, path).ok()?;
                // Set the plugin's origin to the path of the saved build. Hints must show that path, because the plugin's name alone would
                // select the default build.
                plugin.origin = origin;
                plugin.replaces = self.built_in_named(plugin.name());
                Some(Arc::new(plugin))
            });
            plugins.collect()
        })
    }

    fn select(&mut self, build: SharedPlugin) {
        let name = build.name().to_owned();
        if self
            .plugins
            .get(&name)
            .is_some_and(|plugin| plugin.is_from_file() || plugin.is_placeholder())
        {
            return;
        }
        let default = self.plugins.insert(name.clone(), build);
        self.displaced.entry(name).or_insert(default);
    }

    fn deselect(&mut self, name: &str) {
        match self.displaced.remove(name) {
            Some(Some(default)) => self.plugins.insert(name.to_owned(), default),
            Some(None) => self.plugins.remove(name),
            None => None,
        };
    }
}
