//! Updates the subjects and clusters in the state record of a new or changed chain.

use std::collections::{BTreeMap, BTreeSet};

use super::RunSettings;
use crate::resolve::{Resolved, ResolvedService};
use chain_model::state::PublicData;
use chain_model::state::{ClusterRecord, Head, Phase, SubjectRecord, head};
use chain_operate::operate::{hooks, serves};
use chain_runtime::contract::Subject;

pub(super) fn new_head(resolved: &Resolved, settings: &RunSettings<'_>) -> Head {
    Head {
        schema: head::SCHEMA,
        minimum_host: env!("CARGO_PKG_VERSION").to_owned(),
        uid: settings.fresh_uid.clone(),
        chain: resolved.chain.clone(),
        stack: resolved.stack.plugin.descriptor.stack.clone(),
        release: resolved.release.clone(),
        phase: Phase::Forming,
        subjects: BTreeMap::new(),
        next: BTreeMap::new(),
        born_ms: settings.run_inputs.now_ms,
        revision: 0,
        applied: 0,
        clusters: BTreeMap::new(),
        fingerprint: None,
        group_kinds: BTreeSet::new(),
        claims: Vec::new(),
        chosen: resolved.chosen.clone(),
        lock: None,
    }
}

/// Returns the creation time for new subjects. While the chain is being created, this is the chain's own creation time, so that
/// resuming an interrupted run gives the same result.
pub(super) fn creation_time(before: Option<&Head>, now_ms: u64) -> u64 {
    before
        .filter(|head| head.phase == Phase::Forming)
        .map_or(now_ms, |head| head.born_ms)
}

/// Updates the list of additional clusters in the chain's state. The list includes the clusters of removed subjects, because their key
/// Secrets and volumes remain there.
pub fn record_clusters(head: &mut Head, known: &BTreeMap<String, ClusterRecord>) {
    let used: BTreeSet<&str> = head
        .subjects
        .values()
        .map(|subject| subject.cluster.as_str())
        .collect();
    for (name, record) in known
        .iter()
        .filter(|(name, _)| used.contains(name.as_str()))
    {
        let mut record = record.clone();
        if let Some(before) = head.clusters.get(name)
            && record.uid.is_empty()
        {
            record.uid.clone_from(&before.uid);
        }
        head.clusters.insert(name.clone(), record);
    }
}

/// Updates the subjects, such as nodes, in the chain's state to match the spec. Adds new subjects, marks removed subjects as `retired`,
/// and reactivates retired subjects that are back in the spec. Also schedules the plugin hooks for these changes. The `before-add` hook
/// is scheduled only if the chain already exists.
pub(super) fn update_subjects(
    head: &mut Head,
    subjects: &[Subject],
    resolved: &Resolved,
    public: &PublicData,
) {
    let all: Vec<ResolvedService> = resolved.all().cloned().collect();
    let has =
        |hook: &str, kind: &str| hooks(&all, hook).any(|(_, operation)| serves(operation, kind));
    let wanted: BTreeSet<&str> = subjects.iter().map(|subject| subject.id.as_str()).collect();
    let exists = head.revision > 0;
    for (id, record) in &mut head.subjects {
        let retired = !wanted.contains(id.as_str());
        // Detect a subject that the chain's state lists but that never joined the chain. This happens if a command is killed before it
        // writes its revision. Such a subject needs no `before-remove` hook.
        let is_only_announced =
            (record.pending || record.due.contains("before-add")) && !public.facts.contains_key(id);
        if retired && !record.retired && !is_only_announced && has("before-remove", &record.kind) {
            record.due.insert("before-remove".to_owned());
        }
        if retired {
            record.due.retain(|hook| hook == "before-remove");
        }
        if !retired && record.retired {
            record.due.remove("before-remove");
            record.pending |= record.vaults.is_empty();
            for hook in ["before-add", "after-ready"]
                .into_iter()
                .filter(|hook| has(hook, &record.kind))
            {
                record.due.insert(hook.to_owned());
            }
        }
        record.retired = retired;
    }
    let removed = head
        .journal()
        .nodes()
        .filter(|id| !wanted.contains(id.as_str()))
        .cloned()
        .collect();
    head.edit_journal(|journal| journal.release(&removed));
    for subject in subjects.iter().filter(|subject| !subject.foreign) {
        let next = head.next.entry(subject.kind.clone()).or_default();
        *next = (*next).max(subject.ordinal.saturating_add(1));
        let record = head
            .subjects
            .entry(subject.id.clone())
            .or_insert_with(|| SubjectRecord {
                kind: subject.kind.clone(),
                ordinal: subject.ordinal,
                born_ms: subject.born_ms,
                cluster: subject.cluster.clone(),
                namespace: subject.namespace.clone(),
                pod: subject.workload.is_some(),
                pending: true,
                due: ["before-add", "after-ready"]
                    .into_iter()
                    .filter(|hook| (exists || *hook != "before-add") && has(hook, &subject.kind))
                    .map(ToOwned::to_owned)
                    .collect(),
                ..SubjectRecord::default()
            });
        record.parent.clone_from(&subject.parent);
        // Another version of an add-on may add or remove its pod, and a record that was rebuilt from a key Secret does not know it.
        record.pod = subject.workload.is_some();
        record.kind.clone_from(&subject.kind);
        if chain_runtime::addon::addon_of(subject).is_none() && record.is_addon() {
            record
                .state
                .insert(chain_model::addon::STACK_MARK.to_owned(), true.into());
        }
    }
}

/// Removes the stored public data about the cryptographic keys of purged add-ons. A new add-on with the same name then gets new keys.
pub(super) fn forget_purged(head: &Head, public: &mut PublicData) {
    let is_kept = |id: &String| {
        chain_model::addon::owner_of_id(id).is_none()
            || head
                .subjects
                .get(id)
                .is_some_and(|record| !record.pending || !record.vaults.is_empty())
    };
    public.items.retain(|id, _| is_kept(id));
    public.sealed.retain(|id, _| is_kept(id));
}

/// Returns the name and ordinal of each removed subject that had a pod.
pub(super) fn removed_pods(head: &Head) -> Vec<(String, u32)> {
    let removed = head
        .subjects
        .iter()
        .filter(|(_, record)| record.retired && record.pod);
    removed
        .map(|(id, record)| (head::name_of_id(id).to_owned(), record.ordinal))
        .collect()
}
