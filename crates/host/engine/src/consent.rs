//! What the user has agreed to, for a command and for every step that it starts.

use std::sync::Arc;

use crate::guard::Step;
use crate::repair::OperatorError;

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
