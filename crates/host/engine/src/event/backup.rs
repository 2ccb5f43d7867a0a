//! The progress of a backup or a restore.

use chain_cluster::ClusterError;
use chain_model::state::{ClusterNamespace, StoreError};
use chain_render::Resolved;

/// Something that happened during a backup or a restore.
#[allow(
    missing_docs,
    reason = "the comment of each variant explains its fields"
)]
#[derive(Debug)]
pub enum BackupEvent<'a> {
    /// Nodes that an interrupted backup left stopped are being started again. Holds the node IDs.
    StartingLeftNodes(&'a [String]),
    /// A scheduled task is waiting for another pod or command to finish. Holds a description of that pod or command.
    WaitingForTurn(&'a str),
    /// A plugin warns that data may be lost because the nodes are copied at different times. Holds the plugin's message.
    MayLoseData(&'a str),
    /// The data of a PVC was copied into or out of the backup.
    Copied {
        node: &'a str,
        claim: &'a str,
        bytes: u64,
    },
    /// The temporary snapshot of a PVC could not be deleted.
    SnapshotLeft(&'a str, &'a ClusterError),
    /// `clone` or `reset` begins the step that this text describes.
    Step(&'a str),
    /// A surviving chain has got the key Secret with this name back.
    KeysRestored(&'a str),
    /// The volume of this node already has its data, which the restore keeps.
    DataKept(&'a str),
    /// A minimal backup does not copy `node`, because `node` can be restored from the copy of the node `source`.
    Skipped { node: &'a str, source: &'a str },
    /// A minimal backup has found no node that it can skip.
    NothingSkipped,
    /// The data stream from this node was interrupted, so the node's volume is read again.
    Retrying(&'a str, &'a anyhow::Error),
    /// The snapshots of this node failed, so the node is stopped for the copy.
    SnapshotFailed(&'a str, &'a anyhow::Error),
    /// This node keeps running, so the snapshots of its volumes are taken at different moments.
    SeparateSnapshots(&'a str),
    /// A cluster-scoped Kubernetes object (`object`) may remain after the backup, and may keep an unencrypted copy of the PVC
    /// `claim`.
    MayBeRetained { claim: &'a str, object: &'a str },
    /// The restore created a namespace.
    NamespaceCreated(ClusterNamespace<'a>),
    /// The restore could not mark another instance of the same chain as replaced. So nothing prevents a user from starting that
    /// instance too.
    CopyNotMarked {
        chain: &'a str,
        namespace: &'a str,
        error: &'a StoreError,
    },
    /// The restore waits for this node to load the newest blocks of the backup.
    WaitingForBlocks(&'a str),
    /// The chain was stopped when it was backed up, so it is not started.
    StaysStopped(&'a Resolved),
    /// The backup may be inconsistent, because it did not follow the plugins' backup rules. The restore therefore checks the
    /// network's health. If the plugins allow backups only of a stopped chain, the field holds their explanation.
    MayBeInconsistent(Option<&'a str>),
    /// The data is restored, but the network failed its check.
    Unhealthy(&'a Resolved),
}
