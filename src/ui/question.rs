//! Prompts the user at the terminal.

use std::io::{BufRead as _, IsTerminal as _};

use anyhow::{Context as _, bail};

use crate::ui::Printer;

/// Whether a person can see a question and answer it.
pub fn is_interactive(printer: &Printer) -> bool {
    std::io::stdin().is_terminal() && printer.err_is_terminal()
}

/// Prints a question, and returns the trimmed answer.
///
/// # Errors
/// Standard input is not a terminal. The message is then `without_terminal`.
pub fn ask(printer: &Printer, question: &str, without_terminal: &str) -> anyhow::Result<String> {
    printer.note(question);
    if !std::io::stdin().is_terminal() {
        bail!("{without_terminal}");
    }
    let mut answer = String::new();
    std::io::stdin()
        .lock()
        .read_line(&mut answer)
        .context("cannot read the answer")?;
    Ok(answer.trim().to_owned())
}
