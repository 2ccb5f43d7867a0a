//! Checks every command that a test's output suggests: the command line parser must accept it, and it must name a namespace.

use std::process::{Command, Output};
use std::sync::LazyLock;

use chain_runtime::Catalog;
use clap::error::ErrorKind;
use kubectl_chain::app;

/// If the output suggests one of these subcommands, the suggested command must name a namespace.
const VERBS: &str = "apply backup cp create dashboard delete describe diff doctor events exec export get graph history join list \
    logs metrics port-forward repair report restart restore rollback rotate run scale set start status stop take-over wait";

static CATALOG: LazyLock<Catalog> = LazyLock::new(|| Catalog::built_in().unwrap());

/// Returns the suggested commands in `text`, without the leading `kubectl chain`.
pub fn suggested(text: &str) -> Vec<&str> {
    let starts = text.split("kubectl chain ").skip(1);
    let commands = starts.map(|rest| rest.split(['`', '\n', ';']).next().unwrap().trim());
    let has_verb = |command: &&str| {
        VERBS
            .split(' ')
            .any(|verb| command.split(' ').next() == Some(verb))
    };
    commands.filter(has_verb).collect()
}

/// Checks the output of `kubectl chain LINE -n NAMESPACE`.
pub fn check(line: &str, output: &Output) {
    let mut text = String::from_utf8_lossy(&output.stderr).into_owned();
    if text.contains("Usage: ") || text.contains("For more information, try") {
        return;
    }
    let is_report = ["status", "doctor", "describe"]
        .iter()
        .any(|verb| line.starts_with(verb));
    if is_report && !line.contains(" -o") && !line.contains("--help") {
        text.push_str(&String::from_utf8_lossy(&output.stdout));
    }
    for command in suggested(&text) {
        let words = split(command);
        let has = |flag: &str| words.iter().any(|word| word == flag);
        assert!(
            has("-n") || has("-A") || has("--help"),
            "`{line}` suggests a command without a namespace: {command}\n{text}"
        );
        let arguments = std::iter::once("kubectl-chain".to_owned()).chain(words);
        // Fail only for unknown or conflicting arguments. Invalid values are allowed, because a hint may contain placeholders such as `N`
        // and `FILE`.
        if let Err(error) = app::parse(arguments, &CATALOG) {
            let is_wrong = matches!(
                error.kind(),
                ErrorKind::UnknownArgument
                    | ErrorKind::InvalidSubcommand
                    | ErrorKind::ArgumentConflict
            );
            assert!(!is_wrong, "`{line}` suggests: {command}\n{error}");
        }
    }
}

/// Splits a command as a shell does, up to a redirection, a pipe or `&&`.
fn split(command: &str) -> Vec<String> {
    let ends = [" >", " |", " &&"].map(|operator| command.find(operator));
    let command = &command[..ends.into_iter().flatten().min().unwrap_or(command.len())];
    let script = format!("set -f; printf '%s\\0' {command}");
    let output = Command::new("sh").args(["-c", &script]).output().unwrap();
    assert!(output.status.success(), "a shell cannot read: {command}");
    let words = String::from_utf8(output.stdout).unwrap();
    words.split_terminator('\0').map(str::to_owned).collect()
}

/// Returns the hints of an error and its causes.
pub fn hints_of(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    chain_diagnostic::joined_hints(&chain_diagnostic::with_causes(error).hints)
}
