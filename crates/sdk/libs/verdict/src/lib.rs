//! Decides whether a chain keeps committing transactions after a change.
//!
//! [`judge`] is the only function that compares running voters with a quorum. The host calls it before it stops nodes, rolls out a
//! change, takes a backup or deletes something, and whenever it shows a chain's health. Plugins call it when they vote on validators. The
//! function does no I/O: the caller passes what it has observed.

mod shortage;
mod tally;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

pub use chain_plugin_sdk::quorum::Liveness;
use chain_plugin_sdk::quorum::{Group, Requirement, Rule};

pub use self::shortage::{Need, Shortage, amount, requirement};
use self::tally::Tally;
pub use self::tally::{count_within, margin};

/// The IDs of members.
pub type Ids = BTreeSet<String>;

/// The observed state of a network at one point in time.
#[derive(Clone, Copy)]
pub struct View<'a, 's> {
    /// The consensus groups, each with its voters.
    pub quorums: &'a [Group],
    /// The conditions that must hold in addition to the quorums, such as running endorsers.
    pub requirements: &'a [Requirement],
    /// Returns the state of a network member, or `None` if nothing was reported about that member. A voter without a report counts as
    /// running, unless it is in its group's `away` list. A voter in that list has no node, so it is treated as permanently down.
    pub state: &'s dyn Fn(&str) -> Option<Liveness>,
}

/// A proposed change to the network, such as stopping some nodes. The default value is an empty change. Use it to check the current state
/// of the network.
#[derive(Debug, Clone, Default)]
pub struct Change {
    /// Members that are assumed to be running again before the change begins.
    pub returning: Ids,
    /// Members that restart. They go down, and come back without another command.
    pub restarting: Ids,
    /// Members that stay down for an unknown time.
    pub stopping: Ids,
    /// Members that are removed permanently.
    pub removing: Ids,
    /// Members that become voters.
    pub joining: Ids,
    /// Members that stop being voters.
    pub leaving: Ids,
}

impl Change {
    /// Creates a change that restarts these members at the same time.
    pub fn restart(restarting: Ids) -> Self {
        Self {
            restarting,
            ..Self::default()
        }
    }

    /// Creates a change that stops these members.
    pub fn stop(stopping: Ids) -> Self {
        Self {
            stopping,
            ..Self::default()
        }
    }

    fn takes_down(&self, id: &str) -> bool {
        self.restarting.contains(id) || self.stopping.contains(id) || self.removing.contains(id)
    }
}

/// Whether a chain can commit transactions. The variants are ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// Enough members are running, so the chain commits transactions.
    Safe,
    /// The change temporarily interrupts commits. The interruption is unavoidable, whatever the order of the steps.
    Pauses,
    /// Commits depend on members whose state is unknown.
    Unknown,
    /// Too few members are running, so the chain halts.
    Halts,
}

/// The result of [`judge`].
#[derive(Debug)]
pub struct Verdict<'a> {
    /// The quorums and requirements that are not met after the change. They are in the same order as in the `View`.
    pub shortages: Vec<Shortage<'a>>,
}

impl<'a> Verdict<'a> {
    /// Returns the state of the chain after the change.
    pub fn outcome(&self) -> Outcome {
        let outcomes = self.shortages.iter().map(|shortage| shortage.outcome);
        outcomes.max().unwrap_or(Outcome::Safe)
    }

    /// Returns the unmet quorum because of which the change must be refused, or `None` if the change is allowed. A change is allowed if it
    /// makes nothing worse. This lets the user repair a chain that is already halted.
    pub fn refusal(self) -> Option<Shortage<'a>> {
        let mut shortages = self.shortages.into_iter();
        shortages.find(|shortage| shortage.is_new && shortage.outcome > Outcome::Pauses)
    }
}

