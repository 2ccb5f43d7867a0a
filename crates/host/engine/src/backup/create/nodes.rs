//! Chooses how the volumes of each node are copied.

use chain_cluster::snapshots;

use super::{Request, VolumeMethod};
use crate::backup::BackupError;
use crate::backup::volumes::{self, NodeVolumes};
use crate::stored::ChainContext;
use crate::{Progress, Result};

/// How the volumes of a node are copied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Method {
    /// Directly, because the node is already stopped.
    Stopped,
    /// While the node is stopped for the copy.
    Pause,
    /// From snapshots of these classes, one for each volume, while the node runs.
    Snapshot(Vec<String>),
}

/// A node to back up.
pub(super) struct Node {
    pub own: NodeVolumes,
    pub method: Method,
}

/// Returns the nodes whose data is copied.
pub(super) async fn find(
    chain: &ChainContext,
    request: &Request,
    progress: &Progress,
) -> Result<Vec<Node>> {
    let wanted = request.volumes;
    if wanted == VolumeMethod::None {
        return Ok(Vec::new());
    }
    let stopped = chain.stopped()?;
    let mut nodes = Vec::new();
    for own in volumes::find(chain, progress).await? {
        let method = match wanted {
            _ if stopped.contains(&own.id) => Method::Stopped,
            VolumeMethod::Snapshot => try_snapshots(&own, request).await?,
            // Snapshots of two volumes are not taken at the same moment.
            VolumeMethod::Auto if own.volumes.len() == 1 => try_snapshots(&own, request).await?,
            _ => Method::Pause,
        };
        nodes.push(Node { own, method });
    }
    Ok(nodes)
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
