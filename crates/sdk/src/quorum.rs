//! Arguments and result of the hook `quorum`, which reports the nodes that must run for the chain to produce blocks.
//! The plugin returns [`Groups`] as the table of its report. [`Answer`] is the older form of that table, without voting
//! weights and without [`Rule::MoreThanTwoThirds`].
//!
//! The host calls the hook before a change removes or restarts voters. It also calls the hook, with no running nodes,
//! to render pod disruption budgets. The plugin lists the voters and the quorum size, and the host counts the running
//! voters.

mod group;
mod pace;
mod requirement;
mod view;

use serde::{Deserialize, Serialize};

pub use group::{Group, Groups, Rule};
pub use pace::Pace;
pub use requirement::{Condition, Requirement, SPREAD_GROUP};
pub use view::{Liveness, Member, ViewArguments, Wait};

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Arguments {
    /// IDs of the running nodes, to which the operation may send steps. If the list is empty, use only facts and stored
    /// state. Absent when a user runs the operation, which may then send steps to any node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Vec<String>>,
}

/// The result of the operation, returned as the table of its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// One entry per consensus group, for example one per channel.
    pub quorums: Vec<Quorum>,
}

/// The voters of one consensus group, and how many of them must run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Quorum {
    /// The plural noun that messages use for the voters, such as `validators` or `consenters of channel trade`.
    pub called: String,
    /// The subject IDs of all voters. Use any other name for a voter that is not a subject of the chain.
    pub voters: Vec<String>,
    /// The external voters that are down. An external voter belongs to another party or has no node, so the host cannot check its state
    /// itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub away: Vec<String>,
    /// The number of voters that must run.
    pub needed: Needed,
    /// Whether the plugin's hooks add and remove voters automatically. If true, a hook registers each new node as a voter before the node
    /// starts. A hook also unregisters the voter before its node is deleted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub follows: bool,
    /// What the user must do before removing a voter, usually a `kubectl chain run` command. The host replaces `{name}`
    /// with the voter's name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub hint: String,
}

/// The quorum size for n voters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Needed {
    /// More than half: n/2 + 1.
    #[default]
    Majority,
    /// At least two thirds: 2n/3, rounded up.
    TwoThirds,
    /// A fixed number, independent of n.
    #[serde(untagged)]
    Number(u32),
}

impl Needed {
    /// Returns how many of `voters` must run.
    #[must_use]
    pub fn of(self, voters: usize) -> usize {
        match self {
            _ if voters == 0 => 0,
            Self::Majority => voters / 2 + 1,
            Self::TwoThirds => voters.saturating_mul(2).div_ceil(3),
            Self::Number(number) => usize::try_from(number).unwrap_or(usize::MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fractions_are_of_whole_voters() {
        let all = |needed: Needed| [0, 1, 2, 3, 4, 5, 6, 7, 10].map(|voters| needed.of(voters));
        assert_eq!(all(Needed::Majority), [0, 1, 2, 2, 3, 3, 4, 4, 6]);
        assert_eq!(all(Needed::TwoThirds), [0, 1, 2, 2, 3, 4, 4, 5, 7]);
        assert_eq!(all(Needed::Number(1)), [0, 1, 1, 1, 1, 1, 1, 1, 1]);
    }

    #[test]
    fn an_answer_may_be_short() {
        let read = |needed: serde_json::Value| {
            let table = json!({"quorums": [{"voters": ["node/a"], "needed": needed}]});
            let answer: Answer = serde_json::from_value(table).unwrap();
            answer.quorums[0].needed
        };
        assert_eq!(read(json!("two-thirds")), Needed::TwoThirds);
        assert_eq!(read(json!("majority")), Needed::Majority);
        assert_eq!(read(json!(2)), Needed::Number(2));
        let quorum: Quorum = serde_json::from_value(json!({})).unwrap();
        assert_eq!(quorum, Quorum::default());
        assert!(serde_json::from_value::<Needed>(json!("half")).is_err());
    }
}
