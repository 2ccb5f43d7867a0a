//! Decides when a voter may go down for a restart or a pause.
//!
//! Parties do not share a lock. If two parties check the network at the same moment, both see all voters running, and both may stop a
//! voter. To prevent that, each party gets a time slot (a turn). A party checks the network and stops a voter only at the start of its
//! turn, so the next party sees the stopped voter.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::apply::DownLimit;
use chain_model::state::{ObjectId, PublicData};
use chain_process::clock;
use chain_render::quorum::NodeChanges;
use chain_verdict::{Change, Outcome, Shortage};
use chain_verdict::{Need, View, spare_voters};
use tokio::time::{Instant, sleep};

use super::messages::QuorumMessages;
use super::warn;
use crate::Progress;
use crate::change::quorum;
use crate::change::{ChangeError, Plan};
use crate::event::plan::Updates;
use crate::event::status::StatusEvent;
use crate::network_view::{NetworkView, Nodes};
use crate::workloads::workload_id;

/// The length of the time slot in which one party may stop a voter. It must be long enough for a pod to stop and for other nodes to notice.
const TURN_MS: u64 = 10_000;

/// The maximum number of time slots in one cycle, which limits the wait. If there are more parties than slots, some parties share a slot.
const MAX_TURNS: u64 = 6;

/// The pause between two checks of an absent voter.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Returns this party's rank when all parties are sorted by chain UID. `uid` is this party's UID. All parties compute the same
/// order, as long as they have imported each other's bundles.
pub fn party_rank(uid: &str, public: &PublicData) -> u64 {
    public
        .parties
        .values()
        .filter(|party| party.uid.as_str() < uid)
        .count() as u64
}

/// Returns how long a party must wait for its next time slot for stopping a voter. `rank` is the party's position among all parties.
fn until_turn(rank: u64, parties: u64, turn_ms: u64, now_ms: u64) -> Duration {
    let cycle = (parties.min(MAX_TURNS) * turn_ms).max(1);
    Duration::from_millis((rank % MAX_TURNS * turn_ms + cycle - now_ms % cycle) % cycle)
}

/// Describes a simultaneous restart of `nodes`, for the quorum check. The nodes in `returning` count as running.
fn restart(view: &NetworkView, nodes: &Nodes, returning: &Nodes) -> Change {
    Change {
        returning: returning | &view.unobservable(),
        ..Change::restart(nodes.clone())
    }
}

/// Returns true if stopping `nodes` is safe now, but would become unsafe if the other parties also stopped their voters.
fn depends_on_parties(view: &NetworkView, nodes: &Nodes) -> bool {
    let (alone, together) = (
        Change::stop(nodes.clone()),
        Change::stop(nodes | &view.other_voters()),
    );
    view.needs.quorums.iter().any(|quorum| {
        let is_running_voter = |id: &String| {
            quorum.voters.contains(id) && view.state(id) != Some(chain_verdict::Liveness::Down)
        };
        nodes.iter().any(is_running_voter)
            && view.judge_group(quorum, &alone).outcome() == Outcome::Safe
            && view.judge_group(quorum, &together).outcome() != Outcome::Safe
    }) && view.unobservable().is_empty()
}

/// Returns whether other parties share the network. This function does not query any node.
pub async fn is_shared(plan: &Plan, progress: &Progress) -> Result<bool> {
    Ok(
        quorum::view(plan, &NodeChanges::default(), &Nodes::new(), progress)
            .await?
            .is_shared,
    )
}

fn has_voter(plan: &Plan, nodes: &Nodes) -> bool {
    let mut subjects = plan.own_subjects();
    subjects.any(|node| nodes.contains(&node.id) && quorum::may_vote(plan, node))
}

fn messages<'a>(plan: &'a Plan, view: &'a NetworkView) -> QuorumMessages<'a> {
    QuorumMessages {
        chain: &plan.prepared.head.chain,
        changes: &plan.prepared.changes,
        view,
        is_stopped: false,
    }
}

