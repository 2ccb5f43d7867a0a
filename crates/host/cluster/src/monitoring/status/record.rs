//! Compares a chain's state and current revision with its live objects. Finds nodes that are unexpectedly stopped or running, and
//! missing objects and keys.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::with_causes;
use serde::Deserialize as _;
use serde_json::Value;

use super::ScheduleState;
use super::namespace_objects::{NamespaceObjects, Presence};
use super::{ChainStatus, NodeStatus};
use crate::live::is_terminating;
use crate::object_api::show_object;
use crate::readiness;
use crate::reasons::list;
use crate::vaults;
use chain_model::finding::{Code, Finding, Remedy};
use chain_model::spec::Stopped;
use chain_model::state::head::name_of_id;
use chain_model::state::{
    Activity, Head, Inventory, ObjectId, Phase, Revision, StoreError, SubjectRecord,
};

/// A chain as described by its state and its current revision.
pub(super) struct RecordedChain<'a> {
    pub(super) head: &'a Head,
    /// The chain's primary namespace.
    pub(super) home: &'a str,
    /// The current revision. `None` before the first revision is stored.
    pub(super) revision: Option<Result<Revision, StoreError>>,
    /// The objects of the last completely applied revision. Set only if that revision is older than the current revision.
    pub(super) applied_objects: Option<Inventory>,
    /// The current time, in milliseconds since the Unix epoch.
    pub(super) now_ms: u64,
}

/// Whether a command is currently changing the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChangeState {
    Idle,
    /// A run is in progress, so missing objects may be created soon.
    UnderWay,
    /// The last command that changed the chain did not finish. The status reports this, and suggests the command that completes the change.
    Interrupted,
}

