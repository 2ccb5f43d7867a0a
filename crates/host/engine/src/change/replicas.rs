//! Stops, starts and pauses nodes without changing their configuration.
//!
//! The chain is rendered, but only three things are taken from the result: replica counts, disruption budget limits, and whether
//! Jobs are suspended. All other fields keep their live values. So pods never receive changes from a failed revision or from a new
//! binary.
//!
//! The journal in the chain's state lists the nodes that may be down although the spec says that they should run. If a command is
//! killed, the next cleanup starts these nodes. So an interrupted `stop` is undone, and an interrupted `start` is completed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

use super::checks::ClusterChecks;
use super::downtime;
use super::health_checks;
use super::preflight;
use super::quorum::restarts;
use super::rollout::Rollout;
use super::safety;
use super::{ChangeError, Options, Plan, Request};
use crate::event::change::ChangeEvent;
use crate::event::plan::{Summary, Updates};
use crate::journal::edit_journal;
use crate::stored::ChainContext;
use crate::transaction::{self, edit_head};
use crate::workloads::workload_id;
use crate::{Engine, Progress};
use chain_cluster::compare::git_managers::is_applied_from_git;
use chain_cluster::compare::{applied_fields, is_unchanged};
use chain_cluster::object_api::{ApiKind, identify};
use chain_cluster::readiness::readiness;
use chain_cluster::{apply, live::is_of_chain};
use chain_model::addon::REPLICAS;
use chain_model::object::{get, set, text};
use chain_model::spec::Stopped;
use chain_model::state::head::name_of_id;
use chain_model::state::{ObjectId, Phase, Revision, Store as _};
use chain_render::stopped::stopped;

/// Returns the fields of a Kubernetes kind that change when nodes are stopped or started.
fn scaled_fields(kind: &str) -> &'static [&'static [&'static str]] {
    match kind {
        "StatefulSet" | "Deployment" => &[&["spec", "replicas"]],
        "CronJob" | "Job" => &[&["spec", "suspend"]],
        "PodDisruptionBudget" => &[
            &["spec", "minAvailable"],
            &["spec", "maxUnavailable"],
            &["metadata", "annotations", "kubernetes.io/description"],
        ],
        _ => &[],
    }
}

/// Builds the object to apply for a stop or start. Takes the fields that our field manager owns from the live object. Then overwrites the
/// scaling fields, such as `replicas`, with the rendered values.
pub(super) fn rescaled(id: &ObjectId, live: &Value, rendered: &Value) -> Value {
    let mut patch = json!({
        "apiVersion": ApiKind::known(&id.group, &id.kind).map(|kind| kind.api_version()),
        "kind": id.kind,
        "metadata": {"name": id.name, "namespace": id.namespace},
    });
    let mut object = applied_fields(live);
    // If a GitOps tool last applied the object, use the rendered metadata instead of the live metadata. The chain is no longer
    // managed through Git, so this apply must remove that tool's labels and annotations.
    if let Some(metadata) = rendered
        .get("metadata")
        .filter(|_| is_applied_from_git(live) && id.kind != "Job")
    {
        set(&mut object, &[], "metadata", metadata.clone());
        if let Some(replicas) = get(live, &["metadata", "annotations", REPLICAS]) {
            set(
                &mut object,
                &["metadata", "annotations"],
                REPLICAS,
                replicas.clone(),
            );
        }
    }
    for path in scaled_fields(&id.kind) {
        // When starting a workload, use the replica count that the live object records. An add-on can have several replicas, and
        // that count is stored nowhere else.
        let running = json!(chain_model::addon::running_replicas(live));
        let wanted = get(rendered, path).map(|value| {
            if id.group == "apps" && *value == 1 {
                &running
            } else {
                value
            }
        });
        if let Some((name, parent)) = path.split_last().filter(|_| wanted != get(&object, path)) {
            set(
                &mut patch,
                parent,
                name,
                wanted.cloned().unwrap_or_default(),
            );
        }
    }
    json_patch::merge(&mut object, &patch);
    object
}

