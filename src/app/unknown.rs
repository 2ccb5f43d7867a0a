//! Suggestions for unknown commands and flags. clap's own suggestions can be wrong, because clap does not know the flags of other
//! stacks, and cannot detect that a word was meant as the value of the preceding flag.

mod helm;

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::WITH_PLUGIN_FLAGS;
use crate::cli::spec_flags;
use chain_runtime::{Catalog, nearest};

/// Replaces the suggestion in a clap error if a better one exists.
pub(super) fn improve_suggestion(
    fault: &mut clap::Error,
    command: &Command,
    args: &[OsString],
    catalog: &Catalog,
) {
    let stack = super::stack_of(args, catalog);
    let args: Vec<&str> = args.iter().filter_map(|arg| arg.to_str()).collect();
    if fault.kind() == ErrorKind::InvalidSubcommand
        && let Some(ContextValue::String(word)) = fault.get(ContextKind::InvalidSubcommand)
        && let Some(tip) = helm::command_tip(parent_of(word, command, &args), word)
    {
        suggest(fault, tip.to_owned());
        return;
    }
    let verb = args.iter().find_map(|word| command.find_subcommand(word));
    let Some(verb) = verb else { return };
    let without_value = fault.kind() == ErrorKind::InvalidValue
        && matches!(fault.get(ContextKind::InvalidValue), Some(ContextValue::String(value)) if value.is_empty());
    if without_value {
        // clap may have parsed the value as a group of short flags.
        if let Some(suggestion) = value_with_dash("-", verb, &args) {
            suggest(fault, suggestion);
        }
        return;
    }
    if fault.kind() != ErrorKind::UnknownArgument {
        return;
    }
    let Some(ContextValue::String(word)) = fault.get(ContextKind::InvalidArg) else {
        return;
    };
    let has_similar = matches!(
        fault.get(ContextKind::SuggestedArg),
        Some(ContextValue::String(known)) if is_similar(word, known)
    );
    let suggestion = word
        .strip_prefix("--")
        .filter(|_| WITH_PLUGIN_FLAGS.contains(&verb.get_name()))
        .and_then(|flag| {
            stack_to_install(&args, catalog)
                .or_else(|| helm::flag_tip(flag).map(str::to_owned))
                .or_else(|| same_setting(flag, &args, stack.as_deref(), catalog))
                .or_else(|| flags_with_prefix(flag, verb))
                .or_else(|| flag_of_other_stack(flag, catalog))
        })
        .or_else(|| value_with_dash(word, verb, &args).filter(|_| !has_similar));
    if let Some(suggestion) = suggestion {
        suggest(fault, suggestion);
    } else if !has_similar {
        remove_suggested_flag(fault);
    }
}

/// Returns the name of the parent command under which the user typed the subcommand `word`. Returns `None` if `word` is at the top level.
fn parent_of<'a>(word: &str, root: &'a Command, args: &[&str]) -> Option<&'a str> {
    let mut parent: Option<&Command> = None;
    for name in args.iter().take_while(|name| **name != word) {
        let nested = parent.unwrap_or(root).find_subcommand(name);
        parent = nested
            .filter(|nested| nested.is_subcommand_required_set())
            .or(parent);
    }
    parent.map(Command::get_name)
}

/// Returns whether the user's flag (`typed`) resembles an existing flag (`known`): it is a typo, or a shorter or longer form. This filters
/// clap's suggestions, which include flags that merely share some letters.
fn is_similar(typed: &str, known: &str) -> bool {
    let [typed, known] = [typed, known].map(|flag| flag.trim_start_matches('-'));
    known.starts_with(typed)
        || (typed.starts_with(known) && (known.len() > 1 || typed.starts_with("verbos")))
        || nearest(typed, std::iter::once(known)).is_some()
}

/// Suggests full flag names if the user omitted the role prefix of a flag. For example, `--block-period` matches `--ROLE-block-period`.
fn flags_with_prefix(flag: &str, verb: &Command) -> Option<String> {
    let suffix = format!("-{flag}");
    let known = || verb.get_arguments().filter_map(clap::Arg::get_long);
    // clap already suggests the full name of a truncated flag, such as `--file`.
    if known().any(|name| name.starts_with(flag)) {
        return None;
    }
    let matching: Vec<&str> = known().filter(|name| name.ends_with(&suffix)).collect();
    (1..=6)
        .contains(&matching.len())
        .then(|| format!("did you mean '--{}'?", matching.join("' or '--")))
}

