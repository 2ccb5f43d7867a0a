//! Rolls out updates that restart pods, in an order that keeps the chain running.
//!
//! A disruption group limits how many of its members may be down at once. For voters, plugins can set limits based on the quorum
//! instead. Each member is applied, becomes ready and passes the plugin's health check before the next member takes its turn. Members
//! that are already down are updated first, because that costs no availability and may repair them. The plugin can ask for some
//! members, such as the leader, to be updated last.
//!
//! If the group does not recover in time, the rollout stops. The next run resumes it, starting with the pending health checks.

mod down_members;
mod down_reasons;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use chain_diagnostic::diagnostic;
use futures::stream::{self, StreamExt as _};
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use self::down_members::DownMembers;
use self::down_reasons::DownReasons;
use crate::apply::{Applier, DownLimit, Hooks, Item, Outcome};
use crate::error::ClusterError;
use crate::live::is_terminating;
use crate::object_api::show_object;
use chain_model::state::ObjectId;

/// A disruption group and its members that need an update.
pub(crate) struct GroupUpdate<'a> {
    name: String,
    max_unavailable: usize,
    members: BTreeSet<ObjectId>,
    todo: Vec<&'a Item<'a>>,
}

impl GroupUpdate<'_> {
    /// Returns the current limits on how many members may be down. Plugins set the limits for some members. The group's own limit covers
    /// all other members.
    async fn limits<H: Hooks>(
        &self,
        applier: &Applier<'_, H>,
        down: &BTreeMap<ObjectId, String>,
    ) -> Result<Vec<DownLimit>, ClusterError> {
        let down = down.keys().cloned().collect();
        let asked = applier.hooks.limits(&self.name, &self.members, &down);
        let mut limits = asked.await.map_err(|source| ClusterError::UpdateOrder {
            group: self.name.clone(),
            source,
        })?;
        let held: BTreeSet<&ObjectId> = limits.iter().flat_map(|limit| &limit.members).collect();
        let others = self.members.iter().filter(|id| !held.contains(id));
        limits.push(DownLimit {
            members: others.cloned().collect(),
            most: self.max_unavailable,
            why: String::new(),
        });
        Ok(limits)
    }
}

/// Returns the first limit that would be exceeded if the member `id` went down too. `down` lists the members that are already down.
fn blocking_limit<'a>(
    limits: &'a [DownLimit],
    id: &ObjectId,
    down: &BTreeMap<ObjectId, String>,
) -> Option<&'a DownLimit> {
    let is_full = |limit: &&DownLimit| {
        let count = limit
            .members
            .iter()
            .filter(|member| down.contains_key(*member))
            .count();
        limit.members.contains(id) && count >= limit.most
    };
    limits.iter().find(is_full)
}

/// Splits the items by whether applying them restarts running pods. Items that restart pods are rolled out per disruption group. All other
/// items can be applied immediately. A dry run of each changed workload shows whether it restarts pods.
pub(crate) async fn split_by_restart<'a, H: Hooks>(
    applier: &Applier<'_, H>,
    items: Vec<&'a Item<'a>>,
) -> Result<(Vec<&'a Item<'a>>, Vec<GroupUpdate<'a>>), ClusterError> {
    let asked: Vec<_> = items
        .iter()
        .map(|item| restarts_pods(applier, item))
        .collect();
    let answers: Vec<Result<bool, ClusterError>> = stream::iter(asked)
        .buffered(applier.plan.options.concurrency.max(1))
        .collect()
        .await;
    let mut at_once = Vec::new();
    let mut updates: BTreeMap<String, GroupUpdate<'a>> = BTreeMap::new();
    for (item, answer) in items.into_iter().zip(answers) {
        if !answer? {
            at_once.push(item);
            continue;
        }
        let group = applier
            .plan
            .groups
            .iter()
            .find(|group| group.members.contains(&item.id));
        let name = group.map_or(crate::error::NO_GROUP, |group| group.name.as_str());
        let update = updates
            .entry(name.to_owned())
            .or_insert_with(|| GroupUpdate {
                name: name.to_owned(),
                max_unavailable: group.map_or(1, |group| group.max_unavailable.max(1)),
                members: group
                    .map(|group| group.members.iter().cloned().collect())
                    .unwrap_or_default(),
                todo: Vec::new(),
            });
        update.members.insert(item.id.clone());
        update.todo.push(item);
    }
    Ok((at_once, updates.into_values().collect()))
}

