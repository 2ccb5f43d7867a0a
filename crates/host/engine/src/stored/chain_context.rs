//! Loads a stored chain so that commands and plugin operations can use it. Loading includes resolving the spec of the chain's current
//! revision.

use std::collections::BTreeSet;

use super::home_connection::{self, HomeConnection};
use super::{StoredError, given_by_path, stored_spec};
use crate::acceptance::{Builds, Declined};
use crate::event::stored::StoredEvent;
use crate::{Engine, Progress};
use anyhow::Result;
use chain_cluster::status::ChainStatus;
use chain_cluster::{ClusterStore, Clusters, Connection};
use chain_diagnostic::{diagnostic, suggest, text};
use chain_model::finding::{Code, Finding};
use chain_model::spec::OutsidePlugin;
use chain_model::spec::{ChainFile, LoadedSpec};
use chain_model::state::marks::OldDefaultsAnswer;
use chain_model::state::{Head, ObjectMetadata, PublicData, Revision, Store as _};
use chain_render::expand::{expand, topology};
use chain_render::migrate::node_files;
use chain_render::profile::access::{Access, OpenValue};
use chain_render::resolve::outside::check_record;
use chain_render::stopped::stopped;
use chain_render::{Inputs, Resolved, ResolvedService, parties, resolve_pinned};
use chain_runtime::contract::{Subject, Topology};
use chain_runtime::recorded::{first_word, install_command, stored_address};
use chain_runtime::{Catalog, Runtime};

/// A stored chain, with everything that operations need.
#[derive(Clone)]
pub struct ChainContext {
    /// The content of the state ConfigMap.
    pub head: Head,
    /// The public data of the current revision.
    pub public: PublicData,
    /// The resolved spec.
    pub resolved: Resolved,
    /// The stack and the services.
    pub services: Vec<ResolvedService>,
    /// The chain's topology, including all subjects.
    pub topology: Topology,
    /// The connections to the chain's clusters.
    pub clusters: Clusters,
    /// The store that holds the chain's state.
    pub store: ClusterStore,
    /// The WebAssembly runtime.
    pub runtime: Runtime,
    /// The current revision.
    pub revision: Revision,
    /// The namespace that the command was run in, if that is not the chain's primary namespace.
    pub from: Option<String>,
}

impl ChainContext {
    /// Returns whether some nodes still run in the workloads of the tool from which the chain takes them over.
    pub async fn is_taking_over(&self) -> Result<bool> {
        Ok(!self.stopped()?.is_empty()
            && crate::workloads::has_running_predecessor(&self.clusters, self.nodes()).await?)
    }

    /// Returns the IDs of the nodes whose pods are ready and not about to stop.
    pub async fn ready_nodes(&self) -> Result<BTreeSet<String>> {
        let nodes: Vec<Subject> = self.nodes().cloned().collect();
        Ok(crate::workloads::ready_nodes(&self.clusters, &self.head.chain, &nodes).await?)
    }

    /// Reads the chain called `name`. If `name` is `None`, reads the only chain in the namespace. If the chain's state is in another
    /// namespace, follows the reference ConfigMap to that namespace.
    pub async fn read(
        engine: &mut Engine,
        connection: &Connection,
        name: Option<&str>,
        progress: &Progress,
    ) -> Result<Self> {
        let home = home_connection::find(connection, name, progress).await?;
        Self::from_home(engine, home, progress).await
    }

    /// Loads a chain whose state and primary namespace have already been looked up.
    pub async fn from_home(
        engine: &mut Engine,
        home: HomeConnection,
        progress: &Progress,
    ) -> Result<Self> {
        let chain = Self::of(engine, &home.connection, home.head, progress).await?;
        Ok(Self {
            from: home.from,
            ..chain
        })
    }

    /// Loads a chain from its state record (`head`). `connection` must use the chain's primary namespace. As a side effect, the engine
    /// switches to the plugin builds that are recorded for this chain.
    pub async fn of(
        engine: &mut Engine,
        connection: &Connection,
        head: Head,
        progress: &Progress,
    ) -> Result<Self> {
        let clusters = connect_clusters(engine, connection, &head).await?;
        Self::in_clusters(engine, clusters, head, progress).await
    }

