//! Constructors for the steps and turns of operations.

use chain_plugin_sdk::{Act, Diagnostic, Outcome, Report, Step, Turn, error};
use serde_json::Value;

/// A step on a subject. With `timeout_ms` 0 the host's default limit applies.
pub fn step(on: &str, says: impl Into<String>, timeout_ms: u32, act: Act) -> Step {
    Step {
        on: on.to_owned(),
        says: says.into(),
        sensitive: false,
        timeout_ms,
        act,
    }
}

/// A turn that only waits, for `ms` milliseconds.
pub fn pause(on: &str, says: impl Into<String>, ms: u32) -> Turn {
    Turn::Steps(vec![step(
        on,
        says,
        ms.saturating_add(10_000),
        Act::Sleep(ms),
    )])
}

/// The successful end of an operation, with a table for machines.
pub fn done(text: impl Into<String>, table: &Value) -> Turn {
    done_with(text, table, Vec::new())
}

/// The successful end of an operation, with a table for machines and notes for the user.
pub fn done_with(text: impl Into<String>, table: &Value, notes: Vec<Diagnostic>) -> Turn {
    Turn::Done(Report {
        text: text.into(),
        table: table.to_string(),
        files: Vec::new(),
        notes,
    })
}

/// The end of an operation that failed. `hint` may be empty.
pub fn failed(code: &str, message: impl Into<String>, hint: &str) -> Turn {
    let fault = error(code, "", message);
    Turn::Failed(vec![if hint.is_empty() {
        fault
    } else {
        fault.hint(hint)
    }])
}

/// Whether a step succeeded whose answer has no content, such as `Act::Remember`.
///
/// # Errors
/// Why it failed.
pub fn step_result(outcome: Option<&Outcome>) -> Result<(), String> {
    match outcome.map(|outcome| &outcome.answer) {
        Some(Ok(_)) => Ok(()),
        Some(Err(failure)) => Err(failure.message.clone()),
        None => Err("the host returned no result".to_owned()),
    }
}
