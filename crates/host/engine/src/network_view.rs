//! Describes the whole network as this party's nodes see it: which nodes vote, which nodes participate, and their block heights. Commands
//! pass this view to [`chain_verdict`], which decides whether the chain can commit transactions.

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
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use chain_verdict::{Change, Shortage, Verdict, View, judge};
use serde::Serialize;

/// Subject IDs.
pub type Nodes = BTreeSet<String>;

/// A node that is a member of the network. It usually belongs to another party.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// The node's subject ID, such as `node/node0`. If the node is not a subject of the chain, this is the name that the plugin reported.
    pub id: String,
    /// The name by which messages and commands refer to the node.
    pub name: String,
    /// The party that runs the node. Empty if it is unknown.
    pub party: String,
    /// Whether the node votes.
    pub votes: bool,
    /// Whether the node participates in the network, for example whether it is alive, catching up or down.
    pub state: Liveness,
    /// The known heights, by ledger.
    pub heights: BTreeMap<String, u64>,
    /// The reason why the node does not participate in the network.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Whether a plugin has reported the state of this node. False if the plugin only lists the node as a voter. Such a plugin cannot
    /// confirm that the node is alive.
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
    /// Returns a message that explains why a member does not participate, such as `node0 is down`. The argument `subject` is the name to
    /// use for the member in the message.
    pub fn absence(&self, subject: impl fmt::Display) -> String {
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
    /// The unfinished changes that cannot continue until another party acts.
    pub waits: Vec<Wait>,
}

/// The members and quorums of a network. It combines the results of the `quorum` hooks of all plugins.
#[derive(Debug, Default)]
pub struct NetworkView {
    /// The conditions that must hold for the chain to commit a transaction, such as quorums. In each quorum, the field `away` lists the
    /// voters of other parties that are down.
    pub needs: Needs,
    /// This party's nodes by ID. If no plugin reports on a node, the node counts as alive when its pod is ready.
    pub own: BTreeMap<String, Member>,
    /// True if the plugins queried this party's nodes, but no node responded. In that case, only the status of the pods is known.
    pub is_blind: bool,
    /// The members of other parties.
    pub parties: OtherParties,
    /// The reasons not to destroy this party's keys. Each reason explains why other parties still need the keys.
    pub vetoes: Vec<Veto>,
    /// Whether the network has other parties.
    pub is_shared: bool,
    /// The notes of the hooks, each with its plugin's name.
    pub notes: Vec<(String, Note)>,
}

impl NetworkView {
    /// Merges the answers of the hook `quorum`.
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
                // Read the party's name from the ID. The ID of another party's node has the form `KIND/PARTY/NAME`.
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

    /// If none of this party's nodes has responded, ignores the plugins' reports, so that the pod status decides whether a node is alive.
    /// When all nodes are silent, the cause is usually an access problem, such as a missing permission.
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
    pub(crate) fn doubt(&mut self, id: &str) {
        let member = self.own.get_mut(id);
        if let Some(member) = member.filter(|member| member.state == Liveness::Alive) {
            (member.state, member.is_reported) = (Liveness::Unknown, true);
        }
    }

    /// Returns whether the plugins report details about other parties: the state of their nodes, or changes that wait for them. Older
    /// plugins report no such details.
    pub fn has_details(&self) -> bool {
        self.parties.members.iter().any(|member| member.is_reported)
            || !self.parties.waits.is_empty()
    }

    /// Returns whether other parties run nodes in this network, or whether an unfinished change is waiting for another party.
    pub(crate) fn involves_parties(&self) -> bool {
        self.is_shared || !self.parties.waits.is_empty()
    }

    fn other(&self, id: &str) -> Option<&Member> {
        self.parties.members.iter().find(|member| member.id == id)
    }

    /// Returns the state of a member, such as alive or down. Returns `None` if there is no information about the member. This can happen
    /// with an older plugin, which reports on a voter of another party only if that voter is down.
    pub fn state(&self, id: &str) -> Option<Liveness> {
        let member = self.own.get(id).or_else(|| self.other(id))?;
        (member.is_reported || member.state != Liveness::Unknown).then_some(member.state)
    }

    /// Converts this view into the input type of [`chain_verdict`], and calls the function `read` with that input.
    pub fn read<T>(&self, read: impl FnOnce(&View<'_, '_>) -> T) -> T {
        read(&View {
            quorums: &self.needs.quorums,
            requirements: &self.needs.requirements,
            state: &|id| self.state(id),
        })
    }

    /// Predicts whether the chain can still commit transactions after a change, such as stopping some nodes.
    pub fn judge(&self, change: &Change) -> Verdict<'_> {
        self.judge_among(&self.needs.quorums, &self.needs.requirements, change)
    }

    /// Like [`Self::judge`], for one consensus group.
    pub(crate) fn judge_group<'a>(&self, quorum: &'a Group, change: &Change) -> Verdict<'a> {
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

    /// If no voter of any other party can be observed, returns the IDs of all these voters. If at least one of them has a known state,
    /// returns an empty set. Callers assume that the returned voters are running. This lets a party restart its own nodes even if it can
    /// never observe the other parties.
    pub fn unobservable(&self) -> Nodes {
        let mut voters = self.parties.members.iter().filter(|member| member.votes);
        if voters.all(|member| member.state == Liveness::Unknown) {
            self.other_voters()
        } else {
            Nodes::new()
        }
    }

    /// Returns whether one of this party's nodes is broken. A broken node has a ready pod, but does not participate in at least one of its
    /// consensus groups.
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

    /// Returns text to append to a message, such as `; node0 is down`. The text explains why the members in `ids` do not participate. It
    /// omits this party's nodes whose pod status already shows that they are down. Returns "" if there is nothing to explain.
    pub(crate) fn absences(&self, ids: &[String]) -> String {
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

    /// Returns a message that explains why too few nodes are available. An example is
    /// `3 of 4 validators must run, and this leaves 2; gamma-node0 of party gamma is down`.
    pub fn describe(&self, shortage: &Shortage<'_>) -> String {
        format!("{shortage}{}", self.absences(&shortage.absent))
    }
}

/// The hint to show when a change is refused because voters of other parties are down.
pub(crate) const ASK_PARTY: &str =
    "ask the other party to check its nodes, and try again when they run";
