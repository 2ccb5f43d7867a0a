//! The steps and reports of operations.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Diagnostics, Report, Step};
use serde_json::Value;

use crate::fault::refuse_with;

/// Creates a step that runs on the given subject (`on`). If `timeout_ms` is 0, the host's default timeout applies.
pub fn step(on: &str, says: impl Into<String>, timeout_ms: u32, act: Act) -> Step {
    Step {
        on: on.to_owned(),
        says: says.into(),
        sensitive: false,
        timeout_ms,
        act,
    }
}

/// A report without files.
pub fn report(text: impl Into<String>, table: &Value, notes: Diagnostics) -> Report {
    Report {
        text: text.into(),
        table: table.to_string(),
        files: Vec::new(),
        notes,
    }
}

/// Runs a step that returns no data, such as `remember`, and converts a failure to a diagnostic.
pub async fn perform(runner: &StepRunner, step: Step) -> Result<(), Diagnostics> {
    let context = format!("{}: {}", step.on, step.says);
    let answer = runner.act(step).await.answer;
    answer.map(drop).map_err(|failure| {
        let message = format!("{context} failed: {}", failure.message);
        refuse_with("step", "", message, "run the same command again")
    })
}
