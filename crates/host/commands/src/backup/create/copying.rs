//! Copies the volumes of nodes into the archive, each through a temporary pod.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod;
use chain_cluster::volume_stream::{VolumeDownload, measure};
use libdeflater::Crc;
use tokio::task::spawn_blocking;

use super::Request;
use super::nodes::{Method, Node};
use super::order::CopyOrder;
use crate::backup::meter::Meter;
use crate::backup::parallel::Tasks;
use crate::backup::storage::Target;
use crate::backup::volumes::{NodeVolumes, is_killed};
use crate::backup::{ArchiveWriter, BackupError, SavedVolume, part};
use chain_engine::event::backup::BackupEvent;
use chain_engine::stored::ChainContext;
use chain_engine::{Interrupt, Progress};

/// The delays, in seconds, between attempts to copy a node. The copy is retried if the temporary pod or its `tar` process was killed.
const RETRY_DELAYS: [u64; 3] = [1, 5, 20];

/// The progress of a node's copy: how much of its data is in the archive.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Position {
    /// The number of complete volumes.
    volumes: usize,
    /// The number of parts that are already in the archive for the volume that is being copied.
    parts: u32,
    /// The CRC-32 of the parts that the archive already has for the current volume.
    checksum: u32,
}

/// Copies nodes into an archive.
pub(super) struct Copier<'a> {
    pub request: &'a Request,
    pub chain: &'a ChainContext,
    pub progress: &'a Progress,
    pub interrupt: &'a Interrupt,
    pub archive: RefCell<&'a mut ArchiveWriter<Target>>,
    pub order: CopyOrder<'a>,
    /// The nodes whose checkpoints have failed during a copy.
    pub without_checkpoint: &'a RefCell<BTreeSet<String>>,
}

