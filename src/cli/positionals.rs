//! Conventions for positional arguments that apply to all commands.
//!
//! A command that takes a chain as its first argument also takes `--chain NAME`, so that one flag selects the chain everywhere.
//! `chain/NAME`, which commands print, is accepted in place of `NAME`. Flags may appear between positional arguments.

use std::convert::Infallible;
use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Command};

/// ID of the `--chain` flag that is added to a command with a positional chain.
pub(crate) const CHAIN_FLAG: &str = "chain_flag";

/// Returns whether an argument of a top-level command is the name of a chain.
fn is_chain(arg: &Arg) -> bool {
    arg.get_id() == "chain" || (arg.is_positional() && arg.get_id() == "name")
}

fn positional_chain(command: &Command) -> Option<&Arg> {
    command.get_positionals().find(|arg| is_chain(arg))
}

#[allow(clippy::unnecessary_wraps, reason = "clap requires a `Result`")]
fn chain_name(word: &str) -> Result<String, Infallible> {
    Ok(word.strip_prefix("chain/").unwrap_or(word).to_owned())
}

/// Lets a top-level command accept `--chain` and `chain/NAME`.
pub(crate) fn with_chain_flag(mut command: Command) -> Command {
    if positional_chain(&command).is_some() {
        let flag = Arg::new(CHAIN_FLAG)
            .long("chain")
            .value_name("NAME")
            .value_parser(chain_name)
            .help("The chain, as an alternative to the first argument")
            .help_heading(None::<&str>);
        let selector = command
            .get_arguments()
            .find(|arg| arg.get_id() == "selector");
        let selector = selector.map(|arg| arg.get_id().clone());
        command = command.arg(flag.conflicts_with_all(selector));
    }
    command
        .mut_args(|arg| {
            if is_chain(&arg) && arg.is_required_set() {
                arg.required(false).required_unless_present(CHAIN_FLAG)
            } else {
                arg
            }
        })
        .mut_args(accept_prefix)
        .mut_subcommands(|nested| {
            nested.mut_args(|arg| match arg.get_long() {
                Some("chain") => accept_prefix(arg),
                _ => arg,
            })
        })
}

fn accept_prefix(arg: Arg) -> Arg {
    if is_chain(&arg) {
        arg.value_parser(chain_name)
    } else {
        arg
    }
}

/// Parses `args` with `command`. `rebuild` returns an unused copy of `command`, because clap cannot change a command after
/// parsing.
pub(crate) fn get_matches(
    command: &mut Command,
    rebuild: impl Fn() -> Command,
    args: &[OsString],
) -> Result<ArgMatches, clap::Error> {
    match command.try_get_matches_from_mut(args) {
        Ok(matches) => resolve_chain_flag(matches, command, rebuild, args),
        Err(error) if error.kind() == ErrorKind::TooFewValues => {
            across_flags(command, rebuild(), args).unwrap_or(Err(error))
        }
        Err(error) if error.use_stderr() => chain_named_as_subcommand(rebuild(), args).ok_or(error),
        Err(error) => Err(error),
    }
}

/// Parses a command line in which the chain has the same name as a subcommand. For example, `backup verify -o FILE` backs up a chain named
/// `verify`.
fn chain_named_as_subcommand(command: Command, args: &[OsString]) -> Option<ArgMatches> {
    let verbs = command
        .get_subcommands()
        .filter(|verb| args.contains(&verb.get_name().into()) && positional_chain(verb).is_some());
    let name = verbs
        .flat_map(Command::get_subcommands)
        .map(Command::get_name)
        .find(|name| args.contains(&name.into()))?;
    let mut args = args.to_vec();
    *args.iter_mut().find(|word| *word == name)? = format!("chain/{name}").into();
    command.try_get_matches_from(args).ok()
}

/// Uses the value of `--chain` as the positional chain argument.
fn resolve_chain_flag(
    matches: ArgMatches,
    command: &mut Command,
    rebuild: impl Fn() -> Command,
    args: &[OsString],
) -> Result<ArgMatches, clap::Error> {
    let Some((verb, typed)) = matches.subcommand() else {
        return Ok(matches);
    };
    let Some(subcommand) = command.find_subcommand_mut(verb) else {
        return Ok(matches);
    };
    let Some(id) = positional_chain(subcommand).map(|arg| arg.get_id().clone()) else {
        return Ok(matches);
    };
    let first = typed.get_one::<String>(id.as_str());
    let flag = typed.get_one::<String>(CHAIN_FLAG);
    let Some(name) = flag.filter(|name| first != Some(*name)) else {
        return Ok(matches);
    };
    // Turn the positional chain argument into a flag with a default value. The first positional word then fills the next argument: in
    // `rollback --chain demo 3`, `3` is the revision.
    let fill = |arg: Arg| {
        if *arg.get_id() == id {
            arg.long("chain name").default_value(name.clone())
        } else {
            arg
        }
    };
    let filled = rebuild().mut_subcommand(verb, |subcommand| subcommand.mut_args(fill));
    filled.try_get_matches_from(args).map_err(|error| {
        let is_surplus = matches!(
            error.kind(),
            ErrorKind::UnknownArgument | ErrorKind::ValueValidation
        );
        match first.filter(|_| is_surplus) {
            Some(first) => subcommand.error(
                ErrorKind::ArgumentConflict,
                format!("'{first}' and '--chain {name}' name different chains"),
            ),
            None => error,
        }
    })
}

/// Returns the minimum number of values of a positional argument, if it is more than one.
fn minimum_values(arg: &Arg) -> Option<usize> {
    let minimum = arg.get_num_args()?.min_values();
    (arg.is_positional() && minimum > 1).then_some(minimum)
}

/// Parses `args` when flags appear between the values of a positional argument. By default, clap requires the minimum number of values in
/// each uninterrupted sequence. This function checks only the total number. Returns `None` if the total is too low.
fn across_flags(
    strict: &Command,
    copy: Command,
    args: &[OsString],
) -> Option<Result<ArgMatches, clap::Error>> {
    let relax = |arg: Arg| match minimum_values(&arg) {
        Some(_) => arg.num_args(1..),
        None => arg,
    };
    let relaxed = copy.mut_subcommands(|subcommand| subcommand.mut_args(relax));
    let matches = match relaxed.try_get_matches_from(args) {
        Ok(matches) => matches,
        Err(error) => return Some(Err(error)),
    };
    let (verb, typed) = matches.subcommand()?;
    let has_enough = strict.find_subcommand(verb)?.get_positionals().all(|arg| {
        let values = typed.get_raw(arg.get_id().as_str());
        minimum_values(arg).unwrap_or(0) <= values.map_or(0, |values| values.len())
    });
    has_enough.then_some(Ok(matches))
}
