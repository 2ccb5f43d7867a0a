//! Applies rendered objects to the cluster. Never modifies an object that does not belong to the chain.
//!
//! Objects are applied in waves, and the objects of a wave in parallel. One list request per kind finds the unchanged objects, which are
//! skipped. The apply fails if an object has another owner. It also fails if a field has another field manager, unless conflicts are
//! forced. If an object is being deleted, the apply waits for the deletion. The operation lock is checked before each write (`fence`).
//! Disruption groups order the updates that restart pods; see `rollout`.

mod applier;
mod from_git;
mod hooks;
mod items;
mod owners;
mod pods;
mod preview;
mod waves;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use self::items::{items, kinds_of, list_live};
use self::waves::{WAVE_COUNT, WORKLOAD_WAVE, wave_of};
use crate::clusters::Clusters;
use crate::connect::{Connection, DEFAULT_CONCURRENCY};
use crate::error::ClusterError;
use crate::live::LiveObjects;
use crate::objects::rollout;
use crate::stop_order::{StopOrder, wait_for_earlier};
use crate::watch::wait_ready;
use chain_model::state::ObjectId;

pub(crate) use applier::Applier;
pub use applier::wait_gone;
pub use hooks::{Hooks, NoHooks, Outcome};
pub(crate) use items::Item;
pub use pods::PodSample;
pub use preview::{
    Preview, Samples, compared_outcomes, planned_outcomes, preview, preview_samples,
    request_warnings,
};

/// A set of workloads with a limit on how many may be down at once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DisruptionGroup {
    /// The group's name in messages.
    pub name: String,
    /// How many members may be down at once. 0 is treated as 1.
    pub max_unavailable: usize,
    /// All members, including the members that are not in this plan.
    pub members: Vec<ObjectId>,
}

/// A limit that overrides a group's `max_unavailable` for some of its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DownLimit {
    /// The members to which the limit applies.
    pub members: BTreeSet<ObjectId>,
    /// How many of these members may be down at once. If 0, no member is restarted and the update stops.
    pub most: usize,
    /// Why the limit is 0. Shown in the error when the update stops.
    pub why: String,
}

/// Options for [`apply`].
#[derive(Debug, Clone)]
pub struct ApplyOptions {
    /// Takes over fields that other field managers own.
    pub force_conflicts: bool,
    /// Takes over objects that belong to no chain.
    pub adopt: bool,
    /// The stack's hint on how to rename nodes, shown when another chain already uses an object name. Empty if all object names start
    /// with the chain's name.
    pub name_taken: String,
    /// The chain is new, so existing objects are not listed first. A name conflict is detected when the object is created.
    pub fresh: bool,
    /// Whether a server dry run has already accepted a sample of each group of similar new objects. If so, the real apply skips the check
    /// for unknown fields.
    pub checked: bool,
    /// Whether a GitOps tool applies the chain. If so, this apply changes no objects, and only compares them with what the GitOps tool
    /// would apply.
    pub from_git: bool,
    /// The time of a restart. If set, the apply writes only an annotation with this time, and each workload then replaces its pods. See
    /// [`restart`].
    pub restarted_at: Option<String>,
    /// The maximum number of objects that are applied concurrently.
    pub concurrency: usize,
    /// How long to wait for an object to be deleted, or for a group member to become ready.
    pub timeout: Duration,
    /// The order in which workloads stop.
    pub stop_order: StopOrder,
}

impl Default for ApplyOptions {
    fn default() -> Self {
        Self {
            force_conflicts: false,
            adopt: false,
            name_taken: String::new(),
            fresh: false,
            checked: false,
            from_git: false,
            restarted_at: None,
            concurrency: DEFAULT_CONCURRENCY,
            timeout: Duration::from_mins(5),
            stop_order: StopOrder::default(),
        }
    }
}

/// The objects to apply in one cluster.
#[derive(Debug, Clone)]
pub struct ApplyPlan<'a> {
    /// The cluster's name in the spec, or "" for the primary cluster. It is part of every [`ObjectId`].
    pub cluster: &'a str,
    /// The chain's name, as in the label [`CHAIN`](crate::labels::CHAIN) of every object.
    pub chain: &'a str,
    /// The chain's UID, as in the label [`crate::labels::UID`] of every object.
    pub uid: &'a str,
    /// The final objects, after merging, patching and validation.
    pub objects: &'a [Value],
    /// The disruption groups. All `StatefulSet`s without a group form one more group, which is updated one member at a time.
    pub groups: &'a [DisruptionGroup],
    /// Connections for checking group members in other clusters. `None` if the chain has one cluster.
    pub clusters: Option<&'a Clusters>,
    /// The live objects, if the caller has just listed them with [`list`].
    pub listed: Option<&'a LiveObjects>,
    /// The options for this apply.
    pub options: ApplyOptions,
}

