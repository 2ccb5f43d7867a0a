//! Renders `--help` as kubectl does: examples first, commands in groups, and no global flags.
//!
//! Flags are hidden only in a copy of the command, so parsing, completion and the man pages still see all of them.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::builder::StyledStr;
use clap::{Arg, ArgMatches, Command};

use super::{WITH_PLUGIN_FLAGS, command_for, groups, stack_of};
use crate::cli::spec_flags::{selected_help, unselected_flags};
use crate::commands::{explain, run};
use crate::ui::{definitions, program};
use chain_runtime::Catalog;

/// The layout of the help. clap has no placeholder for a footer, so the footer is passed as `before-help`, which this layout puts last.
const TEMPLATE: &str =
    "{about}{after-help}\n\n{usage-heading} {usage}\n\n{all-args}\n\n{before-help}";

const TOP_LEVEL_TEMPLATE: &str = "{about}{after-help}\n\n{usage-heading} {usage}\n\n{before-help}";

const OPTIONS_HINT: &str =
    "Run `kubectl chain options` for global flags, such as -n and --context.";

/// Rarely used flags. The short help of `create`, `apply`, `diff` and `join` lists only their names.
const ADVANCED_FLAGS: [&str; 20] = [
    "accept-plugin",
    "adopt",
    "allow-quorum-loss",
    "expose-port",
    "force-conflicts",
    "force-unlock",
    "grant",
    "image-prefix",
    "image-pull-secret",
    "locked",
    "no-prune",
    "no-secrets",
    "old-defaults",
    "platform",
    "routes-gateway",
    "routes-listener",
    "routes-type",
    "seed-image",
    "storage-claim",
    "unset",
];

/// Renders the help for the subcommand in `args`.
pub(crate) fn render(args: &[OsString], catalog: &Catalog) -> StyledStr {
    let stack = stack_of(args, catalog).or_else(|| {
        let named = catalog.all().find(|plugin| plugin.is_from_file());
        named.map(|plugin| plugin.descriptor.stack.clone())
    });
    let has_plugin_flags = |verb: &str| {
        args.iter().any(|word| word == verb)
            && (stack.is_some() || !WITH_PLUGIN_FLAGS.contains(&verb))
    };
    let mut root =
        command_for(catalog, stack.as_deref(), has_plugin_flags).disable_help_subcommand(true);
    let matches = parse_leniently(root.clone(), args);
    root.build();
    let Some((verb, typed)) = matches.subcommand() else {
        return top_level(root);
    };
    if verb == "run"
        && let Some(text) = run::help::render(typed, catalog, stack.as_deref())
    {
        return program::renamed(&text).into_owned().into();
    }
    let path = std::iter::successors(matches.subcommand(), |(_, nested)| nested.subcommand());
    let command = path.fold(&root, |parent, (name, _)| {
        parent.find_subcommand(name).unwrap_or(parent)
    });
    let command = command.clone().help_template(TEMPLATE);
    if !WITH_PLUGIN_FLAGS.contains(&verb) {
        return finish(command.mut_args(with_details), OPTIONS_HINT);
    }
    let Some(stack) = stack else {
        return short(command, catalog);
    };
    let words: Vec<&str> = args.iter().filter_map(|word| word.to_str()).collect();
    of_stack(command, &words, &stack, catalog)
}

/// Renders the help for a selected stack. It describes only the flags that [`short`] omits.
fn of_stack(command: Command, args: &[&str], stack: &str, catalog: &Catalog) -> StyledStr {
    let footer = format!(
        "To see the flags of another plugin, select it with --ROLE PLUGIN.\n\
         Run `kubectl chain {} --help` for examples and common flags, such as -f.\n\
         Run `kubectl chain explain {stack}` to browse the stack's options.\n{OPTIONS_HINT}",
        command.get_name()
    );
    let (unselected, help) = (
        unselected_flags(args, stack, catalog),
        selected_help(args, stack, catalog),
    );
    let command = command
        .long_about(None::<&str>)
        .after_help(None::<&str>)
        .mut_args(|arg| match arg.get_id().as_str().strip_prefix("spec:") {
            Some(name) if unselected.contains(name) => arg.hide(true),
            Some(name) => match help.get(name) {
                Some(text) => arg.help(text.clone()),
                None => arg,
            },
            None if is_advanced(&arg) => arg.help_heading("Advanced flags"),
            None if arg.is_positional() => arg,
            None => arg.hide(true),
        });
    finish(command.mut_args(with_details), &footer)
}

