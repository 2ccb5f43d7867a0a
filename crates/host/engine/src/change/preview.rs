//! The result of a dry run: what would happen to each object.

use std::collections::BTreeMap;

use anyhow::Result;
use chain_cluster::apply::{self, Outcome};
use chain_cluster::prune;
use chain_model::state::ObjectId;

use super::Plan;
use super::safety;
use super::summary;
use crate::Progress;
use crate::event::change::ChangeEvent;
use chain_cluster::object_api::identify;

/// The method for comparing the objects of a dry run with the live objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// The engine compares the objects itself. No object is sent.
    Client,
    /// The API server compares the objects, and also validates them.
    Server,
}

/// What applying a plan would do.
#[derive(Debug)]
pub struct Preview {
    /// How the outcomes were found.
    pub comparison: Comparison,
    /// The namespaces that would be created, as (cluster, name).
    pub namespaces: Vec<(String, String)>,
    /// The objects of the chain.
    pub objects: Vec<(ObjectId, Outcome)>,
    /// The objects that are no longer part of the chain.
    pub unused: Vec<(ObjectId, Outcome)>,
}

/// Prints the summary of a plan for a dry run. Fails if the plan [is unsafe](super::check_safety).
pub(crate) async fn report_dry_run(plan: &mut Plan, progress: &Progress) -> Result<()> {
    let mut parts = std::mem::take(&mut plan.parts);
    for part in &mut parts {
        // Ignore errors. Without the live objects, the summary only omits the restarts.
        let live = apply::list(&part.connection, &plan.apply_plan(part))
            .await
            .ok();
        part.listed = live.map(|live| (live, std::time::Instant::now()));
    }
    plan.parts = parts;
    if let Some(summary) = summary::summary(plan) {
        progress.emit(ChangeEvent::Planned(&summary));
    }
    safety::check_safety(plan, progress).await
}

/// Returns what would happen to each object.
pub async fn preview(plan: &Plan, comparison: Comparison) -> Result<Preview> {
    let (prepared, absent) = (&plan.prepared, &plan.preflight.absent);
    // Report the objects in a missing namespace as new, without asking the API server. A server dry run would fail for these
    // objects.
    let is_new = |id: &ObjectId| absent.contains(&(id.cluster.clone(), id.namespace.clone()));
    let new = prepared.revision.inventory.iter().filter(|id| is_new(id));
    let mut outcomes: BTreeMap<ObjectId, Outcome> =
        new.map(|id| (id.clone(), Outcome::Created)).collect();
    for part in &plan.parts {
        let mut objects = part.objects.clone();
        objects.retain(|object| {
            !identify(object, &part.cluster, &part.connection.namespace).is_ok_and(|id| is_new(&id))
        });
        let mut plan = plan.apply_plan(part);
        plan.objects = &objects;
        let planned = match comparison {
            Comparison::Client => Box::pin(apply::compared_outcomes(&part.connection, &plan)).await,
            Comparison::Server => Box::pin(apply::planned_outcomes(&part.connection, &plan)).await,
        };
        outcomes.extend(planned.map_err(|error| error.of_cluster(&part.cluster))?);
    }
    let mut unused = Vec::new();
    for (part, plan) in plan.prune_plans() {
        let planned = prune::planned_outcomes(&part.connection, &plan).await;
        unused.extend(planned.map_err(|error| error.of_cluster(&part.cluster))?);
    }
    let with_outcome = |id: &ObjectId| {
        (
            id.clone(),
            outcomes.remove(id).unwrap_or(Outcome::Unchanged),
        )
    };
    Ok(Preview {
        comparison,
        namespaces: absent.iter().cloned().collect(),
        objects: prepared
            .revision
            .inventory
            .iter()
            .map(with_outcome)
            .collect(),
        unused,
    })
}
