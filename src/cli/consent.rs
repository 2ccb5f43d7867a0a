//! The flags with which the user allows a risky action: `--yes`, `--allow-data-loss` and `--grant`.

use clap::{Arg, ArgAction, ArgMatches, Command};

const YES: &str = "yes";
const ALLOW_DATA_LOSS: &str = "allow-data-loss";
const GRANT: &str = "grant";
/// The prefix for the clap IDs of these flags. It prevents a clash with a plugin's flag or option that has the same name.
const PREFIX: &str = "host.";

/// The commands that stop or replace pods.
const COMMANDS: [&str; 16] = [
    "apply",
    "clone",
    "create",
    "delete",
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
    "stop",
    "take-over",
];

/// Adds the confirmation flags that a command does not already have. The added flags are hidden, because they are rarely needed: only if a
/// node's ledger is outside its volume, or for a privileged patch. In those cases, the error message tells the user which flag to pass.
pub(crate) fn with_flags(mut command: Command) -> Command {
    // Add `--grant` to these commands. They apply an earlier spec, and the user may need to grant permissions for the patches in that spec
    // again.
    if ["clone", "restore", "rollback"].contains(&command.get_name()) {
        let permission = |value: &str| {
            let permission = value.strip_prefix("patches=").map(str::to_owned);
            permission.ok_or("expected patches=PERMISSION")
        };
        let flag = Arg::new(format!("{PREFIX}{GRANT}"))
            .long(GRANT)
            .value_name("patches=PERMISSION")
            .value_parser(permission);
        command = command.arg(flag.action(ArgAction::Append).hide(true));
    }
    if command.get_name() == "set" {
        return command.mut_subcommands(with_flags);
    } else if !COMMANDS.contains(&command.get_name()) {
        return command;
    }
    for (long, short) in [(YES, Some('y')), (ALLOW_DATA_LOSS, None)] {
        if command
            .get_arguments()
            .all(|arg| arg.get_long() != Some(long))
        {
            let flag = Arg::new(format!("{PREFIX}{long}")).long(long).short(short);
            command = command.arg(flag.action(ArgAction::SetTrue).hide(true));
        }
    }
    command
}

/// Copies the flags of a parsed command line into the engine.
pub(crate) fn read(matches: &ArgMatches, engine: &mut chain_engine::Engine) {
    let (consent, approval) = (&mut engine.consent, &mut engine.acceptance.approval);
    for matches in std::iter::successors(Some(matches), |parent| Some(parent.subcommand()?.1)) {
        let is_set = |long| {
            matches!(
                matches.try_get_one(&format!("{PREFIX}{long}")),
                Ok(Some(true))
            )
        };
        if let Ok(Some(permissions)) = matches.try_get_many::<String>(&format!("{PREFIX}{GRANT}")) {
            approval.patches.extend(permissions.cloned());
        }
        consent.yes |= is_set(YES);
        consent.allow_data_loss |= is_set(ALLOW_DATA_LOSS);
    }
}
