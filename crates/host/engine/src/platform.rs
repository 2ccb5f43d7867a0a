//! Decides when the platform of a cluster is detected. A running chain keeps its platform, because its volumes belong to the
//! user ID of its pods.

use chain_cluster::Clusters;
use chain_cluster::platform::detect;
use chain_model::spec::{ChainSpec, Platform};
use chain_model::state::Head;

use crate::Result;

/// Sets the platform of each OpenShift cluster that is new to the chain, unless the spec has a value. Returns whether the spec
/// has changed.
pub(crate) async fn detect_new(
    spec: &mut ChainSpec,
    clusters: &Clusters,
    head: Option<&Head>,
) -> Result<bool> {
    let head = head.filter(|head| head.revision > 0);
    let mut has_changed = false;
    for (cluster, platform) in spec.platforms_mut() {
        let is_known =
            head.is_some_and(|head| cluster.is_empty() || head.clusters.contains_key(cluster));
        if platform.is_none()
            && !is_known
            && detect(clusters.of(cluster)?).await? == Platform::OpenShift
        {
            *platform = Some(Platform::OpenShift);
            has_changed = true;
        }
    }
    Ok(has_changed)
}

/// Adapts the spec of a backup to the clusters in which it is restored.
pub(crate) async fn detect_all(spec: &mut ChainSpec, clusters: &Clusters) -> Result<()> {
    for (cluster, platform) in spec.platforms_mut() {
        let detected = detect(clusters.of(cluster)?).await?;
        if detected != platform.unwrap_or_default() {
            *platform = Some(detected);
        }
    }
    Ok(())
}