/// Returns whether applying an item replaces running pods.
async fn restarts_pods<H: Hooks>(
    applier: &Applier<'_, H>,
    item: &Item<'_>,
) -> Result<bool, ClusterError> {
    let Some(live) = item.live.filter(|live| !is_terminating(live)) else {
        return Ok(false);
    };
    let grouped = applier
        .plan
        .groups
        .iter()
        .any(|g| g.members.contains(&item.id));
    // A Deployment without a group is rolled out by its own controller.
    if !(item.kind.kind == "StatefulSet" || grouped) || item.kind.group != "apps" {
        return Ok(false);
    }
    let is_stopped =
        |workload: &Value| workload.pointer("/spec/replicas").and_then(Value::as_i64) == Some(0);
    if is_stopped(live) || is_stopped(item.object) {
        return Ok(false);
    }
    let after = match applier.dry_run(item).await {
        Ok(after) => after,
        // The error may be temporary, so assume a restart. A lasting error is reported by the real apply.
        Err(error) if !error.is_fatal() => return Ok(true),
        Err(error) => return Err(error),
    };
    Ok(after.pointer("/spec/template") != live.pointer("/spec/template"))
}

/// A guard that marks a group as busy until the guard is dropped.
struct Busy<'a> {
    groups: &'a watch::Sender<()>,
    receiver: watch::Receiver<()>,
}

impl<'a> Busy<'a> {
    fn new(groups: &'a watch::Sender<()>) -> Self {
        let receiver = groups.subscribe();
        Self { groups, receiver }
    }

    fn is_alone(&self) -> bool {
        self.groups.receiver_count() == 1
    }

    /// Waits until every other group has finished or is also waiting here.
    async fn wait_for_others(self) {
        drop(self.receiver);
        self.groups.closed().await;
    }
}

/// Updates all groups concurrently. If one group fails, the other groups start no further updates.
pub(crate) async fn update_groups<H: Hooks>(
    applier: &Applier<'_, H>,
    updates: Vec<GroupUpdate<'_>>,
) -> Result<Vec<Outcome>, ClusterError> {
    let (stopped, busy_groups) = (&AtomicBool::new(false), watch::Sender::new(()));
    let work: Vec<_> = updates
        .into_iter()
        .map(|update| (update, Busy::new(&busy_groups)))
        .map(|(update, busy)| async move {
            let result = update_group(applier, update, stopped, Some(busy)).await;
            if result.is_err() {
                stopped.store(true, Ordering::Relaxed);
            }
            result
        })
        .collect();
    let mut outcomes = Vec::new();
    let mut errors = Vec::new();
    for result in futures::future::join_all(work).await {
        match result {
            Ok(more) => outcomes.extend(more),
            Err(error) => errors.push(error),
        }
    }
    match errors.len() {
        0 => Ok(outcomes),
        1 => Err(errors.remove(0)),
        _ => Err(ClusterError::Multiple(errors)),
    }
}

