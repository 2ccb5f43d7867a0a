//! Errors of reading logs.

use std::time::Duration;

use crate::error::ClientError;
use chain_process::suggestion::suggest;

/// An error of one log, or of finding it.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum LogError {
    /// The pod is not there.
    #[error("pod {namespace}/{pod} not found; to check the nodes, run `{}`", suggest!("status"))]
    NoPod { namespace: String, pod: String },
    /// The pod has no such container.
    #[error("pod {pod} has no container {container:?}; available: {}", known.join(", "))]
    NoContainer {
        pod: String,
        container: String,
        known: Vec<String>,
    },
    /// The server refused.
    #[error("cannot read the log of {target}: {reason}")]
    Refused {
        /// `node0/consensus`.
        target: String,
        /// The server's message, or why the request failed.
        reason: ClientError,
    },
    /// The server could not be asked, or the connection broke, again and again.
    #[error("lost the log stream of {target} and could not reconnect within {} s", after.as_secs())]
    Lost {
        /// `node0/consensus`.
        target: String,
        /// How long it was tried.
        after: Duration,
        #[source]
        source: ClientError,
    },
    /// The pod went away, or its container restarted, in the middle of a log that is not followed.
    #[error(
        "the container of {target} was restarted or replaced while its log was being read; run the same command again"
    )]
    Replaced {
        /// `node0/consensus`.
        target: String,
    },
    /// More logs at once than the user allows.
    #[error(
        "cannot read {wanted} logs at once (the limit is {allowed}); select fewer nodes, or pass --max-log-requests={wanted}"
    )]
    TooMany {
        /// How many there would be.
        wanted: usize,
        /// How many may be.
        allowed: usize,
    },
}

/// Whether a retry may help: there was no connection, or the server was busy or failing.
pub(super) fn is_transient(error: &kube::Error) -> bool {
    match error {
        kube::Error::Api(status) => matches!(status.code, 408 | 429 | 500..=599),
        kube::Error::HyperError(_) | kube::Error::Service(_) | kube::Error::ReadEvents(_) => true,
        _ => false,
    }
}
