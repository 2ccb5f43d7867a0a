//! The whole network as this party's nodes see it: the voters, the participating nodes, and their heights. Every command and view
//! passes this observation to [`chain_verdict`].

mod findings;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chain_model::reasons::list;
use chain_operate::chain_hook::HookAnswer;
use chain_plugin_sdk::quorum::{Group, Requirement};
pub use chain_plugin_sdk::quorum::{Liveness, Wait};
use chain_render::quorum::{Needs, Table, Veto};
use chain_runtime::contract::{Diagnostic, Subject};
use chain_verdict::{Change, Shortage, Verdict, View, judge};
use serde::Serialize;

/// Subject IDs.
pub(crate) type Nodes = BTreeSet<String>;

/// A node, usually of another party.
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
    /// Whether the node takes part.
    pub state: Liveness,
    /// The known heights, by ledger.
    pub heights: BTreeMap<String, u64>,
    /// Why the node does not take part.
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
    /// Describes a member that does not participate, such as `node0 is down`. The text starts with the argument `subject`.
    pub(crate) fn absence(&self, subject: impl fmt::Display) -> String {
        let state = match self.state {
            Liveness::Alive | Liveness::Down => "is down",
            Liveness::CatchingUp => "is catching up",
            _ => "cannot be observed",
        };
        match self.reason.as_str() {
            "" => format!("{subject} {state}"),
            reason => format!("{subject} {state} ({reason})"),
        }
    }
}

/// What is known about the other parties of a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct OtherParties {
    /// The other parties' nodes.
    pub members: Vec<Member>,
    /// The changes that are waiting for the other parties.
    pub waits: Vec<Wait>,
}

/// The other parties of several chains, by namespace and name of the chain.
pub type PartiesByChain = BTreeMap<(String, String), OtherParties>;