fn is_advanced(arg: &Arg) -> bool {
    ADVANCED_FLAGS.contains(&arg.get_long().unwrap_or_default())
}

/// Finds the subcommands and their arguments in a command line that asks for help.
fn parse_leniently(root: Command, args: &[OsString]) -> ArgMatches {
    let asks_for_help = |word: &OsString| ["help", "--help", "-h"].iter().any(|help| word == help);
    let words = args.iter().filter(|word| !asks_for_help(word));
    let lenient = root.ignore_errors(true).disable_help_flag(true);
    lenient.try_get_matches_from(words).unwrap_or_default()
}

fn top_level(root: Command) -> StyledStr {
    let mut footer = String::new();
    for (title, commands) in groups::grouped(&root) {
        let row = |command: &&Command| {
            let about = command.get_about().map(ToString::to_string);
            // The padding aligns the descriptions of all groups.
            let name = format!("{:12}", command.get_name());
            (name, about.unwrap_or_default())
        };
        let rows: Vec<_> = commands.iter().map(row).collect();
        let _ = writeln!(footer, "{title}:\n{}", definitions::list(&rows));
    }
    footer.push_str("Run `kubectl chain COMMAND --help` for the flags of a command.\n");
    footer.push_str(OPTIONS_HINT);
    finish(root.help_template(TOP_LEVEL_TEMPLATE), &footer)
}

/// Renders the help of a command that takes plugin flags, when no stack is selected.
fn short(command: Command, catalog: &Catalog) -> StyledStr {
    let advanced = command.get_arguments().filter(|arg| is_advanced(arg));
    let advanced = advanced.filter_map(|arg| Some(format!("--{}", arg.get_long()?)));
    let footer = format!(
        "Advanced flags:\n{}\nStacks:\n{}\n\
         Run `kubectl chain {} --stack STACK --help` for the flags of a stack.\n\
         Run `kubectl chain explain STACK` to browse its options.\n{OPTIONS_HINT}",
        definitions::wrap("  ", &advanced.collect::<Vec<_>>().join(", ")),
        explain::stack_list(catalog),
        command.get_name(),
    );
    let hide = |arg: Arg| {
        if is_advanced(&arg) {
            arg.hide(true)
        } else {
            arg
        }
    };
    finish(command.mut_args(hide), &footer)
}

/// Moves the long help of an argument and the descriptions of its values into its short help, which clap renders compactly.
fn with_details(arg: Arg) -> Arg {
    let help = arg.get_long_help().or(arg.get_help());
    let mut help = help.map(ToString::to_string).unwrap_or_default();
    let values = arg.get_possible_values();
    let has_details = values.iter().any(|value| value.get_help().is_some());
    if !has_details || arg.is_hide_possible_values_set() {
        return arg.help(help);
    }
    for value in values.iter().filter(|value| !value.is_hide_set()) {
        let about = value.get_help().map(|text| format!(": {text}"));
        let _ = write!(
            help,
            "\n- {}{}",
            value.get_name(),
            about.unwrap_or_default()
        );
    }
    let defaults = arg.get_default_values().first();
    if let Some(default) = defaults.filter(|_| !arg.is_hide_default_value_set()) {
        let _ = write!(help, "\n[default: {}]", default.display());
    }
    arg.help(help)
        .hide_possible_values(true)
        .hide_default_value(true)
}

/// Renders a command with its full description and `footer`, and without the global flags.
fn finish(mut command: Command, footer: &str) -> StyledStr {
    // Render the usage line first. After the flags are hidden, clap would omit `[OPTIONS]` from it.
    let usage = command.render_usage().to_string();
    if let Some(about) = command.get_long_about().cloned() {
        command = command.about(about);
    }
    command
        .override_usage(usage.trim_start_matches("Usage: ").to_owned())
        .before_help(program::renamed(footer).into_owned())
        .mut_args(|arg| match arg.get_help_heading() {
            _ if arg.is_global_set() => arg.hide(true),
            _ if arg.get_id() == "help" => arg.help("Print help"),
            // Clear the explicit heading "Options", because clap would print it in addition to its own heading with that name.
            Some("Options") => arg.help_heading(None::<&str>),
            _ => arg,
        })
        .render_help()
}
