//! Determines which nodes a change to an existing chain adds, removes, stops and starts.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::Group;
use chain_verdict::Change;
use serde_json::Value;

use crate::expand::recorded_subject;
use crate::parties::{self, PartyChange};
use crate::stopped::{find, stopped};
use chain_model::spec::Stopped;
use chain_model::state::bundle::Party;
use chain_model::state::{Head, PublicData, Revision};
use chain_runtime::contract::Subject;

/// The nodes that a change adds, removes, stops and starts. Empty for a new chain.
#[derive(Debug, Clone, Default)]
pub struct NodeChanges {
    /// The nodes that the change removes. Includes all subjects of another party if the change removes that party.
    pub removed: Vec<Subject>,
    /// The public data (facts) that plugins have published about the removed subjects, by subject ID.
    pub facts: BTreeMap<String, BTreeMap<String, Value>>,
    /// The IDs of running subjects that the change stops.
    pub stopping: BTreeSet<String>,
    /// The IDs of stopped subjects that the change starts.
    pub starting: BTreeSet<String>,
    /// The IDs of all subjects that are stopped after the change.
    pub stopped: BTreeSet<String>,
    /// The IDs of subjects with pods that are new, or are added again after a removal.
    pub added: BTreeSet<String>,
}

/// Returns the stored record of the party that `change` removes, if any.
pub fn leaving(public: &PublicData, change: Option<&PartyChange>) -> BTreeMap<String, Party> {
    let Some(PartyChange::Leaves(name)) = change else {
        return BTreeMap::new();
    };
    let party = public.parties.get_key_value(name);
    party
        .map(|(name, party)| (name.clone(), party.clone()))
        .into_iter()
        .collect()
}

impl NodeChanges {
    /// Computes the changes by comparing the desired subjects with the chain's stored state (`before`) and its last revision (`last`).
    pub fn new(
        before: Option<&Head>,
        last: Option<(&Revision, &PublicData)>,
        leaving: &BTreeMap<String, Party>,
        subjects: &[Subject],
        stopped: &BTreeSet<String>,
    ) -> Self {
        let (Some(before), Some((last, public))) = (before, last) else {
            return Self::default();
        };
        let pods = || {
            let own = subjects.iter().filter(|subject| !subject.foreign);
            own.filter(|subject| subject.workload.is_some())
        };
        let wanted: BTreeSet<&str> = pods().map(|subject| subject.id.as_str()).collect();
        let had = |id: &str| {
            let record = before.subjects.get(id);
            record.is_some_and(|record| record.pod && !record.retired)
        };
        let gone = before.subjects.iter();
        let gone = gone.filter(|(id, _)| had(id) && !wanted.contains(id.as_str()));
        let mut removed: Vec<Subject> = gone
            .map(|(id, record)| recorded_subject(id, record))
            .collect();
        removed.extend(parties::subjects(leaving));
        let facts = removed
            .iter()
            .filter_map(|subject| {
                Some((subject.id.clone(), public.facts.get(&subject.id)?.clone()))
            })
            .collect();
        let mut off = stopped_by(last, subjects);
        off.extend(before.journal().held_down().cloned());
        let ids = pods().map(|subject| &subject.id);
        let (old, new): (BTreeSet<&String>, BTreeSet<&String>) = ids.partition(|id| had(id));
        let (stopping, starting): (Vec<&String>, Vec<&String>) = old
            .into_iter()
            .filter(|id| stopped.contains(*id) != off.contains(*id))
            .partition(|id| stopped.contains(*id));
        Self {
            starting: starting.into_iter().cloned().collect(),
            stopping: stopping.into_iter().cloned().collect(),
            added: new.into_iter().cloned().collect(),
            stopped: pods()
                .filter(|subject| stopped.contains(&subject.id))
                .map(|subject| subject.id.clone())
                .collect(),
            removed,
            facts,
        }
    }

    /// Describes how the change affects the voters of one consensus group. If another party is removed, its nodes still count as voters,
    /// because plugin hooks add and remove only local voters.
    pub fn effect_on(&self, quorum: &Group) -> Change {
        let removed = || self.removed.iter();
        let mut change = Change::stop(self.stopping.clone());
        change.removing = removed().map(|node| node.id.clone()).collect();
        if quorum.follows {
            let own = removed().filter(|node| !node.foreign);
            change.leaving = own.map(|node| node.id.clone()).collect();
            change.joining.clone_from(&self.added);
        }
        change
    }
}

/// Returns the IDs of the subjects that are stopped according to `revision`. Ignores subjects that no longer exist.
fn stopped_by(revision: &Revision, subjects: &[Subject]) -> BTreeSet<String> {
    let said = revision.spec.get("stopped");
    let said = said.and_then(|value| serde_json::from_value(value.clone()).ok());
    let said = match said.unwrap_or_default() {
        Stopped::Some(names) => {
            let known = names
                .into_iter()
                .filter(|name| find(name, subjects).is_ok());
            Stopped::Some(known.collect())
        }
        all @ Stopped::All(_) => all,
    };
    stopped(&said, subjects).unwrap_or_default()
}
