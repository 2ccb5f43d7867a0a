//! Lets a user accept the plugin builds that are stored with a chain or in a backup.
//!
//! Storing a build does not give it any permission. No code of a stored build runs until the user accepts the build. Accepting a build
//! copies the build and its granted permissions to the user's folders.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context as _, Result};
use chain_cluster::ClusterStore;
use chain_model::spec::OutsidePlugin;
use chain_model::spec::schedule::Approval;
use chain_model::state::{Store, StoreError};
use chain_process::log_target::PLUGIN;
use chain_render::Resolved;
use chain_runtime::installed::{InstalledPlugin, InstalledPlugins};
use chain_runtime::recorded::{
    Direction, describe, first_word, install_command, may_switch, record_of, stored_address,
    switch_word,
};
use chain_runtime::{Catalog, Plugin};
use chain_workspace::directory::DirectoryStore;

use crate::grants;
use crate::plugin_builds::PluginBuildError;

/// A stored plugin build that the user must accept or decline.
pub struct Offer<'a> {
    /// The plugin build. Only its descriptor (its metadata, such as the name and the requested permissions) has been read.
    pub plugin: &'a Plugin,
    /// The information that the chain stores about the build. Nobody has verified the signer and the source that are named there.
    pub record: &'a OutsidePlugin,
    /// Whether the user has accepted the build by listing it in [`Acceptance::names`].
    pub is_named: bool,
}

/// Shows a plugin build to the user. Returns whether the user accepts the build, including all permissions that the build requests.
pub type Reviewer = Box<dyn Fn(&Offer<'_>) -> bool + Send + Sync>;

/// Decides which stored builds may run. The default accepts none.
#[derive(Default)]
pub struct Acceptance {
    /// The builds to accept, as `NAME` or `NAME@DIGEST`. A `NAME` without a digest is ignored if this computer already has a plugin
    /// with that name.
    pub names: Vec<String>,
    /// Asks the user about builds that are not listed in `names`. If this is `None`, only the listed builds are accepted.
    pub reviewer: Option<Reviewer>,
    /// The plugin builds that a scheduled task may run, as listed in the task's `CronJob`. They are accepted for this process only.
    pub approval: Approval,
    /// If true, builds are accepted for this process only. Neither the builds nor their permissions are saved. Set this for a dry
    /// run.
    pub is_temporary: bool,
    /// The digests of the builds that the user has declined. The user is not asked about these builds again.
    declined: Mutex<BTreeSet<String>>,
}

/// Where builds are stored.
pub enum Builds<'a> {
    /// The chain's state in a cluster.
    Cluster(Box<ClusterStore>),
    /// The chain's state in an output folder.
    Folder(DirectoryStore),
    /// The archives of a backup, by digest.
    Backup(&'a BTreeMap<String, Vec<u8>>),
}

impl Builds<'_> {
    async fn read(&self, build: &OutsidePlugin) -> Result<Option<Plugin>> {
        let Some(address) = build.digest.as_deref().and_then(stored_address) else {
            return Ok(None);
        };
        let component = match self {
            Self::Cluster(store) => store.read_folder(address).await.map(Some),
            Self::Folder(store) => store.read_folder(address).await.map(Some),
            Self::Backup(archives) => Ok(archives.get(address).cloned()),
        };
        let component = match component {
            Err(StoreError::Missing { .. }) => None,
            component => component?,
        };
        let plugin = component
            .map(|bytes| Plugin::from_component("the stored build", bytes))
            .transpose()?;
        Ok(plugin.filter(|plugin| plugin.name() == build.name))
    }
}

/// The stored plugin builds that the user has not accepted. A request can still succeed if it replaces or removes these builds.
#[derive(Default)]
#[must_use]
pub struct Declined(Vec<(OutsidePlugin, Vec<String>)>);

impl Declined {
    /// Returns the resolved spec. Fails if the spec needs a build that the user has not accepted.
    pub fn check<E: From<PluginBuildError>>(
        self,
        resolved: Result<Resolved, E>,
    ) -> Result<Resolved, E> {
        let uses = |resolved: &Resolved, name: &str| {
            chain_render::resolve::outside::plugins(resolved).any(|plugin| plugin.name() == name)
        };
        let needed = self.0.into_iter().filter(|(build, _)| {
            resolved
                .as_ref()
                .map_or(true, |resolved| uses(resolved, &build.name))
        });
        let (builds, hints): (Vec<_>, Vec<_>) = needed.unzip();
        if builds.is_empty() {
            return resolved;
        }
        Err(PluginBuildError::NotAccepted {
            builds,
            hints: hints.concat(),
        }
        .into())
    }
}

