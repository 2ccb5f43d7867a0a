//! Copies the volumes of nodes into the archive, each through a temporary pod.

use std::cell::RefCell;
use std::io;

use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_stream::VolumeDownload;
use chain_cluster::{snapshots, volume_pod};
use tokio::task::spawn_blocking;

use super::Request;
use super::nodes::{Method, Node};
use super::order::CopyOrder;
use crate::backup::parallel::Tasks;
use crate::backup::storage::Target;
use crate::backup::volumes::NodeVolumes;
use crate::backup::{ArchiveWriter, BackupEvent, SavedVolume, part};
use crate::journal;
use crate::stored::ChainContext;
use crate::{ErrorContext as _, Interrupt, Progress, Result};

/// Copies nodes into an archive.
pub(super) struct Copier<'a> {
    pub request: &'a Request,
    pub chain: &'a ChainContext,
    pub progress: &'a Progress,
    pub interrupt: &'a Interrupt,
    pub archive: RefCell<&'a mut ArchiveWriter<Target>>,
    pub order: CopyOrder<'a>,
}

impl Copier<'_> {
    /// Checks that the server would accept the pod that copies a node.
    pub(super) async fn check(&self, node: &Node) -> Result<()> {
        let (own, mounts) = (&node.own, node.own.mounts());
        let pod = own.pod(&self.chain.head.uid, &mounts, self.request.image.as_deref());
        let checked = volume_pod::check(&own.connection, pod, node.method == Method::Pause).await;
        checked.context(format!(
            "cannot create the pod that copies the data of {}; no node was stopped",
            own.name
        ))
    }

    /// Waits until it is safe to copy a node, and records its heights. The node must not have been stopped for the copy yet.
    pub(super) async fn prepare(&mut self, node: &Node) -> Result<()> {
        self.interrupt.during(self.order.before_copy(node)).await
    }

    /// Copies the volumes of a stopped node, or snapshots of a running node. Always deletes the temporary objects.
    pub(super) async fn copy(&self, node: &Node) -> Result<()> {
        self.copy_together(std::iter::once(node)).await
    }

    /// Copies several nodes in parallel, which interleaves their parts in the archive.
    pub(super) async fn copy_together(&self, nodes: impl Iterator<Item = &Node>) -> Result<()> {
        let tasks = Tasks::default();
        tasks
            .run_each(nodes.map(|node| self.copy_node(node, &tasks.failed)))
            .await;
        tasks.finish()
    }

    async fn copy_node(&self, Node { own, method }: &Node, failed: &Interrupt) -> Result<()> {
        self.interrupt.check()?;
        let Method::Snapshot(classes) = method else {
            // The node's pod may still be terminating.
            volume_pod::wait_stopped(&own.connection, &own.workload, self.request.timeout).await?;
            return self.copy_claims(own, &own.mounts(), failed).await;
        };
        let objects = |volume: &SavedVolume| {
            let kinds = [
                ("", "PersistentVolumeClaim"),
                (snapshots::GROUP, "VolumeSnapshot"),
            ]
            .into_iter();
            kinds
                .filter_map(|(group, kind)| {
                    own.object(
                        self.chain,
                        group,
                        kind,
                        &snapshots::copy_name(&volume.claim),
                    )
                })
                .collect()
        };
        for volume in &own.volumes {
            journal::add_temporary(self.chain, &objects(volume)).await?;
        }
        let copied = self.copy_snapshots(own, classes, failed).await;
        for volume in &own.volumes {
            if let Err(error) =
                journal::remove_temporary(self.chain, &objects(volume), self.request.timeout).await
            {
                let event = BackupEvent::SnapshotLeft(&volume.claim, &error);
                self.progress.emit(event);
            }
        }
        copied
    }

    async fn copy_snapshots(
        &self,
        node: &NodeVolumes,
        classes: &[String],
        failed: &Interrupt,
    ) -> Result<()> {
        let (mut mounts, timeout) = (node.mounts(), self.request.timeout);
        for ((original, claim), class) in mounts.iter_mut().zip(classes) {
            let copying = snapshots::copy(
                &node.connection,
                original,
                class,
                &self.chain.head.uid,
                timeout,
            );
            *claim = self.interrupt.during(copying).await?;
        }
        self.copy_claims(node, &mounts, failed).await
    }

    async fn copy_claims(
        &self,
        node: &NodeVolumes,
        mounts: &[(String, String)],
        failed: &Interrupt,
    ) -> Result<()> {
        let pod = node.pod(&self.chain.head.uid, mounts, self.request.image.as_deref());
        let save = async |pod: &ExecRequest| {
            self.interrupt
                .during(failed.during(Box::pin(self.save(node, pod))))
                .await
        };
        node.with_pod(self.chain, pod, self.request.timeout, save)
            .await
    }

    async fn save(&self, node: &NodeVolumes, pod: &ExecRequest) -> Result<()> {
        tracing::info!(target: chain_process::log_target::STEP, "copying the volumes of {}", node.name);
        for volume in &node.volumes {
            let download =
                VolumeDownload::begin(&node.connection.client, pod, &volume.claim).await?;
            let bytes = self.save_volume(download, volume).await?;
            let (node, claim) = (&node.name, &volume.claim);
            self.progress
                .emit(BackupEvent::Copied { node, claim, bytes });
        }
        Ok(())
    }

    /// Compresses each part on another thread while the next part arrives. Returns the uncompressed size.
    async fn save_volume(&self, mut download: VolumeDownload, volume: &SavedVolume) -> Result<u64> {
        let not_written = format!("cannot write {}", self.request.output.display());
        let (mut bytes, mut number) = (0, 0);
        let mut data = download.read(part::SIZE).await?;
        while !data.is_empty() {
            (bytes, number) = (bytes + data.len() as u64, number + 1);
            let compressing = spawn_blocking(move || part::compress(&data));
            data = download.read(part::SIZE).await?;
            let packed = compressing.await.map_err(io::Error::other)??;
            let added = self
                .archive
                .borrow_mut()
                .add_part(&volume.folder, number, &packed);
            added.context(&not_written)?;
        }
        download.finish().await?;
        Ok(bytes)
    }
}
