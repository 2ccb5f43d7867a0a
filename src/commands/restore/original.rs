//! Checks that the chain does not run anywhere else, and records the restored copy with the others so that they refuse to start.

use anyhow::bail;

use super::Restore;
use crate::commands::Context;
use crate::commands::shared::other_copies::{CopySearch, Lookup, OtherCopy, place_of};
use crate::ui::Printer;
use chain_cluster::{ClusterStore, Connection};
use chain_engine::backup::{Contents, Origin};
use chain_model::state::store::update_head;
use chain_model::state::{Head, StoreError};
use chain_process::suggestion::suggest;

/// Returns the stopped or deleted copies of the chain in other places.
///
/// # Errors
/// A copy runs, or the original cannot be checked and `--original-is-gone` was not given.
pub(super) async fn find(
    restore: &Restore,
    context: &Context,
    connection: &Connection,
    contents: &Contents,
) -> anyhow::Result<Vec<OtherCopy>> {
    let (chain, origin) = (&contents.chain, &contents.origin);
    let search = CopySearch {
        flags: &context.engine.connect,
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
        Lookup::Unknown(reason) if !restore.original_is_gone => bail!(
            "cannot check whether the original chain `{chain}` is still running in namespace `{}` of {}: {reason}\nhint: \
             the same keys must not sign in two places; if the original is stopped or permanently lost, add \
             --original-is-gone",
            origin.namespace,
            origin.server
        ),
        _ => {}
    }
    if let Some(copy) = copies.iter().find(|copy| copy.is_running()) {
        bail!(
            "the original or another copy of chain `{chain}` is still running, and the same keys must not sign \
             in two places\nhint: stop it first: {}",
            copy.target(suggest!("stop", chain, "--all"))
        );
    }
    Ok(copies)
}

/// Records the places of the other copies in the restored chain's state, and the restored chain's place in theirs.
///
/// # Errors
/// The restored chain's state cannot be written.
pub(super) async fn link(
    copies: &[OtherCopy],
    here: &Connection,
    store: &ClusterStore,
    printer: &Printer,
) -> anyhow::Result<()> {
    for copy in copies {
        let (restored, original) = (place_of(here).await?, place_of(&copy.connection).await?);
        update_head(store, |head: &mut Head| {
            let mut known = head.other_copies::<Origin>();
            known.restored_from.insert(original.clone());
            head.set_other_copies(&known);
            Ok::<(), StoreError>(())
        })
        .await?;
        let (there, chain) = (&copy.connection, &copy.head.chain);
        let other_store = ClusterStore::new(there, chain, &copy.head.uid, &there.namespace);
        let marked = update_head(&other_store, |head: &mut Head| {
            let mut known = head.other_copies::<Origin>();
            known.restored_to.insert(restored.clone());
            head.set_other_copies(&known);
            Ok::<(), StoreError>(())
        });
        if let Err(error) = marked.await {
            printer.warning(&format!(
                "cannot record the restore in namespace `{}`, so chain `{chain}` could still be started there: {error}",
                there.namespace
            ));
        }
    }
    Ok(())
}
