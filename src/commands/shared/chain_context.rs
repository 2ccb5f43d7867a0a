//! A stored chain, ready for operations: its spec is resolved again from its current revision.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};

use super::{home_connection, node_arguments, stored_spec};
use crate::commands::Context;
use crate::commands::plugin::given_by_path;
use crate::ui::Printer;
use chain_cluster::{ClusterStore, Clusters, Connection, records};
use chain_model::spec::{ChainFile, LoadedSpec, Metadata};
use chain_model::state::{Head, PublicData, Revision, Store as _};
use chain_process::suggestion::suggest;
use chain_render::expand::{expand, topology};
use chain_render::resolve::outside::check_record;
use chain_render::stopped::stopped;
use chain_render::{Inputs, Resolved, ResolvedService, parties, resolve_pinned};
use chain_runtime::contract::{Subject, Topology};
use chain_runtime::{Catalog, Runtime};

/// One chain, with what operations need of it.
pub struct ChainContext {
    /// The head.
    pub head: Head,
    /// Facts and results of the current revision.
    pub public: PublicData,
    /// The spec, resolved.
    pub resolved: Resolved,
    /// The stack and the services.
    pub services: Vec<ResolvedService>,
    /// All subjects.
    pub topology: Topology,
    /// The clusters that it runs in.
    pub clusters: Clusters,
    /// Where its state is stored.
    pub store: ClusterStore,
    /// The engine.
    pub runtime: Runtime,
    /// The current revision.
    pub revision: Revision,
    /// The namespace that the command was run in, if that is not the chain's home.
    pub from: Option<String>,
}

impl ChainContext {
    /// Reads the chain called `name`, or the only one of the namespace. In a namespace that only has a part of it, the
    /// reference to its home is followed.
    pub async fn read(
        context: &mut Context,
        connection: &Connection,
        name: Option<&str>,
    ) -> anyhow::Result<Self> {
        let home = home_connection::find(connection, name, &context.printer).await?;
        Self::from_home(context, home).await
    }

    /// As [`read`](Self::read), where the first of some words may name the chain when no flag does: `CHAIN NODE...`.
    pub async fn read_for_arguments(
        context: &mut Context,
        connection: &Connection,
        flag: Option<&str>,
        words: &[String],
    ) -> anyhow::Result<Self> {
        let found = records(connection, Some(&connection.namespace)).await?;
        let name = flag.or_else(|| node_arguments::leading_chain(words, &found));
        let home = home_connection::find_in(connection, found, name, &context.printer).await?;
        Self::from_home(context, home).await
    }

    async fn from_home(
        context: &mut Context,
        home: home_connection::HomeConnection,
    ) -> anyhow::Result<Self> {
        let chain = Self::of(context, &home.connection, home.head).await?;
        Ok(Self {
            from: home.from,
            ..chain
        })
    }

    /// A chain by its head, which is in the connection's namespace.
    pub async fn of(
        context: &mut Context,
        connection: &Connection,
        head: Head,
    ) -> anyhow::Result<Self> {
        let mut catalog = context.engine.catalog.clone();
        let chain = Self::load(context, &mut catalog, &context.printer, connection, head).await;
        context.engine.catalog = catalog;
        chain
    }

    /// Reads the current state of a chain that this command has used before. Prints no warnings about its plugins.
    pub async fn current(context: &Context, home: &Connection, name: &str) -> anyhow::Result<Self> {
        let store = ClusterStore::new(home, name, "", &home.namespace);
        let stored = store.load_head().await?;
        let stored = stored.with_context(|| {
            format!("chain `{name}` was deleted while this command was running")
        })?;
        let (mut catalog, silent) = (context.engine.catalog.clone(), Printer::silent());
        Self::load(context, &mut catalog, &silent, home, stored.head).await
    }

    /// Reads this chain again, after it was changed.
    pub async fn reload(&self, context: &Context) -> anyhow::Result<Self> {
        Self::current(context, self.clusters.of("")?, &self.head.chain).await
    }

