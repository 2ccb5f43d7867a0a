//! Requirements on non-voting nodes, such as endorsers, that must run for a transaction to commit.

use serde::{Deserialize, Serialize};

/// A pod label that a plugin may set. The host spreads pods with the same value across zones and Kubernetes nodes. The
/// default value is the subject's kind. Requires the host feature `spread-groups`.
pub const SPREAD_GROUP: &str = "chain.dev/spread-group";

/// A condition that must hold, in addition to the quorums, for transactions to commit. The hook `quorum` can return these in an optional
/// list `requirements`, next to `quorums`. The host uses them to report which failures a chain survives. Unlike a quorum, a requirement
/// never refuses a change. It only paces the restarts in the rollout group of the voters.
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
    /// Names the activity that fails if the condition does not hold, such as `endorsement of kv on channel trade`.
    pub name: String,
    /// The subjects that must run.
    pub needs: Condition,
}

/// A condition that states which subjects must be running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    untagged,
    rename_all_fields = "camelCase",
    expecting = "expected a subject ID, or an object with `atLeast` and `of`"
)]
#[non_exhaustive]
pub enum Condition {
    /// Holds if the subject with this ID is running. The host assumes that the subjects of other parties are always running.
    Running(String),
    /// At least a given number of the nested conditions hold.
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

    /// Evaluates the condition. The callback (`runs`) receives a subject ID, and returns whether that subject is running.
    pub fn holds(&self, runs: &dyn Fn(&str) -> bool) -> bool {
        match self {
            Self::Running(id) => runs(id),
            Self::Threshold { at_least, of } => {
                of.iter().filter(|condition| condition.holds(runs)).count() >= *at_least
            }
        }
    }
}
