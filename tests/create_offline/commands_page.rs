//! Generates `docs/reference/commands.md` from the command line definition. `BLESS=1` updates the page.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chain_runtime::Catalog;
use clap::{Arg, Command};
use kubectl_chain::app;

use super::generated;

/// A flag is described once if at least this many commands define it identically.
const MIN_SHARED: usize = 3;

const HEADER: &str = "| Argument | Description |\n| --- | --- |\n";

fn name(arg: &Arg) -> String {
    arg.get_long()
        .map_or_else(|| arg.to_string(), |long| format!("--{long}"))
}

fn row(arg: &Arg) -> String {
    let short = arg.get_short().map(|letter| format!("-{letter}, "));
    let mut text = arg.get_help().unwrap().to_string().replace('\n', " ");
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let values = values.iter().filter(|value| !value.is_hide_set());
        let values: Vec<String> = values
            .map(|value| format!("`{}`", value.get_name()))
            .collect();
        if !values.is_empty() && !arg.is_hide_possible_values_set() {
            write!(text, ": {}", values.join(", ")).unwrap();
        }
        if let Some(default) = arg.get_default_values().first() {
            write!(text, " (default: `{}`)", default.display()).unwrap();
        }
    }
    let term = format!("{}{arg}", short.unwrap_or_default());
    let [term, text] = [term, text].map(|cell| cell.replace('|', "\\|"));
    format!("| `{term}` | {text} |\n")
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_own = |arg: &&Arg| !arg.is_hide_set() && !arg.is_global_set() && arg.get_id() != "help";
    command.get_arguments().filter(is_own)
}

/// Returns a command and its subcommands.
fn with_nested(command: &Command) -> Vec<&Command> {
    let nested = command.get_subcommands().flat_map(with_nested);
    std::iter::once(command).chain(nested).collect()
}

/// Finds the flags that at least `MIN_SHARED` commands define identically. Returns the most common table row for each of these flags, by
/// flag name.
fn shared_rows(root: &Command) -> BTreeMap<String, String> {
    let mut counts: BTreeMap<(String, String), usize> = BTreeMap::new();
    let all = with_nested(root).into_iter().flat_map(arguments);
    for flag in all.filter(|arg| !arg.is_positional()) {
        *counts.entry((name(flag), row(flag))).or_default() += 1;
    }
    counts.retain(|_, count| *count >= MIN_SHARED);
    let mut rows: Vec<_> = counts.into_iter().collect();
    rows.sort_by_key(|(_, count)| *count);
    rows.into_iter().map(|(entry, _)| entry).collect()
}

fn section(command: &Command, shared: &BTreeMap<String, String>) -> String {
    let path = command.get_bin_name().unwrap();
    let title = path.trim_start_matches("kubectl chain ");
    let mut text = format!("### {title}\n\n{}.\n\n", command.get_about().unwrap());
    let arguments = arguments(command).filter(|arg| arg.get_id() != "chain_flag");
    let (common, own): (Vec<&Arg>, Vec<&Arg>) =
        arguments.partition(|arg| shared.get(&name(arg)) == Some(&row(arg)));
    if !own.is_empty() {
        let rows: String = own.into_iter().map(row).collect();
        writeln!(text, "{HEADER}{rows}").unwrap();
    }
    if !common.is_empty() {
        let names: Vec<String> = common
            .iter()
            .map(|arg| format!("`{}`", name(arg)))
            .collect();
        writeln!(text, "Shared flags: {}.\n", names.join(", ")).unwrap();
    }
    text
}

#[test]
fn the_command_reference_is_up_to_date() {
    let mut root = app::command(&Catalog::default()).disable_help_subcommand(true);
    root.build();
    let shared = shared_rows(&root);
    let mut text = String::new();
    for (title, commands) in app::grouped(&root) {
        writeln!(text, "## {title}\n").unwrap();
        for command in commands.into_iter().flat_map(with_nested) {
            text.push_str(&section(command, &shared));
        }
    }
    let rows: String = shared.into_values().collect();
    writeln!(text, "## Shared flags\n\n{HEADER}{rows}").unwrap();
    let global = root.get_arguments().filter(|arg| arg.is_global_set());
    let rows: String = global.filter(|arg| !arg.is_hide_set()).map(row).collect();
    writeln!(text, "## Global flags\n\n{HEADER}{rows}").unwrap();
    generated::compare("reference/commands.md", "commands", &text);
}
