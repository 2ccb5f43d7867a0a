//! Fills the volumes of a stopped chain from its backup, in the order of the file. The chain is locked meanwhile, because a second
//! restore would empty the volumes of nodes that the first one has started.

use std::convert::Infallible;
use std::time::Duration;

use chain_cluster::ClusterStore;
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod::{self, wait_stopped};
use chain_cluster::volume_stream::VolumeUpload;
use chain_model::state::lock;
use chain_render::chain_update::acquire;

use super::opening::unreadable;
use super::{Request, RestoreError};
use crate::backup::volumes::{self, NodeVolumes};
use crate::backup::{ArchiveReader, BackupEvent, Contents, SavedVolume};
use crate::run_inputs::{draw, renew_lock};
use crate::stored::ChainContext;
use crate::{ErrorContext as _, Interrupt, Progress, Result};

/// Pause between two renewals of the lock, which expires after a minute.
const RENEWAL: Duration = Duration::from_secs(20);

/// Writes the data of all volumes in a backup into the chain's volumes.
pub(super) async fn fill(
    request: &Request,
    contents: &Contents,
    chain: &ChainContext,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<()> {
    let nodes = volumes::find(chain, progress).await?;
    for volume in &contents.volumes {
        if node_of(&nodes, volume).is_none() {
            let (node, claim) = (volume.subject.clone(), volume.claim.clone());
            return Err(RestoreError::ClaimMissing { node, claim }.into());
        }
    }
    let archive = ArchiveReader::open(&request.file, &request.unlock);
    let mut filler = Filler {
        request,
        contents,
        archive: archive.map_err(|error| unreadable(&request.file, error))?,
        progress,
        interrupt,
        ahead: None,
    };
    let (store, entropy) = (&chain.store, draw()?);
    let lock_request = entropy.lock_request("restore");
    let locked = acquire(store, &lock_request, entropy.now_ms).await?;
    let work = async {
        if locked.head.restored_backup() != Some(contents.id.as_str()) {
            return Err(RestoreError::AlreadyRestored.into());
        }
        filler.fill_all(&nodes, &chain.head.uid).await?;
        // Another command that has taken the lock may have started nodes.
        lock::fence(store, &lock_request.holder).await?;
        Ok(())
    };
    let outcome = tokio::select! {
        outcome = Box::pin(work) => outcome,
        never = keep_lock(store, &lock_request.holder) => match never {},
    };
    lock::release(store, &lock_request.holder).await.ok();
    outcome
}

/// Renews the lock for as long as it is polled. The caller checks at the end whether the lock was lost.
async fn keep_lock(store: &ClusterStore, holder: &str) -> Infallible {
    loop {
        tokio::time::sleep(RENEWAL).await;
        renew_lock(store, holder).await.ok();
    }
}

fn node_of<'a>(nodes: &'a [NodeVolumes], volume: &SavedVolume) -> Option<&'a NodeVolumes> {
    let has_volume = |node: &&NodeVolumes| {
        node.id == volume.subject && node.volumes.iter().any(|own| own.claim == volume.claim)
    };
    nodes.iter().find(has_volume)
}

/// Reads the volumes of a backup in their order.
struct Filler<'a> {
    request: &'a Request,
    contents: &'a Contents,
    archive: ArchiveReader,
    progress: &'a Progress,
    interrupt: &'a Interrupt,
    /// The next volume and the length of its first part, once the header of that part has been read.
    ahead: Option<(SavedVolume, u64)>,
}

impl Filler<'_> {
    async fn fill_all(&mut self, nodes: &[NodeVolumes], uid: &str) -> Result<()> {
        while let Some((volume, first)) = self.next_volume()? {
            if let Some(node) = node_of(nodes, &volume) {
                self.fill_node(node, volume, first, uid).await?;
            }
        }
        Ok(())
    }

    /// The next volume with the length of its first part, which is read next.
    fn next_volume(&mut self) -> Result<Option<(SavedVolume, u64)>> {
        if let Some(ahead) = self.ahead.take() {
            return Ok(Some(ahead));
        }
        let named = |error| unreadable(&self.request.file, error);
        while let Some((path, length)) = self.archive.next_file().map_err(named)? {
            let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
            let mut volumes = self.contents.volumes.iter();
            if let Some(volume) = volumes.find(|volume| volume.folder == folder) {
                return Ok(Some((volume.clone(), length)));
            }
        }
        Ok(None)
    }

    /// Fills the volumes of one node, as far as they follow each other in the backup. Always deletes the temporary pod.
    async fn fill_node(
        &mut self,
        node: &NodeVolumes,
        volume: SavedVolume,
        first: u64,
        uid: &str,
    ) -> Result<()> {
        tracing::info!(target: chain_process::log_target::STEP, "filling the volumes of {}", node.name);
        let timeout = self.request.timeout;
        wait_stopped(&node.connection, &node.workload, timeout).await?;
        let mounts = node.mounts();
        let volumes = node.pod(uid, &mounts, self.request.image.as_deref());
        let pod = volume_pod::start(&node.connection, volumes, timeout).await?;
        let mut next = Some((volume, first));
        let mut filled = Ok(());
        while let Some((volume, first)) = next.take() {
            filled = self.fill_volume(node, &pod, &volume, first).await;
            if filled.is_err() {
                break;
            }
            next = self.ahead.take_if(|(volume, _)| volume.subject == node.id);
        }
        let removed = volume_pod::remove(&node.connection, &pod).await;
        filled.map_err(|error| node.explain(error))?;
        Ok(removed?)
    }

    async fn fill_volume(
        &mut self,
        node: &NodeVolumes,
        pod: &ExecRequest,
        volume: &SavedVolume,
        first: u64,
    ) -> Result<()> {
        let (client, claim) = (&node.connection.client, &volume.claim);
        let failed = format!("cannot restore {claim} of {}", node.name);
        let mut upload = Some(VolumeUpload::begin(client, pod, claim).await?);
        let (mut length, mut bytes) = (first, 0);
        loop {
            if let Some(mut open) = upload.take() {
                let part = self.archive.part(length);
                let part = part.map_err(|error| unreadable(&self.request.file, error))?;
                bytes += part.len() as u64;
                let sent = self.interrupt.during(open.write(&part)).await;
                if sent.context(&failed)? {
                    upload = Some(open);
                } else {
                    // tar has exited: it failed, or only the padding of the archive remains.
                    self.interrupt
                        .during(open.finish())
                        .await
                        .context(&failed)?;
                }
            }
            match self.next_volume()? {
                Some((next, following)) if next == *volume => length = following,
                other => {
                    self.ahead = other;
                    break;
                }
            }
        }
        if let Some(open) = upload {
            self.interrupt.during(open.finish()).await.context(failed)?;
        }
        let node = &node.name;
        self.progress
            .emit(BackupEvent::Copied { node, claim, bytes });
        Ok(())
    }
}