/// The number of objects per outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Applied {
    /// Objects that were created.
    pub created: usize,
    /// Objects that were modified.
    pub configured: usize,
    /// Objects that needed no change.
    pub unchanged: usize,
}

impl Applied {
    fn count(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::Created => self.created += 1,
            Outcome::Unchanged => self.unchanged += 1,
            _ => self.configured += 1,
        }
    }
}

/// Lists the live objects of the plan's kinds. A large chain has megabytes of them, so the checks and the apply share one list.
pub async fn list(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<LiveObjects, ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    Ok(list_live(connection, plan, &kinds).await?.into_owned())
}

/// Applies the plan and reports each outcome to `hooks` immediately.
///
/// Stops at the first fatal error. After any other error, finishes the current wave (batch of parallel requests), and returns all of its
/// errors.
pub async fn apply<H: Hooks>(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
    hooks: &H,
) -> Result<Applied, ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    let live = list_live(connection, plan, &kinds).await?;
    let items = items(connection, plan, &kinds, &live)?;
    let applier = Applier::new(connection, plan, hooks);
    if plan.options.from_git {
        return Box::pin(applier.leave_to_git(&items)).await;
    }
    Box::pin(applier.take_over_fields(&items)).await?;
    let mut total = Applied::default();
    let mut waves: Vec<Vec<&Item<'_>>> = vec![Vec::new(); WAVE_COUNT];
    for item in &items {
        if item.is_unchanged {
            hooks.done(&item.id, Outcome::Unchanged);
            total.unchanged += 1;
        } else if let Some(wave) = waves.get_mut(wave_of(&item.kind)) {
            wave.push(item);
        }
    }

    for (wave, todo) in waves.into_iter().enumerate() {
        if todo.is_empty() {
            continue;
        }

        let mut created = Vec::new();
        let (at_once, groups) = if wave == WORKLOAD_WAVE {
            let new = todo
                .iter()
                .filter(|item| item.live.is_none() && pods::starts_pods(item));
            let new: Vec<_> = new.map(|item| (&item.id, item.object)).collect();
            hooks.before_create(&new).await?;
            created.extend(new.iter().map(|(id, _)| *id));
            rollout::split_by_restart(&applier, todo).await?
        } else {
            (todo, Vec::new())
        };
        let (at_once, stop_later) = plan.options.stop_order.split(at_once);
        for outcome in applier.apply_all(&at_once).await? {
            total.count(outcome);
        }
        hooks.after_create(&created).await;
        for outcome in rollout::update_groups(&applier, groups).await? {
            total.count(outcome);
        }
        for (place, items) in stop_later {
            wait_for_earlier(&applier, place).await?;

            for outcome in applier.apply_all(&items).await? {
                total.count(outcome);
            }
        }
    }
    Ok(total)
}

/// Restarts the pods of the plan's workloads. As in an update, only a few members of each disruption group restart at a time.
///
/// A separate field manager writes [`ApplyOptions::restarted_at`] to the pod template, so a later apply neither reports nor removes the
/// annotation. Fails if a workload is missing or a group does not recover.
pub async fn restart<H: Hooks>(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
    hooks: &H,
) -> Result<Applied, ClusterError> {
    let kinds = kinds_of(connection, plan).await?;
    let live = list_live(connection, plan, &kinds).await?;
    let items = items(connection, plan, &kinds, &live)?;
    let applier = Applier::new(connection, plan, hooks);
    if let Some(item) = items.iter().find(|item| item.live.is_none()) {
        return Err(ClusterError::NotFound {
            what: item.kind.show(&item.id.name),
            message: "the object is missing from the cluster".to_owned(),
        });
    }

    let (at_once, groups) = rollout::split_by_restart(&applier, items.iter().collect()).await?;
    let mut total = Applied::default();
    for outcome in applier.apply_all(&at_once).await? {
        total.count(outcome);
    }
    for outcome in rollout::update_groups(&applier, groups).await? {
        total.count(outcome);
    }
    // If a Deployment is in no disruption group, the Deployment controller manages its rolling restart.
    let rolling: Vec<ObjectId> = at_once.iter().map(|item| item.id.clone()).collect();
    for id in &rolling {
        hooks.waiting(id, "its pods are restarting");
    }
    Box::pin(wait_ready(
        connection,
        plan.chain,
        &rolling,
        plan.options.timeout,
        |_| {},
    ))
    .await?;
    Ok(total)
}
