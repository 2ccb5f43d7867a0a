//! Store errors and their hints.

use chain_diagnostic::suggestion::quote;
use chain_diagnostic::{Diagnose, text};

use crate::state::head::key_repair;
use crate::state::home_reference::HomeReference;

/// An error from reading or writing a chain's stored records.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum StoreError {
    /// A newer host wrote the state record.
    #[error(
        "chain {chain:?} was last written by a newer version of kubectl-chain ({why}); this is version {this}"
    )]
    #[hint(
        "upgrade kubectl-chain; the `get`, `status` and `logs` commands still work with this version"
    )]
    Newer {
        /// The chain's name.
        chain: String,
        /// The schema or minimum version that the record requires.
        why: String,
        /// This host's version.
        this: &'static str,
    },
    /// The chain uses this namespace, but its state record is in another namespace.
    #[error("chain {chain:?} is not managed from namespace {namespace:?}, but from {}", .home_reference.home)]
    #[hint(home_reference.home.hint())]
    HomeElsewhere {
        /// The chain's name.
        chain: String,
        /// The namespace that was searched for the state record.
        namespace: String,
        /// The reference that was found instead.
        home_reference: Box<HomeReference>,
    },
    /// A namespace that the chain needs belongs to another chain.
    #[error("chain {chain:?} cannot use {place}: configmap {name:?} {whose}")]
    #[hint(hint)]
    NamespaceTaken {
        /// The chain's name.
        chain: String,
        /// The namespace and cluster.
        place: String,
        /// The name of the `ConfigMap` that reserves the namespace.
        name: String,
        /// A description of the current owner.
        whose: String,
        /// A suggested fix.
        hint: String,
        /// Whether the owner is a chain with the same name and primary namespace, which has therefore lost its state.
        is_orphaned: bool,
    },
    /// A key Secret that the state record lists is missing.
    #[error("key Secret {name:?} of {subject:?} is missing in {place}")]
    #[hint("keys are never regenerated: restore Secret {name:?} from a backup{}",
        key_repair(subject).map(|command| text!(", or from the node's running pod: {command}")).unwrap_or_default())]
    VaultMissing {
        /// The subject that owns the keys.
        subject: String,
        /// The name of the Secret or file.
        name: String,
        /// The namespace or folder.
        place: String,
    },
    /// A key Secret that the state record lists cannot be read.
    #[error("cannot read key Secret {name:?} of {subject:?} in {place}")]
    VaultUnreadable {
        /// The subject that owns the keys.
        subject: String,
        /// The name of the Secret or file.
        name: String,
        /// The namespace or folder.
        place: String,
        /// The underlying error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A key Secret does not match the state record.
    #[error(
        "key Secret {name:?} of {subject:?} in {place} does not match the chain's state: {why}"
    )]
    #[hint("restore the original key Secret from a backup; it is never replaced automatically")]
    VaultDiffers {
        /// The subject that the state record expects.
        subject: String,
        /// The name of the Secret or file.
        name: String,
        /// The namespace or folder.
        place: String,
        /// A description of the mismatch. It may include digests, but never contents.
        why: String,
    },
    /// A stored record is corrupted.
    #[error("{what} is corrupted: {why}")]
    Damaged {
        /// The object or file.
        what: String,
        /// A description of the problem. It never includes the record's contents.
        why: String,
    },
    /// A revision or its public data is missing.
    #[error("{what} of chain {chain:?} is missing")]
    Missing {
        /// The missing record, such as `revision 3`.
        what: String,
        /// The chain's name.
        chain: String,
    },
    /// Another command wrote a revision with the same number.
    #[error("revision {number} of chain {chain:?} was written by another command at the same time")]
    #[hint("run the same command again")]
    RevisionTaken {
        /// The chain's name.
        chain: String,
        /// The revision number.
        number: u32,
    },
    /// A record exceeds the size limit of a Kubernetes object.
    #[error("{what} is too large: {bytes} bytes exceeds the limit of {limit} bytes per object")]
    TooLarge {
        /// A description of the record.
        what: String,
        /// The record's size in bytes.
        bytes: usize,
        /// The maximum size in bytes.
        limit: usize,
    },
    /// A record cannot be stored in its current form.
    #[error("{what} cannot be stored: {why}")]
    CannotStore {
        /// A description of the record.
        what: String,
        /// The reason for the failure.
        why: String,
    },
    /// Other users can write to the folder, so they could replace its files.
    #[error("directory {path} is writable by other users (mode {mode:04o})")]
    #[hint("run: chmod go-w {}", quote(path))]
    WritableByOthers {
        /// The folder's path.
        path: String,
        /// The folder's permission bits.
        mode: u32,
    },
    /// Every attempt to update the state record conflicted with another writer.
    #[error(
        "cannot update the state of chain {chain:?}: another command changed it {attempts} times in a row"
    )]
    #[hint("run the same command again")]
    Busy {
        /// The chain's name.
        chain: String,
        /// The number of attempts.
        attempts: u32,
    },
    /// Reading or writing a file failed.
    #[error("cannot {action} {path}")]
    File {
        /// The failed action, such as `read` or `write`.
        action: &'static str,
        /// The file's path.
        path: String,
        /// The underlying I/O error.
        #[source]
        source: std::io::Error,
    },
    /// A request to the cluster failed.
    #[error("cannot {action}")]
    Backend {
        /// The failed action.
        action: String,
        /// The underlying error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}
