//! Cleans up after interrupted commands. Each command records its temporary objects and paused nodes in a journal in the chain's
//! state. The next command uses that journal to delete the objects and to start the nodes.

pub(crate) mod conflicts;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;

use crate::backup::BackupEvent;
use crate::backup::volumes::remove_left_pods;
use crate::change::Options;
use crate::stored::ChainContext;
use crate::transaction::{TransactionEvent, edit_head};
use crate::{Engine, Progress};
use chain_cluster::ClusterStore;
use chain_cluster::{ClusterError, Clusters, volume_pod};
use chain_model::spec::Stopped;
use chain_model::state::head::name_of_id;
use chain_model::state::{Head, ObjectId, Phase};
use chain_model::state::{StoreError, journal::Journal};

/// The timeout of each wait during a cleanup, unless the user has set a timeout.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Returns whether [`Engine::clean_up`] has work.
pub(crate) fn needs_cleanup(head: &Head) -> bool {
    head.phase != Phase::Tombstone
        && (head.journal().needs_cleanup() || !head.stopped_for_backup().is_empty())
}

/// Updates the journal in the chain's state by calling `edit`. After a write conflict, `edit` is called again.
pub(crate) async fn edit_journal(
    store: &ClusterStore,
    edit: impl Fn(&mut Journal),
) -> Result<(), StoreError> {
    edit_head(store, |head| head.edit_journal(&edit)).await
}

/// Records temporary objects. Call this before you create them.
pub(crate) async fn add_temporary(
    store: &ClusterStore,
    objects: &BTreeSet<ObjectId>,
) -> Result<(), ClusterError> {
    let adding = edit_journal(store, |journal| {
        journal.temporary.extend(objects.clone());
    });
    Ok(adding.await?)
}

/// Deletes temporary objects, and then their journal entries.
pub(crate) async fn remove_temporary(
    chain: &ChainContext,
    objects: &BTreeSet<ObjectId>,
    timeout: Duration,
) -> Result<(), ClusterError> {
    delete_temporary(&chain.clusters, &chain.head.uid, objects, timeout).await?;
    forget_temporary(&chain.store, objects).await
}

/// Removes the journal entries of temporary objects that no longer exist.
pub(crate) async fn forget_temporary(
    store: &ClusterStore,
    objects: &BTreeSet<ObjectId>,
) -> Result<(), ClusterError> {
    let forgetting = edit_journal(store, |journal| {
        journal.temporary.retain(|id| !objects.contains(id));
    });
    Ok(forgetting.await?)
}

/// Deletes temporary objects of the chain with this UID.
pub(crate) async fn delete_temporary(
    clusters: &Clusters,
    uid: &str,
    objects: &BTreeSet<ObjectId>,
    timeout: Duration,
) -> Result<(), ClusterError> {
    let deletions = objects.iter().map(|id| async move {
        volume_pod::remove_temporary(clusters.of(&id.cluster)?, id, uid, timeout).await
    });
    try_join_all(deletions).await.map(drop)
}

impl Engine {
    /// Cleans up after an interrupted command: deletes its temporary objects, starts the nodes that it has paused, and undoes its operation. Skips the nodes
    /// listed in `except`, which the caller handles. A cleanup never stops a node, so it needs no quorum check.
    pub(crate) async fn clean_up(
        &self,
        chain: &ChainContext,
        except: &BTreeSet<String>,
        progress: &Progress,
    ) -> Result<()> {
        if !needs_cleanup(&chain.head) {
            return Ok(());
        }
        let (journal, timeout) = (chain.head.journal(), self.hook_timeout.unwrap_or(TIMEOUT));
        for id in &journal.temporary {
            progress.emit(TransactionEvent::Deleting(id));
        }
        // Start the paused nodes even if an object cannot be deleted, because fault tolerance matters more.
        let removed = remove_temporary(chain, &journal.temporary, timeout).await;
        let nodes: BTreeSet<String> = journal
            .paused
            .into_keys()
            .filter(|id| !except.contains(id))
            .collect();
        if !nodes.is_empty() {
            let names: Vec<&str> = nodes.iter().map(|id| name_of_id(id)).collect();
            progress.emit(TransactionEvent::Resuming(&names, &journal.command));
            self.resume(chain, &nodes, timeout, progress).await?;
        }
        self.clean_up_earlier_backup(chain, except, timeout, progress)
            .await?;
        for entry in &journal.undo {
            Box::pin(self.undo(chain, entry, progress)).await?;
        }
        Ok(removed?)
    }

    /// Starts the nodes that an interrupted backup of version 0.1.0 left stopped. That version stopped nodes by editing the spec.
    async fn clean_up_earlier_backup(
        &self,
        chain: &ChainContext,
        except: &BTreeSet<String>,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<()> {
        let marked = chain.head.stopped_for_backup();
        if marked.is_empty() {
            return Ok(());
        }
        remove_left_pods(chain, &marked).await?;
        if let Some(Stopped::Some(stopped)) = chain.resolved.spec.stopped.clone() {
            let (nodes, others): (BTreeSet<String>, _) = stopped
                .into_iter()
                .partition(|id| marked.contains(id) && !except.contains(id));
            if !nodes.is_empty() {
                progress.emit(BackupEvent::StartingLeftNodes(&marked));
                let options = Options {
                    timeout,
                    wait: true,
                    skip_probe: true,
                    command: Some("backup".to_owned()),
                    ..Options::default()
                };
                let nodes = chain_render::stopped::stopped(
                    &Stopped::Some(nodes),
                    &chain.topology.subjects,
                )?;
                self.set_stopped(chain, &nodes, Stopped::Some(others), options, progress)
                    .await?;
            }
        }
        let unmarking = edit_head(&chain.store, |head| {
            for id in &marked {
                head.mark_for_backup(id, false);
            }
        });
        Ok(unmarking.await?)
    }
}
