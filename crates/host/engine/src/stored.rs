//! Finds a stored chain in a cluster, loads it, and checks its keys, volumes and other copies.

pub mod address_finder;
pub mod chain_context;
pub mod given_by_path;
pub mod home_connection;
pub mod key_check;
pub(crate) mod live_nodes;
pub mod local_folders;
pub mod lost_volumes;
pub(crate) mod node_files;
pub mod other_copies;
pub mod stored_spec;

use self::key_check::MissingKeys;
use crate::backup::Origin;
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_model::state::HomeReference;

pub use chain_context::ChainContext;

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

/// Why a stored chain cannot be used.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum StoredError {
    #[error("no chain `{chain}` in namespace `{namespace}`")]
    NotFound { chain: String, namespace: String },
    #[error("namespace `{0}` has no chain, or more than one")]
    #[hint("select a chain with --chain, or another namespace with -n")]
    NoSoleChain(String),
    #[error("chain `{0}` was deleted while this command was running")]
    Deleted(String),
    #[error("the creation of chain `{chain}` did not finish")]
    #[hint("run your `{}` command again, with the same flags", suggest!("create", chain).in_namespace(namespace))]
    Unfinished { chain: String, namespace: String },
    #[error("{}", keys.diagnose())]
    #[hint(keys.restore_hint())]
    #[hint("after you restore the keys, run the same command again")]
    KeysMissing { keys: MissingKeys },
    #[error("chain `{chain}` was restored in namespace `{}` of {}, and may be running there with the same keys: {reason}", place.namespace, place.server)]
    #[hint("only if that copy will never run again, run: {}", suggest!("start", chain, "--all", "--other-copy-is-gone").in_namespace(home))]
    ReplacementUnchecked {
        chain: String,
        home: String,
        place: Box<Origin>,
        reason: String,
    },
    #[error("chain `{chain}` has lost its state, but {workload} still runs in namespace `{}`, and the same keys must not sign in two \
         places", workload.namespace)]
    #[hint("to bring back the state of that chain, run: {restore}")]
    CopyWithoutState {
        chain: String,
        workload: chain_model::state::ObjectId,
        restore: Box<Suggestion>,
    },
    #[error(
        "a copy of chain `{chain}` is running in namespace `{namespace}` of {server}, and the same keys must not sign in \
         two places"
    )]
    #[hint("to see that copy, run: {status}")]
    CopyRunning {
        chain: String,
        namespace: String,
        server: String,
        status: Box<Suggestion>,
    },
}
