//! What must run, besides the voters, for a transaction to commit.

use serde::{Deserialize, Serialize};

/// A pod label that a plugin may set. The host spreads pods with the same value across zones and Kubernetes nodes. The
/// default value is the subject's kind. Requires the host feature `spread-groups`.
pub const SPREAD_GROUP: &str = "chain.dev/spread-group";

/// An entry of `requirements`, an optional list beside `quorums` in the result of the hook `quorum`. The host uses it to
/// report which failures a chain survives. Unlike a quorum, a requirement never blocks a change.
///
/// ```
/// use chain_plugin_sdk::quorum::{Condition, Requirement};
///
/// let peers = ["peer/a", "peer/b"].map(|id| Condition::Running(id.into()));
/// let endorsement = Requirement { name: "endorsement of kv".into(), needs: Condition::any(peers) };
/// assert!(endorsement.needs.holds(&|id| id == "peer/b"));
/// assert!(!endorsement.needs.holds(&|_| false));
/// assert_eq!(
///     serde_json::json!(endorsement)["needs"],
///     serde_json::json!({"atLeast": 1, "of": ["peer/a", "peer/b"]}),
/// );
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    /// What fails if the condition does not hold, such as `endorsement of kv on channel trade`.
    pub name: String,
    /// The subjects that must run.
    pub needs: Condition,
}

/// A condition on which subjects run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    untagged,
    rename_all_fields = "camelCase",
    expecting = "expected a subject ID, or an object with `atLeast` and `of`"
)]
#[non_exhaustive]
pub enum Condition {
    /// The subject with this ID runs. The host assumes that the subjects of other parties run.
    Running(String),
    /// Some of several conditions hold.
    Threshold {
        /// How many conditions must hold.
        at_least: usize,
        /// The conditions.
        of: Vec<Condition>,
    },
}

impl Condition {
    /// Requires one of the conditions.
    pub fn any(conditions: impl IntoIterator<Item = Self>) -> Self {
        Self::Threshold {
            at_least: 1,
            of: conditions.into_iter().collect(),
        }
    }

    /// Requires all of the conditions.
    pub fn all(conditions: impl IntoIterator<Item = Self>) -> Self {
        let of: Vec<Self> = conditions.into_iter().collect();
        Self::Threshold {
            at_least: of.len(),
            of,
        }
    }

    /// Evaluates the condition. `runs` receives a subject ID.
    pub fn holds(&self, runs: &dyn Fn(&str) -> bool) -> bool {
        match self {
            Self::Running(id) => runs(id),
            Self::Threshold { at_least, of } => {
                of.iter().filter(|condition| condition.holds(runs)).count() >= *at_least
            }
        }
    }
}
