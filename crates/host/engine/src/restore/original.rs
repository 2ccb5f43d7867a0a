//! Checks that the chain does not run anywhere else. Records the restored copy in the state of the other copies, so that they refuse to
//! start.

use chain_cluster::{ClusterStore, Connection};
use chain_process::suggestion::suggest;

use super::RestoreError;
use crate::backup::{BackupEvent, Contents, Origin};
use crate::stored::other_copies::{CopySearch, Lookup, OtherCopy, place_of};
use crate::transaction::edit_head;
use crate::{Engine, Progress, Result};

/// Returns the stopped or deleted copies of the chain in other places. Fails if a copy is running, or if the original cannot be checked
/// and `original_is_gone` is false.
pub(super) async fn find(
    engine: &Engine,
    connection: &Connection,
    contents: &Contents,
    original_is_gone: bool,
) -> Result<Vec<OtherCopy>> {
    let (chain, origin) = (&contents.chain, &contents.origin);
    let search = CopySearch {
        flags: &engine.connect,
        here: connection,
        chain,
        uid: &contents.uid,
    };
    let mut copies = search.in_cluster().await?;
    match search.at(origin).await {
        Lookup::Found(copy)
            if copies.iter().all(|known| {
                known.context != copy.context
                    || known.connection.namespace != copy.connection.namespace
            }) =>
        {
            copies.push(*copy);
        }
        Lookup::Unknown(reason) if !original_is_gone => {
            return Err(RestoreError::OriginalUnknown {
                chain: chain.clone(),
                origin: origin.clone(),
                reason,
            }
            .into());
        }
        _ => {}
    }
    if let Some(copy) = copies.iter().find(|copy| copy.is_running()) {
        let (chain, stop) = (chain.clone(), copy.target(suggest!("stop", chain, "--all")));
        return Err(RestoreError::CopyRunning { chain, stop }.into());
    }
    Ok(copies)
}

/// Records the locations of the other copies in the restored chain's state, and the restored chain's location in their state. Fails if
/// the restored chain's state cannot be written.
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
        let marked = crate::transaction::edit_separately(&other_store, "restore", |head| {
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
