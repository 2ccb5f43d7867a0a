//! Compares a plan with the live objects, field by field.

use anyhow::Result;
use chain_cluster::apply::{self, Outcome};
use chain_cluster::difference::ObjectChange;
use chain_cluster::object_api::{ApiKind, identify};
use chain_cluster::prune::{self, PrunePlan};
use chain_cluster::{ClusterError, Connection};
use chain_model::reasons::Reason;
use chain_model::spec::changes;
use chain_model::state::store::digest_of;
use chain_model::state::{ObjectId, Store as _};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::Value;

use super::Plan;
use super::part::Part;
use super::wait::name_of;

/// The maximum number of pod template differences to list as the reason for a restart.
const MAX_NAMED: usize = 2;

/// The length of the longest binary value that a diff shows.
const MAX_SHOWN_BASE64: usize = 4096;

/// The maximum number of concurrent requests when reading the objects that would be pruned.
const MAX_CONCURRENT: usize = 64;

/// The differences between a plan and the live objects.
#[derive(Debug, Default)]
pub struct Diff {
    /// The objects that would be created, changed or deleted.
    pub changes: Vec<ObjectChange>,
    /// The objects that are no longer part of the chain, but would not be deleted. Each object is paired with a boolean that is true
    /// if the object holds data.
    pub kept: Vec<(ObjectId, bool)>,
    /// The nodes whose pods would restart, each with the reason.
    pub restarts: Vec<(String, Reason)>,
    /// The nodes that would restart, grouped by disruption group. Each group has its own limit on how many nodes may be down at
    /// once.
    pub groups: Vec<RestartGroup>,
}

/// The nodes of one disruption group that would restart.
#[derive(Debug)]
pub struct RestartGroup {
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The number of these nodes that may be down at once.
    pub max_unavailable: usize,
}

impl Plan {
    /// Returns what applying the plan would change, according to a server dry run.
    pub async fn diff(&self) -> Result<Diff> {
        let mut diff = Diff::default();
        for part in &self.parts {
            let changed = Box::pin(self.changed_objects(part)).await;
            diff.changes
                .extend(changed.map_err(|error| error.of_cluster(&part.cluster))?);
        }
        for (part, plan) in self.prune_plans() {
            let added = Box::pin(diff.add_unused(&part.connection, &plan)).await;
            added.map_err(|error| error.of_cluster(&part.cluster))?;
        }
        for change in &mut diff.changes {
            change
                .live
                .iter_mut()
                .chain(&mut change.merged)
                .for_each(abbreviate_binary_data);
        }
        let subjects = &self.prepared.outcome.subjects;
        let mut restarted = Vec::new();
        for change in &diff.changes {
            let fields = change.template_changes();
            if !fields.is_empty() {
                let reason = Reason::new(changes::summary(&fields, MAX_NAMED), &[&change.id.name]);
                diff.restarts.push((name_of(subjects, &change.id), reason));
                restarted.push(&change.id);
            }
        }
        for group in &self.groups {
            let members = restarted.iter().filter(|id| group.members.contains(id));
            diff.groups.push(RestartGroup {
                nodes: members.map(|id| name_of(subjects, id)).collect(),
                max_unavailable: group.max_unavailable.max(1),
            });
        }
        Ok(diff)
    }

    /// Describes each field that differs between the stored spec and the planned spec.
    pub async fn spec_changes(&self) -> Result<Vec<String>> {
        let stored = self.prepared.stored.as_ref().map(|stored| &stored.head);
        let Some(head) = stored.filter(|head| head.revision > 0) else {
            return Ok(Vec::new());
        };
        let last = self.chain.store.read_revision(head.revision).await?;
        let last = chain_render::release_images::migrated(last, self.resolved());
        Ok(changes::changes(&last.spec, &self.prepared.revision.spec))
    }