    /// Like [`Self::of`], for a command that only inspects the chain. Omits the clusters that `status` could not reach.
    pub async fn reachable(
        engine: &mut Engine,
        connection: &Connection,
        head: Head,
        status: &ChainStatus,
        progress: &Progress,
    ) -> Result<Self> {
        if status.unreached.is_empty() {
            return Self::of(engine, connection, head, progress)
                .await?
                .with_unmoved_nodes(status);
        }
        let clusters =
            Clusters::reachable(&engine.connect, connection.clone(), &head.clusters).await;
        Self::in_clusters(engine, clusters, head, progress).await
    }

    /// Counts the nodes that still run in another tool's workloads as running, and sends their requests to these workloads.
    fn with_unmoved_nodes(mut self, status: &ChainStatus) -> Result<Self> {
        for node in status.nodes.iter().filter(|node| node.is_unmoved()) {
            let mut subjects = self.topology.subjects.iter_mut();
            let Some(subject) = subjects.find(|subject| {
                !subject.foreign && subject.name == node.name && subject.kind == node.kind
            }) else {
                continue;
            };
            subject.workload = node.predecessor.as_ref().map(ToString::to_string);
            let (id, current) = (
                [subject.id.clone()],
                self.resolved.spec.stopped.take().unwrap_or_default(),
            );
            self.resolved.spec.stopped = Some(crate::stop_list::changed(
                &id,
                false,
                &current,
                &self.topology.subjects,
            )?);
        }
        Ok(self)
    }

    async fn in_clusters(
        engine: &mut Engine,
        clusters: Clusters,
        head: Head,
        progress: &Progress,
    ) -> Result<Self> {
        let mut catalog = engine.catalog.clone();
        let chain = Box::pin(Self::load(
            engine,
            &mut catalog,
            clusters,
            head,
            true,
            progress,
        ))
        .await;
        engine.catalog = catalog;
        chain
    }

    /// Returns the IDs of the nodes in the clusters that [`Self::reachable`] has omitted.
    pub(crate) fn unreached_nodes(&self) -> impl Iterator<Item = String> {
        let nodes = self
            .nodes()
            .filter(|node| self.clusters.of(&node.cluster).is_err());
        nodes.map(|node| node.id.clone())
    }

    /// Reads the current state of a chain that this engine has used before. Reports no warnings about its plugins.
    pub async fn current(engine: &Engine, home: &Connection, name: &str) -> Result<Self> {
        let store = ClusterStore::new(home, name, "", &home.namespace);
        let stored = store.load_head().await?;
        let stored = stored.ok_or_else(|| StoredError::Deleted(name.to_owned()))?;
        let (mut catalog, quiet) = (engine.catalog.clone(), Progress::default());
        let clusters = connect_clusters(engine, home, &stored.head).await?;
        Box::pin(Self::load(
            engine,
            &mut catalog,
            clusters,
            stored.head,
            true,
            &quiet,
        ))
        .await
    }

    /// Like [`Self::of`], but never prompts the user and reports no warnings. Also does not change which plugin builds the engine uses.
    pub async fn quietly(engine: &Engine, home: &Connection, head: Head) -> Result<Self> {
        let (mut catalog, quiet) = (engine.catalog.clone(), Progress::default());
        let clusters = connect_clusters(engine, home, &head).await?;
        Box::pin(Self::load(
            engine,
            &mut catalog,
            clusters,
            head,
            false,
            &quiet,
        ))
        .await
    }

    /// Reads this chain again, after it was changed.
    pub async fn reload(&self, engine: &Engine) -> Result<Self> {
        Self::current(engine, self.clusters.of("")?, &self.head.chain).await
    }

