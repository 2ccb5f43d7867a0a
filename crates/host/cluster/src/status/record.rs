//! Compares the head and the current revision of a chain with its objects: which nodes should run and do not, or the
//! other way round, and which objects and keys are missing.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize as _;

use super::namespace_objects::{NamespaceObjects, Presence};
use super::{ChainStatus, Fault, NodeStatus, repair_command};
use crate::error::one_line;
use crate::live::is_terminating;
use crate::object_api::show_object;
use crate::readiness;
use crate::reasons::list;
use crate::vaults;
use chain_model::spec::Stopped;
use chain_model::state::{Activity, Head, ObjectId, Phase, Revision, StoreError, SubjectRecord};
use chain_process::suggestion::suggest;

/// A chain as its head and its current revision describe it.
pub(super) struct RecordedChain<'a> {
    pub(super) head: &'a Head,
    /// The namespace of the head.
    pub(super) home: &'a str,
    /// The current revision, once there is one.
    pub(super) revision: Option<Result<Revision, StoreError>>,
    /// Now, in milliseconds since 1970.
    pub(super) now_ms: u64,
}

/// Whether a run is changing the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChangeState {
    Idle,
    /// Missing objects may be created soon.
    UnderWay,
    /// The last run did not finish. Its fault has the command that does.
    Interrupted,
}

