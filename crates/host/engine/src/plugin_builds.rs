//! Selects the plugin builds that a chain records, and reports changes of a build.

use std::path::PathBuf;

use chain_cluster::{ClusterStore, ConnectFlags, Connection};
use chain_model::spec::{LoadedSpec, OutsidePlugin};
use chain_model::state::directory::DirectoryStore;
use chain_model::state::{Revision, Store};
use chain_process::suggestion::suggest;
use chain_render::Resolved;
use chain_render::resolve::DEFAULT_NAME;
use chain_runtime::Catalog;
use chain_runtime::recorded::{Direction, builds_of, describe, install_command, record_of};

use crate::local::Folder;
use crate::stored::home_connection::follow_reference;
use crate::target::LOOKUP_TIMEOUT;
use crate::{Event, Progress, Result};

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
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum PluginBuildError {
    #[error(
        "{file} pins plugin `{name}` {}, but chain `{chain}` uses {}\n\
         hint: to keep the chain's build, update or remove the plugin's entry under spec.plugins in the file\n\
         hint: to {} the chain to the pinned build, {}add `--accept-plugin {name}` to this command",
        describe(.pinned), describe(.used), Direction::of_builds(.used, .pinned).verb(),
        .install.as_ref().map(|command| format!("run `{command}`, then ")).unwrap_or_default(),
        name = .used.name
    )]
    OtherPin {
        file: PathBuf,
        chain: String,
        pinned: Box<OutsidePlugin>,
        used: Box<OutsidePlugin>,
        install: Option<String>,
    },
    #[error("--accept-plugin {0}: the chain does not use this plugin")]
    Unused(String),
    #[error(
        "--locked: the file does not pin a build of plugin `{name}`\nhint: under `spec`, add plugins: [{{name: {name}, digest: '{digest}'}}]"
    )]
    NotPinned { name: String, digest: String },
}

/// Selects in the catalog the builds that the chain records and that its file pins, except for the accepted plugins. Call it
/// before you set options in the spec, because options differ between builds.
///
/// # Errors
/// The file pins another build than the chain uses, and the user has not accepted the change.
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
    let metadata = &loaded.file.metadata;
    let chain = metadata.name.as_deref().unwrap_or(DEFAULT_NAME);
    // A later step reads the revision again, and reports any error.
    let in_cluster = Box::pin(cluster_revision(
        connect,
        metadata.namespace.as_deref(),
        chain,
    ));
    let revision = match source {
        Source::Cluster => in_cluster.await,
        Source::ClusterIfReachable => {
            let answer = tokio::time::timeout(LOOKUP_TIMEOUT, in_cluster).await;
            answer.ok().flatten()
        }
        Source::Folder(folder) => folder_revision(folder, chain).await,
        Source::Nowhere => None,
    };
    if let Some(revision) = revision {
        catalog.select_recorded(&revision, accepted);
        let builds = builds_of(&revision);
        for used in builds.iter().filter(|used| !accepted.contains(&used.name)) {
            check_pin(chain, used, loaded, catalog)?;
        }
        for used in &builds {
            let Some(default) = catalog.default_build(&used.name) else {
                continue;
            };
            let (other, is_accepted) = (&record_of(default), accepted.contains(&used.name));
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

async fn folder_revision(folder: &Folder, chain: &str) -> Option<Revision> {
    let state = folder.output().state(chain);
    if !state.is_dir() {
        return None;
    }
    let store = DirectoryStore::open(&state, chain).ok()?;
    let head = store.load_head().await.ok()??.head;
    store.read_revision(head.revision).await.ok()
}

async fn cluster_revision(
    connect: &ConnectFlags,
    namespace: Option<&str>,
    chain: &str,
) -> Option<Revision> {
    let mut connection = Connection::open(connect).await.ok()?;
    if let Some(namespace) = namespace {
        connection = connection.in_namespace(namespace);
    }
    let silent = Progress::default();
    let (primary, head) = follow_reference(connection, chain, &silent).await.ok()?;
    let head = head?;
    let store = ClusterStore::new(&primary, chain, &head.uid, &primary.namespace);
    store.read_revision(head.revision).await.ok()
}

/// Refuses a file that pins another build than `used`, the build of the chain.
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

/// Refuses an accepted plugin that the chain does not use.
pub fn check_accepted(accepted: &[String], resolved: &Resolved) -> Result<(), PluginBuildError> {
    let services = || resolved.all().chain(resolved.overrides.values());
    let is_unused = |name: &&String| !services().any(|service| service.plugin.name() == *name);
    let unused = accepted.iter().find(is_unused);
    unused.map_or(Ok(()), |name| Err(PluginBuildError::Unused(name.clone())))
}

/// Refuses a third-party plugin without a digest in `pins`, the list in the chain's file.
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