/// Checks the quorum again just after `nodes` have stopped. Fails if the stop has become unsafe because a voter of another party is
/// down too.
pub async fn check_after_stop(plan: &Plan, nodes: &Nodes, progress: &Progress) -> Result<()> {
    let view = quorum::observe(plan, &NodeChanges::default(), progress).await?;
    let refusal = view.judge(&restart(&view, nodes, nodes)).refusal();
    let is_foreign =
        |shortage: &Shortage<'_>| shortage.absent.iter().any(|id| !view.own.contains_key(id));
    refusal.filter(is_foreign).map_or(Ok(()), |shortage| {
        Err(ChangeError::QuorumLoss(messages(plan, &view).no_restart(&shortage)).into())
    })
}

/// Waits until `nodes` can be stopped without losing quorum. Returns true if the stop is safe only while the other parties keep their
/// voters running. Those parties may stop a voter at any time.
pub async fn wait_for_margin(
    plan: &Plan,
    nodes: &Nodes,
    deadline: Instant,
    progress: &Progress,
) -> Result<bool> {
    if plan.request.options.allow_quorum_loss || !has_voter(plan, nodes) {
        return Ok(false);
    }
    let mut reported = String::new();
    loop {
        let view = quorum::observe(plan, &NodeChanges::default(), progress).await?;
        let Some(shortage) = view.judge(&restart(&view, nodes, &Nodes::new())).refusal() else {
            return Ok(depends_on_parties(&view, nodes));
        };
        if Instant::now() >= deadline {
            let message = messages(plan, &view).no_restart(&shortage);
            return Err(ChangeError::QuorumLoss(message).into());
        }
        let reason = format!(
            "the next node cannot stop yet: {}",
            view.describe(&shortage)
        );
        if reason != reported {
            progress.emit(StatusEvent::Waiting(&reason));
            reported = reason;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the limits that keep a requirement met while `members` restart. The `needed` members restart one at a time. If none of them is
/// ready, as when they are new, the others wait, because they may still do that work.
fn requirement_limits(
    needed: BTreeSet<ObjectId>,
    members: &BTreeSet<ObjectId>,
    down: &BTreeSet<ObjectId>,
) -> Vec<DownLimit> {
    let limit = |members, most| DownLimit {
        members,
        most,
        why: String::new(),
    };
    let is_unmet = !needed.is_empty() && needed.is_subset(down);
    let waiting = members.difference(&needed).filter(|_| is_unmet);
    let waiting = waiting.map(|other| {
        limit(
            needed.iter().chain([other]).cloned().collect(),
            needed.len(),
        )
    });
    let mut limits: Vec<DownLimit> = waiting.collect();
    limits.extend((!needed.is_empty()).then(|| limit(needed, 1)));
    limits
}

/// Checks that the chain keeps its quorum during the restarts that the plan will cause. The rollout repeats the check before
/// each restart.
pub(in crate::change) async fn check_planned_restarts(
    plan: &Plan,
    progress: &Progress,
) -> Result<()> {
    if plan.prepared.previous.is_empty() || plan.request.scaled.is_some() {
        return Ok(());
    }
    let updates = Updates::find(&plan.prepared, &plan.parts, &plan.groups).unwrap_or_default();
    let restarted: BTreeSet<&ObjectId> = updates.restarted.iter().collect();
    check_restarts(plan, |id| restarted.contains(id), progress).await
}

/// Refuses a rolling restart of the selected workloads if too many voters are already unavailable.
///
/// Counts only the voters whose failure is not visible in their pod status. The rollout itself handles the other failures: it
/// waits for pods that are down, and restarts broken nodes first.
pub(in crate::change) async fn check_restarts(
    plan: &Plan,
    restarts: impl Fn(&ObjectId) -> bool,
    progress: &Progress,
) -> Result<()> {
    let restarted = plan.own_subjects();
    let restarted = restarted.filter(|node| workload_id(node).is_some_and(|id| restarts(&id)));
    let restarted: Nodes = restarted.map(|node| node.id.clone()).collect();
    // A scheduled run skips this check, and waits before each restart instead.
    if plan.request.options.allow_quorum_loss
        || plan.request.is_scheduled
        || !has_voter(plan, &restarted)
    {
        return Ok(());
    }
    let each = || restarted.iter().map(|id| Nodes::from([id.clone()]));
    let refusal = |view: &NetworkView, returning: &Nodes| {
        let broken = view.broken();
        let repaired = returning | &(&broken & &restarted);
        let complete = &(returning | &broken) | &view.other_voters();
        each()
            .filter(|node| node.is_disjoint(&broken))
            .find_map(|node| {
                let shortage = view.judge(&restart(view, &node, &repaired)).refusal()?;
                let otherwise = view.judge(&restart(view, &node, &complete)).refusal();
                otherwise
                    .is_none()
                    .then(|| messages(plan, view).no_restart(&shortage))
            })
    };
    let unchanged = NodeChanges::default();
    let view = quorum::observe_until_allowed(plan, &unchanged, refusal, progress).await?;
    if !view.is_shared {
        return Ok(());
    }
    let is_pause = |shortage: &Shortage<'_>| {
        shortage.outcome == Outcome::Pauses && matches!(shortage.need, Need::Quorum(_))
    };
    let verdicts = each().map(|node| view.judge(&restart(&view, &node, &Nodes::new())));
    let without_others = |node: Nodes| view.judge(&Change::stop(&node | &view.unobservable()));
    if let Some(shortage) = verdicts
        .flat_map(|verdict| verdict.shortages)
        .find(is_pause)
    {
        let reason = view.describe(&shortage);
        warn(
            format!("the restart pauses the network for all parties: {reason}"),
            progress,
        );
    } else if !view.unobservable().is_empty()
        && each().any(|node| without_others(node).refusal().is_some())
    {
        warn("the voters of other parties cannot be observed; if one is down, a restart may halt the network".to_owned(), progress);
    }
    Ok(())
}

/// Computes how many voters of a disruption group may be down at once. Also returns the broken workloads, whose pods are ready
/// but whose nodes do not take part in the network. `members` are the workloads of the group, and `down` are the workloads that
/// are down now.
pub(in crate::change) async fn quorum_limits(
    plan: &Plan,
    members: &BTreeSet<ObjectId>,
    down: &BTreeSet<ObjectId>,
    progress: &Progress,
) -> Result<(Vec<DownLimit>, BTreeSet<ObjectId>)> {
    let voters = plan
        .own_subjects()
        .filter(|node| quorum::may_vote(plan, node));
    let places: BTreeMap<&String, ObjectId> = voters
        .filter_map(|node| Some((&node.id, workload_id(node)?)))
        .collect();
    if !places.values().any(|place| members.contains(place)) {
        return Ok(Default::default());
    }
    // Count a node as up unless it is stopped or needs repair. Pod readiness is ignored here, because the rollout itself waits
    // for pods that are down.
    let is_up =
        |id: &str| !plan.prepared.changes.stopped.contains(id) && !quorum::needs_repair(plan, id);
    let asked = places
        .iter()
        .filter(|(id, place)| is_up(id) && !down.contains(place));
    let asked = asked.map(|(id, _)| (*id).clone()).collect();
    let view = quorum::view(plan, &NodeChanges::default(), &asked, progress).await?;
    let view = view.with_pods(is_up);
    let broken = view.broken();
    let returning = &broken | &view.other_voters();
    let mut limits = Vec::new();
    for quorum in &view.needs.quorums {
        let working = quorum
            .voters
            .iter()
            .filter(|id| is_up(id) && !broken.contains(*id));
        let working = working.filter_map(|id| Some((id, places.get(id)?)));
        let mut limit = DownLimit {
            members: BTreeSet::new(),
            // Allow at least one voter to be down. Even if the chain cannot tolerate any missing voter, the voters must be able
            // to restart one at a time.
            most: view
                .read(|all| {
                    spare_voters(&View {
                        quorums: std::slice::from_ref(quorum),
                        ..*all
                    })
                })
                .max(1),
            why: String::new(),
        };
        for (id, place) in working.filter(|(_, place)| members.contains(*place)) {
            limit.members.insert(place.clone());
            let change = restart(&view, &[id.clone()].into(), &returning);
            let refusal = view.judge_group(quorum, &change).refusal();
            if let Some(shortage) = refusal.filter(|_| !plan.request.options.allow_quorum_loss) {
                limits.push(DownLimit {
                    members: [place.clone()].into(),
                    most: 0,
                    why: messages(plan, &view).no_margin(&shortage),
                });
            }
        }
        limits.extend(Some(limit).filter(|limit| !limit.members.is_empty()));
    }
    for requirement in &view.needs.requirements {
        let needed = plan
            .own_subjects()
            .filter(|node| is_up(&node.id) && Need::Requirement(requirement).involves(&node.id));
        let needed = needed
            .filter(|node| {
                view.needs
                    .quorums
                    .iter()
                    .all(|quorum| !quorum.voters.contains(&node.id))
            })
            .filter_map(workload_id)
            .filter(|place| members.contains(place));
        limits.extend(requirement_limits(needed.collect(), members, down));
    }
    let broken = broken.iter().filter_map(|id| places.get(id).cloned());
    Ok((limits, broken.collect()))
}

/// Waits until `nodes` can be stopped without losing quorum. Waits up to `timeout` for unavailable voters to return. If other
/// parties could stop a voter too, also waits for this party's time slot. The caller must then stop the nodes immediately.
pub(in crate::change) async fn wait_for_turn(
    plan: &Plan,
    nodes: &Nodes,
    timeout: Duration,
    progress: &Progress,
) -> Result<()> {
    let (public, deadline) = (&plan.prepared.outcome.public, Instant::now() + timeout);
    let (rank, parties) = (
        party_rank(&plan.prepared.head.uid, public),
        public.parties.len() as u64 + 1,
    );
    let turn_ms = clock::test_override("CHAIN_TEST_TURN_MS").unwrap_or(TURN_MS);
    while wait_for_margin(plan, nodes, deadline, progress).await? && parties > 1 {
        let pause = until_turn(rank, parties, turn_ms, clock::cluster_ms());
        progress.emit(StatusEvent::Waiting(&format!(
            "this party's turn to stop a voter starts in {} s",
            pause.as_secs()
        )));
        sleep(pause).await;
        match wait_for_margin(plan, nodes, Instant::now(), progress).await {
            Err(error) if crate::change::is_quorum_loss(&error) => {}
            result => return result.map(drop),
        }
    }
    Ok(())
}

/// Waits for this party's time slot for stopping voters. Call this after the quorum check has allowed the stop.
pub(in crate::change) async fn wait_for_turn_to_stop(
    plan: &Plan,
    progress: &Progress,
) -> Result<()> {
    if plan.prepared.outcome.public.parties.is_empty() {
        return Ok(());
    }
    let stopping = &plan.prepared.changes.stopping;
    wait_for_turn(plan, stopping, Duration::ZERO, progress).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollout_leaves_a_needed_node_running() {
        let ids = |names: &str| -> BTreeSet<ObjectId> {
            let id = |name: char| ObjectId {
                name: name.to_string(),
                group: String::new(),
                kind: String::new(),
                namespace: String::new(),
                cluster: String::new(),
            };
            names.chars().map(id).collect()
        };
        let limits = |down: &str| -> Vec<_> {
            let limits = requirement_limits(ids("ab"), &ids("abv"), &ids(down));
            limits
                .into_iter()
                .map(|limit| (limit.members, limit.most))
                .collect()
        };
        assert_eq!(limits("a"), [(ids("ab"), 1)]);
        assert_eq!(limits("ab"), [(ids("abv"), 2), (ids("ab"), 1)]);
        assert!(requirement_limits(ids(""), &ids("v"), &ids("")).is_empty());
    }

    #[test]
    fn parties_that_start_together_get_different_turns() {
        let waits = |now_ms| [0, 1, 2].map(|rank| until_turn(rank, 3, TURN_MS, now_ms).as_secs());
        assert_eq!(waits(60_000), [0, 10, 20]);
        assert_eq!(waits(71_000), [19, 29, 9]);
        assert_eq!(until_turn(41, 50, TURN_MS, 0).as_secs(), 50);
    }
}