impl RecordedChain<'_> {
    /// Adds what is recorded to the status of a chain, and what is missing. `places` are all namespaces that could be
    /// reached.
    pub(super) fn compare(&self, chain: &mut ChainStatus, places: &[&NamespaceObjects]) {
        let head = self.head;
        chain.stack = Some(head.stack.clone());
        chain.release = Some(head.release.clone());
        chain.phase = serde_json::json!(head.phase)
            .as_str()
            .map(ToOwned::to_owned);
        let now = self.activity(chain);
        if head.phase == Phase::Tombstone {
            let revive = suggest!("create", head.chain).in_namespace(self.home);
            chain.fault(
                "the chain was deleted; its keys and volumes are kept".to_owned(),
                Some(head.replaced_hint(self.home).unwrap_or(revive.to_string())),
            );
            return;
        }
        let revision = match &self.revision {
            Some(Err(error)) => {
                chain.fault(one_line(error), error.hint());
                None
            }
            Some(Ok(revision)) => {
                let pins = revision.lock.values();
                chain.plugins = pins.map(|pin| pin.plugin.clone()).collect();
                Some(revision)
            }
            None => None,
        };
        let at = |cluster: &str, namespace: &str| {
            let is_it =
                |it: &&&NamespaceObjects| it.cluster == cluster && it.namespace == namespace;
            places.iter().find(is_it).copied()
        };
        if now != ChangeState::UnderWay {
            let secrets = |location: chain_model::state::ClusterNamespace<'_>| {
                at(location.cluster, location.namespace)?.secrets()
            };
            for vault in vaults::lost(head, secrets) {
                let hint = vaults::restore_hint(std::slice::from_ref(&vault));
                chain.fault(vault.to_string(), Some(hint));
            }
        }
        chain.faults.extend(Fault::of_lost_volumes(head, self.home));
        let is_scaled = self.nodes(chain, revision, now, &at);
        // The fault of an interrupted run has a command already.
        let apply_command = (now == ChangeState::Idle).then(|| self.apply_command(is_scaled));
        for node in &mut chain.nodes {
            if [SCALED, MISSING].contains(&node.status.as_str()) {
                node.hint.clone_from(&apply_command);
            } else if now == ChangeState::Idle && !node.is_ready && !node.is_stopped {
                node.hint = self.rollback_hint(node, revision).or(node.hint.take());
            }
        }
        if let (Some(revision), true) = (revision, now != ChangeState::UnderWay) {
            objects(chain, revision, self.home, apply_command.as_ref(), &at);
        }
    }

    /// Adds the run that is changing the chain, or was interrupted, to the status.
    fn activity(&self, chain: &mut ChainStatus) -> ChangeState {
        match self.head.activity(self.now_ms) {
            Activity::None => return ChangeState::Idle,
            Activity::UnderWay(lock) => {
                chain.activity = Some(format!("{} by {}", lock.operation, lock.by));
                return ChangeState::UnderWay;
            }
            Activity::Interrupted(_) => {}
        }
        let hint = self.head.resume_command(self.home);
        chain.fault(self.head.unfinished_change(), Some(hint));
        ChangeState::Interrupted
    }

    /// Compares the nodes that exist with those that should. Returns whether one was scaled by another tool.
    fn nodes<'a>(
        &self,
        chain: &mut ChainStatus,
        revision: Option<&Revision>,
        now: ChangeState,
        at: &impl Fn(&str, &str) -> Option<&'a NamespaceObjects>,
    ) -> bool {
        let stopped = self.stopped(revision);
        let pods = || {
            let all = self.head.subjects.iter();
            all.filter(|(_, it)| it.pod && !it.retired)
        };
        let ids: BTreeMap<(&str, &str), &str> = pods()
            .map(|(id, it)| ((it.kind.as_str(), short_name(id)), id.as_str()))
            .collect();
        let mut seen: BTreeSet<&str> = BTreeSet::new();
        // The revision has the stopped nodes, and a run that is under way may not have changed them yet.
        let is_known = revision.is_some() && now != ChangeState::UnderWay;
        let mut scaled = false;
        for node in &mut chain.nodes {
            let Some(id) = ids.get(&(node.kind.as_str(), node.name.as_str())).copied() else {
                continue;
            };
            seen.insert(id);
            let runs = !stopped.contains(id);
            match node.replicas {
                None => node.mark_without_workload(),
                Some(replicas) if is_known && replicas != i64::from(runs) => {
                    node.mark_scaled(replicas, runs);
                    scaled = true;
                }
                Some(_) => {}
            }
        }
        // In a namespace that could not be read, no node counts as missing.
        let is_missing = |(id, it): &(&String, &SubjectRecord)| {
            !seen.contains(id.as_str()) && at(&it.cluster, &it.namespace).is_some()
        };
        let missing = pods().filter(is_missing);
        let missing = missing.map(|(id, it)| NodeStatus::missing(short_name(id), it));
        chain.nodes.extend(missing);
        scaled
    }

    /// Ids of the subjects that are recorded as stopped, including all below them.
    fn stopped(&self, revision: Option<&Revision>) -> BTreeSet<&str> {
        let said = revision.and_then(|it| Stopped::deserialize(it.spec.get("stopped")?).ok());
        let all = Stopped::All(self.head.phase == Phase::Stopped);
        let names = match said.unwrap_or(all) {
            Stopped::All(false) => return BTreeSet::new(),
            Stopped::All(true) => return self.head.subjects.keys().map(String::as_str).collect(),
            Stopped::Some(names) => names,
        };
        let is_named = |id: &str| names.contains(id) || names.contains(short_name(id));
        let above = |id: &str| self.head.subjects.get(id)?.parent.as_deref();
        let ids = self.head.subjects.keys().map(String::as_str);
        ids.filter(|id| {
            std::iter::successors(Some(*id), |id| above(id))
                .take(16)
                .any(is_named)
        })
        .collect()
    }

    /// Advises a rollback for a node that is not ready, if the last change has failed or set an image that cannot be pulled.
    fn rollback_hint(&self, node: &NodeStatus, revision: Option<&Revision>) -> Option<String> {
        self.head.rollback_hint(self.home).or_else(|| {
            let reason = format!(
                "{} {}",
                node.status,
                node.why.as_deref().unwrap_or_default()
            );
            let command = revision?.command.as_ref()?.name.split(' ').next()?;
            let follows_change = self.head.revision > 1 && ["apply", "set"].contains(&command);
            let rollback = suggest!("rollback", self.head.chain).in_namespace(self.home);
            (follows_change && readiness::is_image_pull_error(&reason))
                .then(|| format!("if the last change set this image, run: {rollback}"))
        })
    }

    /// The command that repairs the chain.
    fn apply_command(&self, force: bool) -> String {
        let apply = suggest!("apply", self.head.chain).with(force.then_some("--force-conflicts"));
        apply.in_namespace(self.home).to_string()
    }
}

