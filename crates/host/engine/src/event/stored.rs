//! The events of reading a stored chain.

use crate::origin::Origin;
use anyhow::Error;
use chain_cluster::vaults::LostVault;
use chain_model::state::HomeReference;
use chain_model::state::{Lock, ObjectId};

/// The key Secrets that a chain has lost.
#[derive(Debug)]
pub struct MissingKeys {
    pub(crate) chain: String,
    pub(crate) lost: Vec<LostVault>,
}

/// Something that happened while a stored chain was read or checked.
#[derive(Debug)]
#[allow(missing_docs, reason = "each variant documents its fields")]
pub enum StoredEvent<'a> {
    /// The command switches to the chain's primary namespace. The value is the reference ConfigMap that points to that namespace.
    UsingHome(&'a HomeReference),
    /// The installed build of a plugin (`available`) has a different digest than the build that the chain has recorded.
    OtherBuild {
        chain: &'a str,
        plugin: &'a str,
        available: &'a str,
        recorded: &'a str,
    },
    /// The file at `path` takes precedence over a built-in plugin.
    BuiltInOverridden { plugin: &'a str, path: &'a str },
    /// The plugin file at `path` could not be copied to the user's data directory. The user must pass the path again in later commands.
    PluginNotCopied {
        path: &'a str,
        error: &'a (dyn std::error::Error + 'static),
    },
    /// The user may not list the Secrets in `place`.
    KeysUnchecked { chain: &'a str, place: &'a str },
    /// Some key Secrets are missing, but the change may continue, for example because it only stops nodes.
    KeysMissing(&'a MissingKeys),
    /// This chain was restored from a backup, and the command cannot check whether the original chain is still running. `place` is the
    /// location of the original chain.
    OriginalUnchecked {
        chain: &'a str,
        place: &'a Origin,
        reason: &'a str,
    },
}

/// An event about another command's lock or unfinished work.
#[derive(Debug)]
pub enum TransactionEvent<'a> {
    /// This command has taken over the lock of another command. The other command was killed, or it is still running and has now lost the
    /// lock.
    Replaced(&'a Lock),
    /// A temporary object of an earlier command is being deleted.
    Deleting(&'a ObjectId),
    /// Nodes that an earlier command left stopped are being started again. The fields are the names of the nodes and the name of that
    /// command.
    Resuming(&'a [&'a str], &'a str),
    /// An unfinished operation was undone. The fields are its name and its plugin's report.
    Undone(&'a str, &'a str),
    /// The cleanup failed. The command continues, and the next command tries again.
    CleanupFailed(&'a Error),
}