async fn update_group<H: Hooks>(
    applier: &Applier<'_, H>,
    mut update: GroupUpdate<'_>,
    stopped: &AtomicBool,
    mut busy: Option<Busy<'_>>,
) -> Result<Vec<Outcome>, ClusterError> {
    let timeout = applier.plan.options.timeout;
    let mut outcomes = Vec::new();
    let (mut members, mut reasons) = (DownMembers::default(), DownReasons::new());
    let mut progress = Instant::now();
    let mut in_flight: BTreeMap<ObjectId, Instant> = update
        .members
        .iter()
        .filter(|id| applier.hooks.is_gate_pending(id))
        .filter(|id| update.todo.iter().all(|item| item.id != **id))
        .map(|id| (id.clone(), progress))
        .collect();
    let mut limits = Vec::new();
    'group: loop {
        if stopped.load(Ordering::Relaxed) {
            update.todo.clear();
        }
        if update.todo.is_empty() && in_flight.is_empty() {
            return Ok(outcomes);
        }
        let mut down = members.read(applier, &update.members).await?;
        let finished: Vec<ObjectId> = in_flight
            .keys()
            .filter(|id| !down.contains_key(*id))
            .cloned()
            .collect();
        let gated = !finished.is_empty();
        for id in finished {
            applier
                .hooks
                .gate(&update.name, &id)
                .await
                .map_err(|source| ClusterError::HealthGate {
                    group: update.name.clone(),
                    member: show_object(&id),
                    source,
                })?;
            in_flight.remove(&id);
            progress = Instant::now();
        }
        if gated {
            // A health check takes time, so another member may have gone down meanwhile.
            down = members.read(applier, &update.members).await?;
        }
        let late = in_flight
            .iter()
            .find(|(_, since)| since.elapsed() >= timeout);
        if let Some((id, _)) = late
            && Box::pin(applier.hooks.extend_wait(id)).await
        {
            progress = Instant::now();
            for since in in_flight.values_mut() {
                *since = progress;
            }
            continue;
        }
        let is_final_look = late.is_some() || progress.elapsed() >= timeout;
        if reasons.explain(applier, &mut down, is_final_look).await {
            let waited_for = down.iter().filter(|(id, _)| in_flight.contains_key(*id));
            waited_for.for_each(|(id, why)| applier.hooks.waiting(id, why));
        }
        if let Some((id, _)) = late {
            return Err(ClusterError::GroupStopped {
                group: update.name,
                member: update
                    .todo
                    .first()
                    .map_or_else(|| "completion".to_owned(), |next| show_object(&next.id)),
                reason: diagnostic!(
                    "{} was updated but did not become ready within {} s: {}",
                    show_object(id),
                    timeout.as_secs(),
                    down.get(id).map_or("no reason reported", String::as_str),
                ),
            });
        }
        if limits.is_empty() && !update.todo.is_empty() {
            limits = update.limits(applier, &down).await?;
        }
        while let Some(at) = next_member(applier, &update, &limits, &down, &members).await? {
            if in_flight.is_empty()
                && busy.as_ref().is_some_and(|busy| !busy.is_alone())
                && goes_last(applier, &update, at, &down).await?
                && let Some(busy) = busy.take()
            {
                busy.wait_for_others().await;
                progress = Instant::now();
                continue 'group;
            }
            let item = update.todo.remove(at);
            applier.hooks.before_update(&update.name, &item.id).await?;
            outcomes.push(applier.apply_one(item).await?);
            down.entry(item.id.clone())
                .or_insert_with(|| "it was just updated".to_owned());
            in_flight.insert(item.id.clone(), Instant::now());
            progress = Instant::now();
        }
        if in_flight.is_empty()
            && let Some(next) = update.todo.first()
            && let Some(limit) = blocking_limit(&limits, &next.id, &down)
        {
            // With a limit of 0, waiting cannot help.
            let is_final = limit.most == 0;
            let counted = down.iter().filter(|(id, _)| limit.members.contains(*id));
            let others: Vec<String> = counted
                .map(|(id, why)| format!("{} ({why})", show_object(id)))
                .collect();
            let reason = if is_final {
                limit.why.clone()
            } else {
                format!(
                    "{} of {} members are down (at most {} allowed): {}",
                    others.len(),
                    limit.members.len(),
                    limit.most,
                    others.join(", ")
                )
            };
            if is_final || progress.elapsed() >= timeout {
                return Err(ClusterError::GroupStopped {
                    group: update.name,
                    member: show_object(&next.id),
                    reason: reason.into(),
                });
            }
            applier.hooks.waiting(&next.id, &reason);
        }
        if !(update.todo.is_empty() && in_flight.is_empty()) {
            members.changed().await;
        }
    }
}

/// Returns whether the plugin wants a running member to be updated last. Such a member is usually a leader, and its update also waits for
/// the other groups. The reason is that a client with one retry survives either a leader election or another node's restart, but not both
/// at once.
async fn goes_last<H: Hooks>(
    applier: &Applier<'_, H>,
    update: &GroupUpdate<'_>,
    index: usize,
    down: &BTreeMap<ObjectId, String>,
) -> Result<bool, ClusterError> {
    let Some(id) = update.todo.get(index).map(|item| &item.id) else {
        return Ok(false);
    };
    if down.contains_key(id) || applier.hooks.is_gate_pending(id) {
        return Ok(false);
    }
    let asked = applier
        .hooks
        .update_last(&update.name, std::slice::from_ref(id));
    let last = asked.await.map_err(|source| ClusterError::UpdateOrder {
        group: update.name.clone(),
        source,
    })?;
    Ok(last.contains(id))
}

/// Returns the index in `todo` of the next member to update, or `None` while too many members are down.
async fn next_member<H: Hooks>(
    applier: &Applier<'_, H>,
    update: &GroupUpdate<'_>,
    limits: &[DownLimit],
    down: &BTreeMap<ObjectId, String>,
    members: &DownMembers,
) -> Result<Option<usize>, ClusterError> {
    let timeout = applier.plan.options.timeout;
    let todo: Vec<ObjectId> = update.todo.iter().map(|item| item.id.clone()).collect();
    // Update a member first if it is down or still needs its health check. Such a member may cause the health checks of other members to
    // fail.
    let first = |id: &ObjectId| down.contains_key(id) || applier.hooks.is_gate_pending(id);
    let has_room = |id: &ObjectId| blocking_limit(limits, id, down).is_none();
    let is_broken = |id: &ObjectId| applier.hooks.is_broken(id) && has_room(id);
    if let Some(at) = todo.iter().position(is_broken) {
        return Ok(Some(at));
    }
    let update_last = match todo.as_slice() {
        [] | [_] => BTreeSet::new(),
        all if all.iter().any(first) || !all.iter().any(has_room) => BTreeSet::new(),
        all => applier
            .hooks
            .update_last(&update.name, all)
            .await
            .map_err(|source| ClusterError::UpdateOrder {
                group: update.name.clone(),
                source,
            })?,
    };
    Ok(choose(
        &todo,
        |id| down.contains_key(id) && !members.is_in_grace(id, timeout),
        first,
        &update_last,
        has_room,
    ))
}