impl RecordedChain<'_> {
    /// Adds the recorded information and any discrepancies to a chain's status. `places` holds all reachable namespaces.
    pub(super) fn compare(&self, chain: &mut ChainStatus, places: &[&NamespaceObjects]) {
        let head = self.head;
        chain.stack = Some(head.stack.clone());
        chain.release = Some(head.release.clone());
        chain.phase = serde_json::json!(head.phase)
            .as_str()
            .map(ToOwned::to_owned);
        let now = self.activity(chain);
        if head.phase == Phase::Tombstone {
            let message = "the chain was deleted; its keys and volumes are kept".to_owned();
            let replaced = head.replaced_hint(self.home);
            let remedy = if replaced.is_some() {
                Remedy::Manual
            } else {
                Remedy::Create
            };
            chain
                .faults
                .push(self.error(Code::ChainDeleted, message, replaced, remedy));
            return;
        }
        let revision = match &self.revision {
            Some(Err(error)) => {
                chain
                    .faults
                    .push(Code::CheckFailed.error(with_causes(error)));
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
            let is_it = |place: &&&NamespaceObjects| {
                place.cluster == cluster && place.namespace == namespace
            };
            places.iter().find(is_it).copied()
        };
        if now != ChangeState::UnderWay {
            let secrets = |location: chain_model::state::ClusterNamespace<'_>| {
                at(location.cluster, location.namespace)?.secrets()
            };
            for vault in vaults::lost(head, secrets) {
                let hint = vaults::restore_hint_in(std::slice::from_ref(&vault), Some(&head.chain));
                chain
                    .faults
                    .push(Code::KeysMissing.error(vault.to_string()).hint(hint));
            }
        }
        chain
            .faults
            .extend(Finding::of_lost_volumes(head, self.home));
        let is_scaled = self.nodes(chain, revision, now, &at);
        if now == ChangeState::Interrupted
            && let Some(revision) = revision
        {
            self.undo_bad_image(chain, revision);
        }
        // Choose the command to suggest as a fix. Suggest none after an interrupted run, because the report of that run already suggests a
        // command.
        let apply = match (now, head.rollback_target()) {
            (ChangeState::Idle, revision @ Some(_)) if !is_scaled => Remedy::Rollback { revision },
            (ChangeState::Idle, _) => Remedy::Apply {
                force_conflicts: is_scaled,
            },
            _ => Remedy::Manual,
        };
        for node in &mut chain.nodes {
            let (lead, remedy) = if [SCALED, MISSING].contains(&node.status.as_str()) {
                (None, apply.clone())
            } else if now == ChangeState::Idle
                && node.is_unavailable()
                && let Some(lead) = self.rollback_advice(node, revision)
            {
                (
                    Some(lead.to_owned()),
                    Remedy::Rollback {
                        revision: head.rollback_target(),
                    },
                )
            } else {
                continue;
            };
            let finding = self.error(Code::NodeNotReady, String::new(), lead, remedy);
            (node.hints, node.remedy) = (finding.hints, finding.remedy);
        }
        if let (Some(revision), true) = (revision, now != ChangeState::UnderWay) {
            objects(chain, self, revision, &apply, &at);
        }
    }

    /// Returns whether an object is known to have been applied. Returns false if the object is new in the current revision and the apply
    /// was interrupted, because the object may never have been created.
    fn was_applied(&self, id: &ObjectId) -> bool {
        let applied = self.applied_objects.as_ref();
        self.head.applied > 0 && applied.is_none_or(|objects| objects.contains(id))
    }

    /// Returns the node that owns a PVC. Workloads in different namespaces may have the same name.
    fn owner_of<'n>(&self, claim: &ObjectId, nodes: &'n [NodeStatus]) -> Option<&'n NodeStatus> {
        let is_beside_claim = |node: &NodeStatus| {
            self.head.subjects.iter().any(|(id, record)| {
                (record.kind.as_str(), name_of_id(id)) == (node.kind.as_str(), node.name.as_str())
                    && (&record.cluster, &record.namespace) == (&claim.cluster, &claim.namespace)
            })
        };
        claim.workloads_and_volumes().find_map(|(workload, _)| {
            nodes
                .iter()
                .find(|node| node.workload == workload && is_beside_claim(node))
        })
    }

    fn error(&self, code: Code, message: String, lead: Option<String>, remedy: Remedy) -> Finding {
        code.error(message)
            .hint(lead)
            .resolved_by(remedy, &self.head.chain, self.home)
    }

    /// Records in the status which command is currently changing the chain. If that command was interrupted, reports its unfinished work
    /// instead.
    fn activity(&self, chain: &mut ChainStatus) -> ChangeState {
        let head = self.head;
        if let Activity::UnderWay(lock) = head.activity(self.now_ms) {
            chain.activity = Some(lock.to_string());
            return ChangeState::UnderWay;
        }
        let revision = self
            .revision
            .as_ref()
            .and_then(|revision| revision.as_ref().ok());
        let is_restoring = head.journal().is_restoring(revision);
        if head.is_being_deleted() || head.restored_backup().is_some() || head.is_unfinished_copy()
        {
            chain.faults.push(head.unfinished_finding(self.home));
            return ChangeState::Interrupted;
        } else if is_restoring && head.phase != Phase::Tombstone {
            let message = if head.journal().unconfirmed.is_empty() {
                "the restore was interrupted before it had started all nodes".to_owned()
            } else {
                "the restored voters stay stopped until it is known that no other party is ahead"
                    .to_owned()
            };
            let lead = Some("with the same backup file, run".to_owned());
            chain
                .faults
                .push(self.error(Code::RevisionUnfinished, message, lead, Remedy::Restore));
            return ChangeState::Interrupted;
        }
        chain.faults.extend(head.leftovers(self.home));
        // Report nodes that were stopped by a backup of version 0.1.0. That version holds no lock while it copies a node, so the backup may
        // still be running.
        let is_scheduled = chain
            .schedules
            .iter()
            .any(|schedule| schedule.status == ScheduleState::Running);
        for id in head.stopped_for_backup().iter().filter(|_| !is_scheduled) {
            let message = format!(
                "a backup by an earlier version has stopped {}, and is still running or was interrupted",
                name_of_id(id)
            );
            let lead = Some("if that backup has ended, run".to_owned());
            chain
                .faults
                .push(self.error(Code::CommandInterrupted, message, lead, Remedy::CleanUp));
        }
        if !head.is_unfinished() {
            return ChangeState::Idle;
        }
        chain.faults.push(head.unfinished_finding(self.home));
        ChangeState::Interrupted
    }

    /// Compares the existing nodes with the recorded nodes. Returns whether another tool has scaled any node.
    fn nodes<'a>(
        &self,
        chain: &mut ChainStatus,
        revision: Option<&Revision>,
        now: ChangeState,
        at: &impl Fn(&str, &str) -> Option<&'a NamespaceObjects>,
    ) -> bool {
        let stopped = self.stopped(revision);
        let journal = self.head.journal();
        let paused: BTreeSet<&str> = journal.nodes().map(String::as_str).collect();
        let pods = || {
            let all = self.head.subjects.iter();
            all.filter(|(_, record)| record.pod && !record.retired)
        };
        let ids: BTreeMap<(&str, &str), &str> = pods()
            .map(|(id, record)| ((record.kind.as_str(), name_of_id(id)), id.as_str()))
            .collect();
        let mut seen: BTreeSet<&str> = BTreeSet::new();
        // The revision records which nodes should be stopped. Do not rely on it while a command is running, because the command may not
        // have scaled the nodes yet.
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
                Some(replicas)
                    if is_known
                        && !paused.contains(id)
                        && replicas != i64::from(runs) * node.running_replicas.unwrap_or(1) =>
                {
                    node.mark_scaled(replicas, runs);
                    scaled = true;
                }
                Some(_) => {}
            }
        }
        // Nodes in an unreadable namespace do not count as missing.
        let is_missing = |(id, record): &(&String, &SubjectRecord)| {
            !seen.contains(id.as_str()) && at(&record.cluster, &record.namespace).is_some()
        };
        let missing = pods().filter(is_missing);
        let missing = missing.map(|(id, record)| NodeStatus::missing(name_of_id(id), record));
        chain.nodes.extend(missing);
        scaled
    }

    /// Returns the IDs of the subjects that are recorded as stopped, and of their descendants.
    fn stopped(&self, revision: Option<&Revision>) -> BTreeSet<&str> {
        let said =
            revision.and_then(|revision| Stopped::deserialize(revision.spec.get("stopped")?).ok());
        let all = Stopped::All(self.head.phase == Phase::Stopped);
        let names = match said.unwrap_or(all) {
            Stopped::All(false) => return BTreeSet::new(),
            Stopped::All(true) => return self.head.subjects.keys().map(String::as_str).collect(),
            Stopped::Some(names) => names,
        };
        let is_named = |id: &str| names.contains(id) || names.contains(name_of_id(id));
        let above = |id: &str| self.head.subjects.get(id)?.parent.as_deref();
        let ids = self.head.subjects.keys().map(String::as_str);
        ids.filter(|id| {
            std::iter::successors(Some(*id), |id| above(id))
                .take(16)
                .any(is_named)
        })
        .collect()
    }

    /// Suggests a rollback if an interrupted change set an image that cannot be pulled. This replaces the usual advice to finish the
    /// change.
    fn undo_bad_image(&self, chain: &mut ChainStatus, revision: &Revision) {
        // Check that the bad image is still in the spec. A change that corrects the image should be finished, not rolled back.
        let has_bad_image = chain.nodes.iter().any(|node| {
            self.rollback_advice(node, Some(revision)).is_some()
                && node
                    .why
                    .as_deref()
                    .is_some_and(|why| names_image(why, &revision.spec))
        });
        let unfinished = chain
            .faults
            .iter_mut()
            .find(|fault| fault.code == Code::RevisionUnfinished && fault.remedy == Remedy::APPLY);
        if let Some(fault) = unfinished.filter(|_| has_bad_image && self.head.applied > 0) {
            let lead = "an image cannot be pulled; to undo the change, run".to_owned();
            *fault = self.error(
                Code::RevisionUnfinished,
                fault.message.to_string(),
                Some(lead),
                Remedy::Rollback { revision: None },
            );
        }
    }

    /// Suggests a rollback for a node that is not ready. This applies if the last change failed, or if the last change set an image that
    /// cannot be pulled.
    fn rollback_advice(
        &self,
        node: &NodeStatus,
        revision: Option<&Revision>,
    ) -> Option<&'static str> {
        if self.head.rollback_target().is_some() {
            return Some("to undo the change, run");
        }
        let reason = format!(
            "{} {}",
            node.status,
            node.why.as_deref().unwrap_or_default()
        );
        let command = revision?.command.as_ref()?.name.split(' ').next()?;
        let follows_change = self.head.revision > 1 && ["apply", "set"].contains(&command);
        (follows_change && readiness::is_image_pull_error(&reason))
            .then_some("if the last change set this image, run")
    }
}