    async fn load(
        engine: &Engine,
        catalog: &mut Catalog,
        clusters: Clusters,
        head: Head,
        may_ask: bool,
        progress: &Progress,
    ) -> Result<Self> {
        let connection = clusters.of("")?;
        let namespace = connection.namespace.clone();
        if head.revision == 0 {
            let chain = head.chain;
            return Err(StoredError::Unfinished { chain, namespace }.into());
        }
        let store =
            ClusterStore::new(connection, &head.chain, &head.uid, &namespace).reaching(&clusters);
        // The cleanup after an interrupted operation calls that operation again, which may need any file.
        let store = store.abridging(engine.abridges_files && head.journal().undo.is_empty());
        let revision = store.read_revision(head.revision).await?;
        let store = store.abridging(!revision.omitted.is_empty());
        let public = store.read_public(&revision.public).await?;
        let mut file =
            stored_spec::with_metadata(&head.chain, &revision, ObjectMetadata::default())?;
        let is_needed = |name: &str| {
            may_ask
                && file
                    .spec
                    .addons
                    .iter()
                    .all(|addon| addon.plugin.as_deref() != Some(name))
        };
        let builds = Builds::Cluster(Box::new(store.clone()));
        let declined: Declined = engine
            .acceptance
            .review(catalog, &builds, &file.spec.plugins, &is_needed)
            .await?;
        catalog.select_recorded(&revision, &BTreeSet::new());
        // Replace the unavailable add-on plugins with placeholders. Do this in a clone of the catalog, because a later request to the same
        // engine may need the real add-ons.
        let catalog = &mut catalog.clone();
        catalog.select_placeholders(&file.spec, &head, &revision, true);
        check_builds(&head, &revision, &file, catalog, &namespace, progress)?;
        for (plugin, note) in &node_files::omit_paths(&mut file.spec, &revision, catalog) {
            progress.emit(crate::Event::PluginNote {
                plugin,
                note: note.clone(),
            });
        }
        let loaded = LoadedSpec {
            file,
            ..LoadedSpec::default()
        };
        let resolved = declined.check(
            resolve_pinned(Inputs { loaded, namespace }, catalog).map_err(anyhow::Error::from),
        )?;
        check_record(&resolved, &revision)?;
        given_by_path::warn_of_overrides(&resolved, progress);
        if !engine.acceptance.is_temporary {
            given_by_path::keep_copies(&resolved, progress);
        }
        let runtime = engine.runtime()?;
        let foreign = parties::subjects(&public.parties);
        let with_defaults = chain_render::chain_update::keep_previous(&resolved, &revision);
        let applied = with_defaults.as_ref().unwrap_or(&resolved);
        let subjects = expand(applied, Some(&head), foreign, head.born_ms, &runtime)?;
        let services = applied.all().cloned().collect();
        let topology = topology(applied, subjects);
        Ok(Self {
            head,
            public,
            resolved,
            services,
            topology,
            clusters,
            store,
            runtime,
            revision,
            from: None,
        })
    }

    /// Returns a warning for each add-on that cannot be used, because its plugin is not installed or not accepted by the user. `effect` is
    /// text for the warning that says what the command skips as a result.
    pub fn unavailable_addons(&self, effect: &str) -> Vec<Finding> {
        let warning = |build: &OutsidePlugin| {
            let is_stored = build
                .digest
                .as_deref()
                .and_then(stored_address)
                .is_some_and(|address| self.public.folders.contains(address));
            let (state, hint) = if is_stored {
                (
                    "accepted",
                    format!(
                        "to review and accept it, run: {}",
                        suggest!("diff", self.head.chain).in_namespace(&self.resolved.namespace)
                    ),
                )
            } else {
                (
                    "installed",
                    format!("to install it, run: {}", install_command(build)),
                )
            };
            Code::PluginUnavailable
                .warning(format!(
                    "plugin `{}` is not {state}, so {effect}",
                    first_word(&build.name)
                ))
                .hint(hint)
        };
        self.resolved.placeholders().map(warning).collect()
    }

    /// Returns the complete chain file of the current revision.
    pub async fn file(&self) -> Result<ChainFile> {
        self.file_at(&self.head, false).await
    }

