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
    /// The removed subjects with pods, and the subjects of a leaving party.
    pub removed: Vec<Subject>,
    /// The facts about the removed subjects.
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
    /// Compares the previous state record and the last revision with the desired subjects.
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

    /// Describes the effect on one consensus group. Hooks change only the votes of this party's nodes, so the nodes of a party
    /// that leaves stay voters.
    #[doc(hidden)]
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

/// Returns the IDs of the subjects that a revision stops and that still exist.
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
