//! Cleans up after interrupted commands. Each command records its temporary objects and paused nodes in a journal in the chain's
//! state. The next command uses that journal to delete the objects and to start the nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;

use crate::stored::ChainContext;
use crate::transaction::edit_head;
use chain_cluster::ClusterStore;
use chain_cluster::{ClusterError, Clusters, volume_pod};
use chain_model::state::{Head, ObjectId, Phase};
use chain_model::state::{StoreError, journal::Journal};

/// Returns whether [`Engine::clean_up`] has work.
pub(crate) fn needs_cleanup(head: &Head) -> bool {
    head.phase != Phase::Tombstone
        && (head.journal().needs_cleanup() || !head.stopped_for_backup().is_empty())
}

/// Updates the journal in the chain's state by calling `edit`. After a write conflict, `edit` is called again.
pub async fn edit_journal(
    store: &ClusterStore,
    edit: impl Fn(&mut Journal),
) -> Result<(), StoreError> {
    edit_head(store, |head| head.edit_journal(&edit)).await
}

/// Records temporary objects. Call this before you create them.
pub async fn add_temporary(
    store: &ClusterStore,
    objects: &BTreeSet<ObjectId>,
) -> Result<(), ClusterError> {
    let adding = edit_journal(store, |journal| {
        journal.temporary.extend(objects.clone());
    });
    Ok(adding.await?)
}

/// Deletes temporary objects, and then their journal entries.
pub async fn remove_temporary(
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
pub async fn delete_temporary(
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
