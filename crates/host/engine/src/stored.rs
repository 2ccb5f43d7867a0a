//! Finds a stored chain in a cluster, loads it, and checks its keys, volumes and other copies.

pub mod address_finder;
pub mod chain_context;
pub mod given_by_path;
pub mod home_connection;
pub mod key_check;
pub mod live_nodes;
pub mod local_folders;
pub mod lost_volumes;
pub mod other_copies;
pub mod ready_pod;
pub mod stored_spec;

use crate::event::stored::MissingKeys;
use crate::origin::Origin;
use chain_diagnostic::{Diagnose, Suggestion, suggest};

pub use chain_context::ChainContext;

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
