//! Prints usage errors and failures, and chooses the exit code.

use std::ffi::OsString;
use std::process::ExitCode;

use chain_engine::change::FailedRevision;
use chain_engine::doctor::Halt;
use chain_model::finding::Remedy;
use chain_model::redact::known::{self, Author};
use chain_process::suggestion::suggest;
use chain_runtime::Catalog;
use clap::error::ErrorKind;

use crate::commands::{Exit, hint};
use crate::ui::{self, Level, Message, Printer};

/// Prints help, the version or a usage error.
pub(super) fn usage(
    printer: &Printer,
    error: &clap::Error,
    args: &[OsString],
    catalog: &Catalog,
) -> ExitCode {
    let text = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            super::help::render(args, catalog)
        }
        _ => error.render(),
    };
    if matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    ) {
        let shown = if printer.out_color() {
            text.ansi().to_string()
        } else {
            text.to_string()
        };
        let _ = printer.data(shown.as_bytes());
        let _ = printer.flush();
        return ExitCode::SUCCESS;
    }
    let shown = if printer.err_color() {
        text.ansi().to_string()
    } else {
        text.to_string()
    };
    printer.styled_note(&known::hide(shown.trim_end(), Author::Host));
    ExitCode::from(2)
}

/// Prints an error with its hint, and returns the exit code. A broken pipe is success.
pub(super) fn fail(printer: &Printer, error: &anyhow::Error, code: ExitCode) -> ExitCode {
    if ui::is_broken_pipe(error.as_ref()) {
        return ExitCode::SUCCESS;
    }
    if let Some(Exit { code, message }) = error.downcast_ref::<Exit>() {
        printer.note(message);
        return ExitCode::from(*code);
    }
    printer.message(&with_hints(error));
    code
}

/// Builds the message for an error, with its hints. A plugin's specific hint comes before this program's general hint.
fn with_hints(error: &anyhow::Error) -> Message {
    let message = Message::from_error(error.as_ref());
    match undo_hint(error) {
        Some(undo) => message
            .add_hint(&undo)
            .add_hint("to continue once the cause is fixed, run the same command again"),
        None => match hint(error) {
            Some(hint) => message.add_hint(&hint),
            None => message,
        },
    }
}

fn undo_hint(error: &anyhow::Error) -> Option<String> {
    let command = FailedRevision::of(error.as_ref())?.rollback_command();
    Some(format!("to undo the change, run: {command}"))
}

/// Prints why a chain is halted, and how to fix it.
pub(super) fn print_halt(printer: &Printer, halt: &Halt, has_succeeded: bool) {
    printer.warning(&format!("chain {} cannot commit transactions", halt.chain));
    for cause in &halt.causes {
        printer.message(&Message::new(Level::Warning, &cause.message).hint(cause.hint.as_ref()));
    }
    // A remedy with a known command, such as `start`, is still needed.
    if has_succeeded
        && halt
            .causes
            .iter()
            .all(|cause| cause.remedy == Remedy::Manual)
    {
        let doctor = suggest!("doctor", halt.chain);
        printer.note(&format!(
            "if this change was the fix, the nodes may need a minute; to check again, run: {doctor}"
        ));
    }
}

/// Builds the message for an error that is printed after [`print_halt`]. Omits the hints that work only on a running chain.
pub(super) fn after_halt(error: &anyhow::Error) -> Message {
    let hint = "first follow the hints above; then run this command again if it is still needed";
    let message = Message::from_error(error.as_ref()).hint(Some(hint));
    undo_hint(error)
        .iter()
        .fold(message, |message, undo| message.add_hint(undo))
}

/// Returns the exit code for a failed command. `diff` fails with 2, because 1 means that it found differences.
pub(super) fn failure_code(args: &[OsString]) -> ExitCode {
    // Return early, because finding the subcommand builds the whole parser.
    if !args.iter().any(|word| word == "diff") {
        return ExitCode::FAILURE;
    }
    match super::verb(args).as_deref() {
        Some("diff") => ExitCode::from(2),
        _ => ExitCode::FAILURE,
    }
}

#[cfg(test)]
mod tests {
    use chain_process::text::{HINT, compose};

    use super::*;

    #[test]
    fn a_failed_health_check_keeps_the_remedy_of_the_plugin() {
        let error = chain_cluster::ClusterError::HealthGate {
            group: "validators".into(),
            member: "node1".into(),
            source: compose!("the chain has halted{HINT}kubectl chain run restart-validators")
                .into(),
        };
        let text = with_hints(&error.into()).render(false);
        assert_eq!(
            text.lines().skip(1).collect::<Vec<_>>(),
            [
                "hint: kubectl chain run restart-validators",
                "hint: fix the cause, then run the same command again to resume"
            ]
        );
    }

    #[test]
    fn a_diff_that_fails_is_not_taken_for_a_difference() {
        let code = |line: &str| {
            let words = std::iter::once("kubectl-chain").chain(line.split_whitespace());
            let args: Vec<OsString> = words.map(OsString::from).collect();
            format!("{:?}", failure_code(&args))
        };
        let (failed, two) = (ExitCode::FAILURE, ExitCode::from(2));
        assert_eq!(code("-n team diff -f x"), format!("{two:?}"));
        assert_eq!(code("apply diff"), format!("{failed:?}"));
    }
}
