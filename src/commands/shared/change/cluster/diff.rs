//! `diff`: what applying would change, object by object, preceded by what follows from it: which pods restart and why, and what
//! stays although nobody wants it.

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::Value;

use super::ClusterRun;
use crate::commands::shared::change::part::Part;
use crate::commands::shared::external_diff;
use crate::commands::shared::hooks::subject_of;
use crate::ui::Message;
use crate::ui::object_changes::{self, ChangedFile};
use chain_cluster::apply::{self, Outcome};
use chain_cluster::difference::ObjectChange;
use chain_cluster::object_api::{ApiKind, identify};
use chain_cluster::reasons::{Reason, group_by_reason, list};
use chain_cluster::{ClusterError, prune};
use chain_model::spec::changes;
use chain_model::state::{ObjectId, Store as _};
use chain_render::manifest::yaml;

/// Differences in a template that one line names.
const MAX_NAMED: usize = 2;

/// Objects that are removed and read at once.
const MAX_CONCURRENT: usize = 64;

impl ClusterRun<'_> {
    /// Prints the rest of the plan, and the differences. True when there are none.
    pub(super) async fn diff(&self) -> anyhow::Result<bool> {
        for line in self.spec_changes().await? {
            self.printer.note(&format!("plan: configuration: {line}"));
        }
        let checks = [
            self.prepared.check_not_from_git().map_err(Into::into),
            self.check_quorum().await,
            self.check_changed_options().await,
        ];
        for fault in checks.into_iter().filter_map(Result::err) {
            // What apply would refuse can be looked at all the same.
            let refusal = Message::from_error(fault.as_ref()).as_warning();
            self.printer.message(&refusal);
        }
        let (mut changes, mut kept) = (Vec::new(), Vec::new());
        for part in &self.parts {
            let of_part = self.changed_objects(part).await;
            changes.extend(of_part.map_err(|error| error.of_cluster(&part.cluster))?);
        }
        for part in self.parts.iter().filter(|_| !self.change.no_prune) {
            let (gone, left) = self
                .removed_objects(part)
                .await
                .map_err(|error| error.of_cluster(&part.cluster))?;
            changes.extend(gone);
            kept.extend(left);
        }
        for line in self.restart_lines(&changes) {
            self.printer.note(&line);
        }
        for id in &kept {
            let why = if prune::holds_data(id) {
                "it contains data"
            } else {
                "it is not owned by this chain alone"
            };
            self.printer.note(&format!("plan: keep {id}: {why}"));
        }
        let files = changes
            .iter()
            .map(file)
            .collect::<anyhow::Result<Vec<_>>>()?;
        if let Some(is_same) = external_diff::show(&files, self.printer)? {
            return Ok(is_same);
        }
        let (is_terminal, colored) = (self.printer.out_is_terminal(), self.printer.out_color());
        let text = object_changes::render(&files, is_terminal, colored);
        self.printer.data(text.as_bytes())?;
        Ok(files.is_empty())
    }

    /// What differs between the chain's file now and then.
    async fn spec_changes(&self) -> anyhow::Result<Vec<String>> {
        let stored = self.prepared.stored.as_ref().map(|stored| &stored.head);
        let Some(head) = stored.filter(|head| head.revision > 0) else {
            return Ok(Vec::new());
        };
        let last = self.store.read_revision(head.revision).await?;
        Ok(changes::changes(&last.spec, &self.prepared.revision.spec))
    }

    /// The objects that applying would create or change in one cluster.
    pub(super) async fn changed_objects(
        &self,
        part: &Part,
    ) -> Result<Vec<ObjectChange>, ClusterError> {
        // A dry run fails in a namespace that does not exist yet, but everything in it is new anyway.
        let is_absent = |object: &&Value| {
            let namespace = object
                .pointer("/metadata/namespace")
                .and_then(Value::as_str);
            let namespace = namespace.unwrap_or(&part.connection.namespace);
            let place = (part.cluster.clone(), namespace.to_owned());
            self.absent.contains(&place)
        };
        let (new, there): (Vec<&Value>, Vec<&Value>) = part.objects.iter().partition(is_absent);
        let mut changes = Vec::new();
        for object in new {
            let home = &part.connection.namespace;
            let id = identify(object, &part.cluster, home)?;
            changes.extend(ObjectChange::new(&id, None, Some(object)));
        }
        let objects: Vec<Value> = there.into_iter().cloned().collect();
        let target = self.target();
        let plan = apply::ApplyPlan {
            objects: &objects,
            ..part.plan(&target, &self.options)
        };
        for mut preview in apply::preview(&part.connection, &plan, false).await? {
            let result = std::mem::replace(&mut preview.result, Ok(Value::Null));
            let merged = match result {
                Ok(merged) => merged,
                // A node port that moves within the chain is free once its old Service has been changed.
                Err(error) if error.is_about_node_ports() => {
                    let is_it = |object: &&Value| {
                        let home = &part.connection.namespace;
                        let id = identify(object, &part.cluster, home);
                        id.is_ok_and(|id| id == preview.id)
                    };
                    objects.iter().find(is_it).cloned().unwrap_or_default()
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

    /// The objects that would be removed from one cluster, and those that nobody wants any more and that stay.
    async fn removed_objects(
        &self,
        part: &Part,
    ) -> Result<(Vec<ObjectChange>, Vec<ObjectId>), ClusterError> {
        let connection = &part.connection;
        let outcomes = prune::planned_outcomes(connection, &self.prune_plan(part)).await?;
        let (gone, left): (Vec<_>, Vec<_>) = outcomes
            .into_iter()
            .partition(|(_, outcome)| *outcome == Outcome::Pruned);
        let read = gone.into_iter().map(|(id, _)| async move {
            let kind: ApiKind = connection.kind_of_id(&id).await?;
            // Nothing of a Secret is read but that it goes.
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
        let left = left.into_iter().map(|(id, _)| id).collect();
        Ok((read.into_iter().flatten().collect(), left))
    }

    /// Whose pods restart and why, and how many of them at once.
    fn restart_lines(&self, changes: &[ObjectChange]) -> Vec<String> {
        let subjects = &self.prepared.outcome.subjects;
        let name = |id: &ObjectId| {
            subject_of(subjects, id).map_or_else(|| id.name.clone(), |it| it.name.clone())
        };
        let restarts: Vec<(&ObjectId, String, Reason)> = changes
            .iter()
            .filter_map(|change| {
                let fields = change.template_changes();
                let why = changes::summary(&fields, MAX_NAMED);
                let reason = Reason::new(why, &[&change.id.name]);
                (!fields.is_empty()).then(|| (&change.id, name(&change.id), reason))
            })
            .collect();
        let reasons = restarts.iter().map(|(_, name, why)| (name.as_str(), why));
        let mut lines: Vec<String> = group_by_reason(reasons)
            .into_iter()
            .map(|line| format!("plan: restart {line}"))
            .collect();
        for group in &self.groups {
            let of_group = restarts
                .iter()
                .filter(|(id, ..)| group.members.contains(id));
            let names: Vec<&str> = of_group.map(|(_, name, _)| name.as_str()).collect();
            if names.len() > 1 {
                lines.push(format!(
                    "plan: restart order: {}, at most {} at a time, waiting for each to be ready",
                    list(&names),
                    group.max_unavailable.max(1)
                ));
            }
        }
        lines
    }
}

/// The two sides of a change as text.
fn file(change: &ObjectChange) -> anyhow::Result<ChangedFile> {
    let text = |side: Option<&Value>| side.map(yaml::value).transpose();
    Ok(ChangedFile {
        name: change.file_name(),
        live: text(change.live.as_ref())?.unwrap_or_default(),
        merged: text(change.merged.as_ref())?.unwrap_or_default(),
    })
}