    async fn load(
        context: &Context,
        catalog: &mut Catalog,
        printer: &Printer,
        connection: &Connection,
        head: Head,
    ) -> anyhow::Result<Self> {
        if head.revision == 0 {
            bail!(
                "the creation of chain `{}` did not finish\nhint: run your `{}` command again, with the same flags",
                head.chain,
                suggest!("create", head.chain).in_namespace(&connection.namespace)
            );
        }
        let namespace = connection.namespace.clone();
        let clusters = connect_clusters(context, connection, &head).await?;
        let store =
            ClusterStore::new(connection, &head.chain, &head.uid, &namespace).reaching(&clusters);
        let revision = store.read_revision(head.revision).await?;
        let public = store.read_public(&revision.public).await?;
        let file = ChainFile {
            metadata: Metadata {
                name: Some(head.chain.clone()),
                ..Metadata::default()
            },
            spec: serde_json::from_value(revision.spec.clone())
                .with_context(|| format!("cannot read the spec of chain `{}`", head.chain))?,
            ..ChainFile::default()
        };
        catalog.select_recorded(&revision, &BTreeSet::new());
        // Of a plugin that is listed, resolving says which build is wanted and how it is installed.
        let listed = &file.spec.plugins;
        let is_listed = |name: &str| listed.iter().any(|it| it.name == name);
        let pins = revision.lock.iter();
        for (role, pin) in pins.filter(|(_, pin)| !is_listed(&pin.plugin)) {
            let plugin = catalog.known(&pin.plugin).with_context(|| {
                let role = if role.is_empty() { "its stack" } else { role };
                format!(
                    "chain `{}` needs the plugin `{}` for {role}\nhint: to install it, run: {}",
                    head.chain,
                    pin.plugin,
                    suggest!("plugin", "install", "FILE.wasm")
                )
            })?;
            if plugin.digest != pin.digest {
                printer.warning(&format!(
                    "the available build of plugin {} differs from the build that chain {} records: {} instead of {}",
                    pin.plugin, head.chain, plugin.digest, pin.digest
                ));
            }
        }
        let loaded = LoadedSpec {
            file,
            ..LoadedSpec::default()
        };
        let resolved = resolve_pinned(Inputs { loaded, namespace }, catalog)?;
        check_record(&resolved, &revision)?;
        given_by_path::warn_of_overrides(&resolved, printer);
        given_by_path::keep_copies(&resolved, printer);
        let runtime = context.engine.runtime()?;
        let foreign = parties::subjects(&public.parties);
        let subjects = expand(&resolved, Some(&head), foreign, head.born_ms, &runtime)?;
        let services = resolved.all().cloned().collect();
        let topology = topology(&resolved, subjects);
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

    /// The chain's stored file.
    ///
    /// # Errors
    /// See [`stored_spec::file_of`].
    pub async fn file(&self) -> anyhow::Result<ChainFile> {
        let home = self.clusters.of("")?;
        stored_spec::file_of(home, &self.head, &self.revision).await
    }

    /// A subject of a kind by its id, by its name, or by the part of its name before the first dot where one alone has
    /// it.
    pub fn subject(&self, kind: &str, name: &str) -> Option<&Subject> {
        named(&self.topology.subjects, kind, name)
    }

    /// Ids of the subjects that are stopped on purpose.
    ///
    /// # Errors
    /// The stored spec names a subject that does not exist.
    pub fn stopped(&self) -> anyhow::Result<BTreeSet<String>> {
        let named = self.resolved.spec.stopped.clone().unwrap_or_default();
        Ok(stopped(&named, &self.topology.subjects)?)
    }

    /// This party's subjects that have a workload.
    pub fn nodes(&self) -> impl Iterator<Item = &Subject> {
        let subjects = self.topology.subjects.iter();
        subjects.filter(|subject| !subject.foreign && subject.workload.is_some())
    }

    /// Ids of the nodes that are not stopped.
    ///
    /// # Errors
    /// See [`stopped`](Self::stopped).
    pub fn running(&self) -> anyhow::Result<BTreeSet<String>> {
        let stopped = self.stopped()?;
        let ids = self.nodes().map(|node| node.id.clone());
        Ok(ids.filter(|id| !stopped.contains(id)).collect())
    }

    /// Subjects of a kind that are this party's own.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Subject> {
        self.topology
            .subjects
            .iter()
            .filter(move |subject| subject.kind == kind && !subject.foreign)
    }
}

/// Connects to the clusters in a head, and checks that each is still the same one.
pub async fn connect_clusters(
    context: &Context,
    connection: &Connection,
    head: &Head,
) -> anyhow::Result<Clusters> {
    let clusters =
        Clusters::open(&context.engine.connect, connection.clone(), &head.clusters).await?;
    clusters.identify(&mut head.clusters.clone()).await?;
    Ok(clusters)
}

fn named<'a>(subjects: &'a [Subject], kind: &str, name: &str) -> Option<&'a Subject> {
    let of_kind = || subjects.iter().filter(|subject| subject.kind == kind);
    let exact = of_kind().find(|subject| subject.name == name || subject.id == name);
    exact.or_else(|| {
        let mut short = of_kind().filter(|subject| {
            let first = subject.name.split_once('.').map(|(first, _)| first);
            first == Some(name)
        });
        short.next().filter(|_| short.next().is_none())
    })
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
    fn a_short_name_is_taken_where_one_alone_has_it() {
        let all = [
            subject("orderer", "orderer0.ord"),
            subject("orderer", "orderer1.ord"),
            subject("peer", "peer0.org1"),
            subject("peer", "peer0.org2"),
            subject("peer", "peer0"),
        ];
        let found = |kind: &str, name: &str| named(&all, kind, name).map(|it| it.id.as_str());
        assert_eq!(found("orderer", "orderer1"), Some("orderer/orderer1.ord"));
        assert_eq!(found("orderer", "orderer"), None);
        assert_eq!(found("orderer", "peer0"), None);
        assert_eq!(found("peer", "peer0"), Some("peer/peer0"), "its whole name");
        assert_eq!(named(&all[2..4], "peer", "peer0"), None, "two have it");
        assert_eq!(found("peer", "peer/peer0.org2"), Some("peer/peer0.org2"));
    }
}
