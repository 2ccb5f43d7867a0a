//! Loads the plugins for a command line, and decides whether its command can run without plugins.

use std::ffi::OsString;

use chain_runtime::installed::{InstalledError, InstalledPlugins};
use chain_runtime::{Catalog, PluginError, is_file_name, template};
use clap::ArgMatches;
use clap::error::ErrorKind;

use super::{Cli, Command};
use crate::commands::{built_in, plugin, wait};

/// Loads the built-in and installed plugins, plus every `.wasm` file and template folder on the command line, so that their flags can
/// be parsed. If the installed plugins cannot be loaded, returns the reason along with the catalog.
pub(super) fn catalog(args: &[OsString]) -> Result<(Catalog, Option<InstalledError>), PluginError> {
    let (mut catalog, unread) = match InstalledPlugins::of_user() {
        Ok(installed) => Catalog::with_installed(&installed)?,
        // A user without a home directory has no installed plugins.
        Err(_) => (Catalog::built_in()?, None),
    };
    // The words after `--` belong to another program.
    for (before, arg) in args
        .iter()
        .zip(args.iter().skip(1).take_while(|arg| *arg != "--"))
    {
        let Some(text) = arg.to_str() else { continue };
        let value = text
            .strip_prefix("--")
            .and_then(|flag| flag.split_once('='))
            .map_or(text, |(_, value)| value);
        // `--addon` takes NAME=PATH.
        let is_addon = |word: &OsString| {
            word.to_str().and_then(|word| word.split('=').next()) == Some("--addon")
        };
        let named = value
            .split_once('=')
            .filter(|(name, _)| !name.contains('/') && (is_addon(before) || is_addon(arg)));
        let value = named.map_or(value, |(_, path)| path);
        let path = std::path::Path::new(value);
        if is_file_name(value)
            && !value.starts_with('-')
            && (path.is_file() || template::is_folder(path))
        {
            // If the file is not a plugin, the command that uses the file reports the error.
            if let Err(error) = catalog.add_file(path)
                && !matches!(error, PluginError::Foreign { .. })
            {
                return Err(error);
            }
        }
    }
    Ok((catalog, unread))
}

/// Returns whether to warn that the installed plugins cannot be read. The warning is needed if the command may use these plugins and does
/// not report the read error itself.
pub(super) fn misses_installed(parsed: &Result<(Cli, ArgMatches), clap::Error>) -> bool {
    match parsed {
        Ok((cli, _)) => match &cli.command {
            Command::Plugin(command) => !command.reads_installed(),
            _ => true,
        },
        Err(error) => !matches!(
            error.kind(),
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
        ),
    }
}

/// Returns whether the command cannot run because no plugin is available. This happens if the program was built without plugins, and the
/// user has not installed or passed a stack plugin.
pub(super) fn lacks_plugins(
    parsed: &Result<(Cli, ArgMatches), clap::Error>,
    args: &[OsString],
    catalog: &Catalog,
) -> bool {
    let has_stack = catalog.stacks().next().is_some();
    if has_stack || built_in(catalog).next().is_some() {
        return false;
    }
    match parsed {
        // An installed service plugin can be listed and shown even without a stack.
        Ok((cli, _)) if matches!(cli.command, Command::Plugin(_)) => {
            catalog.all().next().is_none() && needs_plugins(&cli.command)
        }
        Ok((cli, _)) => needs_plugins(&cli.command),
        // The unknown argument may be a plugin flag.
        Err(error) => error.kind() == ErrorKind::UnknownArgument && super::takes_plugin_flags(args),
    }
}

fn needs_plugins(command: &Command) -> bool {
    use plugin::PluginCommand::{Check, Grant, Info, List, New};
    match command {
        Command::Create(_)
        | Command::Apply(_)
        | Command::Diff(_)
        | Command::Images(_)
        | Command::Set(_)
        | Command::Scale(_)
        | Command::Doctor(_)
        | Command::Test(_)
        | Command::Rollback(_)
        | Command::Restart(_)
        | Command::Repair(_)
        | Command::Rotate(_)
        | Command::Connect(_)
        | Command::Run(_)
        | Command::RunSchedule(_)
        | Command::Stop(_)
        | Command::Start(_)
        | Command::TakeOver(_)
        | Command::Export(_)
        | Command::Join(_)
        | Command::Convert(_)
        | Command::Backup(_)
        | Command::Restore(_)
        | Command::Clone(_)
        | Command::Reset(_)
        | Command::Plugin(List(_) | New(_)) => true,
        Command::Status(command) => command.probe,
        Command::Wait(command) => command.condition == wait::Condition::Ready,
        Command::Plugin(Info(command)) => !is_file_name(&command.plugin),
        Command::Plugin(Check(command)) => !is_file_name(&command.plugin),
        Command::Plugin(Grant(command)) => !is_file_name(&command.plugin),
        Command::Plugin(_)
        | Command::Get(_)
        | Command::Describe(_)
        | Command::Dashboard(_)
        | Command::Graph(_)
        | Command::Metrics(_)
        | Command::Report(_)
        | Command::Logs(_)
        | Command::Events(_)
        | Command::History(_)
        | Command::Exec(_)
        | Command::PortForward(_)
        | Command::Cp(_)
        | Command::Delete(_)
        | Command::Schema(_)
        | Command::Completion(_)
        | Command::Explain(_)
        | Command::Options(_)
        | Command::Manual(_)
        | Command::Version(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::Plugin;

    fn lacks(line: &str, catalog: &Catalog) -> bool {
        let words = std::iter::once("kubectl-chain").chain(line.split_whitespace());
        let args: Vec<OsString> = words.map(OsString::from).collect();
        lacks_plugins(&crate::app::parse(&args, catalog), &args, catalog)
    }

    #[test]
    fn without_plugins_every_command_that_needs_them_says_so() {
        let none = Catalog::default();
        for line in [
            "create",
            "-n here create --kms kms_sm",
            "apply demo --orgs 2",
            "plugin list",
            "plugin info kms_sm",
            "plugin new mine --stack quorum --role monitor",
            "run",
            "status --probe",
        ] {
            assert!(lacks(line, &none), "{line}");
        }
        for line in [
            "",
            "version",
            "--version",
            "completion bash",
            "create --help",
            "create --nodes",
            "get --unknown",
            "status",
            "plugin info ./kms_sm.wasm",
            "plugin build",
        ] {
            assert!(!lacks(line, &none), "{line}");
        }
    }

    #[test]
    fn one_stack_from_a_file_is_enough_and_one_service_is_not() {
        let of_file = |descriptor: &str| {
            let mut plugin = Plugin::built_in(descriptor, "sha256:0", &[]).unwrap();
            plugin.origin = "./plugin.wasm".to_owned();
            let mut catalog = Catalog::default();
            catalog.add(plugin);
            catalog
        };
        let stack = of_file(r#"{"name": "brook", "stack": "brook"}"#);
        assert!(!lacks("create", &stack));
        let service = of_file(r#"{"name": "pebble", "stack": "brook", "role": "talker"}"#);
        assert!(lacks("create", &service));
    }
}
