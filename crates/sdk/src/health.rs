//! Arguments and result of the hook `health`, which checks whether the network as a whole can commit transactions.
//!
//! `status --probe` and `doctor` call the hook once. `--wait` calls it until it reports no error. Each note of severity `error` in the
//! report fails the command, so the note must name the affected nodes and give a command as its hint. If an error concerns one node, set
//! its `path` to the node's ID.
//!
//! A node that does not answer is not an error here: the hook `status` reports it. If no node answers, report a warning.

use serde::{Deserialize, Serialize};

/// The code of an error that does not resolve by itself, such as an expired certificate. `--wait` fails at once on such an error.
pub const PERMANENT: &str = "permanent";

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Arguments {
    /// Ids of the nodes that have a pod, whether or not the pod is ready. Absent when a user runs the operation by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running: Option<Vec<String>>,
}

impl Arguments {
    /// Whether the operation may send steps to a node.
    #[must_use]
    pub fn is_running(&self, node: &str) -> bool {
        let running = self.running.as_ref();
        running.is_none_or(|ids| ids.iter().any(|id| id == node))
    }
}

/// The part of the report's table that the host reads. The table may have other keys too.
///
/// ```
/// let table = chain_plugin_sdk::health::Answer::new(["no block was produced in 20 s".to_owned()]);
/// assert_eq!(serde_json::json!(table).to_string(), r#"{"outages":["no block was produced in 20 s"]}"#);
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Answer {
    /// The messages of those reported errors that stop the chain from committing transactions. If this field is absent, the host cannot
    /// tell whether the reported errors stop the chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outages: Option<Vec<String>>,
}

impl Answer {
    /// Creates the result of the hook `health`. `outages` lists the errors that stop the chain from committing transactions, and is empty
    /// if the chain works.
    pub fn new(outages: impl IntoIterator<Item = String>) -> Self {
        Self {
            outages: Some(outages.into_iter().collect()),
        }
    }
}
