//! Estimates the size of a backup. The estimate determines the part size of the S3 multipart upload.

use std::collections::BTreeMap;

use anyhow::Result;
use chain_cluster::{volume_pod, volume_usage};

use super::Request;
use super::nodes::Node;

/// Returns the number of bytes that are in use on the volumes. A volume counts as full if `df` cannot measure it. Returns 0 for a
/// backup to a local file, because only S3 needs the estimate.
pub(super) async fn expected(nodes: &[Node], request: &Request) -> Result<u64> {
    if !request.output.starts_with("s3://") {
        return Ok(0);
    }
    let mut total = 0_u64;
    for Node { own, .. } in nodes {
        let connection = &own.connection;
        let measured = match volume_pod::node_pod(connection, &own.workload).await? {
            Some(pod) => volume_usage::measure(connection, &pod).await,
            None => BTreeMap::new(),
        };
        let kind = connection.kind_of("v1", "PersistentVolumeClaim").await?;
        for volume in &own.volumes {
            let claim = connection
                .get(&kind, &connection.namespace, &volume.claim)
                .await?;
            #[allow(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "the cast saturates"
            )]
            let size = volume_usage::requested_size(&claim.unwrap_or_default()) as u64;
            // Cap the usage at the volume's size, because `df` also counts other volumes on a shared file system.
            total = total.saturating_add(
                measured
                    .get(&volume.claim)
                    .map_or(size, |usage| usage.used.min(size)),
            );
        }
    }
    // Base64 with line breaks needs 65 bytes for every 48 bytes of input.
    Ok(if request.armor {
        total.saturating_mul(65) / 48
    } else {
        total
    })
}
