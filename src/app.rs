//! The top-level parser. [`main`] parses a command line and dispatches it to one of the [`commands`](crate::commands).

pub(crate) mod dispatch;
mod failure;
mod groups;
mod help;
mod plugins;
mod unknown;

use std::ffi::OsString;

use clap::builder::StyledStr;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

pub use self::dispatch::main;
pub use self::groups::grouped;
use crate::cli::connect::ConnectArgs;
use crate::cli::{positionals, spec_flags};
use crate::commands::{
    apply, backup, clone, completion, connect, convert, cp, create, dashboard, delete, describe,
    diff, doctor, events, exec, explain, export, get, graph, history, images, join, logs, manual,
    metrics, options, plugin, port_forward, repair, report, reset, restart, restore, rollback, run,
    run_schedule, scale, schema, set, status, stop, take_over, test, version, wait,
};
use crate::ui::{ColorChoice, program};
use chain_runtime::flags::RESERVED;
use chain_runtime::{Catalog, is_file_name};

/// Create and operate blockchain networks on Kubernetes
///
/// Sandboxed plugins generate the keys, configuration and manifests of each kind
/// of network. This program applies them to your cluster.
#[derive(Debug, Parser)]
#[command(
    name = "kubectl-chain",
    bin_name = "kubectl chain",
    version,
    max_term_width = 80,
    after_help = "Examples:
  # Create a Besu network with four validators, and wait until it is ready
  kubectl chain create --stack evm --nodes 4 --wait

  # Show its status, and follow the logs of a node
  kubectl chain status
  kubectl chain logs node0 -f"
)]
pub struct Cli {
    /// When to use color: auto, always or never
    #[arg(
        long,
        value_enum,
        value_name = "WHEN",
        default_value = "auto",
        global = true,
        hide_possible_values = true
    )]
    pub color: ColorChoice,
    /// Log level: 2 steps, 4 plugin calls, 6 requests, 8 bodies, 9 longer bodies
    #[arg(short = 'v', long = "v", value_name = "LEVEL", global = true)]
    pub verbosity: Option<u8>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub connect: ConnectArgs,
    #[command(subcommand)]
    #[allow(missing_docs)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
#[allow(missing_docs, clippy::large_enum_variant)]
pub enum Command {
    Create(create::Create),
    Apply(apply::Apply),
    Diff(diff::Diff),
    Images(images::Images),
    #[command(subcommand)]
    Set(set::Set),
    Scale(scale::Scale),
    #[command(visible_alias = "list")]
    Get(get::Get),
    Describe(describe::Describe),
    Status(status::Status),
    Wait(wait::Wait),
    Dashboard(dashboard::Dashboard),
    Graph(graph::Graph),
    Metrics(metrics::Metrics),
    Test(test::Test),
    Doctor(doctor::Doctor),
    Report(report::Report),
    Logs(logs::Logs),
    Events(events::Events),
    History(history::History),
    Rollback(rollback::Rollback),
    Connect(connect::Connect),
    Run(run::Run),
    #[command(hide = true)]
    RunSchedule(run_schedule::RunSchedule),
    Stop(stop::Stop),
    Start(stop::Start),
    Restart(restart::Restart),
    Repair(repair::Repair),
    Rotate(crate::commands::rotate::Rotate),
    TakeOver(take_over::TakeOver),
    Exec(exec::Exec),
    PortForward(port_forward::PortForward),
    Cp(cp::Cp),
    Export(export::Export),
    Join(join::Join),
    Convert(convert::Convert),
    Explain(explain::Explain),
    Schema(schema::Schema),
    Backup(backup::Backup),
    Restore(restore::Restore),
    Clone(clone::CloneChain),
    Reset(reset::Reset),
    Delete(delete::Delete),
    #[command(subcommand)]
    Plugin(plugin::PluginCommand),
    Completion(completion::Completion),
    #[command(hide = true)]
    Manual(manual::Manual),
    Options(options::Options),
    Version(version::Version),
}

/// The commands that accept plugin flags.
const WITH_PLUGIN_FLAGS: [&str; 4] = ["create", "apply", "diff", "join"];

/// Builds the parser of the whole command line, including the flags of the plugins in `catalog`.
pub fn command(catalog: &Catalog) -> clap::Command {
    command_for(catalog, None, |_| true)
}

/// Like [`command`], but adds plugin flags only to the subcommands that pass the filter `wanted`. If `stack` is set, adds only the flags of
/// that stack. There are hundreds of plugin flags, so callers select only the subcommand that the user typed.
fn command_for(
    catalog: &Catalog,
    stack: Option<&str>,
    wanted: impl Fn(&str) -> bool,
) -> clap::Command {
    // Accept negative numbers as values, so that the flag's own parser can explain why they are invalid.
    let mut command = Cli::command()
        .name(program::binary())
        .bin_name(program::typed())
        .mut_subcommands(|sub| sub.mut_args(allow_negative_value))
        .mut_subcommands(positionals::with_chain_flag);
    if wanted("scale") {
        command = command.mut_subcommand("scale", |sub| scale::with_count_flags(sub, catalog));
    }
    for verb in WITH_PLUGIN_FLAGS.into_iter().filter(|verb| wanted(verb)) {
        command = command.mut_subcommand(verb, |sub| spec_flags::augment(sub, catalog, stack));
    }
    command = command
        .mut_subcommands(crate::cli::force_unlock::with_flag)
        .mut_subcommands(crate::cli::consent::with_flags)
        .mut_subcommands(crate::cli::accept_plugin::with_flag);
    if program::is_renamed() {
        command = with_renamed_texts(command);
    }
    command
}

