//! Adds up the voting weight of one consensus group.

use chain_plugin_sdk::quorum::{Group, Liveness};

use crate::{Change, Outcome, View};

/// The total voting weight of a set of voters, split by their state.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub total: u128,
    pub alive: u128,
    unknown: u128,
    catching_up: u128,
    needed: u128,
}

impl Tally {
    pub fn of<'a>(
        quorum: &Group,
        voters: impl IntoIterator<Item = &'a String>,
        state: impl Fn(&str) -> Liveness,
    ) -> Self {
        let mut tally = Self::default();
        for id in voters {
            let weight = quorum.weight([id]);
            tally.total += weight;
            match state(id) {
                Liveness::Alive => tally.alive += weight,
                Liveness::CatchingUp => tally.catching_up += weight,
                Liveness::Down => {}
                _ => tally.unknown += weight,
            }
        }
        tally.needed = quorum.needed.of(tally.total);
        tally
    }

    /// Returns the effect of the missing voters on the chain, or `None` if the running voters form a quorum.
    pub fn outcome(&self) -> Option<Outcome> {
        if self.alive >= self.needed {
            None
        } else if self.alive + self.unknown >= self.needed {
            Some(Outcome::Unknown)
        } else {
            Some(Outcome::Halts)
        }
    }

    pub fn lacking(&self) -> u128 {
        self.needed.saturating_sub(self.alive)
    }

    /// Returns whether the group may have a quorum now, or will regain one without a command.
    pub fn can_recover(&self) -> bool {
        self.alive + self.unknown + self.catching_up >= self.needed
    }

    /// Returns whether this tally is closer to losing its quorum than the tally `other`. Compares the spare voting weight twice: with and
    /// without the voters whose state is unknown. Returns true if this tally has less spare weight in either comparison.
    pub fn is_weaker_than(&self, other: &Self) -> bool {
        let (own, others) = (self.alive + other.needed, other.alive + self.needed);
        own < others || own + self.unknown < others + other.unknown
    }
}

/// Returns how much the weight of the running voters exceeds the quorum. Returns `None` if the running voters are not a quorum.
pub fn margin(view: &View<'_, '_>, quorum: &Group) -> Option<u128> {
    let unchanged = Change::default();
    let tally = Tally::of(quorum, &quorum.voters, |id| {
        view.state_in(quorum, id, &unchanged)
    });
    tally.alive.checked_sub(tally.needed)
}

/// Returns how many voters can be down at once, in any combination, without breaking the quorum. `weights` holds the voters' weights. The
/// total weight of the failed voters must not exceed the spare weight (see [`margin`]).
pub fn count_within(mut margin: u128, mut weights: Vec<u128>) -> usize {
    weights.sort_unstable_by_key(|weight| std::cmp::Reverse(*weight));
    for (count, weight) in weights.iter().enumerate() {
        let Some(left) = margin.checked_sub(*weight) else {
            return count;
        };
        margin = left;
    }
    // The quorum survives even if all of these voters are down. Return their count plus the remaining spare weight. Without the extra
    // weight, this quorum would needlessly limit how many voters of other quorums may be down.
    usize::try_from(margin).map_or(usize::MAX, |rest| rest.saturating_add(weights.len()))
}
