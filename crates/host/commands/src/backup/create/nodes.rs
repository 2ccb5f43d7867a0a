//! Chooses how the volumes of each node are copied.

use anyhow::Result;
use chain_cluster::snapshots;

use super::{Request, VolumeMethod};
use crate::backup::volumes::{self, NodeVolumes};
use crate::backup::{BackupError, UnsavedVolume};
use chain_engine::guard::Refusal;
use chain_engine::guard::off_volume;
use chain_engine::guard::off_volume::Exposed;
use chain_engine::stored::ChainContext;
use chain_engine::transaction;

/// How the volumes of a node are copied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Method {
    /// The volumes are copied directly, because the node is already stopped.
    Stopped,
    /// The node is stopped while its volumes are copied.
    Pause,
    /// The volumes are copied from snapshots while the node keeps running. Holds the snapshot class of each volume.
    Snapshot(Vec<String>),
    /// The node is stopped while snapshots are taken. The volumes are then copied from the snapshots. Holds the snapshot class of
    /// each volume.
    PausedSnapshot(Vec<String>),
}

/// A node to back up.
pub(super) struct Node {
    pub own: NodeVolumes,
    pub method: Method,
}

impl Node {
    /// Whether the backup stops the node.
    pub(super) fn is_paused(&self) -> bool {
        matches!(self.method, Method::Pause | Method::PausedSnapshot(_))
    }
}

/// Returns the nodes to back up, each with the method for copying its volumes. Also returns the volumes that cannot be copied.
pub(super) async fn find(
    chain: &ChainContext,
    request: &Request,
    snapshot_order: &[String],
) -> Result<(Vec<Node>, Vec<UnsavedVolume>)> {
    let wanted = request.volumes;
    if wanted == VolumeMethod::None {
        return Ok(Default::default());
    }
    let stopped = chain.stopped()?;
    let mut nodes = Vec::new();
    let is_from_git = transaction::current()?.state().version.is_from_git();
    let (found, mut unsaved) = volumes::find(chain).await?;
    let exposed = found.iter().filter_map(|own| {
        let node = chain.nodes().find(|node| node.id == own.id)?;
        Exposed::of(
            node,
            own.workload.pointer("/spec/template")?,
            &chain.head,
            &chain.services,
        )
    });
    if let Some(finding) = off_volume::finding(&exposed.collect::<Vec<_>>()) {
        return Err(Refusal::LedgerNotSaved(Box::new(finding)).into());
    }
    for mut own in found {
        // Skip a running node whose key Secret is missing. The backup could restart the node's pod, and that pod may hold the last
        // copy of the key.
        if !stopped.contains(&own.id) && volumes::needs_unsaved_keys(&chain.head, &own.workload) {
            unsaved.push(UnsavedVolume {
                subject: own.id,
                reason: "a restart would destroy the keys in its pod".to_owned(),
            });
            continue;
        }
        let ordered: Vec<String> = snapshot_order
            .iter()
            .filter_map(|name| own.claim(name))
            .map(str::to_owned)
            .collect();
        own.volumes
            .sort_by_key(|volume| ordered.iter().position(|claim| *claim == volume.claim));
        // Decide whether the node can keep running during its snapshots. Snapshots of several volumes are not taken at the same
        // moment, so a node with several volumes should stop. The exception is a node that is deployed from Git, because no command
        // can stop such a node.
        let keeps_running =
            own.volumes.len() == 1 || (is_from_git && ordered.len() == own.volumes.len());
        let method = match wanted {
            _ if stopped.contains(&own.id) => Method::Stopped,
            VolumeMethod::Snapshot => try_snapshots(&own, request).await?,
            VolumeMethod::Auto => match try_snapshots(&own, request).await? {
                Method::Snapshot(classes) if !keeps_running => Method::PausedSnapshot(classes),
                method => method,
            },
            _ => Method::Pause,
        };
        nodes.push(Node { own, method });
    }
    Ok((nodes, unsaved))
}

async fn try_snapshots(node: &NodeVolumes, request: &Request) -> Result<Method> {
    if let Some(class) = &request.snapshot_class {
        return Ok(Method::Snapshot(vec![class.clone(); node.volumes.len()]));
    }
    let mut classes = Vec::new();
    for volume in &node.volumes {
        match snapshots::class_for(&node.connection, &volume.claim).await? {
            Some(class) => classes.push(class),
            None if request.volumes == VolumeMethod::Snapshot => {
                let (claim, node) = (volume.claim.clone(), node.name.clone());
                return Err(BackupError::NoSnapshotClass { claim, node }.into());
            }
            None => return Ok(Method::Pause),
        }
    }
    Ok(Method::Snapshot(classes))
}
