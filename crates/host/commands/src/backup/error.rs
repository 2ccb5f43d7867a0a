//! Why a backup is refused, or a volume cannot be copied.

use std::path::PathBuf;

use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_model::state::ObjectId;

use super::Gaps;
use chain_engine::encryption::AgeError;
use chain_engine::operate::network_hooks::Lag;

/// Why a backup is refused, or a volume cannot be copied.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum BackupError {
    #[error("chain `{0}` was deleted; only its keys and volumes remain")]
    #[hint("to recreate it before the backup, run: {}", suggest!("create", .0))]
    Deleted(String),
    #[error("chain `{0}` is being restored, and its data is incomplete")]
    #[hint("if the restore was interrupted, resume it \
        with the same file: {}", suggest!("restore", "FILE"))]
    BeingRestored(String),
    #[error("chain `{chain}` cannot be backed up while it runs: {reason}")]
    #[hint(
        "to stop it only during the backup, pass \
        --consistent, or set `consistent: true` in the schedule; to keep it stopped, run: {stop}"
    )]
    RequiresStop {
        chain: String,
        reason: String,
        stop: Suggestion,
    },
    #[error(
        "chain `{chain}` would halt while the data of {node} is copied, because no other node is running"
    )]
    #[hint(
        "use \
        --allow-quorum-loss to back it up anyway; the node is started again afterward"
    )]
    WouldHalt { chain: String, node: String },
    #[error(
        "cannot snapshot volume {claim} of {node}: no VolumeSnapshotClass matches its storage, or you lack permission to \
        read it"
    )]
    #[hint("use --volumes stop to copy the volume while the node is stopped")]
    NoSnapshotClass { claim: String, node: String },
    #[error(
        "{node} is not catching up with the other nodes ({lag}), so the backup would be inconsistent and was not \
        written"
    )]
    #[hint("to diagnose the chain, run: {doctor}")]
    Lagging {
        node: String,
        lag: Lag,
        doctor: Suggestion,
    },
    #[error(
        "{node} was removed from chain `{chain}` before its data was copied: the backup was not written"
    )]
    #[hint(
        "run the \
        same command again"
    )]
    NodeRemoved { node: String, chain: String },
    #[error(
        "{0} was started while its data was being copied, so the backup would be inconsistent and was not \
        written"
    )]
    #[hint("run the same command again")]
    NodeStarted(String),
    #[error("volume {0} changed after its stream broke, so the backup was not written")]
    #[hint("run the same command again")]
    VolumeChanged(String),
    #[error("{0} stopped responding before its data was copied, so the backup was not written")]
    #[hint("run the same command again")]
    SourceLost(String),
    #[error(
        "the backup rules of a plugin have the invalid path {0:?}: expected a relative path inside the volume"
    )]
    InvalidPath(String),
    #[error("the backup is incomplete, and was saved in {path} ({}); it lacks:{}", super::size(*.bytes), gaps.diagnose())]
    #[hint("keep your last complete backup")]
    #[hint(
        "to see how to \
        recover what is missing, run: {doctor}"
    )]
    Incomplete {
        path: PathBuf,
        bytes: u64,
        gaps: Gaps,
        doctor: Box<Suggestion>,
    },
    #[error("the backup must start again, but its output cannot be rewound")]
    #[hint("write to a file, or add --volumes stop --minimal=false")]
    CannotRewind,
    #[error("chain `{0}` was deleted during the backup")]
    DeletedMeanwhile(String),
    #[error("{path} {error}")]
    Encrypt { path: PathBuf, error: AgeError },
    #[error("{0} has no workload")]
    NoWorkload(String),
    #[error("cannot find the data of {node}: {workload} is missing")]
    #[hint("to recreate it, run: {}", suggest!("apply", .chain))]
    WorkloadMissing {
        node: String,
        workload: ObjectId,
        chain: String,
    },
    #[error("the image of {node} lacks the programs to copy its volume: {error}")]
    #[hint(
        "pass an image that has sh, tar and coreutils, \
        such as --image busybox"
    )]
    NoTar { node: String, error: anyhow::Error },
    #[error("the backup of {0} has sparse files, which the image's tar cannot extract")]
    #[hint(
        "run the command again with an \
        image that has GNU tar, such as --image debian"
    )]
    SparseFiles(String),
}