/// Returns the index in `todo` of a member that may be updated now. A member that is down may always be updated. A running member may be
/// updated only if that exceeds no limit on the number of members that are down. Members in `update_last` wait until no other members
/// remain.
fn choose(
    todo: &[ObjectId],
    is_down: impl Fn(&ObjectId) -> bool,
    first: impl Fn(&ObjectId) -> bool,
    update_last: &BTreeSet<ObjectId>,
    has_room: impl Fn(&ObjectId) -> bool,
) -> Option<usize> {
    if let Some(at) = todo.iter().position(is_down) {
        return Some(at);
    }
    let place =
        |wanted: &dyn Fn(&ObjectId) -> bool| todo.iter().position(|id| has_room(id) && wanted(id));
    place(&first)
        .or_else(|| place(&|id| !update_last.contains(id)))
        .or_else(|| place(&|_| true))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object_api::test_id;

    fn id(name: &str) -> ObjectId {
        test_id("apps", "StatefulSet", "n", name)
    }

    #[test]
    fn those_that_are_down_go_first_and_those_that_should_wait_go_last() {
        let (a, b, c) = (id("a"), id("b"), id("c"));
        let place = |todo: &[&ObjectId],
                     down: &[&ObjectId],
                     owing: &[&ObjectId],
                     update_last: &[&ObjectId],
                     most: usize| {
            let todo: Vec<ObjectId> = todo.iter().map(|id| (*id).clone()).collect();
            let update_last: BTreeSet<ObjectId> =
                update_last.iter().map(|id| (*id).clone()).collect();
            choose(
                &todo,
                |id| down.contains(&id),
                |id| owing.contains(&id),
                &update_last,
                |_| down.len() < most,
            )
        };
        assert_eq!(place(&[&a, &b], &[], &[], &[], 1), Some(0));
        assert_eq!(place(&[&a, &b], &[&b], &[], &[], 1), Some(1));
        assert_eq!(
            place(&[&a, &b], &[&c], &[], &[], 1),
            None,
            "another member is down"
        );
        assert_eq!(place(&[&a, &b], &[&c], &[], &[], 2), Some(0));
        assert_eq!(place(&[], &[], &[], &[], 1), None);
        assert_eq!(place(&[&a, &b, &c], &[], &[], &[&a], 1), Some(1));
        assert_eq!(
            place(&[&a, &b], &[], &[], &[&a, &b], 1),
            Some(0),
            "somebody has to begin"
        );
        assert_eq!(place(&[&a, &b], &[], &[&b], &[&b], 1), Some(1));
        assert_eq!(
            place(&[&a, &b], &[&a], &[], &[&a], 1),
            Some(0),
            "one that is down leads nobody"
        );
    }
    #[test]
    fn voters_are_held_to_their_quorum_and_others_are_not_kept_by_it() {
        let (a, b, c, d) = (id("a"), id("b"), id("c"), id("d"));
        let limit = |members: &[&ObjectId], most| DownLimit {
            members: members.iter().map(|id| (*id).clone()).collect(),
            most,
            why: String::new(),
        };
        let limits = [limit(&[&a, &b], 1), limit(&[&b, &c], 0), limit(&[&d], 1)];
        let none = BTreeMap::new();
        let down = BTreeMap::from([(a.clone(), String::new())]);
        let most = |id, down| blocking_limit(&limits, id, down).map(|limit| limit.most);
        assert_eq!((most(&a, &none), most(&b, &none)), (None, Some(0)));
        assert_eq!((most(&c, &none), most(&d, &none)), (Some(0), None));
        assert_eq!((most(&b, &down), most(&d, &down)), (Some(1), None));
        let todo = [a, b, d];
        let has_room = |id: &ObjectId| blocking_limit(&limits, id, &none).is_none();
        let place = |update_last: &[ObjectId]| {
            let update_last = update_last.iter().cloned().collect();
            choose(&todo, |_| false, |_| false, &update_last, has_room)
        };
        assert_eq!(place(&[]), Some(0));
        assert_eq!(place(&todo[..1]), Some(2), "who has no room is passed over");
    }
}
