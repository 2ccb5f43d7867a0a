//! The output of a dry run with a cluster: for each object what `apply` would do, in the same words.

use std::collections::BTreeMap;

use serde_json::Value;

use super::ClusterRun;
use super::outcome_lines::OutcomeLines;
use crate::commands::shared::change::{Change, DryRun, print_objects};
use chain_cluster::apply::{self, ApplyPlan, Outcome};
use chain_cluster::prune;
use chain_model::state::ObjectId;
use chain_render::manifest::Finished;

impl ClusterRun<'_> {
    /// Prints what would be done. With `--dry-run=server` the server decides that; with `client` the objects are
    /// compared here with those that exist.
    pub(super) async fn preview(&self) -> anyhow::Result<bool> {
        let (printer, prepared, absent) = (self.printer, &self.prepared, &self.absent);
        let is_client = self.change.dry_run == DryRun::Client;
        if let Some(format) = self.change.output {
            if is_client {
                Change::print_with_keys(format, prepared, &self.request.resolved, printer)?;
            } else {
                print_objects(format, &prepared.objects, printer)?;
            }
            return Ok(true);
        }
        let lines = OutcomeLines::new(printer, self.change, prepared.objects.len());
        for (cluster, namespace) in absent {
            lines.line(&format!("namespace/{namespace}"), Outcome::Created, cluster)?;
        }
        // A server dry run fails in a namespace that does not exist yet, but everything in it is new anyway.
        let is_fresh = |object: &&Finished| {
            let place = (object.cluster().to_owned(), object.namespace().to_owned());
            absent.contains(&place)
        };
        let fresh = prepared.objects.iter().filter(is_fresh);
        let mut outcomes: BTreeMap<ObjectId, Outcome> =
            fresh.map(|it| (it.id(), Outcome::Created)).collect();
        let target = self.target();
        for part in &self.parts {
            let objects: Vec<Value> = prepared
                .objects
                .iter()
                .filter(|it| it.cluster() == part.cluster && !is_fresh(it))
                .map(|it| it.object().into_owned().value)
                .collect();
            let plan = ApplyPlan {
                objects: &objects,
                ..part.plan(&target, &self.options)
            };
            let planned_outcomes = if is_client {
                apply::compared_outcomes(&part.connection, &plan).await
            } else {
                apply::planned_outcomes(&part.connection, &plan).await
            };
            outcomes.extend(planned_outcomes.map_err(|error| error.of_cluster(&part.cluster))?);
        }
        for id in &prepared.revision.inventory {
            lines.object(id, outcomes.get(id).copied().unwrap_or(Outcome::Unchanged))?;
        }
        for part in self.parts.iter().filter(|_| !self.change.no_prune) {
            let planned_outcomes =
                prune::planned_outcomes(&part.connection, &self.prune_plan(part)).await;
            for (id, outcome) in
                planned_outcomes.map_err(|error| error.of_cluster(&part.cluster))?
            {
                lines.object(&id, outcome)?;
            }
        }
        lines.finish()?;
        Ok(true)
    }
}
