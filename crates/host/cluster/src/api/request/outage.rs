//! Lets a long command survive an outage of the API server or of the network.

use std::time::Duration;

use crate::error::ClusterError;

tokio::task_local! {
    static TOLERATED: Duration;
}

/// Runs `work`, and retries each of its requests for up to `outage` while the server is unreachable. Tasks that `work` spawns keep the
/// default number of attempts.
pub fn tolerating_outages<F: Future>(outage: Duration, work: F) -> impl Future<Output = F::Output> {
    TOLERATED.scope(outage, work)
}

/// Returns whether a request that has failed for `elapsed` should be repeated.
pub(super) fn is_tolerated(error: &ClusterError, elapsed: Duration) -> bool {
    let is_outage = matches!(
        error,
        ClusterError::Unreachable { .. }
            | ClusterError::Timeout { .. }
            | ClusterError::ServerFailure {
                code: 429 | 502..=504,
                ..
            }
    );
    is_outage && TOLERATED.try_with(|outage| elapsed < *outage) == Ok(true)
}
