//! The error of all requests.

/// The result of a request.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a request failed. Each variant has its cause as its source, so callers can look for a type in the chain of causes.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(
    missing_docs,
    reason = "each variant is named after its documented cause"
)]
pub enum Error {
    #[error("{0}")]
    Cluster(#[from] chain_cluster::ClusterError),
    #[error("{0}")]
    Store(#[from] chain_model::state::StoreError),
    #[error("{0}")]
    Lock(#[from] chain_model::state::lock::LockError),
    #[error("{0}")]
    Plugin(#[from] chain_runtime::PluginError),
    #[error("{0}")]
    Resolve(#[from] chain_render::ResolveError),
    #[error("{0}")]
    Update(#[from] chain_render::chain_update::ChainUpdateError),
    #[error("{0}")]
    Operate(#[from] chain_render::operate::OperateError),
    #[error("{0}")]
    Json(#[from] serde_json::Error),
    #[error("{0}")]
    Io(#[from] std::io::Error),
    /// A step failed. The message names the step.
    #[error("{message}")]
    Step {
        message: String,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// Names the step in which an error occurred.
pub trait ErrorContext<T> {
    /// Wraps the error in [`Error::Step`].
    fn context(self, message: impl Into<String>) -> Result<T>;
}

impl<T, E: Into<Box<dyn std::error::Error + Send + Sync>>> ErrorContext<T> for Result<T, E> {
    fn context(self, message: impl Into<String>) -> Result<T> {
        self.map_err(|source| Error::Step {
            message: message.into(),
            source: source.into(),
        })
    }
}
