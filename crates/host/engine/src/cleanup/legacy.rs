//! Cleans up after an interrupted backup of version 0.1.0, which had no journal.

use crate::change::Options;
use crate::event::backup::BackupEvent;
use crate::stored::ChainContext;
use crate::transaction::edit_head;
use crate::{Engine, Progress};
use anyhow::Result;
use chain_cluster::{ClusterError, volume_pod};
use chain_model::spec::Stopped;
use chain_model::state::SubjectRecord;
use std::collections::BTreeSet;
use std::time::Duration;

/// Starts the nodes that an interrupted backup of version 0.1.0 left stopped. That version stopped nodes by editing the spec.
pub(crate) async fn clean_up_earlier_backup(
    engine: &Engine,
    chain: &ChainContext,
    except: &BTreeSet<String>,
    timeout: Duration,
    progress: &Progress,
) -> Result<()> {
    let marked = chain.head.stopped_for_backup();
    if marked.is_empty() {
        return Ok(());
    }
    remove_left_pods(chain, &marked).await?;
    if let Some(Stopped::Some(stopped)) = chain.resolved.spec.stopped.clone() {
        let (nodes, others): (BTreeSet<String>, _) = stopped
            .into_iter()
            .partition(|id| marked.contains(id) && !except.contains(id));
        if !nodes.is_empty() {
            progress.emit(BackupEvent::StartingLeftNodes(&marked));
            let options = Options {
                timeout,
                wait: true,
                skip_probe: true,
                command: Some("backup".to_owned()),
                ..Options::default()
            };
            let nodes =
                chain_render::stopped::stopped(&Stopped::Some(nodes), &chain.topology.subjects)?;
            engine
                .set_stopped(chain, &nodes, Stopped::Some(others), options, progress)
                .await?;
        }
    }
    let unmarking = edit_head(&chain.store, |head| {
        for id in &marked {
            head.mark_for_backup(id, false);
        }
    });
    Ok(unmarking.await?)
}

/// Deletes the temporary copy pods that a killed command has left behind, so that the given `nodes` can use their volumes and start.
/// `nodes` holds node IDs.
pub async fn remove_left_pods(chain: &ChainContext, nodes: &[String]) -> Result<(), ClusterError> {
    let head = &chain.head;
    let records = nodes.iter().filter_map(|id| head.subjects.get(id));
    let places: BTreeSet<_> = records.map(SubjectRecord::location).collect();
    for place in places {
        let connection = chain.clusters.of(place.cluster)?;
        volume_pod::remove_left(connection, place.namespace, &head.uid).await?;
    }
    Ok(())
}
