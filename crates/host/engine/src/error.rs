//! The error of all requests.

use chain_cluster::ClusterError;
use chain_model::state::{StoreError, lock::LockError};
use chain_process::text::compose;
use chain_render::chain_update::ChainUpdateError;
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
    Operate(#[from] chain_operate::operate::OperateError),
    #[error("{0}")]
    Change(#[from] crate::change::ChangeError),
    #[error("{0}")]
    Folder(#[from] crate::local::FolderError),
    #[error("{0}")]
    Output(#[from] chain_model::output_folder::FileError),
    #[error("{0}")]
    Yaml(#[from] chain_render::manifest::yaml::Error),
    #[error("{0}")]
    GitOps(#[from] chain_render::gitops::PreviousFolderError),
    #[error("{0}")]
    PluginBuild(#[from] crate::plugin_builds::PluginBuildError),
    #[error("{0}")]
    Revision(#[from] crate::revision::RevisionError),
    #[error("{0}")]
    Selection(#[from] crate::stop::SelectionError),
    #[error("{0}")]
    NodeName(#[from] chain_render::stopped::StopError),
    #[error("{0}")]
    Stored(#[from] crate::stored::StoredError),
    #[error("{0}")]
    Grants(#[from] crate::grants::GrantsError),
    #[error("{0}")]
    Operation(#[from] crate::operate::OperationError),
    #[error("{0}")]
    Connect(#[from] crate::connect::ConnectError),
    #[error("{0}")]
    Delete(#[from] crate::delete::DeleteError),
    #[error("{0}")]
    Backup(#[from] crate::backup::BackupError),
    #[error("{0}")]
    Records(#[from] crate::backup::records::RecordsError),
    #[error("{0}")]
    BackupFile(#[from] crate::backup::target_file::TargetError),
    #[error("{0}")]
    Restore(#[from] crate::restore::RestoreError),
    #[error("{0}")]
    Schedule(#[from] crate::schedule::ScheduleError),
    #[error("{0}")]
    Repair(#[from] crate::repair::RepairError),
    #[error(transparent)]
    Rotate(#[from] crate::rotate::RotateError),
    #[error("{0}")]
    TakeOver(#[from] crate::take_over::TakeOverError),
    #[error("{0}")]
    Copy(#[from] chain_cluster::copy::CopyError),
    #[error("{0}")]
    Exec(#[from] chain_cluster::exec::ExecError),
    #[error("{0}")]
    Wait(#[from] chain_cluster::wait::WaitError),
    #[error("{0}")]
    Transaction(#[from] crate::transaction::TransactionError),
    #[error("{0}")]
    Amend(#[from] chain_transaction::amend::AmendError),
    #[error("{0}")]
    Status(#[from] crate::status::StatusError),
    /// The request has ended early because of its [`Interrupt`](crate::Interrupt).
    #[error("interrupted")]
    Interrupted,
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
    #[error(transparent)]
    Unfinished(#[from] crate::UnfinishedError),
    #[error(transparent)]
    ForkRisk(#[from] crate::restore::ForkRisk),
    #[error(transparent)]
    Guard(#[from] crate::guard::Refusal),
    #[error(transparent)]
    Obstacles(#[from] crate::take_over::Obstacles),
    #[error(transparent)]
    LostKeys(#[from] crate::repair::Unrecoverable),
    #[error(transparent)]
    Erase(#[from] crate::rotate::erase::EraseError),
    #[error(transparent)]
    UnreachableKeys(#[from] crate::restore::UnreachableKeys),
}

/// Returns the message of an error and the messages of its causes, separated by colons. Omits a message if it is identical to the
/// previous message.
pub fn with_causes(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let mut texts: Vec<String> = causes.map(|cause| compose!("{cause}")).collect();
    texts.dedup();
    let joined = texts
        .into_iter()
        .reduce(|outer, inner| compose!("{outer}: {inner}"));
    joined.unwrap_or_default()
}

/// Searches the error's causes, and returns the first hint. Considers only hints that are stored separately from the error message.
pub fn hint_of(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    let own = match error.downcast_ref() {
        Some(ChainUpdateError::Store(store)) => store.hint(),
        Some(ChainUpdateError::Lock(lock)) => lock.hint(),
        _ => None,
    };
    own.or_else(|| error.downcast_ref::<ClusterError>()?.hint())
        .or_else(|| error.downcast_ref::<StoreError>()?.hint())
        .or_else(|| error.downcast_ref::<LockError>()?.hint())
        .or_else(|| hint_of(error.source()?))
}

impl From<chain_transaction::CommitError> for Error {
    fn from(error: chain_transaction::CommitError) -> Self {
        Self::Update(error.into())
    }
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
