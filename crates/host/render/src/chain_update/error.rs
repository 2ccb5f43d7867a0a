//! Errors from creating or changing a chain.

use std::collections::BTreeMap;

use crate::manifest::Problem;
use crate::parties::PartyError;
use crate::run::PipelineError;
use crate::stopped::StopError;
use chain_diagnostic::{Diagnose, Diagnostic, Suggestion, diagnostic, indented, suggest};
use chain_model::spec::schedule::{PUBLISHED_HINT, PUBLISHED_REASON};
use chain_model::state::CurrentHolder;
use chain_model::state::StoreError;
use chain_model::state::labels::head_name;
use chain_model::state::lock::LockError;
use chain_runtime::PluginError;
use chain_transaction::CommitError;

/// An error from creating or changing a chain.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum ChainUpdateError {
    /// A plugin failed, or the dependencies between plugins cannot be satisfied.
    #[error(transparent)]
    Pipeline(#[from] PipelineError),
    /// The records of the chain cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The file that another party exported (a bundle) is incompatible with this chain.
    #[error(transparent)]
    Party(#[from] PartyError),
    /// A Secret with connection settings cannot be rendered.
    #[error(transparent)]
    ConnectSecret(#[from] crate::connect_secrets::SecretError),
    /// Another command is changing the chain.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The rendered objects conflict with each other, or need permissions that were not granted.
    #[error("{}", chain_diagnostic::lines(problems.iter().map(|problem| shown(problem, files))))]
    Objects {
        /// All problems that were found.
        problems: Vec<Problem>,
        /// The paths of the plugins that were loaded from files, by plugin name.
        files: BTreeMap<String, String>,
    },
    /// The chain was deleted, and only `create` can restore it.
    #[error("chain `{chain}` was deleted, but its keys and volumes are kept")]
    #[hint("to create a new chain, use another \
         name; to recreate this one, run: {}", suggest!("create", chain))]
    Deleted {
        /// The chain's name.
        chain: String,
    },
    /// A restore of the chain is in progress or was interrupted.
    #[error("chain `{chain}` is being restored, and its data is incomplete")]
    #[hint("if the restore was interrupted, run it again with the same file: {}", suggest!("restore", "FILE"))]
    HalfRestored {
        /// The chain's name.
        chain: String,
    },
    /// The spec or a plugin refers to a folder that is not stored with the chain.
    #[error("chain `{chain}` has no stored folder with digest {digest}")]
    #[hint("in the chain file, replace `digest` and `files` with the path of the folder")]
    FolderMissing {
        /// The chain's name.
        chain: String,
        /// The digest of the folder.
        digest: String,
    },
    /// The chain exists, and differs from the given spec.
    #[error("chain `{chain}` {how}")]
    #[hint(hint)]
    Exists {
        /// The chain's name.
        chain: String,
        /// The part of the message that describes the chain's state, and how the chain differs from the given spec.
        how: String,
        /// A suggested fix.
        hint: String,
    },
    /// The spec makes a change that is not allowed. Either it changes an immutable option, or it adds an invalid value that is
    /// tolerated only in chains that already have it.
    #[error(transparent)]
    Fixed(#[from] Diagnostic),
    /// A node has the same address as another party's node.
    #[error("the address {address} of {node} is already used by {other} of another party")]
    #[hint("set `host` to an address that reaches your node")]
    AddressTaken {
        /// This party's node.
        node: String,
        /// The shared address, as `host:port`.
        address: String,
        /// The other party's node.
        other: String,
    },
    /// `spec.stopped` names a node that does not exist.
    #[error("spec.stopped: {0}")]
    Stopped(#[from] StopError),
    /// A key Secret with the required name exists but does not belong to this chain.
    #[error("key Secret `{name}` of {subject} already exists and does not belong to this chain")]
    #[hint(
        "give the chain \
         another name, or delete the Secret if its keys are no longer needed"
    )]
    ForeignVault {
        /// The name of the Secret.
        name: String,
        /// The subject that needs the Secret.
        subject: String,
    },
    /// Another chain is being created at the same time, and tries to reserve the same unique value, such as a chain ID.
    #[error(
        "{claim:?} is claimed by chain `{chain}` in namespace `{namespace}`, which is being created at the same \
         time"
    )]
    #[hint("run the same command again")]
    Claimed {
        /// The unique value that both chains try to reserve.
        claim: String,
        /// The other chain's name.
        chain: String,
        /// The other chain's primary namespace.
        namespace: String,
    },
    /// A GitOps tool applies the chain, and would revert this change.
    #[error("chain `{chain}` is applied from Git, so the next sync would undo this change")]
    #[hint(
        "update the chain's \
         directory and commit it; to stop nodes, pass a file with -f that lists them under `spec.stopped`"
    )]
    #[hint("with your flags, and --no-secrets if you use it, \
         run: {}", suggest!("apply", chain, "--output-dir", "DIR"))]
    #[hint("if Argo CD or Flux no longer applies the chain, run: {}", Suggestion::kubectl(["annotate", "configmap", &head_name(chain), "chain.dev/gitops-"]))]
    FromGit {
        /// The chain's name.
        chain: String,
    },
    /// Anyone could decrypt the backups of the named schedule.
    #[error("schedules.{0}.backup.recipients: {PUBLISHED_REASON}")]
    #[hint(PUBLISHED_HINT)]
    PublishedRecipient(String),
    /// The user has not yet decided whether to close the values that an earlier release opened by default.
    #[error(
        "chain `{chain}` has old defaults that leave it open:{}",
        indented(values)
    )]
    #[hint(
        "to close them, add `--old-defaults close`; nodes may restart, and \
         applications that rely on them lose access"
    )]
    #[hint("to leave them open, add `--old-defaults keep`")]
    OldDefaults {
        /// The chain's name.
        chain: String,
        /// Each open value, with its risk.
        values: Vec<String>,
    },
    /// The stack's keyword `x-chain-access` is malformed.
    #[error("the stack declares invalid access rules")]
    AccessRules(#[source] serde_json::Error),
    /// The state record changed while the plan was being computed.
    #[error("chain `{chain}` is being changed by another command")]
    #[hint("run the same command again")]
    HeadConflict {
        /// The chain's name.
        chain: String,
    },
}

fn shown(problem: &Problem, files: &BTreeMap<String, String>) -> Diagnostic {
    diagnostic!("{problem}").hint(problem.hint(files))
}

impl From<PluginError> for ChainUpdateError {
    fn from(fault: PluginError) -> Self {
        Self::Pipeline(fault.into())
    }
}

impl From<CommitError> for ChainUpdateError {
    fn from(error: CommitError) -> Self {
        match error {
            CommitError::Store(error) | CommitError::Lock(LockError::Store(error)) => {
                Self::Store(error)
            }
            CommitError::Lock(error) => Self::Lock(error),
            CommitError::Conflict(chain) => Self::HeadConflict { chain },
            CommitError::Claimed(CurrentHolder {
                claim,
                chain,
                namespace,
            }) => Self::Claimed {
                claim,
                chain,
                namespace,
            },
            CommitError::ForeignVault { name, subject } => Self::ForeignVault { name, subject },
        }
    }
}
