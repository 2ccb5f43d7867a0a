//! Fills the volumes of a stopped chain from its backup, several nodes at a time.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use chain_cluster::copy::CopyError;
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod::wait_stopped;
use chain_cluster::volume_stream::{VolumeUpload, change_owner, remove_identity};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_blocking};

use super::layout::{NodeData, folder_of};
use super::opening::{Saved, unreadable};
use super::{Request, RestoreError, existing_data};
use crate::backup::meter::Meter;
use crate::backup::parallel::Tasks;
use crate::backup::replicas::Replica;
use crate::backup::volumes::{self, NodeVolumes};
use crate::backup::{ArchiveReader, SavedVolume, part};
use chain_cluster::spread::required_key;
use chain_engine::encryption::AgeError;
use chain_engine::event::backup::BackupEvent;
use chain_engine::network_view::Nodes;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::placement::FirstPlacement;
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Interrupt, Progress};

/// A volume is stored in the backup as a series of compressed parts. This is the number of parts per node that are decompressed in advance
/// while an upload is running.
const READ_AHEAD: usize = 2;
/// Several nodes can be restored from the same copy of a volume. This is the maximum number of such nodes in one pass over the backup. The
/// limit bounds memory use.
const TARGETS_PER_PASS: usize = 8;

/// The maximum number of attempts for one pass over the backup. A pass is retried if the temporary pods that write to the volumes are
/// killed. A broken connection alone does not cause a retry.
const ATTEMPTS: usize = 3;

/// A handle to a thread that is decompressing one part of a volume's data.
type PendingPart = JoinHandle<Result<Vec<u8>, AgeError>>;

