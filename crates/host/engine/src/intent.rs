//! What the caller of an [`Engine`](crate::Engine) allows, beyond the fields of a request.

use std::sync::Arc;

use crate::guard::Step;
use crate::repair::OperatorError;

/// Settings that apply to all requests, such as confirmations that the user has given in advance.
///
/// Note for maintainers: add new command settings to this struct. A new field in a request struct would break the code that
/// constructs that struct.
///
/// ```ignore
/// let mut engine = Engine::new(connect, catalog);
/// engine.intent.yes = true;
/// ```
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Intent {
    /// Answers yes to every confirmation prompt of the [guard](crate::guard). This does not allow destroying the last copy of a
    /// ledger.
    pub yes: bool,
    /// Allows a step to destroy the last known copy of a ledger.
    pub allow_data_loss: bool,
    /// Allows a deletion to halt the network for other parties. The request types for other commands have their own `allow_quorum_loss`
    /// field.
    pub allow_quorum_loss: bool,
    /// The plugin options that identify the new, externally stored private key for `rotate`. Each entry is an option name and its
    /// value. An empty value removes the option.
    #[doc(hidden)]
    pub key_options: Vec<(String, String)>,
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
