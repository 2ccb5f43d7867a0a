//! Prompts the user at the terminal.

use std::io::{BufRead as _, IsTerminal as _};
use std::sync::Arc;

use anyhow::Context as _;
use chain_diagnostic::Diagnostic;
use chain_engine::consent::{Answer, Confirm};

use crate::ui::Printer;

/// Returns whether a person can see a question and answer it.
pub(crate) fn is_interactive(printer: &Printer) -> bool {
    std::io::stdin().is_terminal() && printer.err_is_terminal()
}

/// Prints a question, and returns the trimmed answer.
///
/// Fails with the message `without_terminal` if standard input is not a terminal.
pub fn ask(
    printer: &Printer,
    question: impl Into<Diagnostic>,
    without_terminal: impl Into<Diagnostic>,
) -> anyhow::Result<String> {
    printer.note(question);
    if !std::io::stdin().is_terminal() {
        return Err(without_terminal.into().into());
    }
    let mut answer = String::new();
    std::io::stdin()
        .lock()
        .read_line(&mut answer)
        .context("cannot read the answer")?;
    Ok(answer.trim().to_owned())
}

/// Returns a callback that asks the user at the terminal to confirm each risky step.
pub(crate) fn confirm_steps(printer: &Printer) -> Confirm {
    let printer = printer.clone();
    Arc::new(move |step| {
        // Do not ask if stdin is not a terminal. Also skip an optional question if stderr goes to a file, because the command would wait
        // for an answer to a question that the user cannot see.
        if !std::io::stdin().is_terminal() || (step.is_optional() && !printer.err_is_terminal()) {
            return Ok(Answer::Unavailable);
        }
        let answer = ask(&printer, &step.question, "")?;
        let is_confirmed = match &step.name {
            Some(name) => answer == *name,
            None => ["y", "yes"].contains(&answer.to_lowercase().as_str()),
        };
        Ok(if is_confirmed {
            Answer::Yes
        } else {
            Answer::No
        })
    })
}
