//! Selects which build of each plugin to use for a chain. By default, this is the build that is recorded in the chain's state. Also reports
//! when a different build is available or selected.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::{ClusterStore, ConnectFlags, Connection};
use chain_diagnostic::{Diagnose, suggest};
use chain_model::spec::names::{MAX_CHAIN_NAME, invalid_label};
use chain_model::spec::{LoadedSpec, OutsidePlugin};
use chain_model::state::{Revision, Store};
use chain_render::Resolved;
use chain_render::resolve::DEFAULT_NAME;
use chain_runtime::Catalog;
use chain_runtime::recorded::{
    Direction, builds_of, describe, install_command, may_switch, record_of,
};

use crate::Engine;
use crate::acceptance::{Builds, Declined, flag};
use crate::stored::home_connection::follow_reference;
use crate::{Event, Progress};
use chain_model::spec::{ChainSpec, Services};
use chain_model::state::Head;
use chain_workspace::output_folder::Folder;

/// Where [`select`] looks for the chain.
#[derive(Debug, Clone, Copy)]
pub enum Source<'a> {
    /// In the cluster.
    Cluster,
    /// In the cluster, if it responds within [`LOOKUP_TIMEOUT`].
    ClusterIfReachable,
    /// In a folder.
    Folder(&'a Folder),
    /// Nowhere, because the chain is new.
    Nowhere,
}

/// Why the plugin builds of a request are refused.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum PluginBuildError {
    #[error("{file} pins plugin `{}` {}, but chain `{chain}` uses {}", .used.name, describe(.pinned), describe(.used))]
    #[hint(
        "to keep the chain's build, update or remove the plugin's entry under spec.plugins in the file"
    )]
    #[hint("to {} the chain to the pinned build, {}add `--accept-plugin {}` to this command", Direction::of_builds(.used, .pinned).verb(), .install.as_ref().map(|command| format!("run `{command}`, then ")).unwrap_or_default(), .used.name)]
    OtherPin {
        file: PathBuf,
        chain: String,
        pinned: Box<OutsidePlugin>,
        used: Box<OutsidePlugin>,
        install: Option<String>,
    },
    #[error("the chain uses {}, which you have not accepted", builds.iter().map(|build| format!("plugin `{}` {}", build.name, describe(build))).collect::<Vec<_>>().join(" and "))]
    #[hint("to accept the stored code and its permissions, add: {}", builds.iter().map(flag).collect::<Vec<_>>().join(" "))]
    #[hint(hints)]
    NotAccepted {
        builds: Vec<OutsidePlugin>,
        hints: Vec<String>,
    },
    #[error(
        "only the user can give a Secret or ConfigMap to a pod, but a plugin's operation has tried to"
    )]
    ChosenByPlugin,
    #[error("--accept-plugin {0}: the chain does not use this plugin")]
    Unused(String),
    #[error("--locked: the file does not pin a build of plugin `{name}`")]
    #[hint("under `spec`, add plugins: [{{name: {name}, digest: '{digest}'}}]")]
    NotPinned { name: String, digest: String },
}

/// The state of a stored chain.
struct Stored {
    head: Head,
    revision: Revision,
    builds: Builds<'static>,
}

impl Engine {
    /// Makes `catalog` provide the plugin builds that a spec needs. If a needed build is stored with the chain, asks the user to accept it.
    /// Then calls [`select`].
    ///
    /// The spec may come from the chain's state instead of a file. It then includes the default option values of the old builds. If the
    /// user has accepted a new build of a plugin, that plugin's old default values are removed.
    pub async fn select_builds(
        &self,
        catalog: &mut Catalog,
        source: Source<'_>,
        loaded: &mut LoadedSpec,
        progress: &Progress,
    ) -> Result<Declined> {
        let declined = Box::pin(self.provide_builds(catalog, source, loaded, false)).await?;
        Box::pin(select(&self.connect, catalog, source, loaded, progress)).await?;
        Ok(declined)
    }

    /// Reads what the user has approved for the chain's plugins into `loaded`. `grants` are the values of `--grant`. Returns the chain's
    /// current revision, if the spec comes from a file or selects a profile.
    pub async fn load_approvals(
        &self,
        source: Source<'_>,
        loaded: &mut LoadedSpec,
        grants: &[String],
    ) -> Result<Option<Revision>> {
        loaded.approvals.grants = crate::grants::by_name_or_digest(grants)?;
        if loaded.path.is_none() && chain_render::profile::selected(&loaded.file.spec).is_none() {
            return Ok(None);
        }
        let stored = Box::pin(read(&self.connect, source, loaded)).await;
        loaded.approvals.state =
            stored.map(|stored| std::sync::Arc::new((stored.head, stored.revision)));
        Ok(loaded.approvals.state.as_ref().map(|state| state.1.clone()))
    }

