//! Lets a long command survive an outage of the API server or of the network.

use std::time::Duration;

use crate::error::ClusterError;

tokio::task_local! {
    static TOLERATED: Duration;
}

/// Runs the future `work`. While the server is unreachable, each request of that future is retried for up to the duration `outage`. This
/// does not apply to spawned tasks, which keep the default number of attempts.
pub fn tolerating_outages<F: Future>(outage: Duration, work: F) -> impl Future<Output = F::Output> {
    TOLERATED.scope(outage, work)
}

/// Returns whether to retry a request that has been failing for the duration `elapsed`.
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