    /// Returns the objects that applying would create or change in one cluster.
    pub(super) async fn changed_objects(
        &self,
        part: &Part,
    ) -> Result<Vec<ObjectChange>, ClusterError> {
        // Report the objects in a missing namespace as new, without asking the API server. A server dry run would fail for these
        // objects.
        let is_absent = |object: &&Value| {
            let namespace = object
                .pointer("/metadata/namespace")
                .and_then(Value::as_str);
            let namespace = namespace.unwrap_or(&part.connection.namespace);
            let place = (part.cluster.clone(), namespace.to_owned());
            self.preflight.absent.contains(&place)
        };
        let (new, existing): (Vec<&Value>, Vec<&Value>) = part.objects.iter().partition(is_absent);
        let mut changes = Vec::new();
        for object in new {
            let namespace = &part.connection.namespace;
            let id = identify(object, &part.cluster, namespace)?;
            changes.extend(ObjectChange::new(&id, None, Some(object)));
        }
        let objects: Vec<Value> = existing.into_iter().cloned().collect();
        let mut plan = self.apply_plan(part);
        plan.objects = &objects;
        for mut preview in apply::preview(&part.connection, &plan, false).await? {
            let result = std::mem::replace(&mut preview.result, Ok(Value::Null));
            let merged = match result {
                Ok(merged) => merged,
                // If the API server reports a node port conflict, show the object as it was rendered. The port may be moving between
                // two Services of this chain, and becomes free once the old Service is updated.
                Err(error) if error.is_about_node_ports() => {
                    let is_same = |object: &&Value| {
                        let namespace = &part.connection.namespace;
                        let id = identify(object, &part.cluster, namespace);
                        id.is_ok_and(|id| id == preview.id)
                    };
                    objects.iter().find(is_same).cloned().unwrap_or_default()
                }
                Err(error) => return Err(error),
            };
            let live = match preview.outcome(&merged) {
                Outcome::Unchanged => continue,
                Outcome::Created => None,
                _ => preview.live.as_ref(),
            };
            changes.extend(ObjectChange::new(&preview.id, live, Some(&merged)));
        }
        Ok(changes)
    }
}

/// Replaces long binary values of a `ConfigMap`, such as the parts of a large file, with their length and digest.
fn abbreviate_binary_data(object: &mut Value) {
    let data = object.get_mut("binaryData").and_then(Value::as_object_mut);
    for value in data.into_iter().flat_map(|data| data.values_mut()) {
        if let Some(text) = value.as_str().filter(|text| text.len() > MAX_SHOWN_BASE64) {
            let digest = digest_of(text.as_bytes());
            *value = format!("({} characters of base64, sha256 {digest:.16})", text.len()).into();
        }
    }
}

impl Diff {
    /// Adds the objects of one cluster that are no longer part of the chain.
    async fn add_unused(
        &mut self,
        connection: &Connection,
        plan: &PrunePlan<'_>,
    ) -> Result<(), ClusterError> {
        let outcomes = prune::planned_outcomes(connection, plan).await?;
        let (pruned, kept): (Vec<_>, Vec<_>) = outcomes
            .into_iter()
            .partition(|(_, outcome)| *outcome == Outcome::Pruned);
        let read = pruned.into_iter().map(|(id, _)| async move {
            let kind: ApiKind = connection.kind_of_id(&id).await?;
            // Use a stub for a Secret, because Secrets are never read.
            let live = if id.group.is_empty() && id.kind == "Secret" {
                Some(serde_json::json!({
                    "apiVersion": "v1", "kind": "Secret", "metadata": {"name": id.name, "namespace": id.namespace},
                }))
            } else {
                connection.get(&kind, &id.namespace, &id.name).await?
            };
            Ok::<_, ClusterError>(ObjectChange::new(&id, live.as_ref(), None))
        });
        let read: Vec<Option<ObjectChange>> = stream::iter(read)
            .buffered(MAX_CONCURRENT)
            .try_collect()
            .await?;
        self.changes.extend(read.into_iter().flatten());
        self.kept.extend(
            kept.iter()
                .map(|(id, _)| (id.clone(), prune::holds_data(id))),
        );
        Ok(())
    }
}