    /// Like [`Engine::select_builds`], but does not call `select`. If `skips_addons` is true, all add-ons are replaced with placeholders.
    pub(crate) async fn provide_builds(
        &self,
        catalog: &mut Catalog,
        source: Source<'_>,
        loaded: &mut LoadedSpec,
        skips_addons: bool,
    ) -> Result<Declined> {
        let spec = &loaded.file.spec;
        let skips_addons = skips_addons && !spec.addons.is_empty();
        if !lacks_plugins(spec, catalog) && loaded.accepted_plugins.is_empty() && !skips_addons {
            return Ok(Declined::default());
        }
        let Some(Stored {
            head,
            revision,
            builds,
        }) = read(&self.connect, source, loaded).await
        else {
            return Ok(Declined::default());
        };
        let (spec, accepted) = (&mut loaded.file.spec, &loaded.accepted_plugins);
        if skips_addons {
            catalog.select_placeholders(spec, &head, &revision, false);
        }
        // List the required builds. A build that the spec pins replaces the build of the current revision. For example, the spec of a
        // rollback pins earlier builds.
        let mut pins = builds_of(&revision);
        pins.retain(|used| {
            spec.plugins
                .iter()
                .all(|pin| pin.name != used.name || pin.digest.is_none())
        });
        pins.extend(spec.plugins.iter().cloned());
        let is_needed = |name: &str| {
            !accepted.contains(name)
                && !catalog
                    .known(name)
                    .is_ok_and(|plugin| plugin.is_placeholder())
        };
        let declined = self
            .acceptance
            .review(catalog, &builds, &pins, &is_needed)
            .await?;
        if loaded.path.is_none() {
            chain_render::settings::remove_defaults(spec, &revision, accepted, catalog);
        }
        Ok(declined)
    }
}

/// Returns whether a spec needs a plugin build that is missing from the catalog. As a side effect, if the spec refers to a plugin by file
/// path, adds that plugin to the catalog.
fn lacks_plugins(spec: &ChainSpec, catalog: &mut Catalog) -> bool {
    let services = spec
        .services
        .values()
        .flat_map(Services::instances)
        .filter_map(|service| service.plugin);
    let addons = spec
        .addons
        .iter()
        .filter_map(|addon| addon.plugin().map(str::to_owned));
    let names = services.chain(addons).chain(spec.stack.clone());
    let unknown = names.filter(|name| {
        name != "none" && catalog.find_for(spec, name).is_err() && catalog.stack(name).is_err()
    });
    unknown.count() > 0 || spec.plugins.iter().any(|pin| catalog.build(pin).is_none())
}

/// Reads the stored state of the chain that a spec describes. Returns `None` on any error, because a later step reads the chain again and
/// reports the error.
async fn read(connect: &ConnectFlags, source: Source<'_>, loaded: &LoadedSpec) -> Option<Stored> {
    let metadata = &loaded.file.metadata;
    let chain = metadata.name.as_deref().unwrap_or(DEFAULT_NAME);
    let in_cluster = Box::pin(read_cluster(connect, metadata.namespace.as_deref(), chain));
    match source {
        Source::Cluster => in_cluster.await,
        Source::ClusterIfReachable => tokio::time::timeout(LOOKUP_TIMEOUT, in_cluster)
            .await
            .ok()
            .flatten(),
        Source::Folder(folder) => read_folder(folder, chain).await,
        Source::Nowhere => None,
    }
}

/// Selects which build of each plugin the catalog provides. This is the build that is recorded in the chain's state or pinned in the chain
/// file. Skips a plugin if the user has accepted a different build of it. Call this before you set options in the spec, because different
/// builds have different options.
///
/// Fails if the file pins a different build than the chain uses, unless the user has accepted that change.
pub async fn select(
    connect: &ConnectFlags,
    catalog: &mut Catalog,
    source: Source<'_>,
    loaded: &LoadedSpec,
    progress: &Progress,
) -> Result<()> {
    let (pins, accepted) = (&loaded.file.spec.plugins, &loaded.accepted_plugins);
    if pins.is_empty() && accepted.is_empty() && !catalog.has_other_builds() {
        return Ok(());
    }
    if let Some(Stored { head, revision, .. }) = read(connect, source, loaded).await {
        let chain = &head.chain;
        catalog.select_recorded(&revision, accepted);
        let builds = builds_of(&revision);
        for used in builds.iter().filter(|used| !accepted.contains(&used.name)) {
            check_pin(chain, used, loaded, catalog)?;
        }
        for used in &builds {
            let Some(default) = catalog.default_build(&used.name) else {
                continue;
            };
            let (other, is_accepted) = (
                &record_of(default),
                may_switch(used, default, accepted, pins),
            );
            if other.digest != used.digest
                && (is_accepted || default.is_installed() && catalog.build(used).is_some())
            {
                progress.emit(Event::OtherPluginBuild {
                    chain,
                    used,
                    other,
                    is_accepted,
                });
            }
        }
    }
    catalog.select_pinned(pins, accepted);
    Ok(())
}