    /// Returns the complete chain file of the latest stored revision. That revision can be newer than `self.revision`, if the running
    /// command has changed the chain since loading it.
    pub async fn latest_file(&self) -> Result<ChainFile> {
        self.latest_file_with(false).await
    }

    /// Like [`Self::latest_file`]. If `is_abridged` is true, the chain file may have abridged copies of large files.
    pub(crate) async fn latest_file_with(&self, is_abridged: bool) -> Result<ChainFile> {
        let latest = self.store.load_head().await?.map(|stored| stored.head);
        let latest = latest.filter(|head| head.revision != self.head.revision);
        self.file_at(latest.as_ref().unwrap_or(&self.head), is_abridged)
            .await
    }

    async fn file_at(&self, head: &Head, is_abridged: bool) -> Result<ChainFile> {
        let home = self.clusters.of("")?;
        if head.revision == self.head.revision && (is_abridged || self.revision.omitted.is_empty())
        {
            return stored_spec::file_of(home, head, &self.revision).await;
        }
        let store = self.store.clone().abridging(is_abridged);
        let revision = store.read_revision(head.revision).await?;
        stored_spec::file_of(home, head, &revision).await
    }

    /// Finds a subject of the given kind, such as a peer. `name` can be the subject's ID or its full name. It can also be `NAME.PARENT`,
    /// where `PARENT` is the name of the subject's parent. A short name, such as `peer0` for `peer0.org1`, works if it is unique.
    pub fn subject(&self, kind: &str, name: &str) -> Option<&Subject> {
        named(&self.topology.subjects, kind, name)
    }

    /// Returns the open values that equal an old default, unless the user has closed the chain, or has created it with these values.
    pub fn old_defaults(&self) -> Result<Vec<OpenValue>> {
        let answer = self.head.old_defaults_answer(self.revision.number);
        if answer.is_some_and(|answer| answer != OldDefaultsAnswer::Keep) {
            return Ok(Vec::new());
        }
        let access = Access::of(&self.resolved.stack.plugin.descriptor)?;
        let mut open = access.old_defaults(self.revision.spec.clone(), &self.resolved);
        open.retain(|value| value.closed.is_some());
        Ok(open)
    }

    /// Returns the IDs of the subjects that are deliberately stopped or paused. Fails if the stored spec names a subject that does not
    /// exist.
    pub fn stopped(&self) -> Result<BTreeSet<String>> {
        let named = self.resolved.spec.stopped.clone().unwrap_or_default();
        let mut ids = stopped(&named, &self.topology.subjects)?;
        ids.extend(self.head.journal().nodes().cloned());
        Ok(ids)
    }

    /// This party's subjects that have a workload.
    pub fn nodes(&self) -> impl Iterator<Item = &Subject> {
        let subjects = self.topology.subjects.iter();
        subjects.filter(|subject| !subject.foreign && subject.workload.is_some())
    }

    /// Ids of the nodes that are not stopped.
    pub fn running(&self) -> Result<BTreeSet<String>> {
        let stopped = self.stopped()?;
        let ids = self.nodes().map(|node| node.id.clone());
        Ok(ids.filter(|id| !stopped.contains(id)).collect())
    }

    /// Returns this party's subjects of the given kind.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Subject> {
        self.topology
            .subjects
            .iter()
            .filter(move |subject| subject.kind == kind && !subject.foreign)
    }
}

/// Connects to the clusters of a chain, and checks that each context still points to the recorded cluster.
pub async fn connect_clusters(
    engine: &Engine,
    connection: &Connection,
    head: &Head,
) -> Result<Clusters> {
    let clusters = Clusters::open(&engine.connect, connection.clone(), &head.clusters).await?;
    clusters.identify(&mut head.clusters.clone()).await?;
    Ok(clusters)
}

