//! Constructors for diagnostics.

use std::fmt::Display;

use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, error, warning};

/// Returns one error about the value at `path`.
pub fn refuse(code: &str, path: &str, message: impl Into<String>) -> Diagnostics {
    vec![error(code, path, message)]
}

/// Returns one error about the value at `path`, with a hint that tells the user what to do.
pub fn refuse_with(
    code: &str,
    path: &str,
    message: impl Into<String>,
    hint: impl Into<String>,
) -> Diagnostics {
    vec![error(code, path, message).hint(hint)]
}

/// Returns an informational diagnostic, which requires no action from the user.
pub fn info(code: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic {
        severity: Severity::Info,
        ..warning(code, "", message)
    }
}

/// Returns a function for `map_err` that converts any error to a diagnostic about the value at `path`.
pub fn at<E: Display>(code: &'static str, path: &'static str) -> impl Fn(E) -> Diagnostics {
    move |fault| refuse(code, path, fault.to_string())
}
