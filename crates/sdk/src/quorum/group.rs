//! Consensus groups whose voters can have weights. Unlike the older `Quorum` type, they support every quorum rule.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Needed, Quorum};

/// The result of the hook `quorum`, returned as the table of its report. The JSON of the older [`Answer`](super::Answer) also
/// deserializes into this type.
///
/// ```
/// use chain_plugin_sdk::quorum::{Group, Groups, Rule};
///
/// let validators = Group {
///     called: "validators".into(),
///     voters: vec!["node/a".into(), "node/b".into(), "node/c".into()],
///     needed: Rule::MoreThanTwoThirds,
///     weights: [("node/a".to_owned(), 4)].into(),
///     ..Group::default()
/// };
/// assert_eq!((validators.total(), validators.threshold()), (6, 5));
/// let table = Groups { quorums: vec![validators] };
/// assert_eq!(serde_json::json!(table)["quorums"][0]["needed"], "more-than-two-thirds");
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Groups {
    /// One entry per consensus group, for example one per channel.
    pub quorums: Vec<Group>,
}

/// One consensus group: its voters, their weights, and the total weight that the running voters must have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Group {
    /// The plural noun that messages use for the voters, such as `validators`.
    pub called: String,
    /// The subject IDs of all voters. Use any other name for a voter that is not a subject of the chain.
    pub voters: Vec<String>,
    /// The external voters that are down. An external voter belongs to another party or has no node, so the host cannot check its state
    /// itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub away: Vec<String>,
    /// The share of the total voting weight that the running voters must have.
    pub needed: Rule,
    /// The voting weight of each voter, such as its stake. A voter without an entry has weight 1. If the plugin adds voters automatically
    /// (`follows` is true), also list the weights of the nodes that are about to become voters.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub weights: BTreeMap<String, u64>,
    /// Whether the plugin's hooks add and remove voters automatically. If true, a hook registers each new node as a voter before the node
    /// starts. A hook also unregisters the voter before its node is deleted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub follows: bool,
    /// What the user must do before removing a voter, usually a `kubectl chain run` command. The host replaces `{name}`
    /// with the voter's name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub hint: String,
}

impl Group {
    /// Returns the sum of the weights of `voters`.
    #[must_use]
    pub fn weight(&self, voters: impl IntoIterator<Item = impl AsRef<str>>) -> u128 {
        let weights = voters.into_iter();
        let weights = weights.map(|voter| self.weights.get(voter.as_ref()).copied().unwrap_or(1));
        weights.map(u128::from).sum()
    }

    /// Returns the weight of all voters.
    #[must_use]
    pub fn total(&self) -> u128 {
        self.weight(&self.voters)
    }

    /// Returns the total weight that the running voters must have for a quorum.
    #[must_use]
    pub fn threshold(&self) -> u128 {
        self.needed.of(self.total())
    }

    /// Returns whether any weight differs from 1.
    #[must_use]
    pub fn is_weighted(&self) -> bool {
        self.weights.values().any(|weight| *weight != 1)
    }
}

impl From<Quorum> for Group {
    fn from(quorum: Quorum) -> Self {
        Self {
            called: quorum.called,
            voters: quorum.voters,
            away: quorum.away,
            needed: quorum.needed.into(),
            weights: BTreeMap::new(),
            follows: quorum.follows,
            hint: quorum.hint,
        }
    }
}

/// A rule for the voting weight that a quorum needs, where n is the total weight of all voters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    rename_all = "kebab-case",
    expecting = "`needed` must be majority, two-thirds, more-than-two-thirds or a number"
)]
#[non_exhaustive]
pub enum Rule {
    /// More than half: n/2 + 1.
    #[default]
    Majority,
    /// At least two thirds: 2n/3, rounded up. Two of three voters are enough.
    TwoThirds,
    /// More than two thirds: 2n/3 + 1. With three voters, all three must run.
    MoreThanTwoThirds,
    /// A fixed weight, independent of n.
    #[serde(untagged)]
    Number(u64),
}

impl Rule {
    /// Returns the voting weight that a quorum needs, if all voters together have the weight `total`.
    #[must_use]
    pub fn of(self, total: u128) -> u128 {
        match self {
            _ if total == 0 => 0,
            Self::Majority => total / 2 + 1,
            Self::TwoThirds => total.saturating_mul(2).div_ceil(3),
            Self::MoreThanTwoThirds => total.saturating_mul(2) / 3 + 1,
            Self::Number(number) => number.into(),
        }
    }
}

impl From<Needed> for Rule {
    fn from(needed: Needed) -> Self {
        match needed {
            Needed::Majority => Self::Majority,
            Needed::TwoThirds => Self::TwoThirds,
            Needed::Number(number) => Self::Number(number.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_two_rules_differ_at_multiples_of_three() {
        let all = |rule: Rule| [0, 1, 2, 3, 4, 5, 6, 7, 9].map(|total| rule.of(total));
        assert_eq!(all(Rule::TwoThirds), [0, 1, 2, 2, 3, 4, 4, 5, 6]);
        assert_eq!(all(Rule::MoreThanTwoThirds), [0, 1, 2, 3, 3, 4, 5, 5, 7]);
    }

    #[test]
    fn a_group_reads_every_unweighted_quorum() {
        for needed in [Needed::Majority, Needed::TwoThirds, Needed::Number(2)] {
            let quorum = Quorum {
                called: "validators".to_owned(),
                voters: ["a", "b", "c"].map(str::to_owned).to_vec(),
                away: vec!["c".to_owned()],
                needed,
                follows: true,
                hint: "vote".to_owned(),
            };
            let group: Group = serde_json::from_value(json!(quorum)).unwrap();
            assert_eq!(group.threshold(), 2);
            assert_eq!(group, Group::from(quorum));
        }
    }

    #[test]
    fn large_weights_do_not_overflow() {
        let table = json!({"voters": ["a", "b", "c"], "weights": {"a": u64::MAX, "b": u64::MAX}});
        let group: Group = serde_json::from_value(table).unwrap();
        assert_eq!(group.threshold(), 1 << 64);
    }

    #[test]
    fn an_unknown_rule_is_refused_with_the_valid_rules() {
        let error = serde_json::from_value::<Rule>(json!("half")).unwrap_err();
        let message = error.to_string();
        assert!(message.contains("more-than-two-thirds"), "{message}");
    }
}
