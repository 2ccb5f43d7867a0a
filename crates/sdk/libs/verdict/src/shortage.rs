//! Types that explain why a chain cannot commit transactions, such as a quorum with too few running voters.

use std::fmt;

use chain_plugin_sdk::quorum::{Condition, Group, Requirement};

use crate::{Ids, Outcome};

/// One condition that must hold for a transaction to commit.
#[derive(Debug, Clone, Copy)]
pub enum Need<'a> {
    /// Enough voters of a consensus group are running.
    Quorum(&'a Group),
    /// Enough non-voting nodes run, such as endorsers.
    Requirement(&'a Requirement),
}

impl Need<'_> {
    /// Returns a noun phrase, such as `the quorum of 3 of 4 validators`.
    pub fn name(self) -> String {
        match self {
            Self::Quorum(quorum) => {
                format!("the quorum of {}", requirement(quorum, &quorum.voters))
            }
            Self::Requirement(requirement) => requirement.name.clone(),
        }
    }

    /// Returns whether the condition refers to the member with this ID.
    pub fn involves(self, id: &str) -> bool {
        match self {
            Self::Quorum(quorum) => quorum.voters.iter().any(|voter| voter == id),
            Self::Requirement(requirement) => mentioned(&requirement.needs)
                .iter()
                .any(|member| member == id),
        }
    }
}

/// A condition for committing transactions that is not met after a change, or that may not be met.
#[derive(Debug)]
pub struct Shortage<'a> {
    /// The quorum or requirement that is not met.
    pub need: Need<'a>,
    /// How the unmet condition affects the chain. For example, the chain pauses or halts.
    pub outcome: Outcome,
    /// Whether the proposed change breaks the condition, or makes an already broken condition worse.
    pub is_new: bool,
    /// The IDs of all members that count for the condition after the change, whether or not they run.
    pub members: Vec<String>,
    /// The members that still help to meet the condition after the change.
    pub left: Vec<String>,
    /// The members that are not running for reasons unrelated to the proposed change.
    pub absent: Vec<String>,
}

/// Displayed as `3 of 4 validators must run, and this leaves 2`.
impl fmt::Display for Shortage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.need {
            Need::Quorum(quorum) => write!(
                f,
                "{} must run, and this leaves {}",
                requirement(quorum, &self.members),
                amount(quorum, quorum.weight(&self.left))
            ),
            Need::Requirement(needed) => write!(f, "too few nodes run for {}", needed.name),
        }
    }
}

/// Describes how many of `voters` must run: `3 of 4 validators`, or `validators with weight 9 of 13`.
pub fn requirement<T: AsRef<str>>(quorum: &Group, voters: &[T]) -> String {
    let called = Some(quorum.called.as_str()).filter(|called| !called.is_empty());
    let (called, total) = (called.unwrap_or("voters"), quorum.weight(voters));
    let needed = quorum.needed.of(total);
    if quorum.is_weighted() {
        format!("{called} with weight {needed} of {total}")
    } else {
        format!("{needed} of {total} {called}")
    }
}

/// Formats a voting weight for a message: `3` if all voters have weight 1, or `weight 9` in a weighted group.
pub fn amount(quorum: &Group, weight: u128) -> String {
    if quorum.is_weighted() {
        format!("weight {weight}")
    } else {
        weight.to_string()
    }
}

/// Returns the IDs of all members in a condition, without duplicates.
pub(crate) fn mentioned(condition: &Condition) -> Vec<String> {
    let (mut ids, mut pending) = (Ids::new(), vec![condition]);
    while let Some(condition) = pending.pop() {
        match condition {
            Condition::Running(id) => drop(ids.insert(id.clone())),
            Condition::Threshold { of, .. } => pending.extend(of),
            _ => {}
        }
    }
    ids.into_iter().collect()
}
