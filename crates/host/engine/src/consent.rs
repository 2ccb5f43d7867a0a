//! What the user has agreed to, for a command and for every step that it starts.

use chain_diagnostic::Text;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The confirmations that the user has given in advance, and the way to ask for others.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Consent {
    /// Answers yes to every confirmation prompt of the [guard](crate::guard). This does not allow destroying the last copy of a
    /// ledger.
    pub yes: bool,
    /// Allows a step to destroy the last known copy of a ledger.
    pub allow_data_loss: bool,
    /// The callback that asks the user to confirm an irreversible step. The callback may block.
    pub confirm: Option<Confirm>,
}

/// A callback that shows [`Step::question`] to the user and returns the answer. The step's effects have already been printed as a
/// warning.
pub type Confirm = Arc<dyn Fn(&Step) -> Result<Answer, OperatorError> + Send + Sync>;

/// The result of a [`Confirm`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Answer {
    /// The user has confirmed the step.
    Yes,
    /// The user has declined the step.
    No,
    /// The user cannot be asked, as in a script.
    Unavailable,
}

/// Why an [`Operator`] could not answer.
pub type OperatorError = Box<dyn std::error::Error + Send + Sync>;

/// The kind of confirmation that a step needs from the user. A step that destroys the last copy of data has stricter rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Confirmation {
    /// No confirmation is needed, because the user has requested this change.
    Implied,
    /// A user at a terminal is asked. A script continues.
    Optional,
    /// A user is asked. Scripts and programs need `--yes`.
    Required,
}

/// A step that cannot be undone.
#[derive(Debug, Clone)]
pub struct Step {
    /// The step as a noun phrase, such as `the repair of node0`.
    pub action: String,
    /// The step's effects, such as `deletes PVC demo-node0-data`.
    pub effects: Vec<String>,
    /// The confirmation question.
    pub question: Text,
    /// The name that the user must type to confirm. If `None`, the user answers yes or no.
    pub name: Option<String>,
    /// Whether the user must confirm the step.
    pub confirmation: Confirmation,
    /// For each ledger that this step removes from a node, the copies that remain on other nodes.
    pub copies: Copies,
    /// True if the step may destroy the last copy of a ledger without `--allow-data-loss`. This is set for `--purge`, and if the
    /// data stays on its volume.
    pub needs_no_copy: bool,
    /// Suggestions for avoiding the loss. If the step is refused, the error message lists these suggestions first.
    pub remedies: Vec<Text>,
    /// The command line that the user ran, if known. Hints use it to suggest the same command with an extra flag, such as `-y`.
    pub command: Option<String>,
}

/// Maps each ledger that a step deletes from a node to the other nodes that still have that ledger. Both are stored as display text
/// for messages.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Copies(pub(crate) BTreeMap<String, Vec<String>>);