fn named<'a>(subjects: &'a [Subject], kind: &str, name: &str) -> Option<&'a Subject> {
    let of_kind = || subjects.iter().filter(|subject| subject.kind == kind);
    let exact = of_kind().find(|subject| subject.name == name || subject.id == name);
    exact
        .or_else(|| {
            let mut short = of_kind().filter(|subject| {
                let first = subject.name.split_once('.').map(|(first, _)| first);
                first == Some(name)
            });
            short.next().filter(|_| short.next().is_none())
        })
        .or_else(|| {
            let (own, parent) = name.split_once('.')?;
            of_kind().find(|subject| {
                let above = subject.parent.as_deref().and_then(|id| id.split_once('/'));
                subject.name == own && above.is_some_and(|(_, name)| name == parent)
            })
        })
}

/// Checks the plugins that the revision uses. Fails if a plugin is missing. Warns if the available build of a plugin differs from the build
/// that the revision recorded.
fn check_builds(
    head: &Head,
    revision: &Revision,
    file: &ChainFile,
    catalog: &Catalog,
    namespace: &str,
    progress: &Progress,
) -> Result<()> {
    // Skip the plugins that are listed in the spec. For these plugins, `resolve_pinned` reports the required build and how to install it.
    let listed = &file.spec.plugins;
    let is_listed = |name: &str| listed.iter().any(|plugin| plugin.name == name);
    let (pins, mut is_upgraded) = (revision.lock.iter(), false);
    for (role, pin) in pins.filter(|(_, pin)| !is_listed(&pin.plugin)) {
        let role = if role.is_empty() { "its stack" } else { role };
        let plugin = catalog.known(&pin.plugin).map_err(|error| {
            diagnostic!(
                "chain `{}` needs the plugin `{}` for {role}",
                head.chain,
                pin.plugin
            )
            .hint(text!(
                "to install it, run: {}",
                suggest!("plugin", "install", "FILE.wasm")
            ))
            .caused_by(&error)
        })?;
        if plugin.digest != pin.digest && plugin.is_built_in() {
            is_upgraded = true;
        } else if plugin.digest != pin.digest {
            progress.emit(StoredEvent::OtherBuild {
                chain: &head.chain,
                plugin: &pin.plugin,
                available: &plugin.digest,
                recorded: &pin.digest,
            });
        }
    }
    if is_upgraded {
        let diff = suggest!("diff", head.chain).in_namespace(namespace);
        let message = format!(
            "chain {} was last applied with another build of kubectl-chain; to see what this build changes, run: {diff}",
            head.chain
        );
        let warning = chain_model::finding::Code::Drift.warning(message);
        progress.emit(crate::event::change::ChangeEvent::PreflightWarning(
            &warning,
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(kind: &str, name: &str) -> Subject {
        Subject {
            id: format!("{kind}/{name}"),
            kind: kind.to_owned(),
            name: name.to_owned(),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: String::new(),
            namespace: String::new(),
            workload: None,
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        }
    }

    #[test]
    fn a_name_may_be_followed_by_its_parent() {
        let subjects = [Subject {
            parent: Some("channel/wheat".to_owned()),
            ..subject("chaincode", "sacks")
        }];
        assert!(named(&subjects, "chaincode", "sacks.wheat").is_some());
        assert!(named(&subjects, "chaincode", "sacks.rye").is_none());
    }

    #[test]
    fn a_short_name_matches_if_it_is_unique() {
        let subjects = [
            subject("orderer", "orderer0.ord"),
            subject("orderer", "orderer1.ord"),
            subject("peer", "peer0.org1"),
            subject("peer", "peer0.org2"),
            subject("peer", "peer0"),
        ];
        let found = |kind: &str, name: &str| {
            named(&subjects, kind, name).map(|subject| subject.id.as_str())
        };
        assert_eq!(found("orderer", "orderer1"), Some("orderer/orderer1.ord"));
        assert_eq!(found("orderer", "orderer"), None);
        assert_eq!(found("orderer", "peer0"), None);
        assert_eq!(found("peer", "peer0"), Some("peer/peer0"), "its whole name");
        assert_eq!(named(&subjects[2..4], "peer", "peer0"), None, "two have it");
        assert_eq!(found("peer", "peer/peer0.org2"), Some("peer/peer0.org2"));
    }
}
