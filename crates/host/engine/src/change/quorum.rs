//! Prevents a change from stopping so many voters that the chain loses quorum, unless the user allows it.
//!
//! The check queries the nodes only in two cases. The first case is a change that removes, stops or restarts voters. The second case is a
//! change that adds nodes which count as voters before they run.

mod messages;
pub(super) mod restarts;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::ClusterError;
use chain_diagnostic::{Diagnostic, diagnostic, text};
use chain_operate::chain_hook::call;
use chain_operate::operate::{OperateError, QUORUM, hooks, serves};
use chain_render::expand::topology;
use chain_render::quorum::NodeChanges;
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use tokio::time::Instant;

use self::messages::QuorumMessages;
use super::{ChangeError, Plan};
use crate::event::change::ChangeEvent;
use crate::event::operation::OperationEvent;
use crate::event::plan::RemovedVoter;
use crate::network_view::{Liveness, NetworkView, Nodes};
use crate::stored::ready_pod::ready_pod;
use crate::{Event, Progress};

/// How long a node may take to become ready and to connect before it counts as down.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between two observations.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The flag that skips the check.
pub(super) const OVERRIDE_FLAG: &str = "--allow-quorum-loss";

/// Refuses a change that leaves fewer voters than the chain needs.
pub(super) async fn check_quorum(plan: &Plan, progress: &Progress) -> Result<()> {
    let (prepared, options) = (&plan.prepared, &plan.request.options);
    let mut changes = prepared.changes.clone();
    let keeps_running = plan
        .own_subjects()
        .filter(|node| chain_runtime::addon::addon_of(node).is_none())
        .any(|node| node.workload.is_some() && !changes.stopped.contains(&node.id));
    if options.allow_quorum_loss {
        return Ok(());
    }
    // Check whether other parties share the network. If so, the network must keep its quorum even when this party stops its last
    // node.
    let keeps_running = keeps_running
        || (!changes.stopping.is_empty() && restarts::is_shared(plan, progress).await?);
    // If the whole chain stops, check the quorum as if no node were stopped. The chain needs no quorum now, but it must keep enough
    // voters for its next start.
    if !keeps_running {
        changes.stopped.clear();
        changes.stopping.clear();
    }
    let follows = prepared.quorums.iter().any(|quorum| quorum.follows);
    if options.no_prune && !follows {
        changes.removed.retain(|node| node.foreign);
    }
    let has_voter = |ids: &BTreeSet<String>| {
        plan.own_subjects()
            .any(|node| ids.contains(&node.id) && may_vote(plan, node))
    };
    let loses_voters =
        changes.removed.iter().any(|node| may_vote(plan, node)) || has_voter(&changes.stopping);
    let adds_voters = keeps_running && follows && has_voter(&changes.added);
    if !loses_voters && !adds_voters {
        return Ok(());
    }
    let refusal = |view: &NetworkView, returning: &Nodes| {
        let messages = QuorumMessages {
            chain: &prepared.head.chain,
            changes: &changes,
            view,
            is_stopped: !keeps_running,
        };
        view.needs.quorums.iter().find_map(|quorum| {
            let mut change = changes.effect_on(quorum);
            change.returning.clone_from(returning);
            if !keeps_running {
                let intact = view.own.keys().filter(|id| !needs_repair(plan, id));
                change.returning.extend(intact.cloned());
            }
            // Do not count the removal of another party's nodes that are down. They may never return, and they cast no votes now.
            change
                .removing
                .retain(|id| view.own.contains_key(id) || view.state(id) != Some(Liveness::Down));
            messages.refusal(quorum, &change)
        })
    };
    let view = observe_until_allowed(plan, &changes, refusal, progress).await?;
    check_removed_voters(plan, &view, &changes, !keeps_running, progress)
}

/// Checks for nodes that the change removes while they are still voters. Fails if the user can first remove the node from the
/// voters with a command. If no such command exists, only warns.
fn check_removed_voters(
    plan: &Plan,
    view: &NetworkView,
    changes: &NodeChanges,
    is_stopped: bool,
    progress: &Progress,
) -> Result<()> {
    let chain = &plan.prepared.head.chain;
    for quorum in view.needs.quorums.iter().filter(|quorum| !quorum.follows) {
        // Only warn about removed voters that belong to another party. That party may no longer exist, so it must always be
        // possible to remove it.
        let foreign = changes
            .removed
            .iter()
            .filter(|node| node.foreign && quorum.voters.contains(&node.id));
        for node in foreign {
            let doctor = chain_diagnostic::suggest!("doctor", chain)
                .in_namespace(&plan.request.resolved.namespace);
            let message = format!(
                "{} keeps its vote, and now counts as permanently down; for the command that removes the vote, run: {doctor}",
                node.name
            );
            warn(message, progress);
        }
        let mut removed = changes.removed.iter().rev();
        let Some(leaving) = removed.find(|node| !node.foreign && quorum.voters.contains(&node.id))
        else {
            continue;
        };
        let voter = RemovedVoter {
            chain: chain.clone(),
            node: leaving.name.clone(),
            voters: quorum.voters.len(),
            called: quorum.called.clone(),
        };
        let advice = messages::removal_advice(chain, quorum, &leaving.name, is_stopped);
        if !advice.is_empty() {
            return Err(ChangeError::StillVoter { voter, advice }.into());
        }
        progress.emit(ChangeEvent::VoterRemoved(&voter));
    }
    Ok(())
}

