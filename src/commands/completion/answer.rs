//! Answers kubectl's completion requests for command lines that start with `kubectl chain`.
//!
//! This code runs on every press of Tab. It must finish within 100 ms, and never writes files, prompts the user or reports errors.

mod candidates;
mod chains;
mod command_line;
#[cfg(test)]
mod examples;
mod kubeconfig;
mod live;
mod operations;
mod plugins;
mod values;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Command;

use self::candidates::Candidates;
use self::command_line::{CommandLine, Last, is_repeatable};
use self::plugins::Plugins;
use crate::commands::explain;
use crate::ui::Printer;
use chain_runtime::Catalog;

/// The first argument of a completion request. Cobra programs such as kubectl use the same hidden command.
pub(crate) const REQUEST: &str = "__complete";

/// Prints the completions for the last element of `words`. That element may be an empty string. `root` is the parser of the whole command
/// line.
pub fn main(
    root: &Command,
    words: &[OsString],
    catalog: &Catalog,
    stack: Option<&str>,
    printer: &Printer,
) -> ExitCode {
    let line = CommandLine::read(root, words);
    let plugins = Plugins::of(catalog, stack);
    let mut candidates = offered(&line, &plugins);
    let is_first = matches!(line.last, Last::Argument) && line.arguments.is_empty();
    if line.command.get_name() == "explain" && is_first && !line.is_help {
        for (path, summary) in explain::completions(&line.typed, catalog) {
            candidates.add(path, summary);
        }
    }
    let answer = candidates.answer(&line.typed);
    // Ignore write errors, because completion cannot display them.
    let _ = printer
        .data(answer.as_bytes())
        .and_then(|()| printer.flush());
    ExitCode::SUCCESS
}

fn offered(line: &CommandLine<'_>, plugins: &Plugins<'_>) -> Candidates {
    match line.last {
        Last::Flag => flags(line),
        Last::Value(flag) => values::candidates(flag, line, plugins),
        Last::Attached(flag) => {
            let before: String = line.typed.chars().take(2).collect();
            values::candidates(flag, line, plugins).behind(&before)
        }
        Last::Unknown => Candidates::default(),
        Last::Argument => {
            let mut all = Candidates::default();
            if line.arguments.is_empty() {
                all.append(commands(line.command));
            }
            if let Some(arg) = line.next_argument().filter(|_| !line.is_help) {
                all.append(values::candidates(arg, line, plugins));
            }
            all
        }
    }
}

/// Returns the visible subcommands of `command`.
fn commands(command: &Command) -> Candidates {
    let mut names = Candidates::default();
    for below in command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set())
    {
        let about = below.get_about().map(ToString::to_string);
        names.add(below.get_name(), about.unwrap_or_default());
    }
    if command.has_subcommands() && !command.is_disable_help_subcommand_set() {
        names.add("help", "Print the help of a command");
    }
    names
}

/// Returns the flags that can still be added: flags that are not on the command line yet, and repeatable flags.
fn flags(line: &CommandLine<'_>) -> Candidates {
    let mut names = Candidates::default();
    for flag in line.flags() {
        if flag.is_hide_set() || (line.has(flag) && !is_repeatable(flag)) {
            continue;
        }
        let about = flag.get_help().map(ToString::to_string).unwrap_or_default();
        if let Some(letter) = flag.get_short() {
            names.add(format!("-{letter}"), about.as_str());
        }
        if let Some(name) = flag.get_long() {
            names.add(format!("--{name}"), about);
        }
    }
    names.add("--help", "Print help");
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the completion output for the words after `kubectl chain`, without a cluster.
    fn answer(line: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let mut words = vec![
            OsString::from("--kubeconfig"),
            folder.path().join("none").into(),
        ];
        words.extend(line.split(' ').map(OsString::from));
        let (printer, seen) = Printer::capture(false);
        let catalog = Catalog::built_in().unwrap();
        let code = crate::app::dispatch::complete(&words, &catalog, &printer);
        assert_eq!(format!("{code:?}"), format!("{:?}", ExitCode::SUCCESS));
        assert_eq!(seen.err(), "");
        seen.out()
    }

    #[test]
    fn commands_are_told_with_what_they_do() {
        assert_eq!(answer("crea"), "create\tCreate a chain\n:4\n");
        let all = answer("");
        for line in ["get\tList chains, or show one\n", "help\t", "plugin\t"] {
            assert!(all.contains(line), "{all}");
        }
        assert!(answer("plugin ").contains("\ninfo\t"));
        assert!(answer("completion ").contains("\ninstall\t"));
        assert!(answer("completion ").starts_with("bash\n"));
        assert_eq!(answer("unknown "), ":4\n");
        assert!(answer("help lo").starts_with("logs\t"));
        assert_eq!(answer("help logs "), ":4\n");
    }

    #[test]
    fn a_flag_is_told_until_it_is_given() {
        let one = "--no-headers\tDo not print headers\n:4\n";
        assert_eq!(answer("get --no"), one);
        assert_eq!(answer("get --no-headers --no"), ":4\n");
        assert!(answer("get -").contains("\n-A\t"));
        assert!(answer("create -f a --filen").starts_with("--filename\t"));
        assert!(answer("-n team get --cont").starts_with("--context\t"));
        assert_eq!(answer("-n team get --namesp"), ":4\n");
        assert_eq!(answer("logs -- --fol"), ":4\n");
    }

    #[test]
    fn flags_of_plugins_are_those_of_the_stack() {
        let of = |stack: &str| answer(&format!("create --stack {stack} --consensus-"));
        assert!(of("quorum").contains("--consensus-block-period\t"));
        assert!(!of("cita-cloud").contains("--consensus-block-period\t"));
        let values = answer("create --stack quorum --consensus q");
        assert!(values.starts_with("qbft\tquorum: "), "{values}");
    }

    #[test]
    fn values_are_told_for_each_way_to_write_a_flag() {
        let whole = answer("get -o ");
        assert_eq!(whole.lines().count(), 6, "{whole}");
        assert!(answer("get -o=y").starts_with("yaml\t"));
        assert!(answer("get --output=y").starts_with("yaml\t"));
        assert!(answer("get -oy").starts_with("-oyaml\t"));
        assert!(answer("create --dry-run=s").starts_with("server\t"));
        assert!(answer("create --expose-type N").starts_with("NodePort\n"));
    }

    #[test]
    fn paths_are_left_to_the_shell() {
        assert_eq!(answer("create -f "), ":0\n");
        assert_eq!(answer("create --output-dir "), ":16\n");
        assert_eq!(answer("run --plugin "), "wasm\n:8\n");
        assert_eq!(answer("get --request-timeout "), ":4\n");
    }

    #[test]
    fn without_a_cluster_there_are_no_names_and_no_words_about_it() {
        for line in ["delete ", "logs ", "logs --chain=", "-n ", "--context "] {
            assert_eq!(answer(line), ":4\n", "{line}");
        }
        assert!(answer("run add-v").starts_with("add-validator\t"));
        assert!(answer("set image consens").starts_with("consensus=\t"));
        assert_eq!(answer("cp nod"), ":0\n", "files may be meant");
    }
}
