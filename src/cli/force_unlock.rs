//! `--force-unlock`, which every command that changes a chain accepts.

use clap::{Arg, ArgAction, ArgMatches, Command};

use chain_engine::transaction::WhenBusy;

const ID: &str = "host.force-unlock";
const FLAG: &str = "force-unlock";
const COMMANDS: [&str; 20] = [
    "apply",
    "backup",
    "clone",
    "connect",
    "create",
    "delete",
    "doctor",
    "image",
    "join",
    "repair",
    "reset",
    "restart",
    "restore",
    "rollback",
    "rotate",
    "run",
    "scale",
    "start",
    "stop",
    "take-over",
];

/// Adds the flag to a command that takes the lock. A plugin's flag with the same name takes precedence.
pub(crate) fn with_flag(command: Command) -> Command {
    let name = command.get_name();
    if name == "set" {
        return command.mut_subcommands(with_flag);
    }
    if !COMMANDS.contains(&name)
        || command
            .get_arguments()
            .any(|arg| arg.get_long() == Some(FLAG))
    {
        return command;
    }
    let flag = Arg::new(ID).long(FLAG).action(ArgAction::SetTrue);
    let flag = flag.help("Cancel any other command that is changing the chain");
    let flag = if name == "doctor" {
        flag.requires("fix")
    } else {
        flag
    };
    let heading = command
        .get_arguments()
        .find(|arg| arg.get_long() == Some("timeout"))
        .and_then(Arg::get_help_heading);
    let flag = flag.help_heading(clap::builder::Resettable::from(
        heading.map(|heading| clap::builder::Str::from(heading.to_owned())),
    ));
    command.arg(flag)
}

/// Returns how the parsed command line wants a locked chain to be handled.
pub(crate) fn when_busy(matches: &ArgMatches) -> WhenBusy {
    match (matches.try_get_one(ID), matches.subcommand()) {
        (Ok(Some(true)), _) => WhenBusy::TakeOver,
        (_, Some((_, inner))) => when_busy(inner),
        _ => WhenBusy::Fail,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_of_a_plugin_takes_precedence() {
        let parse =
            |command| when_busy(&with_flag(command).get_matches_from(["apply", "--force-unlock"]));
        assert_eq!(parse(Command::new("apply")), WhenBusy::TakeOver);
        let of_plugin = Arg::new(FLAG).long(FLAG).action(ArgAction::SetTrue);
        assert_eq!(parse(Command::new("apply").arg(of_plugin)), WhenBusy::Fail);
    }
}
