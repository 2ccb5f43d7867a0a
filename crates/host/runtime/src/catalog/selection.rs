//! Selects the builds that one chain uses, when the catalog has several builds of a plugin.
//!
//! A selection replaces the default build of a name until it is reset. It never replaces a plugin that was given by path.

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
    /// Selects the builds that a revision records, instead of any earlier selection. Plugins in `accepted` keep their default build.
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

    /// Selects the pinned builds that are available. Plugins in `accepted` get their default build, if they have one.
    pub fn select_pinned(&mut self, pins: &[OutsidePlugin], accepted: &BTreeSet<String>) {
        for pin in pins {
            if accepted.contains(&pin.name) && self.default_build(&pin.name).is_some() {
                self.deselect(&pin.name);
            } else if let Some(build) = self.build(pin) {
                self.select(build);
            }
        }
    }

    /// Replaces the add-ons of a stored chain with placeholders, which run no code. With `only_missing`, available builds stay.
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

    /// Makes a build that a chain stores available to the chains that record it, with these permissions.
    pub fn add_accepted(&self, mut build: Plugin, permissions: BTreeSet<String>) {
        build.replaces = self.built_in_named(build.name());
        self.accepted().push(Arc::new(build.accepted(permissions)));
    }

    fn accepted(&self) -> MutexGuard<'_, Vec<SharedPlugin>> {
        self.accepted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the values of `--accept-plugin`, and the name of each default build that one of them selects as `NAME@VERSION`.
    pub fn accepted_names(&self, words: &[String]) -> BTreeSet<String> {
        let selected = words.iter().filter_map(|word| {
            let (name, version) = word.split_once('@')?;
            (self.default_build(name)?.descriptor.version == version).then(|| name.to_owned())
        });
        selected.chain(words.iter().cloned()).collect()
    }

    /// The build that a new chain gets for this name.
    pub fn default_build(&self, name: &str) -> Option<&SharedPlugin> {
        let displaced = self.displaced.get(name);
        displaced.map_or_else(|| self.plugins.get(name), Option::as_ref)
    }

    /// The build with the name and digest of `pin`, if it is on this computer.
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

    /// Whether a chain may use another build than the default build of some plugin.
    pub fn has_other_builds(&self) -> bool {
        self.all().any(|plugin| plugin.replaces.is_some())
            || !self.kept_builds().is_empty()
            || !self.accepted().is_empty()
    }

    /// Returns a copy of the catalog that also lists every kept build. It is used to parse the flags of those builds before the chain
    /// is known.
    #[must_use]
    pub fn with_kept_builds(&self) -> Self {
        let mut catalog = self.clone();
        for build in self.kept_builds() {
            let key = format!("{}@{}", build.name(), build.digest);
            catalog.plugins.insert(key, Arc::clone(build));
        }
        catalog
    }

    /// Reads the kept builds on first use. An unusable build counts as missing, so the error for a chain says how to install it.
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
                // Keep the origin, because hints need the path. The name alone means the default build.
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
