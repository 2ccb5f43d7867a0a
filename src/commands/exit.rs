//! Exit codes other than 0 and 1: `exec` exits with the code of its command.

/// Ends the program with a code of its own. As an error it is printed as it is, without `error:` before it.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Exit {
    /// The exit code.
    pub code: u8,
    /// What is printed.
    pub message: String,
}
