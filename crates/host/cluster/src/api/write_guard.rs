//! Lets a command check its lock before every write to an API server, regardless of which code sends the write.

use futures::future::BoxFuture;

use crate::object_api::ApiKind;
use chain_model::state::StoreError;

/// Decides whether the object with this kind, namespace and name may be written.
pub type WriteGuard =
    for<'a> fn(&'a ApiKind, &'a str, &'a str) -> BoxFuture<'a, Result<(), StoreError>>;

tokio::task_local! {
    static GUARD: WriteGuard;
}

/// Runs the future `work`, and calls `guard` before each attempt to write an object. Writes in spawned tasks are not guarded.
pub fn guarded<F: Future>(guard: WriteGuard, work: F) -> impl Future<Output = F::Output> {
    GUARD.scope(guard, work)
}

pub(crate) async fn check(kind: &ApiKind, namespace: &str, name: &str) -> Result<(), StoreError> {
    match GUARD.try_with(|guard| *guard) {
        Ok(guard) => guard(kind, namespace, name).await,
        Err(_) => Ok(()),
    }
}
