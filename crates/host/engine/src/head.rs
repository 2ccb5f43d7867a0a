//! Changes to a chain's state record that cannot be refused.

use chain_cluster::ClusterStore;
use chain_model::state::store::update_head;
use chain_model::state::{Head, StoreError};

/// Applies `edit` to the current state record and writes the result. Repeats both after a conflict.
pub(crate) async fn edit_head(
    store: &ClusterStore,
    mut edit: impl FnMut(&mut Head) + Send,
) -> Result<(), StoreError> {
    let update = update_head(store, |head: &mut Head| {
        edit(head);
        Ok(())
    });
    update.await.map(drop)
}