/// Replaces `kubectl chain` in all help texts with the name under which the program was invoked. This must happen before clap wraps the
/// texts.
fn with_renamed_texts(command: clap::Command) -> clap::Command {
    let renamed = |text: &StyledStr| program::renamed(&text.ansi().to_string()).into_owned();
    let mut command = command
        .mut_subcommands(with_renamed_texts)
        .mut_args(|mut arg| {
            if let Some(text) = arg.get_help().map(renamed) {
                arg = arg.help(text);
            }
            if let Some(text) = arg.get_long_help().map(renamed) {
                arg = arg.long_help(text);
            }
            arg
        });
    if let Some(text) = command.get_about().map(renamed) {
        command = command.about(text);
    }
    if let Some(text) = command.get_long_about().map(renamed) {
        command = command.long_about(text);
    }
    if let Some(text) = command.get_after_help().map(renamed) {
        command = command.after_help(text);
    }
    command
}

/// Allows a negative number as the value of a flag.
fn allow_negative_value(arg: clap::Arg) -> clap::Arg {
    let takes = arg.get_action().takes_values() && !arg.is_positional();
    arg.allow_negative_numbers(takes)
}

/// Parses `args`. The returned matches contain the values of plugin flags.
pub fn parse<I, T>(args: I, catalog: &Catalog) -> Result<(Cli, ArgMatches), clap::Error>
where
    I: IntoIterator<Item = T>,
    T: Into<OsString> + Clone,
{
    let args: Vec<OsString> = args.into_iter().map(Into::into).collect();
    // First try to parse without the plugin flags, because adding them takes longer than parsing. Help and error messages need the plugin
    // flags, so these cases are parsed a second time.
    let own = || command_for(catalog, None, |_| false);
    if may_take_plugin_flags(&args)
        && has_only_own_flags(&args)
        && let Ok(matches) = positionals::get_matches(&mut own(), own, &args)
    {
        return Ok((Cli::from_arg_matches(&matches)?, matches));
    }
    let stack = stack_of(&args, catalog);
    let named = |verb: &str| args.iter().any(|word| word == verb);
    let build = || command_for(catalog, stack.as_deref(), named);
    let mut command = build();
    let matches = positionals::get_matches(&mut command, build, &args).map_err(|mut fault| {
        unknown::improve_suggestion(&mut fault, &command, &args, catalog);
        fault
    })?;
    Ok((Cli::from_arg_matches(&matches)?, matches))
}

/// Returns `true` if `args` contains neither a request for help nor a word that could be a plugin flag.
fn has_only_own_flags(args: &[OsString]) -> bool {
    let words = args.iter().filter_map(|word| word.to_str());
    let mut flags = words.filter_map(|word| word.strip_prefix("--")?.split('=').next());
    flags.all(|flag| flag != "help" && RESERVED.contains(&flag))
}

/// A fast approximation of [`takes_plugin_flags`]. It also returns `true` for a chain named `create`.
fn may_take_plugin_flags(args: &[OsString]) -> bool {
    let is_named = |verb: &&str| args.iter().any(|word| word == verb);
    WITH_PLUGIN_FLAGS.iter().any(is_named)
}

/// Returns the name of the subcommand in `args`.
fn verb(args: &[OsString]) -> Option<String> {
    let command = Cli::command();
    let mut words = args.iter().skip(1);
    let verb = words.find_map(|word| command.find_subcommand(word));
    verb.map(|verb| verb.get_name().to_owned())
}

/// Returns whether the subcommand in `args` accepts plugin flags.
fn takes_plugin_flags(args: &[OsString]) -> bool {
    verb(args).is_some_and(|verb| WITH_PLUGIN_FLAGS.contains(&verb.as_str()))
}

