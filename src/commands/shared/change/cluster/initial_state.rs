//! What is known before the first write: the stored head, and everything that is computed from it.

use std::collections::BTreeMap;
use std::error::Error as _;

use anyhow::bail;
use futures::future::join;

use crate::commands::Context;
use crate::commands::shared::change::checks::{HomeNamespaceTask, refuse_without_rights};
use crate::commands::shared::change::{Change, PrepareOptions, ResolvedRequest};
use chain_cluster::vaults::KnownSecrets;
use chain_cluster::{ClusterError, ClusterStore, Clusters, Connection, preflight};
use chain_model::state::{ClusterRecord, Store, StoreError};
use chain_process::suggestion::suggest;
use chain_render::chain_update::{ChainUpdateError, Prepared, Verb};

/// What is known before the first write.
pub(super) struct InitialState {
    pub(super) prepared: Prepared,
    /// The pending answer about the home namespace.
    pub(super) home: HomeNamespaceTask,
    pub(super) clusters: Clusters,
    /// The other clusters, as far as they are known by the UIDs of their namespaces.
    pub(super) records: BTreeMap<String, ClusterRecord>,
    /// The Secrets of an existing chain, to see whether any of its keys are lost.
    pub(super) secrets: KnownSecrets,
    /// How everything is computed again, should that be needed.
    pub(super) verb: Verb,
}

fn is_forbidden(fault: &StoreError) -> bool {
    let mut causes = std::iter::successors(fault.source(), |it| (*it).source());
    causes.any(|it| {
        let fault = it.downcast_ref::<ClusterError>();
        fault.is_some_and(ClusterError::is_forbidden)
    })
}

impl ResolvedRequest {
    fn first_options<'a>(
        &'a self,
        clusters: &'a BTreeMap<String, ClusterRecord>,
    ) -> PrepareOptions<'a> {
        PrepareOptions {
            keep_files: false,
            renew: &self.renew,
            clusters,
            placeholder_addresses: true,
        }
    }
}

impl Change {
    /// Reads the head and computes everything, while the server is asked for the state of the head's namespace.
    ///
    /// A chain that is to be created rarely exists: everything is computed for a new one while the server is asked for
    /// the head, and thrown away if there is one. Values that were chosen for the chain earlier are added to the
    /// request.
    pub(super) async fn read_initial_state(
        &self,
        request: &mut ResolvedRequest,
        context: &Context,
        connection: &Connection,
        store: &ClusterStore,
        verb: Verb,
    ) -> anyhow::Result<InitialState> {
        let asked = tokio::spawn({
            let (connection, store) = (connection.clone(), store.clone());
            async move {
                let stored = store.load_head().await;
                // Only now, so that both requests use the connection that the first one opened.
                let home = tokio::spawn(async move {
                    preflight::namespace_state(&connection, &connection.namespace).await
                });
                (stored, home)
            }
        });
        let mut records = request.resolved.clusters();
        let speculative = if verb == Verb::Create && records.is_empty() {
            let prepare_options = request.first_options(&records);
            Some(
                request
                    .prepare_from(None, store, verb, &prepare_options)
                    .await,
            )
        } else {
            None
        };
        let (stored, home) = asked.await?;
        if let (Err(StoreError::HomeElsewhere { home_reference, .. }), Verb::Create) =
            (&stored, verb)
        {
            let (chain, namespace) = (&request.resolved.chain, &connection.namespace);
            let home = &home_reference.home;
            bail!(
                "namespace `{namespace}` has objects of another chain named `{chain}`, which is managed from \
                 {home}\nhint: choose another name or namespace for the new chain; to change the existing chain, \
                 run: {}",
                suggest!("apply", chain)
                    .in_context(home.context.as_deref().unwrap_or_default())
                    .in_namespace(&home.namespace)
            );
        }
        if let (Err(fault), Some(Ok(speculative))) = (&stored, &speculative)
            && is_forbidden(fault)
        {
            refuse_without_rights(connection, speculative).await?;
        }
        let stored = stored?;
        if let Some(stored) = &stored {
            request.resolved.restore_chosen(&stored.head.chosen);
        }
        for (name, known) in stored.iter().flat_map(|it| &it.head.clusters) {
            match records.get_mut(name) {
                Some(record) => record.uid.clone_from(&known.uid),
                None => {
                    records.insert(name.clone(), known.clone());
                }
            }
        }
        let clusters =
            Clusters::open(&context.engine.connect, connection.clone(), &records).await?;
        clusters.identify(&mut records).await?;
        let head = stored.as_ref().map(|it| it.head.clone());
        let secrets = async {
            match &head {
                Some(head) => KnownSecrets::list(&clusters, head).await,
                None => Ok(KnownSecrets::default()),
            }
        };
        let prepared = async {
            match (stored, speculative) {
                (None, Some(speculative)) => Ok((speculative?, verb)),
                (stored, speculative) => {
                    drop(speculative);
                    let store = store.clone().reaching(&clusters);
                    let prepare_options = PrepareOptions {
                        keep_files: false,
                        renew: &request.renew.clone(),
                        clusters: &records,
                        placeholder_addresses: true,
                    };
                    let existing = stored.clone().filter(|_| verb == Verb::Create);
                    let first = request
                        .prepare_from(stored, &store, verb, &prepare_options)
                        .await;
                    match (first, existing) {
                        (Err(ChainUpdateError::Exists { .. }), Some(existing))
                            if existing.head.revision > 0 =>
                        {
                            // A chain that exists, or was deleted, is continued or revived as it is stored.
                            let head = &existing.head;
                            self.resume_stored_chain(request, &store, connection, head, context)
                                .await?;
                            let verb = Verb::KeepRecordedSpec;
                            let again = request.prepare_from(
                                Some(existing),
                                &store,
                                verb,
                                &prepare_options,
                            );
                            Ok((again.await?, verb))
                        }
                        (first, _) => Ok::<_, anyhow::Error>((first?, verb)),
                    }
                }
            }
        };
        let (secrets, prepared) = Box::pin(join(secrets, prepared)).await;
        let ((prepared, verb), secrets) = (prepared?, secrets?);
        Ok(InitialState {
            prepared,
            home,
            clusters,
            records,
            secrets,
            verb,
        })
    }
}