/// Decides whether the chain in `view` commits after `change`.
pub fn judge<'a>(view: &View<'a, '_>, change: &Change) -> Verdict<'a> {
    let quorums = view.quorums.iter();
    let quorums = quorums.filter_map(|quorum| judge_quorum(view, quorum, change));
    let requirements = view.requirements.iter();
    let requirements = requirements.filter_map(|needed| judge_requirement(view, needed, change));
    Verdict {
        shortages: quorums.chain(requirements).collect(),
    }
}

/// Returns whether a group has a quorum. `voters` is the total number of voters, and `running` is the number of running voters. This is a
/// shortcut to [`judge`] for callers that know only these two counts.
#[doc(hidden)]
pub fn has_quorum(rule: impl Into<Rule>, voters: usize, running: usize) -> bool {
    // Model the group as only two voters with weights: one stands for all running voters, and one for the rest. So memory use stays
    // constant, even if a node reports a huge voter count.
    let running = running.min(voters);
    let weights = [("running", running), ("absent", voters - running)];
    let weights = weights.map(|(id, count)| (id.to_owned(), count as u64));
    let quorum = Group {
        voters: weights.iter().map(|(id, _)| id.clone()).collect(),
        away: vec!["absent".to_owned()],
        needed: rule.into(),
        weights: weights.into(),
        ..Group::default()
    };
    let view = View {
        quorums: &[quorum],
        requirements: &[],
        state: &|_| None,
    };
    judge(&view, &Change::default()).outcome() == Outcome::Safe
}

/// Returns how many more voters can fail, in any combination, without breaking a quorum. Only running voters count.
pub fn spare_voters(view: &View<'_, '_>) -> usize {
    let spare = |quorum: &Group| {
        let unchanged = Change::default();
        let is_alive = |id: &&String| view.state_in(quorum, id, &unchanged) == Liveness::Alive;
        let voters = quorum.voters.iter().filter(is_alive);
        let weights: Vec<u128> = voters.map(|id| quorum.weight([id])).collect();
        margin(view, quorum).map_or(0, |margin| count_within(margin, weights))
    };
    let quorums = view.quorums.iter();
    let spares = quorums.filter(|quorum| !quorum.voters.is_empty());
    spares.map(spare).min().unwrap_or(0)
}

impl View<'_, '_> {
    fn state_of(&self, id: &str, change: &Change) -> Liveness {
        let observed = (self.state)(id).filter(|_| !change.returning.contains(id));
        observed.unwrap_or(Liveness::Alive)
    }

    fn state_in(&self, quorum: &Group, id: &str, change: &Change) -> Liveness {
        match self.state_of(id, change) {
            Liveness::Alive | Liveness::Unknown
                if !change.returning.contains(id) && is_away(quorum, id) =>
            {
                Liveness::Down
            }
            state => state,
        }
    }

    /// Returns whether a voter has a node. Only a voter with a node can come back after it was down.
    fn has_node(&self, quorum: &Group, id: &str) -> bool {
        (self.state)(id).is_some() || !is_away(quorum, id)
    }
}

fn is_away(quorum: &Group, id: &str) -> bool {
    quorum.away.iter().any(|away| away == id)
}

