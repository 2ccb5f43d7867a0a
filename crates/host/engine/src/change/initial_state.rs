//! Connects to a chain's clusters, reads its state, and renders its objects for the first time.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::io;

use anyhow::{Context as _, Result};
use chain_cluster::vaults::KnownSecrets;
use chain_cluster::{ClusterError, ClusterStore, Clusters, Connection, preflight};
use chain_diagnostic::suggest;
use chain_diagnostic::suggestion::Scope;
use chain_model::spec::LoadedSpec;
use chain_model::state::{ClusterRecord, Head, Store as _, StoreError, StoredHead};
use chain_process::log_target::STEP;
use chain_render::chain_update::{ChainUpdateError, Prepared, Verb, differs};
use futures::future::join;

use super::checks::{NamespaceTask, check_permissions};
use super::request::resolve;
use super::{ChangeError, PrepareOptions, ResolvedRequest};
use crate::stored::key_check;
use crate::stored::stored_spec::file_of;
use crate::{Engine, Progress};

/// The connections to a chain's clusters, and the store of its state.
pub(super) struct ConnectedChain {
    /// The missing key Secrets, if the request may proceed without them.
    pub lost_keys: Vec<chain_cluster::vaults::LostVault>,
    /// The connection to the primary namespace.
    pub primary: Connection,
    pub clusters: Clusters,
    /// The other clusters, with the UIDs of their namespaces where these are known.
    pub records: BTreeMap<String, ClusterRecord>,
    pub store: ClusterStore,
    pub uid: String,
    /// The action to perform, such as create or apply. If the user asked to create a chain that already exists, this is
    /// [`Verb::KeepRecordedSpec`].
    pub verb: Verb,
}

fn is_forbidden(error: &StoreError) -> bool {
    std::iter::successors(error.source(), |cause| (*cause).source())
        .filter_map(|cause| cause.downcast_ref::<ClusterError>())
        .any(ClusterError::is_forbidden)
}

impl ResolvedRequest {
    /// Reads the state record and renders the objects. Values that were chosen automatically in earlier runs, such as node ports, are added
    /// to the request.
    ///
    /// During `create`, the chain rarely exists already. To save time, this function renders a new chain while it waits for the state
    /// record. It discards that result if the record exists.
    pub(super) async fn read_initial_state(
        &mut self,
        engine: &Engine,
        progress: &Progress,
    ) -> Result<(ConnectedChain, Prepared, NamespaceTask)> {
        let (chain, namespace) = (&self.resolved.chain, &self.resolved.namespace);
        Scope::select_chain(chain, namespace);
        tracing::info!(target: STEP, "reading the state of chain {chain} in namespace {namespace}");
        let primary = Connection::open(&engine.connect)
            .await?
            .in_namespace(namespace);
        let store = ClusterStore::new(&primary, chain, "", namespace).abridging(self.is_abridged);
        let reading = tokio::spawn({
            let (primary, store) = (primary.clone(), store.clone());
            async move {
                let stored = store.load_head().await;
                // Read the namespace only after the state record has arrived, so that both API requests use the same connection.
                let namespace = tokio::spawn(async move {
                    preflight::namespace_state(&primary, &primary.namespace).await
                });
                (stored, namespace)
            }
        });
        let verb = self.options.verb;
        let mut records = self.resolved.clusters();
        let speculative = if verb == Verb::Create && records.is_empty() {
            Some(self.prepare_first(None, &store, verb, &records).await)
        } else {
            None
        };
        let (stored, namespace_task) = reading.await.map_err(io::Error::from)?;
        match (&stored, &speculative) {
            (Err(StoreError::HomeElsewhere { home_reference, .. }), _) if verb == Verb::Create => {
                let home = &home_reference.home;
                let command = suggest!("apply", chain)
                    .in_context(home.context.as_deref().unwrap_or_default())
                    .in_namespace(&home.namespace);
                return Err(ChangeError::ManagedElsewhere {
                    chain: chain.clone(),
                    namespace: primary.namespace,
                    primary: home.to_string(),
                    command: command.to_string(),
                }
                .into());
            }
            (Err(error), Some(Ok(speculative))) if is_forbidden(error) => {
                check_permissions(&primary, speculative).await?;
            }
            _ => {}
        }
        let stored = stored?;
        let head = stored.as_ref().map(|stored| stored.head.clone());
        if let Some(head) = &head {
            self.resolved.restore_chosen(&head.chosen);
            for (name, known) in &head.clusters {
                let record = records.entry(name.clone()).or_insert_with(|| known.clone());
                record.uid.clone_from(&known.uid);
            }
        }
        let clusters = Clusters::open(&engine.connect, primary.clone(), &records).await?;
        clusters.identify(&mut records).await?;
        let spec = &mut self.resolved.spec;
        let has_new_platform = crate::platform::detect_new(spec, &clusters, head.as_ref()).await?;
        let listing = async {
            match &head {
                Some(head) => KnownSecrets::list(&clusters, head).await,
                None => Ok(KnownSecrets::default()),
            }
        };
        let speculative = speculative.filter(|_| stored.is_none() && !has_new_platform);
        let rendering = async {
            let store = store.clone().reaching(&clusters);
            let existing = stored.clone().filter(|_| verb == Verb::Create);
            let first = match speculative {
                Some(speculative) => speculative,
                None => self.prepare_first(stored, &store, verb, &records).await,
            };
            match (first, existing) {
                (Err(ChainUpdateError::Exists { .. }), Some(existing))
                    if existing.head.revision > 0 =>
                {
                    self.use_stored_spec(engine, &store, &primary, &existing.head, progress)
                        .await?;
                    let verb = Verb::KeepRecordedSpec;
                    Ok((
                        self.prepare_first(Some(existing), &store, verb, &records)
                            .await?,
                        verb,
                    ))
                }
                (first, _) => Result::<_>::Ok((first?, verb)),
            }
        };
        let (secrets, rendered) = Box::pin(join(listing, rendering)).await;
        let ((prepared, verb), secrets) = (rendered?, secrets?);
        let lost_keys = secrets.lost(&prepared.head);
        // Tolerate missing key Secrets if the request only stops or starts nodes that do not use those Secrets. A backup, for
        // example, pauses such nodes.
        let is_unaffected = self.scaled.as_ref().is_some_and(|nodes| {
            !lost_keys.is_empty() && !key_check::are_needed(&lost_keys, &prepared, nodes)
        });
        if !is_unaffected {
            key_check::check(&secrets, &prepared.head, self.options.only_stops, progress)?;
        }
        let uid = prepared.head.uid.clone();
        let store = store.with_uid(&uid).reaching(&clusters);
        let store = store.with_births(&prepared.head);
        let chain = ConnectedChain {
            lost_keys,
            primary,
            clusters,
            records,
            store,
            uid,
            verb,
        };
        Ok((chain, prepared, namespace_task))
    }

