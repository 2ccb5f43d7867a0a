//! Fills the volumes of a node from a peer. The nodes of a copy with new keys reject the original's blocks, so they cannot sync them.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::Connection;
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod::wait_stopped;
use chain_cluster::volume_stream::{VolumeDownload, VolumeUpload, remove_identity};
use chain_engine::change::{Options, Outcome, Plan, Request};
use chain_engine::event::backup::BackupEvent;
use chain_engine::journal::edit_journal;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Progress};

use crate::backup::replicas::Replica;
use crate::backup::volumes::{self, NodeVolumes};

const CHUNK_BYTES: usize = 4 << 20;

/// Applies a plan. If it adds nodes to a copy with new keys, they get the data of a peer before they start.
pub async fn apply(engine: &Engine, mut plan: Plan, progress: &Progress) -> Result<Outcome> {
    let (head, added) = (&plan.prepared().head, &plan.prepared().changes.added);
    let mut nodes: BTreeSet<String> = head.journal().repairing.into_keys().collect();
    nodes.retain(|id| added.contains(id));
    if nodes.is_empty() || !head.cannot_sync() {
        return engine.apply(plan, progress).await;
    }
    let home = Connection::open(&engine.connect)
        .await?
        .in_namespace(&plan.resolved().namespace);
    let options = plan.postpone();
    exclusive(async {
        let name = engine.apply(plan, progress).await?.chain;
        let chain = ChainContext::current(engine, &home, &name).await?;
        let peer = Box::pin(fill(
            engine,
            &chain,
            &nodes,
            (None, options.timeout),
            progress,
        ))
        .await?;
        Box::pin(engine.resume(
            &chain.reload(engine).await?,
            &peer,
            options.timeout,
            progress,
        ))
        .await?;
        edit_journal(&chain.store, |journal| journal.release(&nodes)).await?;
        Box::pin(engine.change(Request::new(chain.file().await?, options), progress)).await
    })
    .await
}

/// Replaces the data of the stopped `nodes` with the data of a peer. Returns that peer, which is still paused.
pub(super) async fn fill(
    engine: &Engine,
    chain: &ChainContext,
    nodes: &BTreeSet<String>,
    (image, timeout): (Option<&str>, Duration),
    progress: &Progress,
) -> Result<BTreeSet<String>> {
    let (hooks, (all, _)) = (NetworkHooks::new(chain)?, volumes::find(chain).await?);
    let (rules, _) = hooks.backup_rules_and_risks().await?;
    let Some(group) = rules
        .replicas
        .iter()
        .find(|group| group.nodes.iter().any(|id| nodes.contains(id)))
    else {
        return Ok(BTreeSet::new());
    };
    let peers = group
        .nodes
        .iter()
        .filter(|id| !nodes.contains(*id) && chain.head.lost_volumes(id).is_empty());
    let heights = hooks.heights(peers.cloned().collect()).await?;
    let newest = heights
        .iter()
        .max_by_key(|(_, heights)| heights.values().sum::<u64>());
    let peer = newest.and_then(|(id, _)| all.iter().find(|node| node.id == *id));
    let peer =
        peer.context("a node of this copy needs the data of a running peer, but no peer responds")?;
    progress.emit(BackupEvent::Step(&format!(
        "pausing {} to copy its data, which can halt the copy meanwhile",
        peer.name
    )));
    let options = Options {
        timeout,
        allow_quorum_loss: true,
        ..Options::default()
    };
    Box::pin(engine.pause(
        chain,
        std::slice::from_ref(&peer.id),
        None,
        options,
        &Progress::default(),
    ))
    .await?;
    wait_stopped(&peer.connection, &peer.workload, timeout).await?;
    let copy_all = async |from: &ExecRequest| {
        for node in all
            .iter()
            .filter(|node| nodes.contains(&node.id) && group.nodes.contains(&node.id))
        {
            wait_stopped(&node.connection, &node.workload, timeout).await?;
            let (replica, mounts) = (Replica::new(node, peer, group), node.mounts());
            let copy =
                async |to: &ExecRequest| Box::pin(copy(&replica, (peer, from), (node, to))).await;
            node.with_pod(
                chain,
                node.pod(&chain.head.uid, &mounts, image),
                timeout,
                copy,
            )
            .await?;
        }
        Ok(())
    };
    Box::pin(peer.with_pod(
        chain,
        peer.pod(&chain.head.uid, &peer.mounts(), image),
        timeout,
        copy_all,
    ))
    .await?;
    Ok([peer.id.clone()].into())
}

async fn copy(
    replica: &Replica,
    (peer, from): (&NodeVolumes, &ExecRequest),
    (node, to): (&NodeVolumes, &ExecRequest),
) -> Result<()> {
    for (source, volume) in &replica.volumes {
        let mut download = VolumeDownload::begin(&peer.connection.client, from, source).await?;
        let mut upload = VolumeUpload::begin(&node.connection.client, to, &volume.claim).await?;
        let mut is_open = true;
        loop {
            let bytes = download.read(CHUNK_BYTES).await?;
            if bytes.is_empty() {
                break;
            }
            is_open = is_open && upload.write(&bytes).await?;
        }
        download.finish().await?;
        upload.finish().await?;
        remove_identity(&node.connection.client, to, &volume.claim, &volume.exclude).await?;
    }
    Ok(())
}
