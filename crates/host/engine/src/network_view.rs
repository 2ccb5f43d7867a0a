//! The whole network as this party's nodes see it: who votes, which nodes of other parties run, and their heights.

mod findings;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chain_model::reasons::list;
use chain_operate::chain_hook::HookAnswer;
use chain_plugin_sdk::quorum::Group;
pub use chain_plugin_sdk::quorum::{Liveness, Wait};
use chain_render::quorum::{Needs, Table, amount, requirement};
use chain_runtime::contract::{Diagnostic, Subject};
use serde::Serialize;

/// Subject IDs.
pub(crate) type Nodes = BTreeSet<String>;

/// A node of another party.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// The subject ID, or the plugin's name for the node.
    pub id: String,
    /// The name in messages and commands.
    pub name: String,
    /// The party that runs the node. Empty if it is unknown.
    pub party: String,
    /// Whether the node votes.
    pub votes: bool,
    /// Whether the node runs.
    pub state: Liveness,
    /// The known heights, by ledger.
    pub heights: BTreeMap<String, u64>,
    /// Why the node is down or unknown.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// False if the plugin lists the node only as a voter. Such a plugin cannot report that a node is alive.
    #[serde(skip)]
    pub(crate) is_reported: bool,
}

/// Displayed as `beta-node0 of party beta`.
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.party.as_str() {
            "" => write!(f, "{} of another party", self.name),
            party => write!(f, "{} of party {party}", self.name),
        }
    }
}

impl Member {
    /// Describes a member that is not alive.
    pub(crate) fn absence(&self) -> String {
        let state = if self.state == Liveness::Down {
            "is down"
        } else {
            "cannot be observed"
        };
        match self.reason.as_str() {
            "" => format!("{self} {state}"),
            reason => format!("{self} {state} ({reason})"),
        }
    }

    /// Returns whether the plugin has failed to observe the node.
    pub(crate) fn is_unobserved(&self) -> bool {
        self.is_reported && self.state == Liveness::Unknown
    }
}

/// What is known about the other parties of a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct OtherParties {
    /// Their nodes.
    pub members: Vec<Member>,
    /// The changes that they must continue.
    pub waits: Vec<Wait>,
}

/// The other parties of several chains, by namespace and name of the chain.
pub type PartiesByChain = BTreeMap<(String, String), OtherParties>;

/// Which voters of other parties count as running.
#[derive(Clone, Copy)]
enum Counted {
    All,
    NotDown,
    Alive,
}

/// How the voters of other parties affect a temporary stop of own nodes. Later variants are more serious.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Risk {
    /// The other parties make no difference.
    None,
    /// The stop is safe unless other parties stop voters at the same time.
    Concurrent,
    /// The quorum depends on other parties, but none of their voters can be observed.
    Unobserved,
    /// The network has no quorum during the stop, even if all other voters run. The text shows the count.
    Indispensable(String),
    /// The stop halts the network because their voters are absent. The text names these voters.
    Halt(String),
}

/// The merged answers of all `quorum` hooks.
#[derive(Debug, Default)]
pub(crate) struct NetworkView {
    /// The members that are down are `away` in each quorum.
    pub needs: Needs,
    pub parties: OtherParties,
    /// Whether the network has other parties.
    pub is_shared: bool,
    /// The notes of the hooks, each with its plugin's name.
    pub notes: Vec<(String, Diagnostic)>,
}

impl NetworkView {
    pub fn new(answers: Vec<HookAnswer<Table>>, subjects: &[Subject]) -> Self {
        let (mut view, mut members) = (Self::default(), BTreeMap::new());
        for HookAnswer {
            plugin,
            table,
            notes,
        } in answers
        {
            view.needs.quorums.extend(table.needs.quorums);
            view.needs.requirements.extend(table.needs.requirements);
            view.parties.waits.extend(table.waits);
            view.notes
                .extend(notes.into_iter().map(|note| (plugin.clone(), note)));
            for reported in table.members {
                let member = Member {
                    id: reported.id.clone(),
                    name: reported.id.clone(),
                    party: reported.party,
                    votes: false,
                    state: reported.state,
                    heights: reported.heights,
                    reason: reported.reason,
                    is_reported: true,
                };
                members.insert(reported.id, member);
            }
        }
        for subject in subjects {
            let id = &subject.id;
            view.is_shared |= subject.foreign;
            if !subject.foreign {
                members.remove(id);
            } else if members.contains_key(id)
                || view
                    .needs
                    .quorums
                    .iter()
                    .any(|quorum| quorum.voters.contains(id))
            {
                let member = members.entry(id.clone()).or_default();
                (member.id, member.name) = (id.clone(), subject.name.clone());
                // The ID of a foreign subject is `KIND/PARTY/NAME`.
                member.party = id.split('/').nth(1).unwrap_or_default().to_owned();
            }
        }
        for (id, member) in &mut members {
            for quorum in view
                .needs
                .quorums
                .iter_mut()
                .filter(|quorum| quorum.voters.contains(id))
            {
                member.votes = true;
                match (quorum.away.contains(id), member.is_reported) {
                    (true, false) => member.state = Liveness::Down,
                    (false, true) if member.state == Liveness::Down => quorum.away.push(id.clone()),
                    _ => {}
                }
            }
        }
        view.is_shared |= !members.is_empty();
        view.parties.members = members.into_values().collect();
        view
    }

