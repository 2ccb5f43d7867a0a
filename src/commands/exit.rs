//! Exit codes other than 0 and 1: `exec` exits with the code of its command.

use chain_diagnostic::Diagnose;

/// An error that ends the program with a specific exit code. Its message is printed without the `error:` prefix.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("{message}")]
pub struct Exit {
    /// The exit code.
    pub code: u8,
    /// The message to print.
    pub message: String,
}
