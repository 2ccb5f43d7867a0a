//! Compares a plan with the live objects, field by field.

use anyhow::Result;
use chain_cluster::apply::{self, Outcome};
use chain_cluster::difference::ObjectChange;
use chain_cluster::object_api::{ApiKind, identify};
use chain_cluster::prune::{self, PrunePlan};
use chain_cluster::{ClusterError, Connection};
use chain_model::reasons::Reason;
use chain_model::spec::changes;
use chain_model::state::Store as _;
use chain_model::state::store::digest_of;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::Value;

use super::Plan;
use super::part::Part;
use super::wait::name_of;
use crate::event::plan::{Diff, RestartGroup};

/// The maximum number of pod template differences to list as the reason for a restart.
const MAX_NAMED: usize = 2;

/// The length of the longest binary value that a diff shows.
const MAX_SHOWN_BASE64: usize = 4096;

/// The maximum number of concurrent requests when reading the objects that would be pruned.
const MAX_CONCURRENT: usize = 64;

/// Returns what applying the plan would change, according to a server dry run.
pub async fn diff(plan: &Plan) -> Result<Diff> {
    let mut diff = Diff::default();
    for part in &plan.parts {
        let changed = Box::pin(changed_objects(plan, part)).await;
        diff.changes
            .extend(changed.map_err(|error| error.of_cluster(&part.cluster))?);
    }
    for (part, unused) in plan.prune_plans() {
        let added = Box::pin(diff.add_unused(&part.connection, &unused)).await;
        added.map_err(|error| error.of_cluster(&part.cluster))?;
    }
    for change in &mut diff.changes {
        change
            .live
            .iter_mut()
            .chain(&mut change.merged)
            .for_each(abbreviate_binary_data);
    }
    let subjects = &plan.prepared.outcome.subjects;
    let mut restarted = Vec::new();
    for change in &diff.changes {
        let fields = change.template_changes();
        if !fields.is_empty() {
            let reason = Reason::new(changes::summary(&fields, MAX_NAMED), &[&change.id.name]);
            diff.restarts.push((name_of(subjects, &change.id), reason));
            restarted.push(&change.id);
        }
    }
    for group in &plan.groups {
        let members = restarted.iter().filter(|id| group.members.contains(id));
        diff.groups.push(RestartGroup {
            nodes: members.map(|id| name_of(subjects, id)).collect(),
            max_unavailable: group.max_unavailable.max(1),
        });
    }
    Ok(diff)
}

/// Describes each field that differs between the stored spec and the planned spec.
pub async fn spec_changes(plan: &Plan) -> Result<Vec<String>> {
    let stored = plan.prepared.stored.as_ref().map(|stored| &stored.head);
    let Some(head) = stored.filter(|head| head.revision > 0) else {
        return Ok(Vec::new());
    };
    let last = plan.chain.store.read_revision(head.revision).await?;
    let last = chain_render::migrate::image_keys::migrated(last, plan.resolved());
    Ok(changes::changes(&last.spec, &plan.prepared.revision.spec))
}

/// Returns the objects that applying would create or change in one cluster.
pub(super) async fn changed_objects(
    plan: &Plan,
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
        plan.preflight.absent.contains(&place)
    };
    let (new, existing): (Vec<&Value>, Vec<&Value>) = part.objects.iter().partition(is_absent);
    let mut changes = Vec::new();
    for object in new {
        let namespace = &part.connection.namespace;
        let id = identify(object, &part.cluster, namespace)?;
        changes.extend(ObjectChange::new(&id, None, Some(object)));
    }
    let objects: Vec<Value> = existing.into_iter().cloned().collect();
    let mut plan = plan.apply_plan(part);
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
