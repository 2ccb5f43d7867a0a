//! Why a restore is refused.

use std::path::PathBuf;

use chain_diagnostic::{Diagnose, Suggestion, Text, suggest};
use chain_model::state::ObjectId;

use chain_engine::encryption::AgeError;
use chain_engine::origin::Origin;

/// Why a restore is refused.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum RestoreError {
    #[error("{path} {error}")]
    #[hint(hint(error))]
    Unreadable { path: PathBuf, error: AgeError },
    #[error("{path} was written by a newer version of this tool ({version})")]
    #[hint("upgrade to that version or later")]
    NewerFormat { path: PathBuf, version: String },
    #[error("{path} is a backup of chain `{found}`, not of `{expected}`")]
    OtherChain {
        path: PathBuf,
        found: String,
        expected: String,
    },
    #[error("revision {0} is not in the backup")]
    RevisionMissing(u32),
    #[error(
        "chain `{chain}` cannot move from namespace `{old}` to `{new}`: {item} is immutable and has an address in the old \
        namespace"
    )]
    #[hint("restore with `-n {old}`, in this cluster or another cluster")]
    FixedAddress {
        chain: String,
        old: String,
        new: String,
        item: String,
    },
    #[error("chain `{chain}` is being restored in namespace `{home}` from another backup")]
    #[hint("finish that \
        restore, or delete the partly restored chain: {}", purge(.chain, .home))]
    OtherRestore { chain: String, home: String },
    #[error("chain `{chain}` is being restored in namespace `{home}` from another backup")]
    #[hint("finish that restore with its file: {}", suggest!("restore", "FILE", "-i", "KEY_FILE").in_namespace(.home))]
    OtherPartialRestore { chain: String, home: String },
    #[error("chain `{chain}` already exists in namespace `{home}`, and lacks no key and no volume")]
    #[hint("to diagnose a problem, run: {}", suggest!("doctor", .chain).in_namespace(.home))]
    #[hint("to return to the backup and lose every later transaction, first run: {}", purge(.chain, .home))]
    Intact { chain: String, home: String },
    #[error("chain `{chain}` has new volumes in place of the lost ones")]
    #[hint("to see whether they can be repaired from other nodes, run: {}", suggest!("doctor", .chain).in_namespace(.home))]
    #[hint("to replace their content with the backup, add --allow-data-loss")]
    VolumesReplaced { chain: String, home: String },
    #[error("`create` has started to rebuild the chain's state")]
    #[hint(.0)]
    Rebuilding(Vec<Text>),
    #[error("{object} in namespace `{}` belongs to another chain named `{chain}`, whose state is missing", .object.namespace)]
    #[hint(
        "restore a backup of that \
        chain, or restore this one into another namespace with -n"
    )]
    OtherChainSurvives { chain: String, object: ObjectId },
    #[error(
        "chain `{chain}` was deleted in namespace `{home}`, but its keys and volumes still exist"
    )]
    #[hint("to \
        recreate the chain from them, run: {}", suggest!("create", .chain).in_namespace(.home))]
    #[hint("to restore the backup instead, first delete them: {}", purge(.chain, .home))]
    Deleted { chain: String, home: String },
    #[error("chain `{chain}` already exists in namespace `{home}`")]
    #[hint("restore into another namespace with -n, \
        or first delete the existing chain and all of its data: {}", purge(.chain, .home))]
    Exists { chain: String, home: String },
    #[error("chain `{chain}` already exists in {place}, which the restored chain needs")]
    #[hint(
        "restore into another \
        cluster, or first delete the existing chain and all of its data"
    )]
    ExistsElsewhere { chain: String, place: String },
    #[error(
        "the restore would overwrite keys and volumes in {place} that belong to chain `{chain}` in \
        {owner}"
    )]
    #[hint("restore into another cluster, or first delete that chain and all of its data: {purge}")]
    WouldOverwrite {
        place: String,
        chain: String,
        owner: String,
        purge: Suggestion,
    },
    #[error("the chain's volumes use storage class `{0}`, which does not exist in this cluster")]
    #[hint("choose \
        another class with --storage-class NAME; to list the classes, run: {}", Suggestion::kubectl(["get", "storageclass"]))]
    StorageClassMissing(String),
    #[error("cannot check whether the original chain `{chain}` is still running in namespace `{}` of {}: {reason}", .origin.namespace, .origin.server)]
    #[hint(
        "\
        the same keys must not sign in two places; if the original is stopped or permanently lost, add \
        --original-is-gone"
    )]
    OriginalUnknown {
        chain: String,
        origin: Origin,
        reason: String,
    },
    #[error(
        "the original or another copy of chain `{chain}` is still running, and the same keys must not sign \
        in two places"
    )]
    #[hint("stop it first: {stop}")]
    CopyRunning { chain: String, stop: Suggestion },
    #[error(
        "chain `{chain}` was created in namespace `{home}` by another command during the restore"
    )]
    CreatedMeanwhile { chain: String, home: String },
    #[error("the backup has data for {node}, but the restored chain has no PVC {claim}")]
    ClaimMissing { node: String, claim: String },
    #[error(
        "{node} stores its data on PVC {claim}, which does not exist in namespace `{namespace}`"
    )]
    #[hint(
        "create that PVC, and run the same \
        command again"
    )]
    SharedClaimMissing {
        node: String,
        claim: String,
        namespace: String,
    },
    #[error("another command has already restored the chain")]
    AlreadyRestored,
    #[error(
        "{node} does not have the newest blocks of the backup ({reason}), so the other nodes were not \
        started"
    )]
    #[hint("check `{}`, then run the same restore again", suggest!("logs", .node, "--chain", .chain).in_namespace(.home))]
    #[hint("to start all nodes anyway, which \
        may replace those blocks, run: {}", suggest!("start", .chain, "--all").in_namespace(.home))]
    BlocksMissing {
        node: String,
        reason: String,
        chain: String,
        home: String,
    },
}

fn purge(chain: &str, home: &str) -> Suggestion {
    suggest!("delete", chain, "--purge").in_namespace(home)
}

fn hint(error: &AgeError) -> Option<&'static str> {
    Some(match error {
        AgeError::NeedsKey => "pass the private key with -i FILE",
        AgeError::NeedsPassphrase => "omit -i and enter the passphrase",
        AgeError::WrongKey => "pass another private key with -i FILE",
        AgeError::Damaged | AgeError::Header => {
            "nothing was changed; use another copy of the backup"
        }
        _ => return None,
    })
}