fn judge_quorum<'a>(
    view: &View<'a, '_>,
    quorum: &'a Group,
    change: &Change,
) -> Option<Shortage<'a>> {
    let state = |id: &str| view.state_in(quorum, id, change);
    let state_after = |id: &str| {
        if change.takes_down(id) {
            Liveness::Down
        } else {
            state(id)
        }
    };
    let joining = change.joining.iter();
    let joining: Vec<&String> = joining.filter(|id| !quorum.voters.contains(id)).collect();
    let staying = quorum.voters.iter();
    let staying = staying.filter(|id| !change.leaving.contains(*id));
    let voters: Vec<&String> = staying.chain(joining.iter().copied()).collect();
    let before = Tally::of(quorum, &quorum.voters, state);
    let after = Tally::of(quorum, voters.iter().copied(), state_after);
    let mut outcome = after.outcome()?;
    // Computes the tally for the best case, in which every voter that has a node is running. Only the voters in the parameter `absent`
    // stay down.
    let at_best = |voters: &mut dyn Iterator<Item = &String>, absent: &Ids| {
        Tally::of(quorum, voters, |id| {
            if view.has_node(quorum, id) && !absent.contains(id) {
                Liveness::Alive
            } else {
                Liveness::Down
            }
        })
    };
    let is_lost_forever = at_best(&mut voters.iter().copied(), &change.removing).lacking()
        > at_best(&mut quorum.voters.iter(), &Ids::new()).lacking();
    let is_weakened = before.can_recover() && after.is_weaker_than(&before);
    let is_only_restart = change.leaving.is_empty()
        && joining.is_empty()
        && (voters.iter()).all(|id| !change.takes_down(id) || change.restarting.contains(*id));
    let is_unavoidable = if is_only_restart {
        // Allow the restart in two cases. First, the quorum needs the restarting members even if all other voters run, so the pause is
        // unavoidable. Second, the restarting members are not known to be running. They may hang and need the restart.
        at_best(&mut voters.iter().copied(), &change.restarting).lacking() > 0
            || after.alive == before.alive
    } else {
        // Allow the pause when a single voter joins a healthy group. A new node counts as a voter before it runs, so a group with one
        // voter could never grow without a pause.
        quorum.follows && joining.len() == 1 && after.alive == before.total
    };
    if is_lost_forever {
        outcome = Outcome::Halts;
    } else if is_weakened && is_unavoidable {
        outcome = Outcome::Pauses;
    }
    let only_existing = is_lost_forever && !is_weakened;
    let is_left = |id: &&&String| {
        if only_existing {
            view.has_node(quorum, id) && !change.removing.contains(**id)
        } else {
            state_after(id) == Liveness::Alive
        }
    };
    let is_absent = |id: &&&String| state(id) != Liveness::Alive && !change.takes_down(id);
    let owned = |id: &&String| (*id).clone();
    Some(Shortage {
        need: Need::Quorum(quorum),
        outcome,
        is_new: is_weakened || is_lost_forever,
        left: voters.iter().filter(is_left).map(owned).collect(),
        absent: voters.iter().filter(is_absent).map(owned).collect(),
        members: voters.iter().map(owned).collect(),
    })
}

/// Checks one requirement, such as an endorsement policy. Returns a `Shortage` if the requirement is not met after the change. Such a
/// result never blocks the change, because an organization with only one peer must be able to stop that peer.
fn judge_requirement<'a>(
    view: &View<'a, '_>,
    needed: &'a Requirement,
    change: &Change,
) -> Option<Shortage<'a>> {
    let is_alive = |id: &str| view.state_of(id, change) == Liveness::Alive;
    let may_run = |id: &str| is_alive(id) || view.state_of(id, change) == Liveness::Unknown;
    let holds_after = |runs: &dyn Fn(&str) -> bool| {
        let runs_after = |id: &str| runs(id) && !change.takes_down(id);
        needed.needs.holds(&runs_after)
    };
    if holds_after(&is_alive) {
        return None;
    }
    let is_new = needed.needs.holds(&is_alive);
    let outcome = if is_new {
        Outcome::Pauses
    } else if holds_after(&may_run) {
        Outcome::Unknown
    } else {
        Outcome::Halts
    };
    let members = shortage::mentioned(&needed.needs);
    let selected = |keep: &dyn Fn(&str) -> bool| {
        let members = members.iter().filter(|id| keep(id));
        members.cloned().collect()
    };
    Some(Shortage {
        need: Need::Requirement(needed),
        outcome,
        is_new,
        left: selected(&|id| is_alive(id) && !change.takes_down(id)),
        absent: selected(&|id| !is_alive(id)),
        members,
    })
}
