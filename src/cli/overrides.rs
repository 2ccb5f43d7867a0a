//! The flags of `delete` and `restore` that override the protection of other parties.

use clap::{Arg, ArgAction, ArgMatches, Command};

const ID: &str = "host.override";

/// Adds the command's flag. A new field in its public `Args` struct would break users of the library.
pub(crate) fn with_flag(command: Command) -> Command {
    let (flag, help) = match command.get_name() {
        "delete" => (
            "allow-quorum-loss",
            "Delete the chain even if other parties lose quorum",
        ),
        "restore" => (
            "allow-data-loss",
            "Start the voters even if other parties have newer blocks, which are then lost",
        ),
        _ => return command,
    };
    command.arg(
        Arg::new(ID)
            .long(flag)
            .action(ArgAction::SetTrue)
            .help(help),
    )
}

/// Returns whether the command line has the flag.
pub(crate) fn is_set(matches: &ArgMatches) -> bool {
    matches
        .subcommand()
        .is_some_and(|(_, command)| matches!(command.try_get_one(ID), Ok(Some(true))))
}
