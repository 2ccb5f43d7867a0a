//! Lets the schedules of one chain run one at a time.
//!
//! The operation lock covers only one step of a backup. So a run records its pod in the chain's state, and other runs wait until
//! that pod has ended. A killed run has nothing to release.

use std::time::Duration;

use chain_cluster::{ClusterStore, Connection};
use chain_model::object::text;
use chain_model::state::store::HeadPut;
use chain_model::state::{Activity, Store as _, StoredHead};

use crate::backup::BackupEvent;
use crate::run_inputs::now_ms;
use crate::stored::StoredError;
use crate::{Progress, Result};

const POLL: Duration = Duration::from_secs(3);

/// Waits until `pod` may change the chain. Returns whether the chain is applied from Git; no run can change such a chain.
pub(super) async fn wait(
    connection: &Connection,
    chain: &str,
    pod: &str,
    progress: &Progress,
) -> Result<bool> {
    let namespace = &connection.namespace;
    let mut reported = String::new();
    loop {
        let stored = ClusterStore::new(connection, chain, "", namespace)
            .load_head()
            .await?;
        let StoredHead { mut head, version } =
            stored.ok_or_else(|| StoredError::Deleted(chain.to_owned()))?;
        if version.is_from_git() {
            return Ok(true);
        }
        let other = match (head.scheduled_pod(), head.activity(now_ms()?)) {
            (Some(other), _) if other != pod && is_running(connection, other).await? => {
                format!("pod {other}")
            }
            (_, Activity::UnderWay(lock)) => format!("{} by {}", lock.operation, lock.by),
            _ => {
                head.mark_scheduled_pod(pod);
                let store = ClusterStore::new(connection, chain, &head.uid, namespace);
                if let HeadPut::Written(_) = store.put_head(&head, &version).await? {
                    return Ok(false);
                }
                continue;
            }
        };
        if other != reported {
            progress.emit(BackupEvent::WaitingForTurn(&other));
            reported = other;
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn is_running(connection: &Connection, pod: &str) -> Result<bool> {
    let kind = connection.kind_of("v1", "Pod").await?;
    let pod = connection.get(&kind, &connection.namespace, pod).await?;
    Ok(pod.is_some_and(|pod| !matches!(text(&pod, &["status", "phase"]), "Succeeded" | "Failed")))
}
