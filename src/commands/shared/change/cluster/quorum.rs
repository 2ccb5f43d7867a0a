//! Keeps a change from stopping so many voters that the chain loses its quorum, unless the user allows it.
//!
//! The nodes are asked only when voters are removed, stopped or restarted, or when new ones vote before they run. Any
//! other change costs no request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::bail;
use chain_plugin_sdk::quorum::Quorum;
use tokio::time::Instant;

use super::disruption::workload;
use crate::commands::shared::change::Change;
use crate::commands::shared::cluster_executor::ClusterExecutor;
use crate::commands::shared::hooks::HookRun;
use crate::commands::shared::notes;
use chain_cluster::apply::DownLimit;
use chain_cluster::labels::{KIND, NODE};
use chain_cluster::live::{LiveObjects, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::readiness::readiness;
use chain_cluster::{ClusterError, Clusters};
use chain_model::state::{ObjectId, PublicData, Store};
use chain_process::suggestion::suggest;
use chain_render::disruption::AllowedDown;
use chain_render::expand::topology;
use chain_render::operate::{OperateError, OperationScope, QUORUM, hooks as operations, serves};
use chain_render::quorum::{
    NodeChanges, PluginQuorums, Running, Shortfall, ask, max_new_nodes, shortfall,
};
use chain_runtime::contract::Subject;

/// How long nodes that are not ready may take to become so, before they count as down.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two checks of their readiness.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The flag that skips the check.
const FLAG: &str = "--allow-quorum-loss";

/// Refuses a change that leaves fewer voters than the chain needs to go on.
pub(super) async fn check<S: Store>(hooks: &HookRun<'_, S>, change: &Change) -> anyhow::Result<()> {
    let prepared = hooks.prepared;
    let mut changes = prepared.changes.clone();
    let own = || prepared.outcome.subjects.iter().filter(|it| !it.foreign);
    // A user who stops the whole chain wants it to stop.
    let runs_on = own().any(|it| it.workload.is_some() && !changes.stopped.contains(&it.id));
    if change.allow_quorum_loss || !runs_on {
        return Ok(());
    }
    let follows = prepared.quorums.iter().any(|it| it.follows);
    if change.no_prune && !follows {
        changes.removed.retain(|it| it.foreign);
    }
    let votes = |kind: &str| has_vote(hooks, kind);
    let is_of = |ids: &BTreeSet<String>| own().any(|it| ids.contains(&it.id) && votes(&it.kind));
    let loses_voters = changes.removed.iter().any(|it| votes(&it.kind)) || is_of(&changes.stopping);
    let adds_voters = follows && is_of(&changes.added);
    if !loses_voters && !adds_voters {
        return Ok(());
    }
    let mut here: Vec<Subject> = changes
        .removed
        .iter()
        .filter(|it| !it.foreign)
        .cloned()
        .collect();
    here.extend(own().filter(|it| !changes.added.contains(&it.id)).cloned());
    here.retain(|it| votes(&it.kind));
    let mut up = ready(hooks, &here).await?;
    let answer = ask_plugins(hooks, &changes, &up).await?;
    for (plugin, note) in &answer.notes {
        notes::show(plugin, note, hooks.printer);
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
    };
    let own: BTreeSet<&str> = here.iter().map(|it| it.id.as_str()).collect();
    let refusal = |up: BTreeSet<&str>| {
        let running = Running {
            own: own.clone(),
            up,
        };
        answer
            .quorums
            .iter()
            .find_map(|quorum| messages.refusal(quorum, &running))
    };
    let stays_off = |id: &str| changes.stopped.contains(id) && !changes.stopping.contains(id);
    let start = Instant::now();
    while let Some(why) = refusal(up.iter().map(String::as_str).collect()) {
        // Enough pods may be just starting: they get some time to become ready.
        let all = own.iter().copied().filter(|id| !stays_off(id)).collect();
        if refusal(all).is_some() || start.elapsed() > READY_TIMEOUT {
            bail!(why);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        up = ready(hooks, &here).await?;
    }
    for quorum in answer.quorums.iter().filter(|quorum| !quorum.follows) {
        let removed = changes.removed.iter();
        let Some(leaving) = removed
            .rev()
            .find(|it| !it.foreign && quorum.voters.contains(&it.id))
        else {
            continue;
        };
        let problem = format!(
            "chain `{}`: {} is one of {}; if its node is removed, it counts as permanently down",
            messages.chain,
            leaving.name,
            counted(quorum.voters.len(), &quorum.called)
        );
        // Without a hint, the consensus has no way to remove a vote.
        if !quorum.hint.is_empty() {
            let advice = quorum.hint.replace("{name}", &leaving.name);
            bail!("{problem}\nhint: {advice}\nhint: to remove the node anyway, pass {FLAG}");
        }
        hooks.printer.warning(&problem);
    }
    Ok(())
}

/// How many voters among the members of a disruption group may be down at once. `down` are those that are.
pub(super) async fn limits<S: Store>(
    hooks: &HookRun<'_, S>,
    allow_quorum_loss: bool,
    members: &BTreeSet<ObjectId>,
    down: &BTreeSet<ObjectId>,
) -> Result<Vec<DownLimit>, OperateError> {
    let prepared = hooks.prepared;
    let (subjects, changes) = (&prepared.outcome.subjects, &prepared.changes);
    let own = subjects.iter().filter(|it| !it.foreign);
    let places: BTreeMap<&str, ObjectId> = own
        .filter_map(|it| Some((it.id.as_str(), workload(it)?)))
        .collect();
    let voters = |quorum: &Quorum| -> BTreeSet<ObjectId> {
        let running = quorum
            .voters
            .iter()
            .filter(|id| !changes.stopped.contains(*id));
        let places = running.filter_map(|id| places.get(id.as_str()));
        places.filter(|it| members.contains(it)).cloned().collect()
    };
    let is_member = |it: &Subject| {
        let place = places.get(it.id.as_str());
        place.is_some_and(|it| members.contains(it)) && has_vote(hooks, &it.kind)
    };
    if !subjects.iter().any(is_member) {
        return Ok(Vec::new());
    }
    let up =
        |(id, place): &(&&str, &ObjectId)| !changes.stopped.contains(**id) && !down.contains(place);
    let up: BTreeSet<String> = places
        .iter()
        .filter(up)
        .map(|(id, _)| (*id).to_owned())
        .collect();
    let answer = ask_plugins(hooks, &NodeChanges::default(), &up).await?;
    let messages = QuorumMessages {
        chain: &prepared.head.chain,
        subjects: subjects.iter().collect(),
        changes,
    };
    let limit = |quorum: &Quorum| {
        let has_node = |id: &str| places.contains_key(id);
        // A voter whose pod is ready but which takes no part, as after a lost volume, is as good as stopped.
        let idle: Vec<&str> = (quorum.away.iter().map(String::as_str))
            .filter(|id| up.contains(*id))
            .collect();
        let mut out = changes.stopped.clone();
        out.extend(idle.iter().map(|id| (*id).to_owned()));
        let most = match AllowedDown::of(quorum, has_node, &out) {
            AllowedDown::KeepsQuorum(0) if !allow_quorum_loss => 0,
            AllowedDown::KeepsQuorum(room) => room.max(1),
            AllowedDown::LosesQuorum => 1,
        };
        let mut members = voters(quorum);
        for place in idle.iter().filter_map(|id| places.get(id)) {
            members.remove(place);
        }
        DownLimit {
            members,
            most,
            why: messages.no_restart(quorum, &idle),
        }
    };
    let limits = answer.quorums.iter().map(limit);
    Ok(limits.filter(|it| !it.members.is_empty()).collect())
}

/// Whether subjects of a kind may be voters.
fn has_vote<S: Store>(hooks: &HookRun<'_, S>, kind: &str) -> bool {
    let mut all = operations(&hooks.prepared.outcome.services, QUORUM);
    all.any(|(_, operation)| serves(operation, kind))
}

/// Lets the plugins ask the running nodes who votes. Nodes that the change removes are still among the subjects.
async fn ask_plugins<S: Store>(
    hooks: &HookRun<'_, S>,
    changes: &NodeChanges,
    up: &BTreeSet<String>,
) -> Result<PluginQuorums, OperateError> {
    let prepared = hooks.prepared;
    let mut subjects = prepared.outcome.subjects.clone();
    let ready: Vec<String> = subjects
        .iter()
        .filter(|it| up.contains(&it.id))
        .map(|it| it.id.clone())
        .collect();
    subjects.extend(changes.removed.iter().cloned());
    let mut public = PublicData {
        facts: prepared.outcome.public.facts.clone(),
        ..PublicData::default()
    };
    public.facts.extend(changes.facts.clone());
    let topology = topology(hooks.resolved, subjects);
    let scope = OperationScope {
        topology: &topology,
        public: &public,
        head: Some(&prepared.head),
        granted: hooks.granted,
        consents: hooks.consents,
    };
    let executor = ClusterExecutor {
        clusters: hooks.clusters,
        store: hooks.store,
        printer: hooks.printer,
        amend: None,
    };
    ask(
        &prepared.outcome.services,
        &scope,
        &ready,
        hooks.runtime,
        &executor,
    )
    .await
}

/// Ids of those of `subjects` whose pods are ready.
pub(super) async fn ready<S: Store>(
    hooks: &HookRun<'_, S>,
    subjects: &[Subject],
) -> Result<BTreeSet<String>, ClusterError> {
    ready_nodes(hooks.clusters, &hooks.prepared.head.chain, subjects).await
}

/// Ids of those of `subjects` whose pods are ready and are not about to stop. Sends one list request for each namespace and kind.
///
/// # Errors
/// Workloads or pods cannot be listed.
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
    let mut ready = BTreeSet::new();
    for (cluster, wanted) in places {
        let live = LiveObjects::list(clusters.of(cluster)?, cluster, chain, &wanted).await;
        let live = live.map_err(|fault| fault.of_cluster(cluster))?;
        for (id, object) in live.iter() {
            let state = readiness(object);
            // A StatefulSet counts a terminating pod as ready until its containers exit.
            let is_stopping = state.wanted == 0 || live.pod_of(id).is_some_and(is_terminating);
            if state.available == 0 || is_stopping {
                continue;
            }
            let labels = object.pointer("/spec/template/metadata/labels");
            let label = |name: &str| labels.and_then(|it| it.get(name)?.as_str());
            let found = subjects.iter().find(|it| {
                label(NODE) == Some(it.name.as_str()) && label(KIND) == Some(it.kind.as_str())
            });
            ready.extend(found.map(|it| it.id.clone()));
        }
    }
    Ok(ready)
}

/// Messages about a quorum that would be lost.
struct QuorumMessages<'a> {
    chain: &'a str,
    subjects: Vec<&'a Subject>,
    changes: &'a NodeChanges,
}

