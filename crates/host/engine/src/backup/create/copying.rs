//! Copies the volumes of one node into the archive, through a temporary pod.

use chain_cluster::exec::ExecRequest;
use chain_cluster::{snapshots, volume_pod, volume_stream};

use super::Request;
use super::nodes::{Method, Node};
use super::order::CopyOrder;
use crate::backup::storage::Target;
use crate::backup::volumes::NodeVolumes;
use crate::backup::{ArchiveWriter, BackupEvent};
use crate::{ErrorContext as _, Interrupt, Progress, Result};

/// Copies nodes into an archive.
pub(super) struct Copier<'a> {
    pub request: &'a Request,
    pub uid: &'a str,
    pub progress: &'a Progress,
    pub interrupt: &'a Interrupt,
    pub archive: &'a mut ArchiveWriter<Target>,
    pub order: CopyOrder<'a>,
}

impl Copier<'_> {
    /// Checks that the server would accept the pod that copies a node.
    pub(super) async fn check(&self, node: &Node) -> Result<()> {
        let (own, mounts) = (&node.own, node.own.mounts());
        let pod = own.pod(self.uid, &mounts, self.request.image.as_deref());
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
    pub(super) async fn copy(&mut self, Node { own, method }: &Node) -> Result<()> {
        self.interrupt.check()?;
        let Method::Snapshot(classes) = method else {
            // The node's pod may still be terminating.
            volume_pod::wait_stopped(&own.connection, &own.workload, self.request.timeout).await?;
            return self.copy_claims(own, &own.mounts()).await;
        };
        let copied = self.copy_snapshots(own, classes).await;
        for volume in &own.volumes {
            if let Err(error) = snapshots::remove(&own.connection, &volume.claim).await {
                let event = BackupEvent::SnapshotLeft(&volume.claim, &error);
                self.progress.emit(event);
            }
        }
        copied
    }

    async fn copy_snapshots(&mut self, node: &NodeVolumes, classes: &[String]) -> Result<()> {
        let (mut mounts, timeout) = (node.mounts(), self.request.timeout);
        for ((original, claim), class) in mounts.iter_mut().zip(classes) {
            let copying = snapshots::copy(&node.connection, original, class, self.uid, timeout);
            *claim = self.interrupt.during(copying).await?;
        }
        self.copy_claims(node, &mounts).await
    }

    async fn copy_claims(&mut self, node: &NodeVolumes, mounts: &[(String, String)]) -> Result<()> {
        let pod = node.pod(self.uid, mounts, self.request.image.as_deref());
        let pod = volume_pod::start(&node.connection, pod, self.request.timeout).await?;
        let copied = self.save(node, &pod).await;
        let removed = volume_pod::remove(&node.connection, &pod).await;
        copied.map_err(|error| node.explain(error))?;
        Ok(removed?)
    }

    async fn save(&mut self, node: &NodeVolumes, pod: &ExecRequest) -> Result<()> {
        tracing::info!(target: chain_process::log_target::STEP, "copying the volumes of {}", node.name);
        let (client, output) = (&node.connection.client, &self.request.output);
        for volume in &node.volumes {
            let mut writer = self.archive.volume(&volume.folder);
            let take = |bytes: &[u8]| writer.write(bytes);
            let saving = volume_stream::save(client, pod, &volume.claim, output, take);
            self.interrupt.during(saving).await?;
            let (node, claim, bytes) = (&node.name, &volume.claim, writer.finish()?);
            self.progress
                .emit(BackupEvent::Copied { node, claim, bytes });
        }
        Ok(())
    }
}
