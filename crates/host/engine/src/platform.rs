//! Decides when to detect the platform of a cluster, such as OpenShift. The platform of a running chain is never detected again. A
//! different platform could change the user ID of the pods, but the files on the volumes belong to the old user ID.

use anyhow::Result;
use chain_cluster::Clusters;
use chain_cluster::platform::detect;
use chain_model::spec::{ChainSpec, Platform};
use chain_model::state::Head;

/// Detects OpenShift in each cluster that the chain does not use yet, and records the platform in the spec. Skips a cluster if the spec
/// already sets its platform. Returns whether the spec has changed.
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

/// Detects the platform of every cluster, and updates the spec to match. A restore needs this, because the target clusters may have a
/// different platform than the original clusters.
pub async fn detect_all(spec: &mut ChainSpec, clusters: &Clusters) -> Result<()> {
    for (cluster, platform) in spec.platforms_mut() {
        let detected = detect(clusters.of(cluster)?).await?;
        if detected != platform.unwrap_or_default() {
            *platform = Some(detected);
        }
    }
    Ok(())
}
