//! Adds up the voting weight of one consensus group.

use chain_plugin_sdk::quorum::{Group, Liveness};

use crate::{Change, Outcome, View};

/// The weight of a set of voters, by their state.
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

    /// Returns `None` if enough voters take part.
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

    /// Compares the margins, with and without the unknown voters.
    pub fn is_weaker_than(&self, other: &Self) -> bool {
        let (own, others) = (self.alive + other.needed, other.alive + self.needed);
        own < others || own + self.unknown < others + other.unknown
    }
}

/// Returns the weight that takes part beyond the quorum, or `None` if too little takes part.
pub fn margin(view: &View<'_, '_>, quorum: &Group) -> Option<u128> {
    let unchanged = Change::default();
    let tally = Tally::of(quorum, &quorum.voters, |id| {
        view.state_in(quorum, id, &unchanged)
    });
    tally.alive.checked_sub(tally.needed)
}

/// Returns how many voters with these weights can be down at once, in any combination, within a [`margin`].
pub fn count_within(mut margin: u128, mut weights: Vec<u128>) -> usize {
    weights.sort_unstable_by_key(|weight| std::cmp::Reverse(*weight));
    for (count, weight) in weights.iter().enumerate() {
        let Some(left) = margin.checked_sub(*weight) else {
            return count;
        };
        margin = left;
    }
    // Add the unused margin, so that this quorum does not limit the voters of another quorum.
    usize::try_from(margin).map_or(usize::MAX, |rest| rest.saturating_add(weights.len()))
}
