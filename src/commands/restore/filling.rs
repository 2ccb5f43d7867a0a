//! Fills the volumes of a chain from its backup, one after the other as they stand in it, while no node runs. The chain is
//! locked meanwhile: a second run would empty the volumes of nodes that the first one has started.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context as _, bail};

use super::Restore;
use super::opening::told;
use crate::commands::renew_lock;
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::interrupt::Interrupt;
use crate::commands::shared::node_volumes::{self, NodeVolumes};
use crate::commands::shared::run_inputs::draw;
use crate::commands::shared::volume_copy::{explain, size};
use crate::ui::Printer;
use chain_cluster::ClusterStore;
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod::{self, VolumePod, wait_stopped};
use chain_cluster::volume_stream::VolumeUpload;
use chain_engine::backup::{ArchiveReader, Contents, SavedVolume, Unlock};
use chain_model::state::lock;
use chain_render::chain_update::acquire;

/// Pause between two looks at the lock, which holds for a minute.
const RENEWAL: Duration = Duration::from_secs(20);

/// Writes the data of all volumes in a backup into those of the chain.
pub(super) async fn fill(
    restore: &Restore,
    contents: &Contents,
    unlock: &Unlock,
    chain: &ChainContext,
    printer: &Printer,
    interrupt: &Interrupt,
) -> anyhow::Result<()> {
    let nodes = node_volumes::find(chain, printer).await?;
    for volume in &contents.volumes {
        if node_of(&nodes, volume).is_none() {
            bail!(
                "the backup has data for {}, but the restored chain has no PVC {}",
                volume.subject,
                volume.claim
            );
        }
    }
    let archive = ArchiveReader::open(&restore.file, unlock);
    let mut filler = Filler {
        restore,
        contents,
        archive: archive.map_err(|fault| told(&restore.file, fault))?,
        printer,
        interrupt,
        ahead: None,
    };
    let (store, entropy) = (&chain.store, draw()?);
    let request = entropy.lock_request("restore");
    let locked = acquire(store, &request, entropy.now_ms).await?;
    let work = async {
        if locked.head.restored_backup() != Some(contents.id.as_str()) {
            bail!("another command has already restored the chain");
        }
        filler.fill_all(&nodes, &chain.head.uid).await?;
        // Whoever has taken the lock since may have started nodes.
        lock::fence(store, &request.holder).await?;
        anyhow::Ok(())
    };
    let outcome = tokio::select! {
        outcome = Box::pin(work) => outcome,
        never = keep_lock(store, &request.holder) => match never {},
    };
    lock::release(store, &request.holder).await.ok();
    outcome
}

/// Renews the lock for as long as it is polled. Whether it was lost all the same is seen in the end.
async fn keep_lock(store: &ClusterStore, holder: &str) -> Infallible {
    loop {
        tokio::time::sleep(RENEWAL).await;
        renew_lock(store, holder).await.ok();
    }
}

fn node_of<'a>(nodes: &'a [NodeVolumes], volume: &SavedVolume) -> Option<&'a NodeVolumes> {
    let has_it = |it: &&NodeVolumes| {
        it.id == volume.subject && it.volumes.iter().any(|own| own.claim == volume.claim)
    };
    nodes.iter().find(has_it)
}

/// Reads the volumes of a backup in their order.
struct Filler<'a> {
    restore: &'a Restore,
    contents: &'a Contents,
    archive: ArchiveReader,
    printer: &'a Printer,
    interrupt: &'a Interrupt,
    /// A part that was met after the last of another volume: the volume, and the length of the part.
    ahead: Option<(SavedVolume, u64)>,
}

impl Filler<'_> {
    async fn fill_all(&mut self, nodes: &[NodeVolumes], uid: &str) -> anyhow::Result<()> {
        while let Some((volume, first)) = self.next_volume()? {
            if let Some(node) = node_of(nodes, &volume) {
                self.fill_node(node, volume, first, uid).await?;
            }
        }
        Ok(())
    }

    /// The next volume with the length of its first part, which is read next.
    fn next_volume(&mut self) -> anyhow::Result<Option<(SavedVolume, u64)>> {
        if let Some(ahead) = self.ahead.take() {
            return Ok(Some(ahead));
        }
        let named = |fault| told(&self.restore.file, fault);
        while let Some((path, length)) = self.archive.next_file().map_err(named)? {
            let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
            let volumes = self.contents.volumes.iter();
            if let Some(volume) = volumes.clone().find(|it| it.folder == folder) {
                return Ok(Some((volume.clone(), length)));
            }
        }
        Ok(None)
    }

    /// Fills the volumes of one node, as long as the backup goes on with them. The pod that has them goes again,
    /// whatever happens.
    async fn fill_node(
        &mut self,
        node: &NodeVolumes,
        volume: SavedVolume,
        first: u64,
        uid: &str,
    ) -> anyhow::Result<()> {
        tracing::info!(target: chain_process::log_target::STEP, "filling the volumes of {}", node.name);
        let timeout = self.restore.timeout;
        wait_stopped(&node.connection, &node.workload, timeout).await?;
        let claims = node.volumes.iter();
        let claims: Vec<(String, String)> = claims
            .map(|it| (it.claim.clone(), it.claim.clone()))
            .collect();
        let volumes = VolumePod {
            workload: &node.workload,
            uid,
            claims: &claims,
            image: self.restore.image.as_deref(),
        };
        let pod = volume_pod::start(&node.connection, volumes, timeout).await?;
        let mut next = Some((volume, first));
        let mut filled = Ok(());
        while let Some((volume, first)) = next.take() {
            filled = self.fill_volume(node, &pod, &volume, first).await;
            if filled.is_err() {
                break;
            }
            next = self.ahead.take_if(|(it, _)| it.subject == node.id);
        }
        let removed = volume_pod::remove(&node.connection, &pod).await;
        filled.map_err(|fault| explain(fault, &node.name))?;
        Ok(removed?)
    }

    async fn fill_volume(
        &mut self,
        node: &NodeVolumes,
        pod: &ExecRequest,
        volume: &SavedVolume,
        first: u64,
    ) -> anyhow::Result<()> {
        let client = &node.connection.client;
        let mut upload = Some(VolumeUpload::begin(client, pod, &volume.claim).await?);
        let (mut length, mut total) = (first, 0);
        loop {
            if let Some(mut open) = upload.take() {
                let part = self.archive.part(length);
                let part = part.map_err(|fault| told(&self.restore.file, fault))?;
                total += part.len() as u64;
                let sent = self.interrupt.during(open.write(&part)).await;
                if sent
                    .with_context(|| format!("cannot restore {} of {}", volume.claim, node.name))?
                {
                    upload = Some(open);
                } else {
                    // The program has ended: by an error, or since only what fills up the archive follows.
                    self.finish(open, node, volume).await?;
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
            self.finish(open, node, volume).await?;
        }
        let line = format!("{}: {} {}", node.name, volume.claim, size(total));
        self.printer.note(&line);
        Ok(())
    }

    async fn finish(
        &self,
        upload: VolumeUpload,
        node: &NodeVolumes,
        volume: &SavedVolume,
    ) -> anyhow::Result<()> {
        let finished = self.interrupt.during(upload.finish()).await;
        finished.with_context(|| format!("cannot restore {} of {}", volume.claim, node.name))
    }
}
