//! Records which nodes have lost their PVC. The record is written before the empty replacement PVC is created.

use anyhow::Result;
use chain_cluster::status::Fault;
use chain_model::state::Store as _;
use chain_runtime::contract::Subject;
use std::collections::BTreeSet;
use std::time::Duration;

use super::Plan;
use super::replicas;
use super::{Options, Request};
use crate::Engine;
use crate::Progress;
use crate::event::change::ChangeEvent;
use crate::stored::ChainContext;
use crate::stored::lost_volumes::{find, needs_repair};
use crate::transaction::edit_head;
use crate::workloads::object_id;
use crate::workloads::workload_id;
use chain_cluster::object_api::identify;
use chain_model::state::store::digest_of;

impl Engine {
    /// Creates an empty PVC for each lost volume of these nodes, and applies nothing else. Returns the nodes that now need `repair`.
    pub async fn replace_lost_volumes(
        &self,
        chain: &ChainContext,
        nodes: &BTreeSet<String>,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<Vec<Fault>> {
        let (is_selected, applied) = (
            |node: &Subject| nodes.contains(&node.id),
            chain.revision.inventory.iter(),
        );
        let lost = find(
            &chain.clusters,
            &chain.head.chain,
            &chain.topology.subjects,
            is_selected,
            applied,
        )
        .await?;
        if lost.is_empty() {
            return Ok(Vec::new());
        }
        let options = Options {
            timeout,
            no_prune: true,
            ..Options::default()
        };
        let quiet = &Progress::default();
        let is_of_addon = |volume: &String| {
            chain.services.iter().any(|service| {
                service.is_addon() && volume.starts_with(&format!("{}-", service.instance))
            })
        };
        let mut plan = if lost.values().flatten().any(is_of_addon) {
            Box::pin(self.plan_unchecked(Request::new(chain.latest_file().await?, options), quiet))
                .await?
        } else {
            Box::pin(self.plan_nodes(chain, options, quiet)).await?
        };
        let mut claims = Vec::new();
        for (node, volumes) in chain
            .nodes()
            .filter_map(|node| Some((node, lost.get(&node.id)?)))
        {
            if needs_repair(&chain.services, &node.kind) || chain.head.cannot_sync() {
                edit_head(&chain.store, |head| {
                    head.mark_lost_volumes(&node.id, volumes.clone());
                })
                .await?;
            }
            let names = volumes
                .iter()
                .filter_map(|volume| Some(format!("{}-{volume}", workload_id(node)?.name)));
            claims.extend(names.map(|name| object_id(node, "", "PersistentVolumeClaim", &name)));
        }
        for part in &mut plan.parts {
            part.objects.retain(|object| {
                identify(object, &part.cluster, &part.connection.namespace)
                    .is_ok_and(|id| claims.contains(&id))
            });
        }
        replicas::apply_objects(&mut plan, progress).await?;
        let head = crate::transaction::current()?
            .read(&chain.store)
            .await?
            .head;
        Ok(Fault::of_lost_volumes(&head, &chain.resolved.namespace))
    }
}

/// Returns a digest of the chain's configuration, computed from the rendered objects. The digest stays the same when nodes are
/// stopped or started, or when the set of voters changes.
pub fn configuration_digest(plan: &Plan) -> String {
    let objects = plan.parts.iter().flat_map(|part| &part.objects);
    let configuration =
        objects.filter_map(
            |object| match chain_model::object::text(object, &["kind"]) {
                "PodDisruptionBudget" | "CronJob" => None,
                _ => object.pointer("/spec/template").or(Some(object)),
            },
        );
    digest_of(
        configuration
            .map(ToString::to_string)
            .collect::<String>()
            .as_bytes(),
    )
}

/// Finds the nodes whose PVCs were deleted, and warns about them. Also records in the planned state that these nodes need
/// `repair`.
pub(super) async fn record_lost_volumes(plan: &mut Plan, progress: &Progress) -> Result<()> {
    let prepared = &plan.prepared;
    let (head, outcome) = (&prepared.head, &prepared.outcome);
    let cannot_sync = head.cannot_sync();
    let is_checked = |node: &Subject| needs_repair(&outcome.services, &node.kind) || cannot_sync;
    if head.applied == 0 || !outcome.subjects.iter().any(is_checked) {
        return Ok(());
    }
    // If the latest revision is unfinished, read the last fully applied revision. The interrupted command may not have created all PVCs
    // of the latest revision.
    let earlier = if head.applied < head.revision {
        plan.chain.store.read_revision(head.applied).await.ok()
    } else {
        None
    };
    let applied = earlier
        .as_ref()
        .map_or(&prepared.previous, |revision| &revision.inventory);
    let applied = applied.intersection(&prepared.revision.inventory);
    let found = find(
        &plan.chain.clusters,
        &head.chain,
        &outcome.subjects,
        is_checked,
        applied,
    );
    let lost = match found.await {
        // Ignore this error, because the preflight checks report all missing permissions at once.
        Err(error) if error.is_forbidden() => return Ok(()),
        lost => lost?,
    };
    if lost.is_empty() {
        return Ok(());
    }
    for (node, volumes) in lost {
        plan.prepared.head.mark_lost_volumes(&node, volumes);
    }
    for problem in Fault::of_lost_volumes(&plan.prepared.head, &plan.chain.primary.namespace) {
        progress.emit(ChangeEvent::LostVolume(&problem));
    }
    Ok(())
}
