//! Why a chain cannot be formed or changed.

use std::collections::BTreeMap;

use crate::manifest::Problem;
use crate::parties::PartyError;
use crate::run::PipelineError;
use crate::stopped::StopError;
use chain_model::state::CurrentHolder;
use chain_model::state::StoreError;
use chain_model::state::labels::head_name;
use chain_model::state::lock::LockError;
use chain_process::suggestion::{Suggestion, suggest};
use chain_runtime::PluginError;
use chain_transaction::CommitError;

/// Why a chain could not be formed or changed.
#[derive(Debug, thiserror::Error)]
pub enum ChainUpdateError {
    /// A plugin, or what plugins need of each other.
    #[error(transparent)]
    Pipeline(#[from] PipelineError),
    /// The records of the chain cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// What another party gave does not fit.
    #[error(transparent)]
    Party(#[from] PartyError),
    /// A Secret with connection settings cannot be rendered.
    #[error(transparent)]
    ConnectSecret(#[from] crate::connect::secret::SecretError),
    /// Somebody else is changing the chain.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The objects that plugins made do not fit together, or ask for what was not granted.
    #[error("{}", problems.iter().map(|it| shown(it, files)).collect::<Vec<_>>().join("\n"))]
    Objects {
        /// All of them.
        problems: Vec<Problem>,
        /// Paths of the plugins that are files, by their names.
        files: BTreeMap<String, String>,
    },
    /// The chain was deleted, and only `create` brings it back.
    #[error(
        "chain `{chain}` was deleted, but its keys and volumes are kept\nhint: to create a new chain, use another \
         name; to recreate this one, run: {}",
        suggest!("create", chain)
    )]
    Deleted {
        /// The chain.
        chain: String,
    },
    /// A backup of the chain is being restored, or was not restored to its end.
    #[error(
        "chain `{chain}` is being restored, and its data is incomplete\nhint: if the restore was interrupted, run it again with the same file: {}",
        suggest!("restore", "FILE")
    )]
    HalfRestored {
        /// The chain.
        chain: String,
    },
    /// The spec or a plugin refers to a folder that is not stored with the chain.
    #[error(
        "chain `{chain}` has no stored folder with digest {digest}\nhint: in the chain file, replace `digest` and `files` with the path of the folder"
    )]
    FolderMissing {
        /// The chain.
        chain: String,
        /// The digest of the folder.
        digest: String,
    },
    /// The chain exists, and differs from the given spec.
    #[error("chain `{chain}` {how}\nhint: {hint}")]
    Exists {
        /// The chain.
        chain: String,
        /// In which state, and what differs.
        how: String,
        /// What to do.
        hint: String,
    },
    /// An option that cannot change once the chain exists, or a value that only an existing chain may keep.
    #[error("{message}\nhint: {hint}")]
    Fixed {
        /// What was asked.
        message: String,
        /// What to do.
        hint: String,
    },
    /// A node is given the address of another party's node.
    #[error(
        "the address {address} of {node} is already used by {other} of another party\nhint: set `host` to an address that reaches your node"
    )]
    AddressTaken {
        /// The node of this party.
        node: String,
        /// Host and port.
        address: String,
        /// The other node.
        other: String,
    },
    /// `spec.stopped` names a node that does not exist.
    #[error("spec.stopped: {0}")]
    Stopped(#[from] StopError),
    /// A vault of that name belongs to somebody else.
    #[error(
        "key Secret `{name}` of {subject} already exists and does not belong to this chain\nhint: give the chain \
         another name, or delete the Secret if its keys are no longer needed"
    )]
    ForeignVault {
        /// The Secret.
        name: String,
        /// The subject.
        subject: String,
    },
    /// Another chain is being made at the same moment, and wants what this one wants for itself.
    #[error(
        "{claim:?} is claimed by chain `{chain}` in namespace `{namespace}`, which is being created at the same \
         time\nhint: run the same command again"
    )]
    Claimed {
        /// What both want.
        claim: String,
        /// The other chain.
        chain: String,
        /// Its home.
        namespace: String,
    },
    /// A tool applies the chain from Git, and would put back what is changed here.
    #[error(
        "chain `{chain}` is applied from Git, so the next sync would undo this change\nhint: update the chain's \
         directory and commit it; to stop nodes, pass a file with -f that lists them under `spec.stopped`\nhint: with your flags, and --no-secrets if you use it, \
         run: {}\nhint: if Argo CD or Flux no longer applies the chain, run: {}",
        suggest!("apply", chain, "--output-dir", "DIR"),
        Suggestion::kubectl(["annotate", "configmap", &head_name(chain), "chain.dev/gitops-"])
    )]
    FromGit {
        /// The chain.
        chain: String,
    },
    /// The head changed while the plan was made.
    #[error(
        "chain `{chain}` is being changed by another command\nhint: run the same command again"
    )]
    HeadConflict {
        /// The chain.
        chain: String,
    },
}

fn shown(problem: &Problem, files: &BTreeMap<String, String>) -> String {
    match problem.hint(files) {
        Some(hint) => format!("{problem}\nhint: {hint}"),
        None => problem.to_string(),
    }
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
