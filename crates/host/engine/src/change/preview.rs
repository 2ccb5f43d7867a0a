//! The result of a dry run: what would happen to each object.

use std::collections::BTreeMap;

use chain_cluster::apply::{self, Outcome};
use chain_cluster::prune;
use chain_model::state::ObjectId;
use chain_render::manifest::Finished;
use serde_json::Value;

use super::Plan;
use crate::Result;

/// Who compares the objects of a dry run with the live objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// The engine. No object is sent.
    Client,
    /// The API server, which also validates the objects.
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

impl Plan {
    /// Returns what would happen to each object.
    pub async fn preview(&self, comparison: Comparison) -> Result<Preview> {
        let (prepared, absent) = (&self.prepared, &self.preflight.absent);
        // A server dry run fails in a namespace that does not exist yet, but everything in it is new anyway.
        let is_new = |object: &&Finished| {
            absent.contains(&(object.cluster().to_owned(), object.namespace().to_owned()))
        };
        let (new, others): (Vec<&Finished>, Vec<&Finished>) =
            prepared.objects.iter().partition(is_new);
        let mut outcomes: BTreeMap<ObjectId, Outcome> = new
            .iter()
            .map(|object| (object.id(), Outcome::Created))
            .collect();
        for part in &self.parts {
            let objects: Vec<Value> = others
                .iter()
                .filter(|object| object.cluster() == part.cluster)
                .map(|object| object.object().into_owned().value)
                .collect();
            let mut plan = self.apply_plan(part);
            plan.objects = &objects;
            let planned = match comparison {
                Comparison::Client => {
                    Box::pin(apply::compared_outcomes(&part.connection, &plan)).await
                }
                Comparison::Server => {
                    Box::pin(apply::planned_outcomes(&part.connection, &plan)).await
                }
            };
            outcomes.extend(planned.map_err(|error| error.of_cluster(&part.cluster))?);
        }
        let mut unused = Vec::new();
        for (part, plan) in self.prune_plans() {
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
}