/// Returns whether a kubelet message mentions any image in `spec`.
fn names_image(message: &str, spec: &Value) -> bool {
    match spec {
        Value::String(text) => text.contains([':', '/']) && message.contains(&format!("{text}\"")),
        Value::Array(items) => items.iter().any(|item| names_image(message, item)),
        Value::Object(fields) => fields.values().any(|field| names_image(message, field)),
        _ => false,
    }
}

/// Reports the objects of the revision that are missing or being deleted. The argument `apply` is the fix to suggest, which recreates these
/// objects.
fn objects<'a>(
    chain: &mut ChainStatus,
    record: &RecordedChain<'_>,
    revision: &Revision,
    apply: &Remedy,
    at: &impl Fn(&str, &str) -> Option<&'a NamespaceObjects>,
) {
    let (mut missing, mut leaving) = (Vec::new(), Vec::new());
    for id in &revision.inventory {
        let place = at(&id.cluster, &id.namespace);
        match place.map_or(Presence::Unknown, |place| place.find(id)) {
            Presence::Missing => missing.push(id),
            Presence::Present(object) if is_terminating(object) => leaving.push(id),
            Presence::Present(job)
                if id.kind == "Job" && super::job_ended(job, "Failed").is_some() =>
            {
                let kubectl = |verb: &str| {
                    chain_diagnostic::Suggestion::kubectl([verb, &id.to_string()])
                        .in_namespace(&id.namespace)
                        .to_string()
                };
                let hint = format!(
                    "see `{}`; to retry, run `{}`, then apply the chain",
                    kubectl("logs"),
                    kubectl("delete")
                );
                chain
                    .faults
                    .push(Code::JobFailed.error(format!("{id} failed")).hint(hint));
            }
            Presence::Present(_) | Presence::Unknown => {}
        }
    }
    let has_data = |id: &&ObjectId| id.kind == "PersistentVolumeClaim";
    let (volumes, others): (Vec<_>, Vec<_>) = missing
        .iter()
        .copied()
        .partition(|id| has_data(id) && record.was_applied(id));
    chain.report_objects(Code::ObjectMissing, "missing", &others, None, apply.clone());
    let mut by_node: BTreeMap<Option<String>, Vec<&ObjectId>> = BTreeMap::new();
    for claim in volumes {
        let owner = record.owner_of(claim, &chain.nodes);
        let claims = by_node.entry(owner.map(|node| node.name.clone()));
        claims.or_default().push(claim);
    }
    // The PVCs in `nodeClaims` are not listed, because they lack the chain's labels. The scheduler reports if one is missing.
    let earlier: Vec<(String, ObjectId)> = chain
        .nodes
        .iter()
        .filter_map(|node| {
            let name = revision
                .spec
                .get("nodeClaims")?
                .get(&node.name)?
                .as_str()?
                .to_owned();
            node.why
                .as_ref()
                .filter(|why| why.contains(&format!("{name:?} not found")))?;
            let id = ObjectId {
                group: String::new(),
                kind: "PersistentVolumeClaim".to_owned(),
                namespace: String::new(),
                name,
                cluster: node.cluster.clone(),
            };
            Some((node.name.clone(), id))
        })
        .collect();
    by_node.extend(
        earlier
            .iter()
            .map(|(node, claim)| (Some(node.clone()), vec![claim])),
    );
    for (node, claims) in by_node {
        let lead = "restore the volume from a backup first, or rebuild the node on an empty volume";
        let (lead, remedy) = match (apply, node) {
            (Remedy::Manual, _) => (None, Remedy::Manual),
            (_, Some(node)) => (Some(lead), Remedy::Repair { node }),
            (_, None) => (Some(lead), apply.clone()),
        };
        chain.report_objects(
            Code::VolumeLost,
            "missing volume with a node's data",
            &claims,
            lead,
            remedy,
        );
    }
    let (volumes, others): (Vec<_>, Vec<_>) = leaving.into_iter().partition(has_data);
    chain.report_objects(
        Code::ObjectTerminating,
        "being deleted",
        &others,
        None,
        apply.clone(),
    );
    let deleted = "volume with a node's data that will be deleted when its pod terminates";
    let hint = "copy the data now: the deletion cannot be undone";
    chain.report_objects(
        Code::VolumeLost,
        deleted,
        &volumes,
        Some(hint),
        Remedy::Manual,
    );
    chain.missing = missing.into_iter().cloned().collect();
}