    /// Renders the objects for the first time. The addresses between clusters are not known yet, so placeholders are used.
    async fn prepare_first(
        &self,
        stored: Option<StoredHead>,
        store: &ClusterStore,
        verb: Verb,
        clusters: &BTreeMap<String, ClusterRecord>,
    ) -> Result<Prepared, ChainUpdateError> {
        let options = PrepareOptions {
            placeholder_addresses: true,
            ..self.prepare_options(clusters)
        };
        self.prepare_from(stored, store, verb, &options).await
    }

    /// Switches the request to the stored spec. This is used when `create` finds that the chain exists or was deleted. Fails if the request
    /// contradicts the stored spec.
    async fn use_stored_spec(
        &mut self,
        engine: &Engine,
        store: &ClusterStore,
        primary: &Connection,
        head: &Head,
        progress: &Progress,
    ) -> Result<()> {
        let revision = store.read_revision(head.revision).await?;
        let mut file = file_of(primary, head, &revision).await?;
        file.spec.stopped = None;
        let accepted = engine.catalog.accepted_names(&self.options.accept_plugins);
        let resolve_file = |file, flags| {
            let loaded = LoadedSpec {
                file,
                flags,
                accepted_plugins: accepted.clone(),
                ..LoadedSpec::default()
            };
            resolve(engine, loaded, engine.catalog.clone())
        };
        let builds = crate::acceptance::Builds::Cluster(Box::new(store.clone()));
        let is_needed = |name: &str| !accepted.contains(name);
        let declined = engine
            .acceptance
            .review(&engine.catalog, &builds, &file.spec.plugins, &is_needed)
            .await?;
        let stored = declined.check(resolve_file(file.clone(), BTreeMap::new()))?;
        // Check whether the user's explicit settings (the overlay) can be merged into the stored spec. If they select a different
        // stack plugin, they do not fit that spec. In that case, compare the two complete specs instead.
        let is_same_stack = stored.spec.stack == self.resolved.spec.stack;
        let overlay = self.options.overlay.as_ref();
        let Some(overlay) = overlay.filter(|overlay| is_same_stack || !overlay.names_stack())
        else {
            return Ok(differs(head, &stored, &self.resolved)?);
        };
        let exists = format!(
            "chain `{}` already exists with stack {}",
            head.chain, head.stack
        );
        let mut loaded = LoadedSpec {
            file,
            ..LoadedSpec::default()
        };
        overlay
            .apply(&mut loaded, &mut engine.catalog.clone())
            .with_context(|| exists.clone())?;
        let mut asked = resolve_file(loaded.file, loaded.flags).context(exists)?;
        differs(head, &stored, &asked)?;
        for (place, value) in &self.resolved.chosen {
            asked.choose(place, value);
        }
        let mut request = Self::new(engine, asked, self.options.clone(), progress)?;
        request.attempts = std::mem::take(&mut self.attempts);
        *self = request;
        Ok(())
    }
}