impl QuorumMessages<'_> {
    fn name<'b>(&'b self, id: &'b str) -> &'b str {
        let found = self.subjects.iter().find(|it| it.id == id);
        found.map_or(id, |it| it.name.as_str())
    }

    fn names(&self, ids: &[&str]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id)).collect();
        names.join(", ")
    }

    /// Why a change is refused, if it would lose the quorum.
    fn refusal(&self, quorum: &Quorum, running: &Running<'_>) -> Option<String> {
        if let Some(short) = shortfall(quorum, self.changes, running) {
            return Some(self.too_few(quorum, &short));
        }
        let most = max_new_nodes(quorum, self.changes, running)?;
        Some(self.too_many(quorum, most))
    }

    fn too_few(&self, quorum: &Quorum, short: &Shortfall<'_>) -> String {
        let left = if short.left.is_empty() {
            "none".to_owned()
        } else {
            format!("{}: {}", short.left.len(), self.names(&short.left))
        };
        let down = match short.down.as_slice() {
            [] => String::new(),
            [one] => format!("; {} is already down", self.name(one)),
            many => format!("; {} are already down", self.names(many)),
        };
        let advice = match (short.removed.last(), short.down.first()) {
            (Some(id), _) if !quorum.hint.is_empty() => {
                quorum.hint.replace("{name}", self.name(id))
            }
            (_, Some(id)) => self.recovery(id),
            _ if self.changes.stopping.len() > 1 => "stop fewer nodes at a time".to_owned(),
            _ => format!(
                "to see which nodes are running, run: {}",
                suggest!("status", self.chain)
            ),
        };
        format!(
            "chain `{}` would lose quorum: of {}, {} must run; this leaves {left}{down}\nhint: {advice}\nhint: to continue \
             anyway and halt the chain, pass {FLAG}",
            self.chain,
            counted(short.voters, &quorum.called),
            short.needed,
        )
    }

    fn too_many(&self, quorum: &Quorum, most: usize) -> String {
        let now = quorum.voters.len();
        let then = now.saturating_add(self.changes.added.len());
        let advice = if most == 0 {
            let status = suggest!("status", self.chain);
            format!("first start the nodes that are down; to list them, run: {status}")
        } else {
            format!("add at most {most} at a time")
        };
        format!(
            "chain `{}` would lose quorum because new nodes count as voters before they start: of {}, {} must run, but the \
             chain has only {now} now\nhint: {advice}\nhint: to continue anyway, pass {FLAG}",
            self.chain,
            counted(then, &quorum.called),
            quorum.needed.of(then),
        )
    }

    /// Why no voter may be restarted: no more than those that are stopped may be down.
    fn no_restart(&self, quorum: &Quorum, idle: &[&str]) -> String {
        let voters = quorum.voters.iter().map(String::as_str);
        let off: Vec<&str> = voters
            .filter(|id| self.changes.stopped.contains(*id) || idle.contains(id))
            .collect();
        let state = if idle.is_empty() { "stopped" } else { "down" };
        let advice = off.first().map_or_else(String::new, |id| self.recovery(id));
        format!(
            "of {}, {} must run, and {} is {state}; {advice}, or pass {FLAG} to restart other nodes anyway",
            counted(quorum.voters.len(), &quorum.called),
            quorum.needed.of(quorum.voters.len()),
            self.names(&off),
        )
    }

    /// What to do about a node that is down.
    fn recovery(&self, id: &str) -> String {
        let (name, chain) = (self.name(id), self.chain);
        if self.changes.stopped.contains(id) || self.changes.starting.contains(id) {
            let start = suggest!("start", name, "--chain", chain);
            format!("first run `{start}`")
        } else {
            let status = suggest!("status", chain, "--probe");
            format!("first find out why {name} is down with `{status}`")
        }
    }
}

/// `4 validators`, `1 validator`.
fn counted(count: usize, called: &str) -> String {
    let called = if called.is_empty() { "voters" } else { called };
    let (first, rest) = called
        .split_once(' ')
        .map_or((called, ""), |(first, rest)| (first, rest));
    let first = if count == 1 {
        first.strip_suffix('s').unwrap_or(first)
    } else {
        first
    };
    format!("{count} {first} {rest}").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_are_counted_in_their_own_words() {
        assert_eq!(counted(4, "validators"), "4 validators");
        assert_eq!(counted(1, "validators"), "1 validator");
        assert_eq!(
            counted(1, "consenters of channel trade"),
            "1 consenter of channel trade"
        );
        assert_eq!(counted(2, ""), "2 voters");
    }
}