    /// Returns whether the plugins describe other parties. Older plugins do not.
    pub fn has_details(&self) -> bool {
        self.parties.members.iter().any(|member| member.is_reported)
            || !self.parties.waits.is_empty()
    }

    /// Returns whether other parties run nodes, or must continue a change.
    pub fn involves_parties(&self) -> bool {
        self.is_shared || !self.parties.waits.is_empty()
    }

    /// Returns the members that vote in a quorum.
    pub fn voters<'a>(&'a self, quorum: &'a Group) -> impl Iterator<Item = &'a Member> {
        self.parties
            .members
            .iter()
            .filter(|member| quorum.voters.contains(&member.id))
    }

    /// Returns the voters of other parties that do not count toward a quorum.
    pub fn absent<'a>(&'a self, quorum: &'a Group) -> Vec<&'a Member> {
        self.voters(quorum)
            .filter(|member| member.state == Liveness::Down || member.is_unobserved())
            .collect()
    }

    /// Returns the weight that runs while the own nodes in `down` do not.
    fn running(&self, quorum: &Group, down: &Nodes, counted: Counted) -> u128 {
        quorum.weight(quorum.voters.iter().filter(|id| {
            let member = self.parties.members.iter().find(|member| member.id == **id);
            match (member, counted) {
                (Some(_), Counted::All) => true,
                (Some(member), Counted::Alive) if member.is_unobserved() => false,
                _ => !down.contains(*id) && !quorum.away.contains(*id),
            }
        }))
    }

    fn holds(&self, quorum: &Group, down: &Nodes, counted: Counted) -> bool {
        self.running(quorum, down, counted) >= quorum.threshold()
    }

    /// Returns whether a quorum may hold now, and loses a running voter if the nodes in `after` are down.
    fn is_weakened(&self, quorum: &Group, down: &Nodes, after: &Nodes) -> bool {
        self.holds(quorum, down, Counted::NotDown)
            && self.running(quorum, after, Counted::All) < self.running(quorum, down, Counted::All)
    }

    /// Judges a temporary stop of the own nodes in `stopping`, while those in `down` are already down.
    pub fn risk(&self, down: &Nodes, stopping: &Nodes) -> Risk {
        let after = down | stopping;
        let risks = self.needs.quorums.iter().map(|quorum| {
            let others: Nodes = self
                .voters(quorum)
                .map(|member| member.id.clone())
                .collect();
            let is_weakened = self.is_weakened(quorum, down, &after);
            let remaining = quorum.voters.iter().filter(|id| !stopping.contains(*id));
            if is_weakened && quorum.weight(remaining) < quorum.threshold() {
                Risk::Indispensable(self.shortage(quorum, &after))
            } else if !is_weakened
                || !self.holds(quorum, &after, Counted::All)
                || self.holds(quorum, &(&after | &others), Counted::Alive)
            {
                Risk::None
            } else if self
                .voters(quorum)
                .all(|member| member.state == Liveness::Unknown)
            {
                Risk::Unobserved
            } else if self.holds(quorum, &after, Counted::Alive) {
                Risk::Concurrent
            } else {
                Risk::Halt(self.shortage(quorum, &after))
            }
        });
        risks.max().unwrap_or(Risk::None)
    }

    /// Explains why the other parties cannot commit without the `own` nodes. Nodes that are already `down` matter only if they
    /// never return.
    pub fn halt_without(&self, own: &Nodes, down: &Nodes, is_permanent: bool) -> Option<String> {
        self.needs.quorums.iter().find_map(|quorum| {
            if self.is_weakened(quorum, down, own) && !self.holds(quorum, own, Counted::Alive) {
                return Some(self.shortage(quorum, own));
            }
            let has_vote = quorum.voters.iter().any(|id| own.contains(id));
            (is_permanent && has_vote && !self.holds(quorum, own, Counted::All)).then(|| {
                let left = amount(quorum, self.running(quorum, own, Counted::All));
                format!(
                    "{} must run, and the other parties have only {left}",
                    requirement(quorum, &quorum.voters)
                )
            })
        })
    }

    /// `3 of 4 validators must run, and this leaves 2; gamma-node0 of party gamma is down`.
    fn shortage(&self, quorum: &Group, down: &Nodes) -> String {
        let left = amount(quorum, self.running(quorum, down, Counted::Alive));
        format!(
            "{} must run, and this leaves {left}{}",
            requirement(quorum, &quorum.voters),
            absences(&self.absent(quorum))
        )
    }
}

/// Returns a clause that describes these members, after a semicolon. Without members, the result is empty.
pub(crate) fn absences(members: &[&Member]) -> String {
    if members.is_empty() {
        return String::new();
    }
    let texts: Vec<String> = members.iter().map(|member| member.absence()).collect();
    format!(
        "; {}",
        list(&texts.iter().map(String::as_str).collect::<Vec<_>>())
    )
}

/// The advice for a change that absent voters of other parties prevent.
pub(crate) const ASK_PARTY: &str =
    "ask the other party to check its nodes, and try again when they run";