/// Returns the command-line flag that accepts exactly this build. The build's name and digest are untrusted, so spaces and special
/// characters are removed from them.
pub fn flag(build: &OutsidePlugin) -> String {
    let mut word = format!(
        "{}@{}",
        build.name,
        build.digest.as_deref().unwrap_or_default()
    );
    word.retain(|letter| letter.is_ascii_alphanumeric() || "_-@:".contains(letter));
    format!("--accept-plugin {word}")
}

impl Acceptance {
    /// Adds the accepted plugin builds to the catalog, and returns the declined builds. Each entry of `builds` is read from
    /// `source`. The user is asked about a build only if `is_needed` returns true for the build's name.
    pub async fn review(
        &self,
        catalog: &Catalog,
        source: &Builds<'_>,
        builds: &[OutsidePlugin],
        is_needed: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Declined> {
        let mut declined = Declined::default();
        for record in builds {
            let (name, digest) = (&record.name, record.digest.as_deref().unwrap_or_default());
            let (local, approved) = (
                catalog.default_build(name),
                self.approval.builds.get(digest),
            );
            let is_named = self.names.iter().any(|word| {
                *word == format!("{name}@{digest}") || (word == name && local.is_none())
            });
            let is_available = catalog
                .build(record)
                .is_some_and(|build| approved.is_none() || build.accepted_permissions().is_some());
            // Detect an ambiguous name: the user gave a plugin name without a digest, and this computer has an older build of that
            // plugin. Such a name selects neither the stored build nor the local build.
            let is_ambiguous = self.names.contains(name)
                && local.is_some_and(|local| {
                    !may_switch(record, local, &catalog.accepted_names(&self.names), &[])
                });
            if is_available || !(is_named || approved.is_some() || is_ambiguous || is_needed(name))
            {
                continue;
            }
            let Some(mut plugin) = source.read(record).await? else {
                continue;
            };
            if let Some(permissions) = approved {
                catalog.add_accepted(plugin, permissions.clone());
            } else if !is_ambiguous
                && self.ask(&Offer {
                    plugin: &plugin,
                    record,
                    is_named,
                })
            {
                match (!self.is_temporary).then(|| save(&plugin, record)) {
                    None => {}
                    Some(Ok(path)) => plugin.origin = path,
                    Some(Err(error)) => {
                        tracing::info!(target: PLUGIN, "{name} is accepted for this command only: {error}");
                    }
                }
                let permissions = grants::asked(&plugin);
                catalog.add_accepted(plugin, permissions);
            } else {
                let mut hints = alternatives(record, local.map(|local| record_of(local)));
                hints.extend(is_ambiguous.then(|| {
                    format!("remove `--accept-plugin {name}`, which does not select an older build")
                }));
                declined.0.push((record.clone(), hints));
            }
        }
        Ok(declined)
    }

    fn ask(&self, offer: &Offer<'_>) -> bool {
        let mut declined = self.declined.lock().unwrap_or_else(PoisonError::into_inner);
        let is_accepted = !declined.contains(&offer.plugin.digest)
            && self
                .reviewer
                .as_ref()
                .map_or(offer.is_named, |review| review(offer));
        declined.extend((!is_accepted).then(|| offer.plugin.digest.clone()));
        is_accepted
    }
}

/// Returns the hints for using a plugin without accepting its stored build.
fn alternatives(record: &OutsidePlugin, local: Option<OutsidePlugin>) -> Vec<String> {
    let name = first_word(&record.name);
    let install = record.source.as_ref().map(|_| {
        format!(
            "to get {name} from its source instead, run: {}",
            install_command(record)
        )
    });
    let switch = local.map(|local| {
        let verb = Direction::of_builds(record, &local).verb();
        format!(
            "to {verb} to your build {}, pass `--accept-plugin {}` to create or apply",
            describe(&local),
            switch_word(record, &local)
        )
    });
    install.into_iter().chain(switch).collect()
}

/// Saves the granted permissions first, and then the build. A saved build counts as accepted. Returns the path of the saved build.
fn save(plugin: &Plugin, record: &OutsidePlugin) -> Result<String> {
    let kept = InstalledPlugins::of_user()
        .context("cannot keep the build")?
        .kept();
    grants::add(plugin, grants::asked(plugin))?;
    let entry = InstalledPlugin::new(plugin, "", record.source.as_deref().unwrap_or_default());
    kept.add(&plugin.component()?.unwrap_or_default(), &entry)
        .context("cannot keep the build")?;
    Ok(kept.component(&plugin.digest).display().to_string())
}
