//! Checks that the chain is not running anywhere else before it is restored. Also records the restored chain's location in the state of the
//! original chain and of any other copies, so that they refuse to start.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::{ClusterStore, Connection};
use chain_diagnostic::suggest;
use chain_model::state::Head;

use super::RestoreError;
use crate::backup::Contents;
use chain_engine::event::backup::BackupEvent;
use chain_engine::origin::Origin;
use chain_engine::stored::other_copies::{CopySearch, Lookup, OtherCopy, place_of};
use chain_engine::transaction::edit_head;
use chain_engine::{Engine, Progress};

/// Finds the copies of the chain in other namespaces or clusters, and returns them if they are all stopped or deleted.
///
/// Fails if a copy is running. Also fails if the original chain cannot be checked, unless `original_is_gone` is true.
pub(super) async fn find(
    engine: &Engine,
    connection: &Connection,
    (contents, head): (&Contents, &Head),
    original_is_gone: bool,
) -> Result<Vec<OtherCopy>> {
    let (chain, search) = (
        &contents.chain,
        CopySearch::new(&engine.connect, connection, head),
    );
    let mut copies = search.in_cluster().await?;
    // The original records where earlier restores have put the chain. That may be another cluster, or a namespace that is not listed.
    let (mut places, mut seen) = (vec![contents.origin.clone()], BTreeSet::new());
    while let Some(place) = places.pop() {
        if !seen.insert(place.clone()) {
            continue;
        }
        match search.at(&place).await {
            Lookup::Found(copy) => {
                places.extend(copy.head.other_copies::<Origin>().restored_to);
                let is_same = |known: &OtherCopy| {
                    known.context == copy.context
                        && known.connection.namespace == copy.connection.namespace
                };
                if !copies.iter().any(is_same) {
                    copies.push(*copy);
                }
            }
            Lookup::Orphaned(error) => return Err((*error).into()),
            Lookup::Unknown(reason) if !original_is_gone => {
                let (chain, origin) = (chain.clone(), place);
                return Err(RestoreError::OriginalUnknown {
                    chain,
                    origin,
                    reason,
                }
                .into());
            }
            Lookup::Unknown(_) | Lookup::Missing => {}
        }
    }
    if let Some(copy) = copies.iter().find(|copy| copy.is_running()) {
        let (chain, stop) = (chain.clone(), copy.target(suggest!("stop", chain, "--all")));
        return Err(RestoreError::CopyRunning { chain, stop }.into());
    }
    Ok(copies)
}

/// Makes the restored chain and its other copies aware of each other. The restored chain's state records where each copy is, and each
/// copy's state records where the restored chain is. Fails if the restored chain's state cannot be written.
pub(super) async fn link(
    copies: &[OtherCopy],
    here: &Connection,
    store: &ClusterStore,
    progress: &Progress,
) -> Result<()> {
    for copy in copies {
        let (restored, original) = (place_of(here).await?, place_of(&copy.connection).await?);
        edit_head(store, |head| {
            let mut known = head.other_copies::<Origin>();
            known.restored_from.insert(original.clone());
            head.set_other_copies(&known);
        })
        .await?;
        let (there, chain) = (&copy.connection, &copy.head.chain);
        let other_store = ClusterStore::new(there, chain, &copy.head.uid, &there.namespace);
        let marked = chain_engine::transaction::edit_separately(&other_store, "restore", |head| {
            let mut known = head.other_copies::<Origin>();
            known.restored_to.insert(restored.clone());
            head.set_other_copies(&known);
        });
        if let Err(error) = marked.await {
            let (namespace, error) = (&there.namespace, &error);
            progress.emit(BackupEvent::CopyNotMarked {
                chain,
                namespace,
                error,
            });
        }
    }
    Ok(())
}
