//! Grows the PVCs in `nodeClaims`. The chain does not own them, so they are not among its objects.

use anyhow::Result;
use chain_cluster::status::repair_command;
use chain_cluster::volume_usage::requested_size;
use chain_diagnostic::{Suggestion, diagnostic, text};
use chain_model::finding::Code;
use chain_model::spec::ChainSpec;
use chain_model::spec::names::quantity;
use chain_model::state::Store as _;
use chain_render::node_claims;
use chain_render::shape::storage_of;
use serde_json::json;

use super::Plan;
use crate::Progress;
use crate::event::change::ChangeEvent;
use crate::workloads::object_id;

/// Grows each PVC whose node gets a larger size with this change. Names the PVCs that cannot grow.
pub(super) async fn grow(plan: &Plan, progress: &Progress) -> Result<()> {
    let (spec, applied, subjects) = (
        &plan.request.resolved.spec,
        plan.prepared.head.applied,
        &plan.prepared.outcome.subjects,
    );
    if spec.node_claims.is_empty() || applied == 0 || applied == plan.prepared.revision.number {
        return Ok(());
    }
    let before = ChainSpec::from_json(plan.chain.store.read_revision(applied).await?.spec)?;
    for (node, name) in subjects
        .iter()
        .filter_map(|node| Some((node, node_claims::of(spec, node)?)))
    {
        let size = storage_of(spec, node, subjects).size;
        let Some(size) =
            size.filter(|size| storage_of(&before, node, subjects).size.as_ref() != Some(size))
        else {
            continue;
        };
        let (connection, id) = (
            plan.chain.clusters.of(&node.cluster)?,
            object_id(node, "", "PersistentVolumeClaim", name),
        );
        let kind = connection.kind_of_id(&id).await?;
        let claim = connection.get(&kind, &id.namespace, name).await?;
        if claim.is_none_or(|claim| quantity(&size) <= Some(requested_size(&claim))) {
            continue;
        }
        if plan.request.options.dry_run {
            progress.emit(crate::event::backup::BackupEvent::Step(&format!(
                "{id} grows to {size} (dry run)"
            )));
            continue;
        }
        match connection
            .merge_patch(
                &kind,
                &id,
                &json!({"spec": {"resources": {"requests": {"storage": size}}}}),
            )
            .await
        {
            Ok(()) => progress.emit(crate::event::backup::BackupEvent::Step(&format!(
                "{id} grows to {size}"
            ))),
            Err(error) => {
                let warning = Code::Storage.warning(diagnostic!(
                    "PVC {name} of {} cannot grow to {size}: {error}",
                    node.name
                ));
                let remove = Suggestion::kubectl(["delete", "pvc", name, "--wait=false"])
                    .in_namespace(&id.namespace);
                let repair = repair_command(
                    &node.name,
                    &plan.request.resolved.chain,
                    &plan.chain.clusters.of("")?.namespace,
                );
                let hint = text!(
                    "to rebuild the node on a larger volume, run `{remove}`, and then `{repair}`"
                );
                progress.emit(ChangeEvent::PreflightWarning(&warning.hint(hint)));
            }
        }
    }
    Ok(())
}
