//! Looks at a volume before a restore first writes to it. A new PVC can be bound to a retained volume, and a shared PVC outlives its
//! chain, so the volume may hold a ledger that is newer than the backup.

use anyhow::{Context as _, Result};
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_stream::{Content, content};

use super::RestoreError;
use crate::backup::volumes::NodeVolumes;
use chain_engine::consent::Step;
use chain_engine::event::backup::BackupEvent;
use chain_engine::journal::edit_journal;
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Progress, transaction};

/// Fails if the node's shared PVC does not exist. The pod that fills it would otherwise wait until the timeout.
pub(super) async fn check_claim(node: &NodeVolumes) -> Result<()> {
    let connection = &node.connection;
    let kind = connection.kind_of("v1", "PersistentVolumeClaim").await?;
    for volume in &node.volumes {
        if connection
            .get(&kind, &connection.namespace, &volume.claim)
            .await?
            .is_none()
        {
            return Err(RestoreError::SharedClaimMissing {
                node: node.name.clone(),
                claim: volume.claim.clone(),
                namespace: connection.namespace.clone(),
            }
            .into());
        }
    }
    Ok(())
}

/// Returns true if the node keeps its own data, which is on the volumes that `pod` mounts. Otherwise, records that the restore writes to
/// them. Replacing the data of any chain, or the user's files on a shared PVC, passes the guard.
pub(super) async fn keeps(
    engine: &Engine,
    chain: &ChainContext,
    node: &NodeVolumes,
    pod: &ExecRequest,
    progress: &Progress,
) -> Result<bool> {
    let head = transaction::current()?.read(&chain.store).await?.head;
    if !head.journal().untouched.contains(&node.id) {
        return Ok(false);
    }
    let mut step = Step::deletion(format!("restoring {}", node.name), Vec::new())
        .with_remedy("to keep that data, move it off the volume, and run the same command again");
    for volume in &node.volumes {
        let directory = volume.directory();
        let found = content(&node.connection.client, pod, &directory).await;
        let owner = match found.context(format!("cannot restore {directory} of {}", node.name))? {
            Content::Chain(uid) if uid != head.uid => "another chain",
            Content::Chain(_) if engine.consent.allow_data_loss => "this chain",
            Content::Chain(_) => {
                progress.emit(BackupEvent::DataKept(&node.name));
                return Ok(true);
            }
            Content::Other if node.is_shared => "another program",
            Content::Other | Content::Empty => continue,
        };
        step.effects
            .push(format!("replaces the data of {owner} in {directory}"));
        step.copies.add_last(format!("the data in {directory}"));
    }
    if !step.effects.is_empty() {
        engine.consent.guard(step, progress).await?;
    }
    let recording = edit_journal(&chain.store, |journal| {
        journal.untouched.remove(&node.id);
    });
    recording.await?;
    Ok(false)
}
