//! Finds the hint for an error among its causes.

use chain_cluster::ClusterError;
use chain_model::state::StoreError;
use chain_model::state::lock::LockError;
use chain_render::chain_update::ChainUpdateError;

/// The hint of the first cause that has one.
pub(crate) fn hint(error: &anyhow::Error) -> Option<String> {
    error.chain().find_map(|cause| {
        if let Some(cluster) = cause.downcast_ref::<ClusterError>() {
            return cluster.hint();
        }
        if let Some(store) = cause.downcast_ref::<StoreError>() {
            return store.hint();
        }
        if let Some(lock) = cause.downcast_ref::<LockError>() {
            return lock.hint();
        }
        match cause.downcast_ref::<ChainUpdateError>() {
            Some(ChainUpdateError::Store(store)) => store.hint(),
            Some(ChainUpdateError::Lock(lock)) => lock.hint(),
            _ => None,
        }
    })
}