/// Writes the data in a backup into the volumes of the nodes in `restored`. Returns the nodes that keep the data which they already have.
pub(super) async fn fill(
    engine: &Engine,
    (request, saved): (&Request, &mut Saved),
    (chain, restored): (&ChainContext, &Nodes),
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Nodes> {
    let (mut nodes, _) = volumes::find(chain).await?;
    saved.rename_claims(&nodes);
    let (rules, _) = Box::pin(NetworkHooks::new(chain)?.backup_rules_and_risks()).await?;
    if chain
        .head
        .copy()
        .is_some_and(|copy| copy.has_new_keys && !copy.is_complete)
    {
        saved.share_one_copy(&rules.replicas, &nodes)?;
    } else {
        saved.share_newest_copies(&rules.restore_from_newest, &nodes)?;
    }
    nodes.retain(|node| restored.contains(&node.id));
    for node in nodes.iter().filter(|node| node.is_shared) {
        existing_data::check_claim(node).await?;
    }
    let (contents, kept) = (&saved.contents, RefCell::default());
    let copied = contents
        .volumes
        .iter()
        .map(|volume| (&volume.subject, &volume.claim));
    let shared = saved.replicas.iter().flat_map(|replica| {
        replica
            .volumes
            .values()
            .map(move |volume| (&replica.id, &volume.claim))
    });
    for (id, claim) in copied
        .chain(shared)
        .filter(|(id, _)| restored.contains(*id))
    {
        let mut present = nodes.iter().flat_map(|node| &node.volumes);
        if !present.any(|own| own.subject == *id && own.claim == *claim) {
            let (node, claim) = (id.clone(), claim.clone());
            return Err(RestoreError::ClaimMissing { node, claim }.into());
        }
    }
    if !saved.copied.is_empty()
        || nodes
            .iter()
            .any(|node| required_key(&node.workload).is_some())
    {
        Box::pin(place_volumes(request, chain, &nodes, interrupt, progress)).await?;
    }
    let most = saved
        .copied
        .iter()
        .map(|data| saved.targets(data).count())
        .max();
    let most = most.filter(|_| !nodes.is_empty());
    for done in (0..most.unwrap_or_default()).step_by(TARGETS_PER_PASS) {
        for attempt in 1..=ATTEMPTS {
            let filler = Filler {
                engine,
                kept: &kept,
                saved,
                request,
                chain,
                progress,
                interrupt,
                tasks: Tasks::default(),
            };
            match Box::pin(filler.fill_all(&nodes, done)).await {
                Err(error) if attempt < ATTEMPTS && volumes::is_killed(&error) => {
                    progress.emit(BackupEvent::Retrying("each node", &error));
                }
                result => {
                    result?;
                    break;
                }
            }
        }
    }
    Ok(kept.take())
}

/// Binds the PVCs of all nodes so that they are spread across zones, as `create` does. This must happen before the data is written, because
/// a volume stays in the zone of the first pod that uses it.
async fn place_volumes(
    request: &Request,
    chain: &ChainContext,
    nodes: &[NodeVolumes],
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<()> {
    let ids: BTreeMap<_, _> = chain
        .nodes()
        .filter_map(|node| Some((&node.id, chain_engine::workloads::workload_id(node)?)))
        .collect();
    let workloads: Vec<_> = nodes
        .iter()
        .filter_map(|node| Some((ids.get(&node.id)?, &node.workload)))
        .collect();
    let placement = FirstPlacement {
        clusters: &chain.clusters,
        store: &chain.store,
        uid: &chain.head.uid,
        image: request.image.as_deref(),
        timeout: request.timeout,
        interrupt,
        progress,
    };
    placement
        .of_restored_nodes(&workloads)
        .await
        .context("cannot place the volumes")?;
    interrupt.check()
}

/// Reads a backup once from start to end. Sends each part of the volume data to the tasks that write it to the nodes' volumes.
struct Filler<'a> {
    engine: &'a Engine,
    /// The nodes that keep the data which they already have.
    kept: &'a RefCell<Nodes>,
    request: &'a Request,
    saved: &'a Saved,
    chain: &'a ChainContext,
    progress: &'a Progress,
    interrupt: &'a Interrupt,
    tasks: Tasks,
}

impl Filler<'_> {
    /// Reads the backup once, and writes the data to a batch of nodes. Several nodes may be restored from the same copy, which can take
    /// several passes. For each copy, this pass skips the first `done` nodes, because earlier passes have restored them.
    async fn fill_all(self, nodes: &[NodeVolumes], done: usize) -> Result<()> {
        let saved = self.saved;
        let nodes: BTreeMap<_, _> = nodes.iter().map(|node| (&node.id, node)).collect();
        let mut queues: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        let mut groups = Vec::new();
        for data in &saved.copied {
            let mut group = Vec::new();
            for (id, replica) in saved.targets(data).skip(done).take(TARGETS_PER_PASS) {
                let Some(&node) = nodes.get(id) else {
                    continue;
                };
                let (sender, parts) = mpsc::channel(READ_AHEAD);
                for (volume, _) in &data.volumes {
                    queues
                        .entry(volume.folder.as_str())
                        .or_default()
                        .push(sender.clone());
                }
                group.push(
                    self.tasks
                        .run(Box::pin(self.fill_node(node, data, replica, parts))),
                );
            }
            groups.push(group);
        }
        let fills = groups.into_iter().map(|group| async move {
            futures::future::join_all(group).await;
            Result::<()>::Ok(())
        });
        let reading = self.until_stopped(self.distribute(queues));
        tokio::join!(self.tasks.run(reading), self.tasks.run_each(fills));
        self.tasks.finish()
    }

    /// Runs `work` until the request is interrupted or another task fails.
    async fn until_stopped(&self, work: impl Future<Output = Result<()>>) -> Result<()> {
        self.interrupt
            .during(self.tasks.failed.during(Box::pin(work)))
            .await
    }

    /// Reads the volume data from the backup, and sends each part to the nodes that need it. `queues` maps each folder of the backup to the
    /// channels of these nodes.
    async fn distribute(
        &self,
        queues: BTreeMap<&str, Vec<mpsc::Sender<PendingPart>>>,
    ) -> Result<()> {
        let Request { file, unlock, .. } = self.request;
        let named = |error| unreadable(file, error);
        let mut archive = ArchiveReader::open_until(file, unlock, self.interrupt).map_err(named)?;
        while let Some((path, length)) = archive.next_file().map_err(named)? {
            let Some(senders) = queues.get(folder_of(&path)) else {
                continue;
            };
            let packed = Arc::new(archive.part(length).map_err(named)?);
            for queue in senders {
                let slot = queue
                    .reserve()
                    .await
                    .map_err(|_| named(AgeError::Damaged))?;
                let packed = Arc::clone(&packed);
                slot.send(spawn_blocking(move || part::decompress(&packed)));
            }
        }
        Ok(())
    }

    /// Fills the volumes of one node. Always deletes the temporary pod.
    async fn fill_node(
        &self,
        node: &NodeVolumes,
        data: &NodeData,
        replica: Option<&Replica>,
        mut parts: mpsc::Receiver<PendingPart>,
    ) -> Result<()> {
        self.interrupt.check()?;
        tracing::info!(target: chain_process::log_target::STEP, "filling the volumes of {}", node.name);
        let timeout = self.request.timeout;
        wait_stopped(&node.connection, &node.workload, timeout).await?;
        let mounts = node.mounts();
        let volumes = node.pod(&self.chain.head.uid, &mounts, self.request.image.as_deref());
        let fill = async |pod: &ExecRequest| {
            let filling = async {
                let checking =
                    existing_data::keeps(self.engine, self.chain, node, pod, self.progress);
                if Box::pin(checking).await? {
                    self.kept.borrow_mut().insert(node.id.clone());
                    // Discard exactly this node's parts, because the reader waits for a free slot of each node.
                    for _ in 0..data.volumes.iter().map(|(_, count)| count).sum::<u64>() {
                        parts.recv().await;
                    }
                    return Ok(());
                }
                for (volume, count) in &data.volumes {
                    let own = replica.and_then(|replica| replica.volumes.get(&volume.claim));
                    let claim = own.map_or(&volume.claim, |own| &own.claim);
                    // The folder on a shared PVC comes from the restored node, never from the backup.
                    let place = node.volumes.iter().find(|place| place.claim == *claim);
                    let claim = &place.map_or_else(|| claim.clone(), SavedVolume::directory);
                    let meter = Meter::default();
                    let filling = self.fill_volume(node, pod, (claim, *count), &mut parts, &meter);
                    let place = (self.chain, node.id.as_str(), claim.as_str());
                    meter
                        .during(place, self.progress, async {}, Box::pin(filling))
                        .await?;
                    if let Some(own) = own {
                        remove_identity(&node.connection.client, pod, claim, &own.exclude).await?;
                    } else if self.saved.contents.uid != self.chain.head.uid {
                        change_owner(&node.connection.client, pod, claim, &self.chain.head.uid)
                            .await?;
                    }
                }
                Ok(())
            };
            self.until_stopped(filling).await
        };
        node.with_pod_until(self.chain, volumes, timeout, self.interrupt, fill)
            .await
    }

    async fn fill_volume(
        &self,
        node: &NodeVolumes,
        pod: &ExecRequest,
        (claim, count): (&str, u64),
        parts: &mut mpsc::Receiver<PendingPart>,
        meter: &Meter,
    ) -> Result<()> {
        let named = |error| unreadable(&self.request.file, error);
        let failed = format!("cannot restore {claim} of {}", node.name);
        let (mut upload, mut bytes) = (None, 0);
        for number in 0..count {
            let part = parts.recv().await.ok_or_else(|| named(AgeError::Damaged))?;
            let part = part.await.map_err(io::Error::other)?.map_err(named)?;
            bytes += part.len() as u64;
            meter.bytes.set(bytes);
            meter.total.set((bytes / (number + 1)).checked_mul(count));
            chain_engine::transaction::fence().await?;
            if number == 0 {
                upload = Some(VolumeUpload::begin(&node.connection.client, pod, claim).await?);
            }
            if let Some(mut open) = upload.take() {
                if open.write(&part).await.with_context(|| failed.clone())? {
                    upload = Some(open);
                } else {
                    // The `tar` process in the pod has exited early, so check its result. Either it failed, or it succeeded and only the
                    // padding of the archive was left to send.
                    open.finish().await.with_context(|| failed.clone())?;
                }
            }
        }
        if let Some(open) = upload {
            match open.finish().await {
                Err(CopyError::Failed { .. }) if self.saved.truncated.contains(&node.id) => {
                    // The backup has only part of this node's data. Erase the volume, because a partial database can cause a fork. To do
                    // so, start an upload and send no data. That erases the volume, even though the `tar` process then fails.
                    let empty = VolumeUpload::begin(&node.connection.client, pod, claim).await?;
                    let _ = empty.finish().await;
                }
                finished => finished.context(failed)?,
            }
        }
        let node = &node.name;
        self.progress
            .emit(BackupEvent::Copied { node, claim, bytes });
        Ok(())
    }
}
