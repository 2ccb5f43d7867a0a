//! Errors of a store, and what to do about them.

use crate::state::home_reference::HomeReference;

/// An error of reading or writing what is stored of a chain.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The head was written by a newer host.
    #[error(
        "chain {chain:?} was last written by a newer version of kubectl-chain ({why}); this is version {this}"
    )]
    Newer {
        /// The chain.
        chain: String,
        /// Schema or minimum version.
        why: String,
        /// This host's version.
        this: &'static str,
    },
    /// The chain uses this namespace, but its head is in another one.
    #[error("chain {chain:?} is not managed from namespace {namespace:?}, but from {}", .home_reference.home)]
    HomeElsewhere {
        /// The chain.
        chain: String,
        /// Where its head was looked for.
        namespace: String,
        /// The home reference that was found there.
        home_reference: Box<HomeReference>,
    },
    /// A namespace that the chain needs belongs to another chain.
    #[error("chain {chain:?} cannot use {place}: configmap {name:?} {whose}")]
    NamespaceTaken {
        /// The chain.
        chain: String,
        /// Namespace and cluster.
        place: String,
        /// Name of the `ConfigMap` that reserves the namespace.
        name: String,
        /// To whom it belongs.
        whose: String,
        /// What to do.
        hint: String,
    },
    /// A vault that the head lists is not there.
    #[error("key Secret {name:?} of {subject:?} is missing in {place}")]
    VaultMissing {
        /// The subject whose keys it holds.
        subject: String,
        /// Name of the Secret or file.
        name: String,
        /// Namespace or folder.
        place: String,
    },
    /// A vault that the head lists may not be read.
    #[error("cannot read key Secret {name:?} of {subject:?} in {place}")]
    VaultUnreadable {
        /// The subject whose keys it holds.
        subject: String,
        /// Name of the Secret or file.
        name: String,
        /// Namespace or folder.
        place: String,
        /// Why.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
        /// What to do.
        hint: Option<String>,
    },
    /// A vault does not hold what the head says.
    #[error(
        "key Secret {name:?} of {subject:?} in {place} does not match the chain's state: {why}"
    )]
    VaultDiffers {
        /// The subject whose keys it should hold.
        subject: String,
        /// Name of the Secret or file.
        name: String,
        /// Namespace or folder.
        place: String,
        /// What differs; digests, never contents.
        why: String,
    },
    /// Something stored is not what it should be.
    #[error("{what} is corrupted: {why}")]
    Damaged {
        /// The object or file.
        what: String,
        /// What is wrong with it; never contents.
        why: String,
    },
    /// A revision or its public part is not there.
    #[error("{what} of chain {chain:?} is missing")]
    Missing {
        /// `revision 3`, `public part ...`.
        what: String,
        /// The chain.
        chain: String,
    },
    /// A revision of that number was written by somebody else.
    #[error("revision {number} of chain {chain:?} was written by another command at the same time")]
    RevisionTaken {
        /// The chain.
        chain: String,
        /// The number.
        number: u32,
    },
    /// It does not fit into one object of the cluster.
    #[error("{what} is too large: {bytes} bytes exceeds the limit of {limit} bytes per object")]
    TooLarge {
        /// What.
        what: String,
        /// Its size.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// It cannot be written as it is.
    #[error("{what} cannot be stored: {why}")]
    CannotStore {
        /// What.
        what: String,
        /// Why not.
        why: String,
    },
    /// The folder is writable by others, who could replace files in it.
    #[error("directory {path} is writable by other users (mode {mode:04o})")]
    WritableByOthers {
        /// The folder.
        path: String,
        /// Its mode.
        mode: u32,
    },
    /// Each attempt to change the head lost against another writer.
    #[error(
        "cannot update the state of chain {chain:?}: another command changed it {attempts} times in a row"
    )]
    Busy {
        /// The chain.
        chain: String,
        /// How often it was tried.
        attempts: u32,
    },
    /// Reading or writing a file failed.
    #[error("cannot {action} {path}")]
    File {
        /// `read`, `write`, ...
        action: &'static str,
        /// The file.
        path: String,
        /// Why.
        #[source]
        source: std::io::Error,
    },
    /// The cluster failed.
    #[error("cannot {action}")]
    Backend {
        /// What was attempted.
        action: String,
        /// Why.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
        /// What to do.
        hint: Option<String>,
    },
}

impl StoreError {
    /// What to do next, if there is something that always helps.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Newer { .. } => Some(
                "upgrade kubectl-chain; the `get`, `status` and `logs` commands still work with this version".into(),
            ),
            Self::HomeElsewhere { home_reference, .. } => Some(home_reference.home.hint()),
            Self::NamespaceTaken { hint, .. } => Some(hint.clone()),
            Self::VaultMissing { name, .. } => Some(format!(
                "keys are never regenerated: restore Secret {name:?} from a backup, or delete the chain with --purge"
            )),
            Self::VaultDiffers { .. } => Some(
                "restore the original key Secret from a backup; it is never replaced automatically"
                    .into(),
            ),
            Self::WritableByOthers { path, .. } => Some(format!("run: chmod go-w {path}")),
            Self::RevisionTaken { .. } | Self::Busy { .. } => {
                Some("run the same command again".into())
            }
            Self::VaultUnreadable { hint, .. } | Self::Backend { hint, .. } => hint.clone(),
            _ => None,
        }
    }
}
