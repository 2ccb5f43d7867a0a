//! Adds `--accept-plugin` to the commands that run a chain's plugins but cannot change which plugin builds the chain uses.

use clap::{Arg, ArgAction, ArgMatches, Command};

/// The ID that the flag has in all commands.
const ID: &str = "accept_plugin";
const COMMANDS: [&str; 22] = [
    "backup",
    "connect",
    "dashboard",
    "doctor",
    "export",
    "graph",
    "image",
    "images",
    "metrics",
    "repair",
    "report",
    "reset",
    "restart",
    "rotate",
    "run",
    "scale",
    "start",
    "status",
    "stop",
    "take-over",
    "test",
    "wait",
];

/// Adds the flag to a command, unless a plugin has a flag with this name.
pub(crate) fn with_flag(command: Command) -> Command {
    if command.get_name() == "set" {
        return command.mut_subcommands(with_flag);
    }
    if !COMMANDS.contains(&command.get_name())
        || command
            .get_arguments()
            .any(|arg| arg.get_long() == Some("accept-plugin"))
    {
        return command;
    }
    let flag = Arg::new(ID)
        .long("accept-plugin")
        .value_name("PLUGIN")
        .action(ArgAction::Append);
    command.arg(
        flag.help("Accept a plugin build that the chain stores; may be repeated")
            .help_heading(None),
    )
}

/// Returns the values of the flag in a parsed command line.
pub(crate) fn names(matches: &ArgMatches) -> Vec<String> {
    match matches.subcommand() {
        Some((_, inner)) => names(inner),
        None => matches
            .try_get_many(ID)
            .ok()
            .flatten()
            .into_iter()
            .flatten()
            .cloned()
            .collect(),
    }
}

/// Returns whether the command only previews a change.
pub(crate) fn is_preview(matches: &ArgMatches) -> bool {
    let value = |id: &str| matches.try_get_raw(id).ok()??.next_back()?.to_str();
    match matches.subcommand() {
        Some((name, inner)) => name == "diff" || is_preview(inner),
        None => {
            !matches!(value("dry_run"), None | Some("none" | "false"))
                || value("output") == Some("spec")
        }
    }
}
