//! Copies a node from temporary snapshots of its volumes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Result;
use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::labels::meta;
use chain_cluster::{snapshots, volume_pod};
use chain_model::object::{list, text};
use chain_model::state::ObjectId;

use super::VolumeMethod;
use super::copying::{Copier, Position};
use crate::backup::volumes::NodeVolumes;
use chain_engine::event::backup::BackupEvent;
use chain_engine::journal;

const SYNC_TIMEOUT: Duration = Duration::from_mins(1);

impl Copier<'_> {
    /// Takes a snapshot of each volume of a node, in the order of `node.volumes`. `classes` has the snapshot class for each volume.
    pub(super) async fn take_snapshots(
        &self,
        node: &NodeVolumes,
        classes: &[String],
    ) -> Result<()> {
        let running = volume_pod::node_pod(&node.connection, &node.workload).await?;
        if running.is_some() && classes.len() > 1 {
            self.progress
                .emit(BackupEvent::SeparateSnapshots(&node.name));
        }
        let taking = async {
            if let Some(pod) = &running {
                flush(node, pod).await;
            }
            for (volume, class) in node.volumes.iter().zip(classes) {
                snapshots::take(
                    &node.connection,
                    &volume.claim,
                    class,
                    &self.chain.head.uid,
                    self.request.timeout,
                )
                .await?;
            }
            Result::<()>::Ok(())
        };
        self.interrupt.during(Box::pin(taking)).await
    }

    /// Copies a node from volume snapshots, and then deletes the snapshots. `taking` is the future that creates the snapshots.
    /// Returns false if the snapshots have failed, and the caller must stop the node and copy its volumes directly.
    pub(super) async fn copy_snapshots(
        &self,
        node: &NodeVolumes,
        taking: impl Future<Output = Result<()>>,
    ) -> Result<bool> {
        for volume in &node.volumes {
            journal::add_temporary(
                &self.chain.store,
                &self.temporary_objects(node, &volume.claim),
            )
            .await?;
        }
        let (mut position, timeout) = (Position::default(), self.request.timeout);
        let copying = async {
            taking.await?;
            let (mut mounts, start) = (node.mounts(), Instant::now());
            for (original, claim) in &mut mounts {
                let creating =
                    snapshots::provision(&node.connection, original, &self.chain.head.uid, timeout);
                *claim = self.interrupt.during(Box::pin(creating)).await?;
            }
            // Extend the timeout, because a snapshot that was slow to upload is also slow to load into a volume.
            let timeout = timeout + start.elapsed() * 2;
            self.copy_claims(node, &mounts, timeout, &mut position, self.interrupt)
                .await
        };
        let result = Box::pin(copying).await;
        for volume in &node.volumes {
            Box::pin(self.delete_snapshot(node, &volume.claim)).await;
        }
        match result {
            Err(error)
                if (error.is::<chain_cluster::ClusterError>()
                    || error.is::<chain_cluster::wait::WaitError>())
                    && self.request.volumes == VolumeMethod::Auto
                    && position == Position::default() =>
            {
                self.progress
                    .emit(BackupEvent::SnapshotFailed(&node.name, &error));
                Ok(false)
            }
            result => result.map(|()| true),
        }
    }

    async fn delete_snapshot(&self, node: &NodeVolumes, claim: &str) {
        let retained = snapshots::release_storage(&node.connection, claim).await;
        for object in retained.iter().flatten() {
            self.progress
                .emit(BackupEvent::MayBeRetained { claim, object });
        }
        let objects = self.temporary_objects(node, claim);
        if let Err(error) =
            journal::remove_temporary(self.chain, &objects, self.request.timeout).await
        {
            self.progress.emit(BackupEvent::SnapshotLeft(claim, &error));
        }
    }

    fn temporary_objects(&self, node: &NodeVolumes, claim: &str) -> BTreeSet<ObjectId> {
        [
            ("", "PersistentVolumeClaim"),
            (snapshots::GROUP, "VolumeSnapshot"),
        ]
        .into_iter()
        .filter_map(|(group, kind)| {
            node.object(self.chain, group, kind, &snapshots::copy_name(claim))
        })
        .collect()
    }
}

/// Flushes the page cache, because a snapshot contains only data that is on disk. Runs `sync` in the first container that has this program.
async fn flush(node: &NodeVolumes, pod: &serde_json::Value) {
    for container in list(pod, &["spec", "containers"]) {
        let request = ExecRequest {
            namespace: node.connection.namespace.clone(),
            pod: meta(pod, "name").to_owned(),
            container: text(container, &["name"]).to_owned(),
            command: vec!["sync".to_owned()],
            stdin: Vec::new(),
            timeout: SYNC_TIMEOUT,
        };
        if exec(&node.connection.client, &request)
            .await
            .is_ok_and(|output| output.code == 0)
        {
            return;
        }
    }
}
