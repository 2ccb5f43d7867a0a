//! Arguments and result of the hook `test`, which commits one transaction on each ledger, as an application would.
//!
//! The transaction must change no application state. The report's table is a list of [`Commit`]. If a ledger does not commit the
//! transaction in time, add a note of severity `error` for that ledger. For a ledger that cannot be tested, add a warning.

use serde::{Deserialize, Serialize};

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Arguments {
    /// IDs of the nodes whose pods are ready. Absent when a user runs the operation by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Vec<String>>,
    /// How long the operation may take, for all ledgers together.
    pub timeout_ms: u64,
}

impl Default for Arguments {
    fn default() -> Self {
        Self {
            ready: None,
            timeout_ms: 60_000,
        }
    }
}

impl Arguments {
    /// Whether the operation may send steps to a node.
    #[must_use]
    pub fn is_ready(&self, node: &str) -> bool {
        let ready = self.ready.as_ref();
        ready.is_none_or(|ids| ids.iter().any(|id| id == node))
    }
}

/// A committed transaction.
///
/// ```
/// use chain_plugin_sdk::{Report, test_transaction::Commit};
///
/// let commit = Commit { ledger: "trade".into(), transaction: "5c50".into(), block: 7, latency_ms: 310 };
/// assert_eq!(
///     Report::from_table(&[commit]).table,
///     r#"[{"ledger":"trade","transaction":"5c50","block":7,"latencyMs":310}]"#,
/// );
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Commit {
    /// The name of the ledger, such as a channel name. If the chain has only one ledger, its name is "".
    #[serde(default)]
    pub ledger: String,
    /// The ID or hash of the transaction.
    pub transaction: String,
    /// The number of the block that contains the transaction.
    pub block: u64,
    /// The time from the submission until a node confirmed the commit.
    pub latency_ms: u64,
}