/// Queries the network repeatedly until the change is safe, and returns the last result. The callback `refusal` returns the
/// reason why the change is unsafe, or `None`. Its second argument lists the nodes that it must count as running. This function
/// waits a limited time for nodes that are starting, and then fails with the reason.
async fn observe_until_allowed(
    plan: &Plan,
    changes: &NodeChanges,
    refusal: impl Fn(&NetworkView, &Nodes) -> Option<Diagnostic>,
    progress: &Progress,
) -> Result<NetworkView> {
    let planned = &plan.prepared.changes;
    let may_return = |id: &&String| {
        (!planned.stopped.contains(*id) || planned.stopping.contains(*id))
            && !changes.added.contains(*id)
            && !needs_repair(plan, id)
    };
    let start = Instant::now();
    loop {
        let view = observe(plan, changes, progress).await?;
        let reason = refusal(&view, &Nodes::new());
        let returning = view.own.keys().filter(may_return).cloned().collect();
        if reason.is_some()
            && start.elapsed() <= READY_TIMEOUT
            && refusal(&view, &returning).is_none()
        {
            tokio::time::sleep(POLL_INTERVAL).await;
            continue;
        }
        for (plugin, note) in &view.notes {
            progress.emit(Event::PluginNote {
                plugin,
                note: note.clone(),
            });
        }
        if view.is_blind {
            warn(
                "no node responds, so the quorum check uses the pods and the recorded voters"
                    .to_owned(),
                progress,
            );
        }
        return reason.map_or(Ok(view), |reason| {
            Err(ChangeError::QuorumLoss(reason).into())
        });
    }
}

/// Returns the current state of the network. First reads the pod status of every node that may be a voter, including nodes that
/// `changes` removes. Then queries the nodes that are ready.
async fn observe(plan: &Plan, changes: &NodeChanges, progress: &Progress) -> Result<NetworkView> {
    let removed = changes.removed.iter().filter(|node| !node.foreign);
    let kept = plan.own_subjects();
    let kept = kept.filter(|node| !changes.added.contains(&node.id));
    let intact = removed
        .chain(kept)
        .filter(|node| may_vote(plan, node) && !needs_repair(plan, &node.id));
    let up = ready_nodes(plan, &intact.cloned().collect::<Vec<_>>()).await?;
    let view = view(plan, changes, &up, progress).await?;
    if view.is_blind && !plan.request.options.allow_quorum_loss {
        Box::pin(check_access(plan, &up)).await?;
    }
    Ok(view.with_pods(|id| up.contains(id)))
}

/// Fails if the API server does not let this program reach the ready nodes, because their silence then says nothing about them. If the
/// nodes themselves are silent, they serve no client, and stopping or restarting them may be the remedy.
async fn check_access(plan: &Plan, up: &BTreeSet<String>) -> Result<()> {
    let Some(node) = plan.own_subjects().find(|node| up.contains(&node.id)) else {
        return Ok(());
    };
    let connection = plan.chain.clusters.of(&node.cluster)?;
    let Some(pod) = ready_pod(connection, &plan.prepared.head.chain, node).await? else {
        return Ok(());
    };
    connection
        .check_port_forwarding(&node.namespace, &pod)
        .await
        .map_err(|reason| {
            ChangeError::QuorumLoss(
                diagnostic!(
                    "cannot check the quorum, because port forwarding to pod {pod} fails: {reason}"
                )
                .hint(text!("to proceed without the check, use {OVERRIDE_FLAG}")),
            )
            .into()
        })
}

/// Returns whether a node has lost its data and runs on an empty volume. Such a node cannot vote, even if its pod is ready.
/// Returns false if the node is already repaired and only waits for a rollout, because the rollout starts and checks that node
/// first.
fn needs_repair(plan: &Plan, id: &str) -> bool {
    let head = &plan.prepared.head;
    !head.lost_volumes(id).is_empty() && !head.journal().awaiting_rollout.contains(id)
}

/// Returns whether a plugin may count this subject as a voter.
fn may_vote(plan: &Plan, subject: &Subject) -> bool {
    hooks(&plan.prepared.outcome.services, QUORUM)
        .any(|(_, operation)| serves(operation, &subject.kind))
}

/// Returns the voters and their state, by calling the plugin hook `quorum`. The plugins query the nodes in `up`. The plugins
/// also see the nodes that `changes` removes.
pub(super) async fn view(
    plan: &Plan,
    changes: &NodeChanges,
    up: &BTreeSet<String>,
    progress: &Progress,
) -> Result<NetworkView, OperateError> {
    let (request, prepared) = (&plan.request, &plan.prepared);
    let mut subjects = prepared.outcome.subjects.clone();
    let ready: Vec<String> = subjects
        .iter()
        .filter(|node| up.contains(&node.id))
        .map(|node| node.id.clone())
        .collect();
    subjects.extend(changes.removed.iter().cloned());
    let mut public = prepared.outcome.public.clone();
    public.facts.extend(changes.facts.clone());
    let topology = topology(&request.resolved, subjects);
    let scope = plan.operation_scope(&topology, &public);
    let (services, executor) = (&prepared.outcome.services, plan.executor(progress));
    let args = serde_json::json!({"ready": ready});
    let answers = Box::pin(call(
        QUORUM,
        &args,
        services,
        &scope,
        &request.runtime,
        &executor,
    ))
    .await?;
    Ok(NetworkView::new(answers, &topology.subjects))
}

pub(super) async fn ready_nodes(
    plan: &Plan,
    subjects: &[Subject],
) -> Result<BTreeSet<String>, ClusterError> {
    crate::workloads::ready_nodes(&plan.chain.clusters, &plan.prepared.head.chain, subjects).await
}

fn warn(message: String, progress: &Progress) {
    progress.emit(OperationEvent::HealthWarning(Note::warning(
        "quorum", message,
    )));
}