/// Returns the stack that the user selected with `--stack`. The help then shows only the flags of this stack.
fn stack_of(args: &[OsString], catalog: &Catalog) -> Option<String> {
    let mut words = args.iter().filter_map(|word| word.to_str());
    let name = words.find_map(|word| word.strip_prefix("--stack="));
    let name = name.or_else(|| {
        let mut words = args.iter().filter_map(|word| word.to_str());
        words.find(|word| *word == "--stack")?;
        words.next()
    })?;
    let plugin = if is_file_name(name) {
        let path = std::path::Path::new(name).display().to_string();
        let named = catalog.all().find(|plugin| plugin.origin == path);
        // Fall back to loading the file. If an identical plugin is installed, the catalog lists only the installed plugin, and does not
        // know this path.
        named.cloned().or_else(|| catalog.clone().find(name).ok())
    } else {
        catalog.stack(&spec_flags::stack_name(name, catalog)).ok()
    };
    plugin.map(|plugin| plugin.descriptor.stack.clone())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use chain_runtime::flags::TAKEN_LATER;

    /// Checks that the name of each built-in flag of these commands is reserved. A reserved name is unavailable to all plugins. If you add
    /// a built-in flag, also add its name to `SHARED`, so that plugins which already use the name keep working.
    #[test]
    fn every_flag_beside_those_of_plugins_is_reserved() {
        let mut command = command(&Catalog::default());
        command.build();
        let found: BTreeSet<String> = WITH_PLUGIN_FLAGS
            .iter()
            .flat_map(|verb| command.find_subcommand(verb).unwrap().get_arguments())
            .filter_map(|arg| arg.get_long().map(ToOwned::to_owned))
            .collect();
        // A plugin's flag takes precedence over `--allow-data-loss` and `--force-unlock`.
        let reserved = RESERVED
            .into_iter()
            .chain(TAKEN_LATER)
            .chain(chain_runtime::flags::SHARED)
            .chain(["allow-data-loss", "force-unlock"]);
        let reserved: BTreeSet<String> = reserved.map(ToOwned::to_owned).collect();
        let missing: Vec<_> = found.difference(&reserved).collect();
        assert!(missing.is_empty(), "{missing:?}");
        // A few names are reserved on purpose, although these commands have no such flags.
        let free: Vec<&str> = reserved.difference(&found).map(String::as_str).collect();
        assert_eq!(
            free,
            [
                "all",
                "field-manager",
                "file",
                "name",
                "plugin",
                "purge",
                "selector",
                "verbose",
                "version"
            ]
        );
    }

    #[test]
    fn the_log_level_is_spelled_as_in_kubectl() {
        for line in [
            "-v=6 get",
            "-v 6 get",
            "get -v6",
            "create --v=6",
            "plugin list --v 6",
        ] {
            let words = std::iter::once("kubectl-chain").chain(line.split(' '));
            let (cli, _) = parse(words, &Catalog::default()).unwrap();
            assert_eq!(cli.verbosity, Some(6), "{line}");
        }
    }

    #[test]
    fn a_plugin_option_named_v_gets_a_longer_flag() {
        use chain_runtime::Plugin;
        let descriptor =
            r#"{"name": "brook", "stack": "brook", "options": {"properties": {"v": {}}}}"#;
        let mut catalog = Catalog::default();
        catalog.add(Plugin::built_in(descriptor, "sha256:0", &[]).unwrap());
        let words = ["kubectl-chain", "create", "--v=6", "--stack-v=1"];
        let (cli, matches) = parse(words, &catalog).unwrap();
        assert_eq!(cli.verbosity, Some(6));
        assert!(matches.subcommand().unwrap().1.contains_id("spec:stack-v"));
    }

    /// Collects `command` and its subcommands recursively, each with its full invocation.
    fn all<'c>(
        command: &'c clap::Command,
        typed: &str,
        into: &mut Vec<(String, &'c clap::Command)>,
    ) {
        into.push((typed.to_owned(), command));
        for below in command
            .get_subcommands()
            .filter(|subcommand| subcommand.get_name() != "help")
        {
            all(below, &format!("{typed} {}", below.get_name()), into);
        }
    }

    #[test]
    fn every_help_has_an_example_that_can_be_typed_and_fits_80_columns() {
        let catalog = Catalog::built_in().unwrap();
        let mut command = command(&catalog);
        command.build();
        let mut commands = Vec::new();
        all(&command, "kubectl chain", &mut commands);
        assert!(commands.len() > 15, "{}", commands.len());
        let mut faults = Vec::new();
        for (typed, command) in commands {
            for text in [
                command.clone().render_help().to_string(),
                command.clone().render_long_help().to_string(),
            ] {
                let wide = text.lines().filter(|line| line.chars().count() > 80);
                faults.extend(wide.map(|line| format!("{typed} --help: {line}")));
            }
            let examples = command
                .get_after_help()
                .map(ToString::to_string)
                .unwrap_or_default();
            let lines: Vec<&str> = examples
                .lines()
                .map(str::trim)
                .filter(|line| line.contains("kubectl chain "))
                .collect();
            if !examples.starts_with("Examples:\n") || lines.is_empty() {
                faults.push(format!("{typed} --help: no example"));
            }
            for line in lines
                .iter()
                .filter(|line| line.starts_with("kubectl chain "))
            {
                let line = line.split(['>', '|']).next().unwrap_or_default();
                let words = line
                    .split_whitespace()
                    .skip(1)
                    .map(|word| word.trim_matches('\''));
                // Parse with the host's flags and the flags of all built-in plugins.
                if let Err(fault) = parse(words, &catalog)
                    && fault.kind() != clap::error::ErrorKind::DisplayHelp
                {
                    faults.push(format!("{typed} --help: {line}: {fault}"));
                }
            }
        }
        faults.sort();
        faults.dedup();
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    }
}