impl Engine {
    /// Plans a change that only stops or starts `nodes`. If `stopped` is given, it replaces the list of stopped nodes in the spec.
    /// All other differences from the cluster are left out of the plan.
    pub async fn plan_replicas(
        &self,
        chain: &ChainContext,
        nodes: &BTreeSet<String>,
        stopped: Option<Stopped>,
        options: Options,
        progress: &Progress,
    ) -> Result<Plan> {
        let changes_spec = stopped.is_some();
        let options = Options {
            no_prune: true,
            ..options
        };
        let read = async |is_abridged: bool| {
            let mut file = chain.latest_file_with(is_abridged).await?;
            file.spec.stopped = stopped.clone().or(file.spec.stopped);
            let mut request = self
                .resolve_with(Request::new(file, options.clone()), true, progress)
                .await?;
            (request.scaled, request.is_abridged) = (Some(nodes.clone()), is_abridged);
            Box::pin(Plan::read(request, self, progress)).await
        };
        let is_abridged = !chain.revision.omitted.is_empty();
        let (mut plan, namespace) = match Box::pin(read(is_abridged)).await {
            // The contract lets a plugin insist on the complete file when it renders the chain.
            Err(_) if is_abridged => Box::pin(read(false)).await?,
            first => first?,
        };
        let changed = keep_replicas(&mut plan, nodes).await?;
        if changes_spec {
            plan.prepared.check_not_from_git()?;
            preflight::check_other_copies(&plan, self, progress).await?;
            Box::pin(ClusterChecks::new(&plan, progress).run(namespace)).await?;
            progress.emit(ChangeEvent::Planned(&scaling_summary(&plan, changed)));
        }
        Box::pin(safety::check_safety(&plan, progress)).await?;
        Box::pin(downtime::report_downtime(&plan, |_| false, progress)).await?;
        Ok(plan)
    }

    /// Stops or starts `nodes`. The nodes are stopped if `options.only_stops` is true. A new revision records `stopped` as the
    /// complete list of stopped nodes.
    pub async fn set_stopped(
        &self,
        chain: &ChainContext,
        nodes: &BTreeSet<String>,
        stopped: Stopped,
        options: Options,
        progress: &Progress,
    ) -> Result<Plan> {
        let (stops, waits) = (options.only_stops, options.wait);
        let mut plan =
            Box::pin(self.plan_replicas(chain, nodes, Some(stopped), options, progress)).await?;
        if stops {
            Box::pin(restarts::wait_for_turn_to_stop(&plan, progress)).await?;
            record_pause(&plan).await?;
            apply_objects(&mut plan, progress).await?;
            store_stopped(&plan, nodes, &BTreeSet::new()).await?;
            return Ok(plan);
        }
        let starting = plan
            .own_subjects()
            .filter(|node| nodes.contains(&node.id) && node.workload.is_some());
        let starting: BTreeSet<String> = starting.map(|node| node.id.clone()).collect();
        store_stopped(&plan, nodes, &starting).await?;
        apply_objects(&mut plan, progress).await?;
        release(chain, nodes).await?;
        check_workloads_exist(&plan, &starting)?;
        if waits {
            health_checks::pass_health_checks(&plan, &starting, progress).await?;
        }
        Ok(plan)
    }

    /// Plans [`Self::pause`] and runs its checks. Changes nothing.
    pub async fn plan_pause(
        &self,
        chain: &ChainContext,
        selected: &[String],
        options: Options,
        progress: &Progress,
    ) -> Result<Plan> {
        let current = chain.resolved.spec.stopped.clone().unwrap_or_default();
        let wanted = crate::stop_list::changed(selected, true, &current, &chain.topology.subjects)?;
        let (nodes, options) = (
            stopped(
                &Stopped::Some(selected.iter().cloned().collect()),
                &chain.topology.subjects,
            )?,
            Options {
                only_stops: true,
                ..options
            },
        );
        let plan =
            Box::pin(self.plan_replicas(chain, &nodes, Some(wanted), options, progress)).await?;
        Box::pin(safety::check_hosts(&plan, &nodes, progress)).await?;
        Ok(plan)
    }

    /// Temporarily stops the selected nodes and their child nodes, without changing the spec. If the command is killed, the next
    /// cleanup normally starts the nodes again. If `repair` is given, the nodes are being repaired, and the cleanup leaves them
    /// stopped.
    pub async fn pause(
        &self,
        chain: &ChainContext,
        selected: &[String],
        repair: Option<&str>,
        options: Options,
        progress: &Progress,
    ) -> Result<()> {
        let mut plan = Box::pin(self.plan_pause(chain, selected, options, progress)).await?;
        Box::pin(restarts::wait_for_turn_to_stop(&plan, progress)).await?;
        if let Some(digest) = repair {
            let stopping = plan.prepared.changes.stopping.iter().chain(selected);
            let entries = stopping.map(|id| (id.to_owned(), digest.to_owned()));
            edit_journal(&chain.store, |journal| {
                journal.repairing.extend(entries.clone());
            })
            .await?;
        } else {
            record_pause(&plan).await?;
        }
        apply_objects(&mut plan, progress).await
    }

