//! Errors from reading logs.

use std::time::Duration;

use crate::error::ClientError;
use chain_diagnostic::{Diagnose, suggest};

/// An error while finding or reading a log.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum LogError {
    /// The pod does not exist.
    #[error("pod {namespace}/{pod} not found; to check the nodes, run `{}`", suggest!("status"))]
    NoPod { namespace: String, pod: String },
    /// The pod has no such container.
    #[error("pod {pod} has no container {container:?}; available: {}", known.join(", "))]
    NoContainer {
        pod: String,
        container: String,
        known: Vec<String>,
    },
    /// The API server refused the request.
    #[error("cannot read the log of {target}: {reason}")]
    Refused {
        /// The target's name, such as `node0/consensus`.
        target: String,
        /// The server's message, or why the request failed.
        reason: ClientError,
    },
    /// The connection failed repeatedly, and the retries timed out.
    #[error("lost the log stream of {target} and could not reconnect within {} s", after.as_secs())]
    Lost {
        /// The target's name, such as `node0/consensus`.
        target: String,
        /// How long the retries lasted.
        after: Duration,
        #[source]
        source: ClientError,
    },
    /// The pod was deleted or its container restarted while its log was being read without `follow`.
    #[error(
        "the container of {target} was restarted or replaced while its log was being read; run the same command again"
    )]
    Replaced {
        /// The target's name, such as `node0/consensus`.
        target: String,
    },
    /// The number of concurrent logs exceeds `--max-log-requests`.
    #[error(
        "cannot read {wanted} logs at once (the limit is {allowed}); select fewer nodes, or pass --max-log-requests={wanted}"
    )]
    TooMany {
        /// The number of logs requested.
        wanted: usize,
        /// The maximum number of concurrent logs.
        allowed: usize,
    },
}

/// Returns whether a retry may help, because the connection failed or the server was overloaded or failing.
pub(super) fn is_transient(error: &kube::Error) -> bool {
    match error {
        kube::Error::Api(status) => matches!(status.code, 408 | 429 | 500..=599),
        kube::Error::HyperError(_) | kube::Error::Service(_) | kube::Error::ReadEvents(_) => true,
        _ => false,
    }
}