/// The STATUS of a node whose workload was scaled by another tool.
const SCALED: &str = "Scaled";
/// The STATUS of a node without a workload.
const MISSING: &str = "Missing";

impl NodeStatus {
    /// Marks a node whose workload was scaled to `replicas` by another tool. The argument `runs` is true if the node should be running.
    fn mark_scaled(&mut self, replicas: i64, runs: bool) {
        let (wanted, verb) = if runs {
            (self.running_replicas.unwrap_or(1), "stop")
        } else {
            (0, "start")
        };
        self.is_stopped = false;
        self.is_ready = false;
        self.why = Some(format!(
            "{} was scaled to {replicas} without the `{verb}` command (expected {wanted})",
            self.workload
        ));
        SCALED.clone_into(&mut self.status);
    }

    /// Returns the status of a recorded node that does not exist.
    fn missing(name: &str, subject: &SubjectRecord) -> Self {
        let mut node = Self {
            name: name.to_owned(),
            kind: subject.kind.clone(),
            is_addon: subject.is_addon(),
            cluster: subject.cluster.clone(),
            ..Self::default()
        };
        node.mark_without_workload();
        node
    }

    /// Marks a node whose workload is missing. If its pod still exists, no controller will replace that pod.
    fn mark_without_workload(&mut self) {
        self.is_ready = false;
        self.why = Some("the node has no StatefulSet or Deployment".to_owned());
        MISSING.clone_into(&mut self.status);
    }
}

impl ChainStatus {
    /// Adds a single error that lists all of the given objects. Does nothing if the list is empty.
    fn report_objects(
        &mut self,
        code: Code,
        what: &str,
        ids: &[&ObjectId],
        lead: Option<&str>,
        remedy: Remedy,
    ) {
        if ids.is_empty() {
            return;
        }
        let names: Vec<String> = ids.iter().map(|id| show_object(id)).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let finding = code
            .error(format!("{what}: {}", list(&names)))
            .hint(lead.map(str::to_owned));
        self.faults
            .push(finding.resolved_by(remedy, &self.name, &self.namespace));
    }
}