async fn read_folder(folder: &Folder, chain: &str) -> Option<Stored> {
    let state = folder.output().state(chain);
    // Validate the chain's name before reading from the folder. The name may come from a bundle or a converter, and has not been checked
    // yet.
    if invalid_label(chain, MAX_CHAIN_NAME).is_some() || !state.is_dir() {
        return None;
    }
    let store = folder.output().store(chain).ok()?;
    let head = store.load_head().await.ok()??.head;
    let revision = store.read_revision(head.revision).await.ok()?;
    Some(Stored {
        head,
        revision,
        builds: Builds::Folder(store),
    })
}

async fn read_cluster(
    connect: &ConnectFlags,
    namespace: Option<&str>,
    chain: &str,
) -> Option<Stored> {
    let mut connection = Connection::open(connect).await.ok()?;
    if let Some(namespace) = namespace {
        connection = connection.in_namespace(namespace);
    }
    let silent = Progress::default();
    let (primary, head) = follow_reference(connection, chain, &silent).await.ok()?;
    let head = head?;
    let store = ClusterStore::new(&primary, chain, &head.uid, &primary.namespace);
    let revision = store.read_revision(head.revision).await.ok()?;
    Some(Stored {
        head,
        revision,
        builds: Builds::Cluster(Box::new(store)),
    })
}

/// Refuses a file that pins a different build than `used`, which is the chain's current build.
fn check_pin(
    chain: &str,
    used: &OutsidePlugin,
    loaded: &LoadedSpec,
    catalog: &Catalog,
) -> Result<(), PluginBuildError> {
    let mut pins = loaded.file.spec.plugins.iter();
    let differs = |pin: &&OutsidePlugin| pin.digest.is_some() && pin.digest != used.digest;
    let pin = pins.find(|pin| pin.name == used.name).filter(differs);
    let (Some(pin), Some(path)) = (pin, &loaded.path) else {
        return Ok(());
    };
    let default = catalog.default_build(&pin.name);
    let is_default = default.is_some_and(|build| pin.digest.as_ref() == Some(&build.digest));
    let is_local = pin.source.is_none() && pin.signed_by.is_none();
    let install = (!is_default).then(|| match catalog.build(pin).filter(|_| is_local) {
        Some(kept) => suggest!("plugin", "install", kept.origin).to_string(),
        None => install_command(pin).to_string(),
    });
    Err(PluginBuildError::OtherPin {
        file: path.clone(),
        chain: chain.to_owned(),
        pinned: Box::new(pin.clone()),
        used: Box::new(used.clone()),
        install,
    })
}

/// Checks the values of `--accept-plugin`. Fails if a value names a plugin that the chain does not use.
pub fn check_accepted(accepted: &[String], resolved: &Resolved) -> Result<(), PluginBuildError> {
    let services = || resolved.all().chain(resolved.overrides.values());
    let is_unused = |name: &&String| {
        let (name, build) = name.split_once('@').unwrap_or((name.as_str(), ""));
        let is_version = !build.is_empty() && !build.contains(':');
        !services().any(|service| {
            let is_base = service
                .plugin
                .base()
                .is_some_and(|base| base.name() == name);
            (is_base && build.is_empty())
                || (service.plugin.name() == name
                    && (!is_version || service.plugin.descriptor.version == build))
        })
    };
    let unused = accepted.iter().find(is_unused);
    unused.map_or(Ok(()), |name| Err(PluginBuildError::Unused(name.clone())))
}

/// Implements `--locked`. Fails unless the chain file pins every third-party plugin to a digest. `pins` is the file's list of plugins.
pub fn check_locked(pins: &[OutsidePlugin], resolved: &Resolved) -> Result<(), PluginBuildError> {
    let is_pinned = |name: &str| {
        pins.iter()
            .any(|pin| pin.digest.is_some() && pin.name == name)
    };
    match resolved
        .spec
        .plugins
        .iter()
        .find(|plugin| !is_pinned(&plugin.name))
    {
        Some(plugin) => Err(PluginBuildError::NotPinned {
            name: plugin.name.clone(),
            digest: plugin.digest.clone().unwrap_or_default(),
        }),
        None => Ok(()),
    }
}

/// How long a client dry run waits for a cluster that may be unreachable.
pub const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
