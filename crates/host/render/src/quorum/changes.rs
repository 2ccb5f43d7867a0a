//! Which nodes a change of an existing chain adds, removes, stops and starts.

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

/// Which nodes a change adds, removes, stops and starts. Empty for a new chain.
#[derive(Debug, Clone, Default)]
pub struct NodeChanges {
    /// Subjects with pods that are removed, and those of a party that leaves.
    pub removed: Vec<Subject>,
    /// The facts about the removed ones.
    pub facts: BTreeMap<String, BTreeMap<String, Value>>,
    /// Ids of subjects that ran and are to be stopped.
    pub stopping: BTreeSet<String>,
    /// Ids of subjects that were stopped and are to run again.
    pub starting: BTreeSet<String>,
    /// Ids of all subjects that are stopped after the change.
    pub stopped: BTreeSet<String>,
    /// Ids of subjects with pods that are new, or were removed earlier and are added again.
    pub added: BTreeSet<String>,
}

/// The party that leaves, as the records have it before the change.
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
    /// Compares the head as it was, and the last revision, with what is wanted.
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
            let own = subjects.iter().filter(|it| !it.foreign);
            own.filter(|it| it.workload.is_some())
        };
        let wanted: BTreeSet<&str> = pods().map(|it| it.id.as_str()).collect();
        let had = |id: &str| {
            let record = before.subjects.get(id);
            record.is_some_and(|it| it.pod && !it.retired)
        };
        let gone = before.subjects.iter();
        let gone = gone.filter(|(id, _)| had(id) && !wanted.contains(id.as_str()));
        let mut removed: Vec<Subject> = gone.map(|(id, it)| recorded_subject(id, it)).collect();
        removed.extend(parties::subjects(leaving));
        let facts = removed
            .iter()
            .filter_map(|it| Some((it.id.clone(), public.facts.get(&it.id)?.clone())))
            .collect();
        let mut off = stopped_by(last, subjects);
        off.extend(before.journal().held_down().cloned());
        let ids = pods().map(|it| &it.id);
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
                .filter(|it| stopped.contains(&it.id))
                .map(|it| it.id.clone())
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

/// Ids of the subjects that are stopped in a revision, as far as they still exist.
fn stopped_by(revision: &Revision, subjects: &[Subject]) -> BTreeSet<String> {
    let said = revision.spec.get("stopped");
    let said = said.and_then(|it| serde_json::from_value(it.clone()).ok());
    let said = match said.unwrap_or_default() {
        Stopped::Some(names) => {
            let known = names.into_iter().filter(|it| find(it, subjects).is_ok());
            Stopped::Some(known.collect())
        }
        all @ Stopped::All(_) => all,
    };
    stopped(&said, subjects).unwrap_or_default()
}