/// Adds the objects of the revision that are missing, or being deleted, to the faults. `apply_command` is the command
/// that creates them again.
fn objects<'a>(
    chain: &mut ChainStatus,
    revision: &Revision,
    home: &str,
    apply_command: Option<&String>,
    at: &impl Fn(&str, &str) -> Option<&'a NamespaceObjects>,
) {
    let (mut missing, mut leaving) = (Vec::new(), Vec::new());
    for id in &revision.inventory {
        let place = at(&id.cluster, &id.namespace);
        match place.map_or(Presence::Unknown, |place| place.find(id)) {
            Presence::Missing => missing.push(id),
            Presence::Present(object) if is_terminating(object) => leaving.push(id),
            Presence::Present(_) | Presence::Unknown => {}
        }
    }
    let has_data = |id: &&ObjectId| id.kind == "PersistentVolumeClaim";
    let (volumes, others): (Vec<_>, Vec<_>) = missing.iter().copied().partition(has_data);
    chain.fault_for_objects("missing", &others, apply_command.cloned());
    let mut by_node: BTreeMap<Option<String>, Vec<&ObjectId>> = BTreeMap::new();
    for claim in volumes {
        // A PVC is named WORKLOAD-VOLUME.
        let owners = chain.nodes.iter().filter(|node| {
            let rest = claim.name.strip_prefix(&node.workload);
            rest.is_some_and(|rest| rest.starts_with('-'))
        });
        let owner = owners.max_by_key(|node| node.workload.len());
        let claims = by_node.entry(owner.map(|node| node.name.clone()));
        claims.or_default().push(claim);
    }
    for (node, claims) in by_node {
        let hint = apply_command.map(|apply_command| {
            let repair = node.map(|node| repair_command(&node, &chain.name, home));
            let command = repair.as_ref().unwrap_or(apply_command);
            format!("restore the volume from a backup first, or rebuild the node on an empty volume: {command}")
        });
        chain.fault_for_objects("missing volume with a node's data", &claims, hint);
    }
    let (volumes, others): (Vec<_>, Vec<_>) = leaving.into_iter().partition(has_data);
    chain.fault_for_objects("being deleted", &others, apply_command.cloned());
    let deleted = "volume with a node's data that will be deleted when its pod terminates";
    let hint = "copy the data now: the deletion cannot be undone";
    chain.fault_for_objects(deleted, &volumes, Some(hint.to_owned()));
    chain.missing = missing.into_iter().cloned().collect();
}

/// STATUS of a node whose workload was scaled by another tool.
const SCALED: &str = "Scaled";
/// STATUS of a node without a workload.
const MISSING: &str = "Missing";

impl NodeStatus {
    /// Marks a node whose workload was scaled to `replicas` by another tool. `runs` is whether the node should run.
    fn mark_scaled(&mut self, replicas: i64, runs: bool) {
        let (wanted, verb) = if runs { (1, "stop") } else { (0, "start") };
        self.is_stopped = false;
        self.is_ready = false;
        self.why = Some(format!(
            "{} was scaled to {replicas} without the `{verb}` command (expected {wanted})",
            self.workload
        ));
        SCALED.clone_into(&mut self.status);
    }

    /// The status of a node that should exist and does not.
    fn missing(name: &str, subject: &SubjectRecord) -> Self {
        let mut node = Self {
            name: name.to_owned(),
            kind: subject.kind.clone(),
            cluster: subject.cluster.clone(),
            ..Self::default()
        };
        node.mark_without_workload();
        node
    }

    /// Marks a node without a workload. If it still has a pod, no controller replaces it.
    fn mark_without_workload(&mut self) {
        self.is_ready = false;
        self.why = Some("the node has no StatefulSet or Deployment".to_owned());
        MISSING.clone_into(&mut self.status);
    }
}

impl ChainStatus {
    fn fault(&mut self, message: String, hint: Option<String>) {
        self.faults.push(Fault { message, hint });
    }

    /// Adds one fault for several objects, if there are any.
    fn fault_for_objects(&mut self, what: &str, ids: &[&ObjectId], hint: Option<String>) {
        if ids.is_empty() {
            return;
        }
        let names: Vec<String> = ids.iter().map(|id| show_object(id)).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        self.fault(format!("{what}: {}", list(&names)), hint);
    }
}

/// The name in an id such as `peer/peer0.org1`.
pub(super) fn short_name(id: &str) -> &str {
    id.rsplit('/').next().unwrap_or(id)
}
