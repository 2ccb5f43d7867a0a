//! Checks permissions before a backup starts. Without this check, a missing permission would be noticed only after a node was stopped.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use chain_cluster::rights::Right;
use chain_diagnostic::Diagnose;

use chain_engine::change::ChangeError;
use chain_engine::operate::hooks::pod_rights;
use chain_engine::stored::ChainContext;

/// Fails if the user cannot pause, copy, resume or check a node. The error includes a Role for each affected namespace.
pub(super) async fn check(chain: &ChainContext) -> Result<()> {
    let mut for_pods = pod_rights(&chain.services);
    for_pods.extend(Right::each(
        "",
        "pods",
        &["get", "list", "watch", "create", "delete"],
    ));
    for_pods.extend(Right::each("", "pods/exec", &["get", "create"]));
    let mut needed = BTreeMap::new();
    for id in &chain.revision.inventory {
        let (resource, verbs): (_, &[&str]) = match id.kind.as_str() {
            "StatefulSet" => ("statefulsets", &["get", "list", "watch", "patch"]),
            "Deployment" => ("deployments", &["get", "list", "watch", "patch"]),
            "PodDisruptionBudget" => ("poddisruptionbudgets", &["list", "patch"]),
            _ => continue,
        };
        let permissions = needed
            .entry((&id.cluster, &id.namespace))
            .or_insert_with(|| for_pods.clone());
        permissions.extend(Right::each(&id.group, resource, verbs));
    }
    let mut problems = Vec::new();
    for ((cluster, namespace), permissions) in needed {
        if let Some(finding) = chain
            .clusters
            .of(cluster)?
            .check_permissions(namespace, &permissions)
            .await?
        {
            problems.push(finding.diagnose());
        }
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(ChangeError::Preflight(problems)).context("cannot back up the chain; no node was stopped")
}
