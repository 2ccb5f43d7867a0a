//! Prevents a change from stopping so many voters that the chain loses quorum, unless the user allows it.
//!
//! The check queries the nodes only in two cases. The first case is a change that removes, stops or restarts voters. The second case is a
//! change that adds nodes which count as voters before they run.

mod messages;
pub(super) mod restarts;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_cluster::labels::{KIND, NODE};
use chain_cluster::live::{LiveObjects, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::readiness::readiness;
use chain_cluster::{ClusterError, Clusters};
use chain_diagnostic::{Diagnostic, diagnostic, text};
use chain_operate::chain_hook::call;
use chain_operate::operate::{OperateError, QUORUM, hooks, serves};
use chain_render::expand::topology;
use chain_render::quorum::NodeChanges;
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use tokio::time::Instant;

use self::messages::QuorumMessages;
pub use self::messages::RemovedVoter;
use super::disruption::workload;
use super::{ChangeError, ChangeEvent, Plan};
use crate::connect::ready_pod::ready_pod;
use crate::network_view::{Liveness, NetworkView, Nodes};
use crate::operate::OperationEvent;
use crate::{Event, Progress};

/// How long a node may take to become ready and to connect before it counts as down.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between two observations.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The flag that skips the check.
pub(super) const OVERRIDE_FLAG: &str = "--allow-quorum-loss";

impl Plan {
    /// Refuses a change that leaves fewer voters than the chain needs.
    pub(super) async fn check_quorum(&self, progress: &Progress) -> Result<()> {
        let (prepared, options) = (&self.prepared, &self.request.options);
        let mut changes = prepared.changes.clone();
        let keeps_running = self
            .own_subjects()
            .filter(|node| chain_runtime::addon::addon_of(node).is_none())
            .any(|node| node.workload.is_some() && !changes.stopped.contains(&node.id));
        if options.allow_quorum_loss {
            return Ok(());
        }
        // Check whether other parties share the network. If so, the network must keep its quorum even when this party stops its last
        // node.
        let keeps_running =
            keeps_running || (!changes.stopping.is_empty() && self.is_shared(progress).await?);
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
            self.own_subjects()
                .any(|node| ids.contains(&node.id) && self.may_vote(node))
        };
        let loses_voters =
            changes.removed.iter().any(|node| self.may_vote(node)) || has_voter(&changes.stopping);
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
                    let intact = view.own.keys().filter(|id| !self.needs_repair(id));
                    change.returning.extend(intact.cloned());
                }
                // Do not count the removal of another party's nodes that are down. They may never return, and they cast no votes now.
                change.removing.retain(|id| {
                    view.own.contains_key(id) || view.state(id) != Some(Liveness::Down)
                });
                messages.refusal(quorum, &change)
            })
        };
        let view = self
            .observe_until_allowed(&changes, refusal, progress)
            .await?;
        self.check_removed_voters(&view, &changes, !keeps_running, progress)
    }

    /// Checks for nodes that the change removes while they are still voters. Fails if the user can first remove the node from the
    /// voters with a command. If no such command exists, only warns.
    fn check_removed_voters(
        &self,
        view: &NetworkView,
        changes: &NodeChanges,
        is_stopped: bool,
        progress: &Progress,
    ) -> Result<()> {
        let chain = &self.prepared.head.chain;
        for quorum in view.needs.quorums.iter().filter(|quorum| !quorum.follows) {
            // Only warn about removed voters that belong to another party. That party may no longer exist, so it must always be
            // possible to remove it.
            let foreign = changes
                .removed
                .iter()
                .filter(|node| node.foreign && quorum.voters.contains(&node.id));
            for node in foreign {
                let doctor = chain_diagnostic::suggest!("doctor", chain)
                    .in_namespace(&self.request.resolved.namespace);
                let message = format!(
                    "{} keeps its vote, and now counts as permanently down; for the command that removes the vote, run: {doctor}",
                    node.name
                );
                warn(message, progress);
            }
            let mut removed = changes.removed.iter().rev();
            let Some(leaving) =
                removed.find(|node| !node.foreign && quorum.voters.contains(&node.id))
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
        &self,
        changes: &NodeChanges,
        refusal: impl Fn(&NetworkView, &Nodes) -> Option<Diagnostic>,
        progress: &Progress,
    ) -> Result<NetworkView> {
        let planned = &self.prepared.changes;
        let may_return = |id: &&String| {
            (!planned.stopped.contains(*id) || planned.stopping.contains(*id))
                && !changes.added.contains(*id)
                && !self.needs_repair(id)
        };
        let start = Instant::now();
        loop {
            let view = self.observe(changes, progress).await?;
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
                    note: note.clone().into(),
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
    async fn observe(&self, changes: &NodeChanges, progress: &Progress) -> Result<NetworkView> {
        let removed = changes.removed.iter().filter(|node| !node.foreign);
        let kept = self.own_subjects();
        let kept = kept.filter(|node| !changes.added.contains(&node.id));
        let intact = removed
            .chain(kept)
            .filter(|node| self.may_vote(node) && !self.needs_repair(&node.id));
        let up = self
            .ready_nodes(&intact.cloned().collect::<Vec<_>>())
            .await?;
        let view = self.view(changes, &up, progress).await?;
        if view.is_blind && !self.request.options.allow_quorum_loss {
            Box::pin(self.check_access(&up)).await?;
        }
        Ok(view.with_pods(|id| up.contains(id)))
    }

    /// Fails if the API server does not let this program reach the ready nodes, because their silence then says nothing about them. If the
    /// nodes themselves are silent, they serve no client, and stopping or restarting them may be the remedy.
    async fn check_access(&self, up: &BTreeSet<String>) -> Result<()> {
        let Some(node) = self.own_subjects().find(|node| up.contains(&node.id)) else {
            return Ok(());
        };
        let connection = self.chain.clusters.of(&node.cluster)?;
        let Some(pod) = ready_pod(connection, &self.prepared.head.chain, node).await? else {
            return Ok(());
        };
        connection.check_port_forwarding(&node.namespace, &pod).await.map_err(|reason| {
            ChangeError::QuorumLoss(diagnostic!("cannot check the quorum, because port forwarding to pod {pod} fails: {reason}").hint(text!("to proceed without the check, use {OVERRIDE_FLAG}")))
            .into()
        })
    }

    /// Returns whether a node has lost its data and runs on an empty volume. Such a node cannot vote, even if its pod is ready.
    /// Returns false if the node is already repaired and only waits for a rollout, because the rollout starts and checks that node
    /// first.
    fn needs_repair(&self, id: &str) -> bool {
        let head = &self.prepared.head;
        !head.lost_volumes(id).is_empty() && !head.journal().awaiting_rollout.contains(id)
    }

    /// Returns whether a plugin may count this subject as a voter.
    fn may_vote(&self, subject: &Subject) -> bool {
        hooks(&self.prepared.outcome.services, QUORUM)
            .any(|(_, operation)| serves(operation, &subject.kind))
    }

    /// Returns the voters and their state, by calling the plugin hook `quorum`. The plugins query the nodes in `up`. The plugins
    /// also see the nodes that `changes` removes.
    pub(super) async fn view(
        &self,
        changes: &NodeChanges,
        up: &BTreeSet<String>,
        progress: &Progress,
    ) -> Result<NetworkView, OperateError> {
        let (request, prepared) = (&self.request, &self.prepared);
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
        let scope = self.operation_scope(&topology, &public);
        let (services, executor) = (&prepared.outcome.services, self.executor(progress));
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
        &self,
        subjects: &[Subject],
    ) -> Result<BTreeSet<String>, ClusterError> {
        ready_nodes(&self.chain.clusters, &self.prepared.head.chain, subjects).await
    }
}

fn warn(message: String, progress: &Progress) {
    progress.emit(OperationEvent::HealthWarning(Note::warning(
        "quorum", message,
    )));
}

/// Returns the IDs of the `subjects` whose pods are ready and not about to stop. Sends one list request for each namespace and kind.
pub async fn ready_nodes(
    clusters: &Clusters,
    chain: &str,
    subjects: &[Subject],
) -> Result<BTreeSet<String>, ClusterError> {
    let mut places: BTreeMap<&str, BTreeSet<(ApiKind, String)>> = BTreeMap::new();
    for subject in subjects {
        let is_deployment = workload(subject).is_some_and(|id| id.kind == "Deployment");
        let kind = if is_deployment {
            "Deployment"
        } else {
            "StatefulSet"
        };
        let kinds = [ApiKind::known("apps", kind), ApiKind::known("", "Pod")];
        let kinds = kinds.into_iter().flatten();
        let of_cluster = places.entry(&subject.cluster).or_default();
        of_cluster.extend(kinds.map(|kind| (kind, subject.namespace.clone())));
    }
    let by_labels: BTreeMap<_, _> = subjects
        .iter()
        .map(|node| ((node.name.as_str(), node.kind.as_str()), node))
        .collect();
    let mut ready = BTreeSet::new();
    for (cluster, wanted) in places {
        let live = LiveObjects::list(clusters.of(cluster)?, cluster, chain, &wanted).await;
        let live = live.map_err(|error| error.of_cluster(cluster))?;
        for (id, object) in live.iter() {
            let state = readiness(object);
            // A StatefulSet counts a terminating pod as ready until its containers exit.
            let is_stopping = state.wanted == 0 || live.pod_of(id).is_some_and(is_terminating);
            if state.available == 0 || is_stopping {
                continue;
            }
            let labels = object.pointer("/spec/template/metadata/labels");
            let label = |name: &str| labels.and_then(|labels| labels.get(name)?.as_str());
            let found = label(NODE)
                .zip(label(KIND))
                .and_then(|key| by_labels.get(&key));
            ready.extend(found.map(|node| node.id.clone()));
        }
    }
    Ok(ready)
}
