//! Copies the volumes of one node into the archive, through a pod that has them.

use std::io::Write;

use anyhow::Context as _;

use super::Backup;
use super::nodes::{Node, Way};
use super::order::CopyOrder;
use crate::commands::shared::interrupt::Interrupt;
use crate::commands::shared::node_volumes::NodeVolumes;
use crate::commands::shared::volume_copy::{explain, size};
use crate::ui::Printer;
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod::{self, VolumePod};
use chain_cluster::{snapshots, volume_stream};
use chain_engine::backup::ArchiveWriter;

/// Copies nodes into an archive.
pub(super) struct Copier<'a, 'c, W: Write> {
    pub backup: &'a Backup,
    pub uid: &'a str,
    pub printer: &'a Printer,
    pub interrupt: &'a Interrupt,
    pub archive: &'a mut ArchiveWriter<W>,
    pub order: &'a mut CopyOrder<'c>,
}

impl<W: Write> Copier<'_, '_, W> {
    /// Checks that the server would accept the pod that copies a node.
    pub(super) async fn check(&self, node: &Node) -> anyhow::Result<()> {
        let own = &node.own;
        let claims = own.volumes.iter().map(|volume| &volume.claim);
        let claims: Vec<_> = claims.map(|claim| (claim.clone(), claim.clone())).collect();
        let volumes = VolumePod {
            workload: &own.workload,
            uid: self.uid,
            claims: &claims,
            image: self.backup.image.as_deref(),
        };
        let checked = volume_pod::check(&own.connection, volumes, node.way == Way::Pause).await;
        checked.with_context(|| {
            format!(
                "cannot create the pod that copies the data of {}; no node was stopped",
                own.name
            )
        })
    }

    /// Waits until it is safe to copy a node, and records its heights. The node must not have been stopped for the copy yet.
    pub(super) async fn prepare(&mut self, node: &Node) -> anyhow::Result<()> {
        self.interrupt.during(self.order.before_copy(node)).await
    }

    /// Copies the volumes of a node that is stopped, or of which snapshots are made. What was made for that goes again,
    /// whatever happens.
    pub(super) async fn copy(&mut self, node: &Node) -> anyhow::Result<()> {
        self.interrupt.check()?;
        let Way::Snapshot(classes) = &node.way else {
            // Its pod may have some time to end.
            let (connection, workload) = (&node.own.connection, &node.own.workload);
            volume_pod::wait_stopped(connection, workload, self.backup.timeout).await?;
            let claims = node.own.volumes.iter().map(|it| it.claim.clone());
            return self.copy_claims(&node.own, claims.collect()).await;
        };
        let copied = self.copy_snapshots(node, classes).await;
        for volume in &node.own.volumes {
            let removed = snapshots::remove(&node.own.connection, &volume.claim).await;
            if let Err(fault) = removed {
                self.printer.warning(&format!(
                    "cannot delete the snapshot of {}: {fault}",
                    volume.claim
                ));
            }
        }
        copied
    }

    async fn copy_snapshots(&mut self, node: &Node, classes: &[String]) -> anyhow::Result<()> {
        let mut claims = Vec::new();
        for (volume, class) in node.own.volumes.iter().zip(classes) {
            let timeout = self.backup.timeout;
            let copying = snapshots::copy(
                &node.own.connection,
                &volume.claim,
                class,
                self.uid,
                timeout,
            );
            claims.push(self.interrupt.during(copying).await?);
        }
        self.copy_claims(&node.own, claims).await
    }

    /// Copies claims in place of the node's own, in their order.
    async fn copy_claims(&mut self, node: &NodeVolumes, claims: Vec<String>) -> anyhow::Result<()> {
        let folders = node.volumes.iter().map(|it| it.claim.clone());
        let claims: Vec<(String, String)> = folders.zip(claims).collect();
        let volumes = VolumePod {
            workload: &node.workload,
            uid: self.uid,
            claims: &claims,
            image: self.backup.image.as_deref(),
        };
        let pod = volume_pod::start(&node.connection, volumes, self.backup.timeout).await?;
        let copied = self.save(node, &pod).await;
        let removed = volume_pod::remove(&node.connection, &pod).await;
        copied.map_err(|fault| explain(fault, &node.name))?;
        Ok(removed?)
    }

    async fn save(&mut self, node: &NodeVolumes, pod: &ExecRequest) -> anyhow::Result<()> {
        tracing::info!(target: chain_process::log_target::STEP, "copying the volumes of {}", node.name);
        let (client, output) = (&node.connection.client, &self.backup.output);
        for volume in &node.volumes {
            let mut writer = self.archive.volume(&volume.folder);
            let take = |bytes: &[u8]| writer.write(bytes);
            let saving = volume_stream::save(client, pod, &volume.claim, output, take);
            self.interrupt.during(saving).await?;
            let length = writer.finish()?;
            let line = format!("{}: {} {}", node.name, volume.claim, size(length));
            self.printer.note(&line);
        }
        Ok(())
    }
}