    /// Ends the pause of these nodes, and updates the disruption budgets. Waits for each node that was ready before its pause.
    pub async fn resume(
        &self,
        chain: &ChainContext,
        nodes: &BTreeSet<String>,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<()> {
        let state = transaction::current()?.read(&chain.store).await?;
        if state.version.is_from_git() {
            return release(chain, nodes).await;
        }
        let options = Options {
            timeout,
            ..Options::default()
        };
        let mut plan = Box::pin(self.plan_replicas(chain, nodes, None, options, progress)).await?;
        apply_objects(&mut plan, progress).await?;
        release(chain, nodes).await?;
        let mut awaited = state.head.journal().paused;
        awaited.retain(|id, was_ready| {
            *was_ready && nodes.contains(id) && !plan.prepared.changes.stopped.contains(id)
        });
        health_checks::pass_health_checks(&plan, &awaited.into_keys().collect(), progress).await
    }
}

/// Returns the ID of a node and the IDs of its descendants in the chain's topology. The descendants stop together with the node.
pub fn with_descendants(chain: &ChainContext, node: &str) -> Result<BTreeSet<String>> {
    Ok(stopped(
        &Stopped::Some([node.to_owned()].into()),
        &chain.topology.subjects,
    )?)
}

async fn release(chain: &ChainContext, nodes: &BTreeSet<String>) -> Result<()> {
    Ok(edit_journal(&chain.store, |journal| journal.release(nodes)).await?)
}

/// Reduces the plan to stopping or starting `nodes`. Replaces each rendered object with its live object, and updates only the
/// scaling fields, such as `replicas`. Returns the number of objects that change.
async fn keep_replicas(plan: &mut Plan, nodes: &BTreeSet<String>) -> Result<usize> {
    let prepared = &mut plan.prepared;
    prepared.changes.added.clear();
    prepared.changes.removed.clear();
    prepared.changed_options.clear();
    let selected = plan.own_subjects().filter(|node| nodes.contains(&node.id));
    let workloads: BTreeSet<ObjectId> = selected.filter_map(workload_id).collect();
    // If the whole chain stops or starts, also include the workloads of removed nodes that still exist. An interrupted change
    // may not have pruned them.
    let unpruned = plan
        .prepared
        .previous
        .difference(&plan.prepared.revision.inventory);
    let unpruned = unpruned.filter(|id| id.group == "apps" && nodes.contains("chain"));
    let replicas = json!({"spec": {"replicas": u8::from(plan.prepared.phase != Phase::Stopped)}});
    let mut parts = std::mem::take(&mut plan.parts);
    let mut changed = 0;
    for part in &mut parts {
        part.objects
            .retain(|object| !scaled_fields(text(object, &["kind"])).is_empty());
        let jobs = plan
            .prepared
            .revision
            .inventory
            .iter()
            .filter(|id| id.group == "batch" && id.kind == "Job" && id.cluster == part.cluster);
        let spec = if plan.prepared.phase == Phase::Stopped {
            json!({"suspend": true})
        } else {
            json!({})
        };
        part.objects.extend(jobs.filter(|_| !plan.request.is_scheduled).map(|id| {
            json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": id.name, "namespace": id.namespace}, "spec": spec})
        }));
        let live = apply::list(&part.connection, &plan.apply_plan(part)).await;
        let live = live.map_err(|error| error.of_cluster(&part.cluster))?;
        let mut wanted: BTreeMap<ObjectId, Value> = unpruned
            .clone()
            .map(|id| (id.clone(), replicas.clone()))
            .collect();
        for object in std::mem::take(&mut part.objects) {
            let id = identify(&object, &part.cluster, &part.connection.namespace)?;
            if id.group != "apps" || workloads.contains(&id) {
                wanted.insert(id, object);
            }
        }
        for (id, rendered) in wanted {
            if let Some(live) = live
                .get(&id)
                .filter(|live| is_of_chain(live, &plan.chain.uid))
            {
                let object = rescaled(&id, live, &rendered);
                changed += usize::from(!is_unchanged(&object, live));
                part.objects.push(object);
            }
        }
        part.listed = Some((live, std::time::Instant::now()));
    }
    plan.parts = parts;
    // Use the live workloads to find the nodes that this plan actually stops. After an unfinished revision or a pause, the spec does
    // not show which nodes are running and voting.
    let runs = |workload: &Value| readiness(workload).wanted > 0;
    let stopping = plan.own_subjects().filter(|node| {
        nodes.contains(&node.id)
            && plan.prepared.changes.stopped.contains(&node.id)
            && live_workload(plan, node).is_some_and(runs)
    });
    plan.prepared.changes.stopping = stopping.map(|node| node.id.clone()).collect();
    Ok(changed)
}

fn scaling_summary(plan: &Plan, objects: usize) -> Summary {
    let changes = &plan.prepared.changes;
    Summary {
        stop: changes.stopping.iter().cloned().collect(),
        start: changes.starting.iter().cloned().collect(),
        updates: Some(Updates {
            objects,
            ..Updates::default()
        }),
        ..Summary::default()
    }
}

/// Returns whether the planned workload supports backup checkpoints while the `live` workload does not. Checkpoint support is
/// declared in pod annotations.
pub fn declares_checkpoints(plan: &Plan, live: &Value) -> bool {
    let has_rules = |workload: &Value| {
        let annotations = workload.pointer("/spec/template/metadata/annotations");
        let mut keys = annotations.and_then(Value::as_object).into_iter().flatten();
        keys.any(|(key, _)| key.starts_with(chain_plugin_sdk::checkpoint::ANNOTATION))
    };
    let name = live.pointer("/metadata/name");
    let mut objects = plan.parts.iter().flat_map(|part| &part.objects);
    !has_rules(live)
        && objects.any(|object| object.pointer("/metadata/name") == name && has_rules(object))
}

pub(super) fn live_workload<'a>(
    plan: &'a Plan,
    node: &chain_runtime::contract::Subject,
) -> Option<&'a Value> {
    let id = workload_id(node)?;
    plan.parts
        .iter()
        .find_map(|part| part.listed.as_ref()?.0.get(&id))
}

