//! What the caller of an [`Engine`](crate::Engine) allows, beyond the fields of a request.

use std::sync::Arc;

use crate::guard::Step;
use crate::repair::OperatorError;

/// Settings that apply to all requests. Add each new confirmation or setting of a command here, because a new field in a request type would
/// break the code that uses that type.
///
/// ```ignore
/// let mut engine = Engine::new(connect, catalog);
/// engine.intent.yes = true;
/// ```
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Intent {
    /// Confirms each step that the [guard](crate::guard) would ask about. This does not allow the loss of a last copy.
    pub yes: bool,
    /// Allows a step to destroy the last known copy of a ledger.
    pub allow_data_loss: bool,
    /// Allows a deletion to halt the network for other parties. The request types for other commands have their own `allow_quorum_loss`
    /// field.
    pub allow_quorum_loss: bool,
    /// Identifies the external key that `rotate` switches to, as pairs of option name and value. An empty value removes the option.
    #[doc(hidden)]
    pub key_options: Vec<(String, String)>,
    /// Asks the user about a step. It may block.
    pub confirm: Option<Confirm>,
}

/// Asks [`Step::question`]. The step has already been reported as a warning.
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
