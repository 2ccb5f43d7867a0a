//! Errors from orderers and peers, classified by whether a retry may help.

use std::fmt::Display;

use chain_plugin_sdk::{Diagnostics, error};
use fabric_transaction::failure::Verdict;

/// A failed call to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeError {
    /// The name of the node that was called, or of the channel.
    pub node: String,
    /// The error message.
    pub message: String,
    /// How the caller should react, such as by retrying or giving up.
    pub verdict: Verdict,
    /// Whether the call timed out.
    pub timed_out: bool,
    /// An explanation for the user, if the cause is known.
    pub hint: Option<String>,
}

impl NodeError {
    /// Creates an error without a hint.
    pub fn new(node: &str, message: impl Display, verdict: Verdict) -> Self {
        Self {
            node: node.to_owned(),
            message: message.to_string(),
            verdict,
            timed_out: false,
            hint: None,
        }
    }

    /// Sets the hint for the user.
    pub fn with_hint(mut self, words: Option<&'static str>) -> Self {
        self.hint = words.map(ToOwned::to_owned);
        self
    }

    /// Returns whether another attempt may succeed.
    pub fn is_retryable(&self) -> bool {
        self.verdict == Verdict::TryAgain
    }

    /// Converts the error into the diagnostics of a failed operation.
    pub fn into_diagnostics(self) -> Diagnostics {
        let fault = error("fabric", "", format!("{}: {}", self.node, self.message));
        vec![match self.hint {
            Some(hint) => fault.hint(hint),
            None => fault,
        }]
    }
}

impl From<NodeError> for Diagnostics {
    fn from(err: NodeError) -> Self {
        err.into_diagnostics()
    }
}

/// Formats an error and all its sources on one line.
pub fn error_chain(fault: &dyn std::error::Error) -> String {
    let mut text = fault.to_string();
    let mut cause = fault.source();
    while let Some(inner) = cause {
        text = format!("{text}: {inner}");
        cause = inner.source();
    }
    text
}
