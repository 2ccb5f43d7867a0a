//! Backs up a running node from checkpoints. A checkpoint is a frozen copy of a volume's files, which the node's pod creates during
//! a restart.

use std::time::Duration;

use anyhow::Result;
use chain_cluster::checkpoint::{Checkpoint, RENEW_EVERY};
use chain_cluster::copy::CopyError;
use chain_cluster::labels::meta;
use chain_cluster::scheduling::condition;
use chain_cluster::volume_pod;
use chain_runtime::Note;
use futures::future::join_all;

use super::copying::{Copier, Position};
use crate::backup::volumes::NodeVolumes;
use chain_engine::Progress;
use chain_engine::event::operation::OperationEvent;

/// The timeout for deleting a checkpoint after an error. If the timeout expires, the pod deletes the checkpoint later.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason that is reported if a pod does not support checkpoints.
pub(super) const NO_RULES: &str = "its pod has no checkpoint rules";

/// The result of a copy from checkpoints.
pub(super) enum Attempt {
    /// The node was copied into the archive. Holds the result of the node's restart.
    Copied(Box<Result<()>>),
    /// Nothing was copied. The string explains why the checkpoints could not be used.
    Unavailable(String),
}

/// Warns that a node stays stopped for the whole time that its data is being copied.
pub(super) fn report_stop(
    node: &NodeVolumes,
    reason: &str,
    hint: Option<String>,
    progress: &Progress,
) {
    progress.emit(OperationEvent::HealthWarning(Note {
        path: node.id.clone(),
        ..Note::warning(
            "backup",
            format!("{} stays stopped for its whole copy: {reason}", node.name),
        )
        .hint(hint)
    }));
}

/// Converts the failure of a checkpoint script into `Attempt::Unavailable`, with the script's output as the reason. Returns any
/// other error unchanged.
fn reason(error: CopyError) -> Result<Attempt> {
    match error {
        CopyError::Failed { said, .. } => Ok(Attempt::Unavailable(format!(
            "cannot create a checkpoint: {said}"
        ))),
        error => Err(error.into()),
    }
}

impl Copier<'_> {
    /// Copies a node from checkpoints if its pod supports them. `restart` restarts the node, and waits until it works.
    pub(super) async fn copy_checkpoints(
        &self,
        node: &NodeVolumes,
        restart: impl Future<Output = Result<()>>,
    ) -> Result<Attempt> {
        let unavailable = |reason: &str| Ok(Attempt::Unavailable(reason.to_owned()));
        if self.without_checkpoint.borrow().contains(&node.id) {
            return unavailable("its checkpoint has failed");
        }
        let pod = volume_pod::node_pod(&node.connection, &node.workload).await?;
        let pod = pod.unwrap_or_default();
        let (client, timeout) = (&node.connection.client, self.request.timeout);
        let volumes = node.volumes.iter();
        let checkpoints =
            volumes.map(|volume| Checkpoint::of(client, &pod, &volume.claim, timeout));
        let checkpoints: Option<Vec<_>> = checkpoints.collect();
        // Skip Deployments, because their pod gets a new name when it restarts.
        let Some(checkpoints) = checkpoints
            .filter(|_| chain_model::object::text(&node.workload, &["kind"]) != "Deployment")
        else {
            return unavailable(NO_RULES);
        };
        if condition(&pod, "Ready", "status") != "True" {
            return unavailable("it is not ready");
        }
        let renewing = async {
            loop {
                tokio::time::sleep(RENEW_EVERY).await;
                // Ignore errors, because renewing a checkpoint is expected to fail while the pod restarts.
                join_all(checkpoints.iter().map(Checkpoint::renew)).await;
            }
        };
        let copying = self.restart_and_copy(node, meta(&pod, "uid"), &checkpoints, restart);
        let result = tokio::select! {
            result = self.interrupt.during(Box::pin(copying)) => result,
            never = renewing => never,
        };
        let deleting = join_all(checkpoints.iter().map(Checkpoint::delete));
        let _ = tokio::time::timeout(CLEANUP_TIMEOUT, deleting).await;
        result
    }

    async fn restart_and_copy(
        &self,
        node: &NodeVolumes,
        pod_uid: &str,
        checkpoints: &[Checkpoint],
        restart: impl Future<Output = Result<()>>,
    ) -> Result<Attempt> {
        for checkpoint in checkpoints {
            if let Err(error) = checkpoint.request().await {
                return reason(error);
            }
        }
        // Check that the pod was not replaced while the checkpoints were requested. All checkpoints of a node must be created during
        // the same pod start.
        let pod = volume_pod::node_pod(&node.connection, &node.workload).await?;
        if pod.is_none_or(|pod| meta(&pod, "uid") != pod_uid) {
            return Ok(Attempt::Unavailable("its pod was replaced".to_owned()));
        }
        // Restart the node. If the node does not recover, still try to copy its checkpoints, because the user may then need this
        // backup.
        let restarted = restart.await;
        for checkpoint in checkpoints {
            let opening = checkpoint.download();
            if restarted.is_ok() {
                if let Err(error) = opening.await {
                    return reason(error);
                }
            } else if !matches!(
                tokio::time::timeout(CLEANUP_TIMEOUT, opening).await,
                Ok(Ok(_))
            ) {
                return restarted.map(|()| Attempt::Copied(Box::new(Ok(()))));
            }
        }
        for (volume, checkpoint) in node.volumes.iter().zip(checkpoints) {
            let mut position = Position::default();
            let saving = self.retry_broken(node, self.interrupt, async || {
                let download = checkpoint.download().await?;
                self.save_volume(node, volume, download, checkpoint.measure(), &mut position)
                    .await
            });
            Box::pin(saving).await.inspect_err(|error| {
                if matches!(error.downcast_ref(), Some(CopyError::Failed { .. })) {
                    self.without_checkpoint.borrow_mut().insert(node.id.clone());
                }
            })?;
        }
        Ok(Attempt::Copied(Box::new(restarted)))
    }
}
