//! Keeps a change from stopping so many voters that the chain loses its quorum, unless the user allows it.
//!
//! The nodes are asked only when voters are removed, stopped or restarted, or when new ones vote before they run. Any
//! other change costs no request.

mod messages;
pub(super) mod parties;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chain_cluster::apply::DownLimit;
use chain_cluster::labels::{KIND, NODE};
use chain_cluster::live::{LiveObjects, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::readiness::readiness;
use chain_cluster::{ClusterError, Clusters};
use chain_model::state::ObjectId;
use chain_operate::chain_hook::call;
use chain_operate::operate::{OperateError, QUORUM, hooks, serves};
use chain_plugin_sdk::quorum::Group;
use chain_process::suggestion::suggest;
use chain_render::disruption::Margin;
use chain_render::expand::topology;
use chain_render::quorum::{NodeChanges, Running};
use chain_runtime::contract::Subject;
use tokio::time::Instant;

use self::messages::QuorumMessages;
pub use self::messages::RemovedVoter;
use super::disruption::workload;
use super::{ChangeError, ChangeEvent, Plan};
use crate::network_view::NetworkView;
use crate::{Event, Progress, Result};

/// How long a node may take to become ready before it counts as down.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two checks of their readiness.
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
        // The network of other parties keeps running without this party's last node.
        let keeps_running =
            keeps_running || (!changes.stopping.is_empty() && self.is_shared(progress).await?);
        // A stopped chain needs no quorum now, but it must keep the voters for its next start.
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
        let mut existing: Vec<Subject> = changes
            .removed
            .iter()
            .filter(|node| !node.foreign)
            .cloned()
            .collect();
        existing.extend(
            self.own_subjects()
                .filter(|node| !changes.added.contains(&node.id))
                .cloned(),
        );
        existing.retain(|node| self.may_vote(node));
        let intact: Vec<Subject> = existing
            .iter()
            .filter(|node| !self.needs_repair(&node.id))
            .cloned()
            .collect();
        let mut up = self.ready_nodes(&intact).await?;
        let mut answer = self.view(&changes, &up, progress).await?;
        if !keeps_running {
            up = intact.iter().map(|node| node.id.clone()).collect();
            let start = suggest!("start", prepared.head.chain, "--all");
            for quorum in answer
                .needs
                .quorums
                .iter_mut()
                .filter(|quorum| !quorum.hint.is_empty())
            {
                quorum.hint = format!("start the chain: {start}\nhint: {}", quorum.hint);
            }
        }
        for (plugin, note) in &answer.notes {
            progress.emit(Event::PluginNote { plugin, note });
        }
        let messages = QuorumMessages {
            chain: &prepared.head.chain,
            subjects: prepared
                .outcome
                .subjects
                .iter()
                .chain(&changes.removed)
                .collect(),
            changes: &changes,
            view: &answer,
        };
        let own: BTreeSet<&str> = existing.iter().map(|node| node.id.as_str()).collect();
        let refusal = |up: BTreeSet<&str>| {
            let running = Running {
                own: own.clone(),
                up,
            };
            answer
                .needs
                .quorums
                .iter()
                .find_map(|quorum| messages.refusal(quorum, &running))
        };
        let stays_stopped =
            |id: &str| changes.stopped.contains(id) && !changes.stopping.contains(id);
        let start = Instant::now();
        while let Some(message) = refusal(up.iter().map(String::as_str).collect()) {
            // Enough pods may be just starting: they get some time to become ready.
            let expected = own
                .iter()
                .copied()
                .filter(|id| !stays_stopped(id) && !self.needs_repair(id))
                .collect();
            if refusal(expected).is_some() || start.elapsed() > READY_TIMEOUT {
                return Err(ChangeError::QuorumLoss(message).into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            up = self.ready_nodes(&intact).await?;
        }
        for quorum in answer.needs.quorums.iter().filter(|quorum| !quorum.follows) {
            let removed = changes.removed.iter();
            let Some(leaving) = removed
                .rev()
                .find(|node| !node.foreign && quorum.voters.contains(&node.id))
            else {
                continue;
            };
            let voter = RemovedVoter {
                chain: prepared.head.chain.clone(),
                node: leaving.name.clone(),
                voters: quorum.voters.len(),
                called: quorum.called.clone(),
            };
            // Without a hint, the consensus has no way to remove a vote.
            if !quorum.hint.is_empty() {
                let advice = quorum.hint.replace("{name}", &leaving.name);
                return Err(ChangeError::StillVoter { voter, advice }.into());
            }
            progress.emit(ChangeEvent::VoterRemoved(&voter));
        }
        Ok(())
    }

    /// Returns how many voters among the `members` of a disruption group may be down at once. `down` are the members that are down now.
    pub(super) async fn quorum_limits(
        &self,
        members: &BTreeSet<ObjectId>,
        down: &BTreeSet<ObjectId>,
        progress: &Progress,
    ) -> Result<Vec<DownLimit>, OperateError> {
        let prepared = &self.prepared;
        let (subjects, changes) = (&prepared.outcome.subjects, &prepared.changes);
        let places: BTreeMap<&str, ObjectId> = self
            .own_subjects()
            .filter_map(|node| Some((node.id.as_str(), workload(node)?)))
            .collect();
        let is_member = |node: &Subject| {
            let place = places.get(node.id.as_str());
            place.is_some_and(|id| members.contains(id)) && self.may_vote(node)
        };
        if !subjects.iter().any(is_member) {
            return Ok(Vec::new());
        }
        let up = |(id, place): &(&&str, &ObjectId)| {
            !changes.stopped.contains(**id) && !down.contains(place)
        };
        let up: BTreeSet<String> = places
            .iter()
            .filter(up)
            .map(|(id, _)| (*id).to_owned())
            .collect();
        let answer = self.view(&NodeChanges::default(), &up, progress).await?;
        let messages = QuorumMessages {
            chain: &prepared.head.chain,
            subjects: subjects.iter().collect(),
            changes,
            view: &answer,
        };
        // The rollout starts and checks a repaired node first, so that node has its vote again.
        let repaired = prepared.head.journal().awaiting_rollout;
        let lacks_data = |id: &str| self.needs_repair(id) && !repaired.contains(id);
        let limit = |quorum: &Group| {
            let has_node = |id: &str| places.contains_key(id);
            // A voter whose pod is ready but which takes no part, as after a lost volume, is as good as stopped.
            let idle: Vec<&str> = up
                .iter()
                .filter(|id| quorum.away.contains(*id) || lacks_data(id))
                .map(String::as_str)
                .collect();
            let mut out = changes.stopped.clone();
            out.extend(idle.iter().map(|id| (*id).to_owned()));
            let margin = Margin::of(quorum, has_node, &out);
            let is_blocked = |weight: u128| {
                !self.request.options.allow_quorum_loss
                    && margin.is_some_and(|it| it.blocks(weight))
            };
            let running = quorum.voters.iter().filter(|id| !out.contains(*id));
            let voters: Vec<(&ObjectId, u128)> = running
                .filter_map(|id| Some((places.get(id.as_str())?, quorum.weight([id]))))
                .filter(|(place, _)| members.contains(*place))
                .collect();
            let (blocked, free): (Vec<_>, Vec<_>) = voters
                .iter()
                .copied()
                .partition(|(_, weight)| is_blocked(*weight));
            let weights = free.iter().map(|(_, weight)| *weight).collect();
            // If the chain pauses without a voter in any case, the voters restart one at a time.
            let most = margin.map_or(1, |it| it.count(weights).max(1));
            [(blocked, 0), (voters, most)].map(|(voters, most)| DownLimit {
                members: voters.into_iter().map(|(place, _)| place.clone()).collect(),
                most,
                why: messages.no_restart(quorum, &idle),
            })
        };
        let limits = answer.needs.quorums.iter().flat_map(limit);
        Ok(limits.filter(|limit| !limit.members.is_empty()).collect())
    }

    /// Returns whether a node runs on an empty volume. Its pod may be ready although the node cannot vote.
    fn needs_repair(&self, id: &str) -> bool {
        !self.prepared.head.lost_volumes(id).is_empty()
    }

    /// Returns whether a plugin may count this subject as a voter.
    fn may_vote(&self, subject: &Subject) -> bool {
        hooks(&self.prepared.outcome.services, QUORUM)
            .any(|(_, operation)| serves(operation, &subject.kind))
    }

    /// Lets the plugins ask the running nodes for the voters. The subjects still include the nodes that the change removes.
    async fn view(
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
