//! Prints usage errors and failures, and chooses the exit code.

use std::ffi::OsString;
use std::process::ExitCode;

use chain_commands::doctor::Halt;
use chain_diagnostic::{Diagnose, diagnostic, suggest, with_causes};
use chain_engine::change::FailedRevision;
use chain_model::finding::Remedy;
use chain_model::redact::known::{self, Author};
use chain_runtime::Catalog;
use clap::error::ErrorKind;

use crate::commands::Exit;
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
    printer.error(error.as_ref());
    code
}

/// Prints why a chain is halted, and how to fix it.
pub(super) fn print_halt(printer: &Printer, halt: &Halt, has_succeeded: bool) {
    printer.warning(diagnostic!(
        "chain {} cannot commit transactions",
        halt.chain
    ));
    for cause in &halt.causes {
        printer.warning(cause.diagnose());
    }
    // A remedy with a known command, such as `start`, is still needed.
    if has_succeeded
        && halt
            .causes
            .iter()
            .all(|cause| cause.remedy == Remedy::Manual)
    {
        let doctor = suggest!("doctor", halt.chain);
        printer.note(diagnostic!(
            "if this change was the fix, the nodes may need a minute; to check again, run: {doctor}"
        ));
    }
}

/// Builds the message for an error that is printed after [`print_halt`]. Omits the hints that work only on a running chain.
pub(super) fn after_halt(error: &anyhow::Error) -> Message {
    let hint = "first follow the hints above; then run this command again if it is still needed";
    let undo = FailedRevision::of(error.as_ref()).map(FailedRevision::undo_hint);
    Message::new(Level::Error, with_causes(error.as_ref()).message)
        .hint(hint)
        .hint(undo)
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

    use super::*;

    #[test]
    fn a_failed_health_check_keeps_the_remedy_of_the_plugin() {
        let error = chain_cluster::ClusterError::HealthGate {
            group: "validators".into(),
            member: "node1".into(),
            source: chain_diagnostic::diagnostic!("the chain has halted")
                .hint("kubectl chain run restart-validators")
                .into(),
        };
        let text = Message::new(Level::Error, with_causes(&error)).render(false);
        assert_eq!(
            text.lines().skip(1).collect::<Vec<_>>(),
            [
                "hint: kubectl chain run restart-validators",
                "hint: to continue once the cause is fixed, run the same command again"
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