fn check_workloads_exist(plan: &Plan, nodes: &BTreeSet<String>) -> Result<(), ChangeError> {
    let missing = plan
        .own_subjects()
        .find(|node| nodes.contains(&node.id) && live_workload(plan, node).is_none());
    missing.map_or(Ok(()), |node| {
        Err(ChangeError::NoWorkload {
            node: name_of_id(&node.id).to_owned(),
            chain: plan.prepared.head.chain.clone(),
        })
    })
}

/// Records the nodes that the plan stops as paused in the journal. If the command is killed, the next cleanup starts these nodes
/// again.
async fn record_pause(plan: &Plan) -> Result<()> {
    let stopping = plan
        .own_subjects()
        .filter(|node| plan.prepared.changes.stopping.contains(&node.id));
    let is_ready = |workload| readiness(workload).available > 0;
    let entries: Vec<_> = stopping
        .map(|node| {
            (
                node.id.clone(),
                live_workload(plan, node).is_some_and(is_ready),
            )
        })
        .collect();
    let recording = edit_journal(&plan.chain.store, |journal| {
        let held: BTreeSet<String> = journal.nodes().cloned().collect();
        journal
            .paused
            .extend(entries.iter().filter(|(id, _)| !held.contains(id)).cloned());
    });
    Ok(recording.await?)
}

/// Applies the plan's Kubernetes objects, without storing a new revision.
pub(super) async fn apply_objects(plan: &mut Plan, progress: &Progress) -> Result<()> {
    Box::pin(Rollout::new(plan, progress).apply_and_prune(false)).await
}

/// Stores a new revision that differs from the latest revision only in its list of stopped nodes. If the latest revision is
/// unfinished or has failed, the new revision gets the same status.
///
/// The same write updates the journal's list of paused nodes. It removes `nodes` from that list, and then adds the nodes in
/// `starting`.
pub async fn store_stopped(
    plan: &Plan,
    nodes: &BTreeSet<String>,
    starting: &BTreeSet<String>,
) -> Result<()> {
    let (store, planned, transaction) = (
        &plan.chain.store,
        &plan.prepared.revision,
        transaction::current()?,
    );
    let before = &plan.prepared.head;
    let (latest, user) = tokio::join!(
        store.read_revision(before.revision),
        plan.chain.primary.user_name()
    );
    let mut revision = Revision {
        created_ms: planned.created_ms,
        by: planned.by.clone(),
        command: planned.command.clone(),
        ..latest?
    };
    revision
        .command
        .iter_mut()
        .for_each(|command| command.user.clone_from(&user));
    let stopped = planned.spec.get("stopped");
    if stopped != revision.spec.get("stopped") {
        revision.number += 1;
        json_patch::merge(&mut revision.spec, &json!({"stopped": stopped}));
        transaction
            .add_records(store, &[], &[], &[&revision])
            .await?;
    }
    let is_applied = before.applied == before.revision;
    let storing = edit_head(store, |head| {
        (head.revision, head.phase) = (revision.number, plan.prepared.phase);
        if is_applied {
            head.applied = revision.number;
        }
        if let Some(target) = before.rollback_target() {
            head.mark_failure(revision.number, target);
        }
        head.cancel_health_checks(&plan.prepared.changes.stopped);
        // Remove `nodes` from the list of paused nodes. Clear the other journal entries only for nodes that are starting,
        // because a stopped node may have an unfinished repair.
        head.edit_journal(|journal| {
            journal.paused.retain(|id, _| !nodes.contains(id));
            journal.release(starting);
        });
        head.edit_journal(|journal| {
            journal
                .paused
                .extend(starting.iter().map(|id| (id.clone(), false)));
        });
    });
    storing.await?;
    if is_applied {
        transaction.trim_history(store, revision.number).await?;
    }
    Ok(())
}