impl Copier<'_> {
    /// Checks that the API server would accept the temporary pod that copies a node's data.
    pub(super) async fn check(&self, node: &Node) -> Result<()> {
        let (own, mounts) = (&node.own, node.own.mounts());
        let pod = own.pod(&self.chain.head.uid, &mounts, self.request.image.as_deref());
        let checked = volume_pod::check(&own.connection, pod, node.method == Method::Pause).await;
        checked.context(format!(
            "cannot create the pod that copies the data of {}; no node was stopped",
            own.name
        ))
    }

    /// Waits until it is safe to copy a node, and records the node's block heights. Call this before you stop the node for the copy.
    pub(super) async fn prepare(&mut self, node: &Node) -> Result<()> {
        self.interrupt.during(self.order.before_copy(node)).await
    }

    /// Copies stopped nodes in parallel, which interleaves their parts in the archive.
    pub(super) async fn copy_together(&self, nodes: impl Iterator<Item = &Node>) -> Result<()> {
        let tasks = Tasks::default();
        tasks
            .run_each(nodes.map(|node| self.copy_node(&node.own, &tasks.failed)))
            .await;
        tasks.finish()
    }

    async fn copy_node(&self, node: &NodeVolumes, failed: &Interrupt) -> Result<()> {
        self.interrupt.check()?;
        let timeout = self.request.timeout;
        // Wait, because the node's pod may still be terminating.
        self.interrupt
            .during(volume_pod::wait_stopped(
                &node.connection,
                &node.workload,
                timeout,
            ))
            .await?;
        self.copy_claims(
            node,
            &node.mounts(),
            timeout,
            &mut Position::default(),
            failed,
        )
        .await
    }

    /// Copies the PVCs in `mounts` through a temporary pod. If that pod is killed, the copy continues in a new pod.
    pub(super) async fn copy_claims(
        &self,
        node: &NodeVolumes,
        mounts: &[(String, String)],
        timeout: Duration,
        position: &mut Position,
        failed: &Interrupt,
    ) -> Result<()> {
        let pod = node.pod(&self.chain.head.uid, mounts, self.request.image.as_deref());
        let saving = self.retry_broken(node, failed, async || {
            let save = async |pod: &ExecRequest| {
                self.interrupt
                    .during(failed.during(Box::pin(self.save(node, pod, position))))
                    .await
            };
            Box::pin(node.with_pod_until(self.chain, pod, timeout, self.interrupt, save)).await
        });
        saving.await
    }

    /// Runs `copy`, and retries it after a delay if the copying process or its pod was killed.
    pub(super) async fn retry_broken(
        &self,
        node: &NodeVolumes,
        failed: &Interrupt,
        mut copy: impl AsyncFnMut() -> Result<()>,
    ) -> Result<()> {
        let mut delays = RETRY_DELAYS.into_iter().map(Duration::from_secs);
        loop {
            let result = copy().await;
            match (result, delays.next()) {
                (Err(error), Some(delay)) if is_killed(&error) => {
                    self.progress
                        .emit(BackupEvent::Retrying(&node.name, &error));
                    let waiting = async {
                        tokio::time::sleep(delay).await;
                        failed.check()
                    };
                    self.interrupt.during(waiting).await?;
                }
                (result, _) => return result,
            }
        }
    }

    async fn save(
        &self,
        node: &NodeVolumes,
        pod: &ExecRequest,
        position: &mut Position,
    ) -> Result<()> {
        tracing::info!(target: chain_process::log_target::STEP, "copying the volumes of {}", node.name);
        for volume in node.volumes.iter().skip(position.volumes) {
            let client = &node.connection.client;
            let directory = volume.directory();
            let download = VolumeDownload::begin(client, pod, &directory).await?;
            let total = measure(client, pod, &directory);
            self.save_volume(node, volume, download, total, position)
                .await?;
        }
        Ok(())
    }

    /// Adds a volume to the archive, and reports the progress. `total` estimates the volume's size.
    pub(super) async fn save_volume(
        &self,
        node: &NodeVolumes,
        volume: &SavedVolume,
        download: VolumeDownload,
        total: impl Future<Output = Option<u64>>,
        position: &mut Position,
    ) -> Result<()> {
        let (meter, claim) = (Meter::default(), &volume.directory());
        let measuring = Box::pin(async { meter.total.set(total.await) });
        let saving = Box::pin(self.save_parts(download, volume, position, &meter));
        let bytes = meter
            .during(
                (self.chain, &node.id, claim),
                self.progress,
                measuring,
                saving,
            )
            .await?;
        *position = Position {
            volumes: position.volumes + 1,
            ..Position::default()
        };
        let node = &node.name;
        self.progress
            .emit(BackupEvent::Copied { node, claim, bytes });
        Ok(())
    }

    /// Writes the parts of a volume to the archive, and returns their uncompressed size. Each part is compressed on another thread while
    /// the next part is being received.
    ///
    /// Nothing writes to the volume, so a retry receives the same bytes. A retry therefore skips the parts that are already in the archive.
    async fn save_parts(
        &self,
        mut download: VolumeDownload,
        volume: &SavedVolume,
        position: &mut Position,
        meter: &Meter,
    ) -> Result<u64> {
        let not_written = format!("cannot write {}", self.request.output.display());
        let (mut bytes, mut checksum) = (0, Crc::new());
        for _ in 0..position.parts {
            let data = download.read(part::SIZE).await?;
            if data.len() < part::SIZE {
                download.finish().await?;
                return Err(BackupError::VolumeChanged(volume.claim.clone()).into());
            }
            bytes += data.len() as u64;
            meter.bytes.set(bytes);
            checksum.update(&data);
        }
        if checksum.sum() != position.checksum {
            return Err(BackupError::VolumeChanged(volume.claim.clone()).into());
        }
        let add = |number: u32, packed: &[u8]| {
            let added = self
                .archive
                .borrow_mut()
                .add_part(&volume.folder, number, packed);
            added.with_context(|| not_written.clone())
        };
        let mut data = download.read(part::SIZE).await?;
        while data.len() == part::SIZE {
            bytes += data.len() as u64;
            meter.bytes.set(bytes);
            checksum.update(&data);
            let compressing = spawn_blocking(move || part::compress(&data));
            data = download.read(part::SIZE).await?;
            let packed = compressing.await.map_err(io::Error::other)??;
            add(position.parts + 1, &packed)?;
            (position.parts, position.checksum) = (position.parts + 1, checksum.sum());
        }
        download.finish().await?;
        if !data.is_empty() {
            add(position.parts + 1, &part::compress(&data)?)?;
        }
        Ok(bytes + data.len() as u64)
    }
}