/// The merged answers of all `quorum` hooks.
#[derive(Debug, Default)]
pub(crate) struct NetworkView {
    /// The quorums and the other requirements for committing. The field `away` of each quorum lists the other parties' members that are
    /// down.
    pub needs: Needs,
    /// This party's nodes by ID. If no plugin reports on a node, the node counts as alive when its pod is ready.
    pub own: BTreeMap<String, Member>,
    /// Whether the plugins queried nodes and none answered, so that only the pod status is known.
    pub is_blind: bool,
    pub parties: OtherParties,
    /// The reasons why other parties need this party's keys.
    pub vetoes: Vec<Veto>,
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
            view.vetoes.extend(table.vetoes);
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
        let quorums = view.needs.quorums.iter();
        let voters: Nodes = quorums.flat_map(|quorum| quorum.voters.clone()).collect();
        for subject in subjects {
            let id = &subject.id;
            view.is_shared |= subject.foreign;
            if !subject.foreign {
                let reported = members.remove(id);
                let is_voter = voters.contains(id);
                if subject.workload.is_some() || is_voter {
                    let mut member = reported.unwrap_or_else(|| Member {
                        id: id.clone(),
                        state: Liveness::Alive,
                        ..Member::default()
                    });
                    (member.name, member.votes) = (subject.name.clone(), is_voter);
                    view.own.insert(id.clone(), member);
                }
            } else if members.contains_key(id) || voters.contains(id) {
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
        view.fall_back_to_pods();
        view
    }

    /// Uses the pod status if no node has responded. In that case, the cause is usually an access problem, such as a missing permission.
    fn fall_back_to_pods(&mut self) {
        let reported = self.own.values_mut().filter(|member| member.is_reported);
        let reported: Vec<&mut Member> = reported.collect();
        let is_silent =
            |member: &&mut Member| member.state == Liveness::Unknown && member.heights.is_empty();
        self.is_blind = !reported.is_empty() && reported.iter().all(is_silent);
        for member in reported.into_iter().filter(|_| self.is_blind) {
            (member.state, member.is_reported) = (Liveness::Alive, false);
            member.reason.clear();
        }
    }

    /// Marks each of this party's nodes as down if `is_up` returns false for its ID. Never marks a node as up, because pod status cannot
    /// prove that a node works.
    #[must_use]
    pub fn with_pods(mut self, is_up: impl Fn(&str) -> bool) -> Self {
        for member in self.own.values_mut().filter(|member| !is_up(&member.id)) {
            (member.state, member.is_reported) = (Liveness::Down, false);
            member.reason.clear();
        }
        self
    }

    /// Sets the state of one of this party's nodes to unknown, because another check found the node broken or could not reach it.
    pub fn doubt(&mut self, id: &str) {
        let member = self.own.get_mut(id);
        if let Some(member) = member.filter(|member| member.state == Liveness::Alive) {
            (member.state, member.is_reported) = (Liveness::Unknown, true);
        }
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

    fn other(&self, id: &str) -> Option<&Member> {
        self.parties.members.iter().find(|member| member.id == id)
    }

    /// Returns the state of a member. Older plugins report only which voters of other parties are down.
    pub fn state(&self, id: &str) -> Option<Liveness> {
        let member = self.own.get(id).or_else(|| self.other(id))?;
        (member.is_reported || member.state != Liveness::Unknown).then_some(member.state)
    }

    /// Passes the observation to a function of [`chain_verdict`].
    pub fn read<T>(&self, read: impl FnOnce(&View<'_, '_>) -> T) -> T {
        read(&View {
            quorums: &self.needs.quorums,
            requirements: &self.needs.requirements,
            state: &|id| self.state(id),
        })
    }

    /// Decides whether the chain commits after a change.
    pub fn judge(&self, change: &Change) -> Verdict<'_> {
        self.judge_among(&self.needs.quorums, &self.needs.requirements, change)
    }

    /// Like [`Self::judge`], for one consensus group.
    pub fn judge_group<'a>(&self, quorum: &'a Group, change: &Change) -> Verdict<'a> {
        self.judge_among(std::slice::from_ref(quorum), &[], change)
    }

    fn judge_among<'a>(
        &self,
        quorums: &'a [Group],
        requirements: &'a [Requirement],
        change: &Change,
    ) -> Verdict<'a> {
        let view = View {
            quorums,
            requirements,
            state: &|id| self.state(id),
        };
        judge(&view, change)
    }

    /// Returns the IDs of the voters of other parties.
    pub fn other_voters(&self) -> Nodes {
        let voters = self.parties.members.iter().filter(|member| member.votes);
        voters.map(|member| member.id.clone()).collect()
    }

    /// Returns the IDs of the other parties' voters if none of these voters can be observed. The result is empty if the state of any such
    /// voter is known. This lets a party restart its own nodes even if it can never observe the other parties.
    pub fn unobservable(&self) -> Nodes {
        let mut voters = self.parties.members.iter().filter(|member| member.votes);
        if voters.all(|member| member.state == Liveness::Unknown) {
            self.other_voters()
        } else {
            Nodes::new()
        }
    }

    /// Returns whether this party's node has a ready pod, but is absent from at least one consensus group.
    pub fn is_broken(&self, id: &str) -> bool {
        self.own.get(id).is_some_and(|member| match member.state {
            Liveness::Alive => {
                (self.needs.quorums.iter()).any(|quorum| quorum.away.contains(&member.id))
            }
            _ => member.is_reported,
        })
    }

    /// Returns the IDs of all nodes that [are broken](Self::is_broken).
    pub fn broken(&self) -> Nodes {
        let ids = self.own.keys().filter(|id| self.is_broken(id));
        ids.cloned().collect()
    }

    /// Describes the absent members among `ids`, prefixed with a semicolon, or returns "". Omits members whose pod status already shows
    /// that they are down.
    pub fn absences(&self, ids: &[String]) -> String {
        let describe = |id: &String| match self.own.get(id) {
            Some(member) => self.is_broken(id).then(|| member.absence(&member.name)),
            None => self.other(id).map(|member| member.absence(member)),
        };
        let texts: Vec<String> = ids.iter().filter_map(describe).collect();
        if texts.is_empty() {
            return String::new();
        }
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        format!("; {}", list(&texts))
    }

    /// Describes a shortage, such as `3 of 4 validators must run, and this leaves 2; gamma-node0 of party gamma is down`.
    pub fn describe(&self, shortage: &Shortage<'_>) -> String {
        format!("{shortage}{}", self.absences(&shortage.absent))
    }
}

/// The advice if a change is refused because voters of other parties are down.
pub(crate) const ASK_PARTY: &str =
    "ask the other party to check its nodes, and try again when they run";