/// Suggests a synonym for an unknown flag, if the selected plugins offer the same setting under another name. Without `--stack`, searches
/// every stack, because the chain's stack has not been read yet.
fn same_setting(
    flag: &str,
    args: &[&str],
    stack: Option<&str>,
    catalog: &Catalog,
) -> Option<String> {
    let of_stack = |stack: &str| {
        let same = spec_flags::selected_synonyms(flag, args, stack, catalog);
        (!same.is_empty()).then(|| format!("'--{}'", same.join("' or '--")))
    };
    if let Some(stack) = stack {
        return Some(format!("did you mean {}?", of_stack(stack)?));
    }
    let stacks: BTreeSet<&str> = catalog
        .stacks()
        .map(|plugin| plugin.descriptor.stack.as_str())
        .collect();
    let lines: Vec<String> = stacks
        .into_iter()
        .filter_map(|stack| Some(format!("\n    {stack}: {}", of_stack(stack)?)))
        .collect();
    (!lines.is_empty()).then(|| format!("the flag depends on the chain's stack:{}", lines.concat()))
}

/// Removes the flag that clap suggests, and the usage line that repeats the flag.
fn remove_suggested_flag(fault: &mut clap::Error) {
    if fault.remove(ContextKind::SuggestedArg).is_some() {
        fault.remove(ContextKind::Usage);
    }
}

fn suggest(fault: &mut clap::Error, suggestion: String) {
    remove_suggested_flag(fault);
    fault.remove(ContextKind::SuggestedSubcommand);
    let suggestion = vec![StyledStr::from(suggestion)];
    fault.insert(ContextKind::Suggested, ContextValue::StyledStrs(suggestion));
}

/// Suggests installing the stack in `--stack`, if a plugin index lists the stack but it is not installed. The stack's flags are unknown
/// until it is installed.
fn stack_to_install(args: &[&str], catalog: &Catalog) -> Option<String> {
    let attached = args.iter().find_map(|word| word.strip_prefix("--stack="));
    let separate = || {
        args.iter()
            .copied()
            .skip_while(|word| *word != "--stack")
            .nth(1)
    };
    let name = attached.or_else(separate)?;
    catalog.stack(name).err()?;
    let hint = spec_flags::install_hint(name)?;
    Some(format!("stack '{name}' is not installed; {hint}"))
}

/// Suggests `--stack` for a flag that belongs to other stacks.
fn flag_of_other_stack(flag: &str, catalog: &Catalog) -> Option<String> {
    let stacks = spec_flags::stacks_with(flag, catalog);
    let first = stacks.first()?;
    Some(format!(
        "--{flag} is a flag of stack '{}': add --stack {first}",
        stacks.join("' and '")
    ))
}

/// Suggests `--flag=VALUE` for a value that starts with a dash.
fn value_with_dash(word: &str, verb: &Command, args: &[&str]) -> Option<String> {
    let pairs = args
        .windows(2)
        .filter_map(|pair| <[&str; 2]>::try_from(pair).ok());
    let mut values = pairs.filter(|[flag, value]| {
        let name = flag.strip_prefix("--");
        let known = verb
            .get_arguments()
            .find(|arg| arg.get_long().is_some() && arg.get_long() == name);
        let is_value = value.len() > 2 && !value.starts_with("--");
        is_value
            && value.starts_with(word)
            && known.is_some_and(|arg| arg.get_action().takes_values())
    });
    let [flag, value] = values.next()?;
    Some(format!(
        "to pass '{value}' as the value of {flag}, use '{flag}={value}'"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tips_name_the_command_or_flag_that_was_meant() {
        let catalog = Catalog::built_in().unwrap();
        for (line, wanted, misleading) in [
            ("install demo --set a=b", "'create'", "'list'"),
            ("-n test upgrade", "'apply'", "similar"),
            ("uninstall demo", "'delete'", "similar"),
            ("rollout undo", "'rollback'", "similar"),
            ("plugin uninstall x", "'plugin remove'", "'install'"),
            ("create --set a=b", "'explain STACK'", "--user"),
            ("apply --values=x.yaml", "'-f FILE'", "<LEVEL>"),
            ("get --values x", "'--values'", "'--v'"),
            (
                "create --block-period 3",
                "'--consensus-block-period'",
                "--locked",
            ),
            (
                "create --stack besu --chain-id 3",
                "'--client-chain-id'",
                "add --stack",
            ),
            ("create --ndoes 3", "'--nodes'", "did you mean"),
        ] {
            let words = std::iter::once("kubectl-chain").chain(line.split(' '));
            let error = crate::app::parse(words, &catalog).unwrap_err().to_string();
            assert!(
                error.contains(wanted) && !error.contains(misleading),
                "{line}: {error}"
            );
        }
    }
}
