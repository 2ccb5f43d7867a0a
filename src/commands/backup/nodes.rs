//! How the volumes of each node are copied.

use anyhow::bail;

use super::{Backup, Volumes};
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::node_volumes::{self, NodeVolumes};
use crate::ui::Printer;
use chain_cluster::{Connection, snapshots};
use chain_engine::backup::SavedVolume;

/// How the volumes of a node are copied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Way {
    /// As they are: the node is stopped anyway.
    Stopped,
    /// While the node is stopped for that.
    Pause,
    /// By snapshots of these classes, one for each volume, while it runs.
    Snapshot(Vec<String>),
}

/// A node that is saved.
pub(super) struct Node {
    pub own: NodeVolumes,
    pub way: Way,
}

/// All nodes with data, each with the way to copy it.
pub(super) async fn find(
    chain: &ChainContext,
    backup: &Backup,
    printer: &Printer,
) -> anyhow::Result<Vec<Node>> {
    if backup.volumes == Volumes::None {
        return Ok(Vec::new());
    }
    let off = chain.stopped()?;
    let mut nodes = Vec::new();
    for own in node_volumes::find(chain, printer).await? {
        let way = if off.contains(&own.id) {
            Way::Stopped
        } else {
            way(&own.connection, &own.volumes, backup, &own.name).await?
        };
        nodes.push(Node { own, way });
    }
    Ok(nodes)
}

async fn way(
    connection: &Connection,
    volumes: &[SavedVolume],
    backup: &Backup,
    node: &str,
) -> anyhow::Result<Way> {
    let is_wanted = match backup.volumes {
        // Snapshots of two volumes are not of one moment.
        Volumes::Auto => volumes.len() == 1,
        Volumes::Snapshot => true,
        Volumes::Stop | Volumes::None => false,
    };
    if !is_wanted {
        return Ok(Way::Pause);
    }
    let mut classes = Vec::new();
    for volume in volumes {
        match snapshots::class_for(connection, &volume.claim).await? {
            Some(class) => classes.push(class),
            None if backup.volumes == Volumes::Snapshot => bail!(
                "cannot snapshot volume {} of {node}: no VolumeSnapshotClass matches its storage, or you lack permission to \
                 read it\nhint: use --volumes stop to copy the volume while the node is stopped",
                volume.claim
            ),
            None => return Ok(Way::Pause),
        }
    }
    Ok(Way::Snapshot(classes))
}
