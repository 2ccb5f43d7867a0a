//! Protects the objects that have survived the loss of a chain's state. The rebuilt state comes from a backup or from the user's original
//! command, so these objects may be newer than its spec.

use anyhow::Result;
use chain_cluster::apply;
use chain_cluster::live::{is_of_chain, is_terminating};
use chain_cluster::lost_record::{find_objects, places_of};
use chain_cluster::object_api::identify;
use chain_cluster::readiness::readiness;
use chain_diagnostic::{suggest, with_causes};
use chain_model::spec::changes;
use serde_json::Value;

use super::Plan;
use super::diff;
use super::replicas::rescaled;
use crate::consent::Step;

/// The maximum number of fields that are named for one object.
const MAX_FIELDS: usize = 2;
/// The maximum number of differences that are listed.
const MAX_LINES: usize = 20;

/// Reduces the plan to creating the missing objects, and to stopping or starting workloads.
pub(super) async fn keep_existing(plan: &mut Plan) -> Result<()> {
    let mut parts = std::mem::take(&mut plan.parts);
    let changes = &plan.prepared.changes;
    let scales = !changes.stopping.is_empty() || !changes.starting.is_empty();
    for part in &mut parts {
        let live = apply::list(&part.connection, &plan.apply_plan(part)).await;
        let live = live.map_err(|error| error.of_cluster(&part.cluster))?;
        for object in std::mem::take(&mut part.objects) {
            let id = identify(&object, &part.cluster, &part.connection.namespace)?;
            let runs = |workload: &Value| readiness(workload).wanted > 0;
            let is_own =
                |live: &&Value| is_of_chain(live, &plan.chain.uid) && !is_terminating(live);
            part.objects.extend(match live.get(&id).filter(is_own) {
                // Only its pod keeps a deleted PVC. Creating it would wait for that pod.
                None if id.kind == "PersistentVolumeClaim" && live.get(&id).is_some() => None,
                None => Some(object),
                Some(live) if id.group == "apps" && runs(live) != runs(&object) => {
                    Some(rescaled(&id, live, &object))
                }
                Some(live) if id.kind == "PodDisruptionBudget" && scales => {
                    Some(rescaled(&id, live, &object))
                }
                Some(_) => None,
            });
        }
    }
    plan.parts = parts;
    Ok(())
}

/// Describes what this plan would change in the existing objects, and the workloads that its spec lacks.
pub async fn differences_from_survivors(plan: &Plan) -> Result<Vec<String>> {
    let (head, inventory) = (&plan.prepared.head, &plan.prepared.revision.inventory);
    let surviving = find_objects(&plan.chain.clusters, &head.chain, &places_of(head)).await?;
    let unknown = surviving
        .keys()
        .filter(|id| id.group == "apps" && !inventory.contains(id));
    let mut lines: Vec<String> = unknown
        .map(|id| format!("{id} in {} is not in the spec", id.namespace))
        .collect();
    for part in &plan.parts {
        match Box::pin(diff::changed_objects(plan, part)).await {
            Ok(changed) => lines.extend(changed.iter().filter_map(|change| {
                let fields = changes::changes(change.live.as_ref()?, change.merged.as_ref()?);
                let (id, fields) = (&change.id, changes::summary(&fields, MAX_FIELDS));
                Some(format!("{id} in {}: {fields}", id.namespace))
            })),
            // The API server refuses some older values, such as a smaller volume.
            Err(error) if !error.is_fatal() => lines.push(with_causes(&error).to_string()),
            Err(error) => return Err(error.into()),
        }
    }
    if lines.len() > MAX_LINES {
        let more = lines.split_off(MAX_LINES).len();
        lines.push(format!("and {more} more"));
    }
    Ok(lines)
}

/// Returns whether this plan applies a whole spec to objects that may be newer than the stored spec.
pub(super) fn replaces_outdated_spec(plan: &Plan) -> bool {
    plan.prepared.head.has_outdated_spec()
        && !plan.request.options.only_missing
        && plan.request.scaled.is_none()
}

/// Returns the step for the guard if this plan [replaces an outdated spec](Self::replaces_outdated_spec), and differs from the objects.
pub(super) async fn reverted_survivors(plan: &Plan) -> Result<Option<Step>> {
    if !replaces_outdated_spec(plan) {
        return Ok(None);
    }
    let differences = Box::pin(differences_from_survivors(plan)).await?;
    let verb = if plan.prepared.head.applied > 0 {
        "apply"
    } else {
        "create"
    };
    let apply = suggest!(verb, plan.prepared.head.chain, "-f", "FILE");
    let remedy = format!(
        "these objects may be newer than the spec; to keep them, use your current chain file instead: {}",
        apply.in_namespace(&plan.chain.primary.namespace)
    );
    Ok((!differences.is_empty()).then(|| {
        Step::deletion(
            "replacing the configuration that survived the loss of the state",
            differences,
        )
        .with_remedy(remedy)
    }))
}
