//! Suggestions for unknown flags. Those of clap may be wrong, since it knows neither the flags of other stacks nor that
//! a word was meant as the value of the flag before it.

use std::ffi::OsString;

use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::WITH_PLUGIN_FLAGS;
use crate::cli::spec_flags;
use chain_runtime::Catalog;

/// Puts a better suggestion into an error, where there is one.
pub(super) fn improve_suggestion(
    fault: &mut clap::Error,
    command: &Command,
    args: &[OsString],
    catalog: &Catalog,
) {
    let args: Vec<&str> = args.iter().filter_map(|it| it.to_str()).collect();
    let verb = args.iter().find_map(|word| command.find_subcommand(word));
    let Some(verb) = verb else { return };
    let without_value = fault.kind() == ErrorKind::InvalidValue
        && matches!(fault.get(ContextKind::InvalidValue), Some(ContextValue::String(it)) if it.is_empty());
    if without_value {
        // The value may have been taken for several short flags.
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
    let flag = word.strip_prefix("--");
    let other_stack = flag
        .filter(|_| WITH_PLUGIN_FLAGS.contains(&verb.get_name()))
        .and_then(|flag| {
            stack_to_install(&args, catalog).or_else(|| flag_of_other_stack(flag, catalog))
        });
    let has_similar = fault.get(ContextKind::SuggestedArg).is_some();
    let suggestion =
        other_stack.or_else(|| value_with_dash(word, verb, &args).filter(|_| !has_similar));
    if let Some(suggestion) = suggestion {
        suggest(fault, suggestion);
    }
}

fn suggest(fault: &mut clap::Error, suggestion: String) {
    fault.remove(ContextKind::SuggestedArg);
    let suggestion = vec![StyledStr::from(suggestion)];
    fault.insert(ContextKind::Suggested, ContextValue::StyledStrs(suggestion));
}

/// The suggestion if `--stack` names a stack that is only in an index, so that its flags are unknown.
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

/// The suggestion for a flag that other stacks have.
fn flag_of_other_stack(flag: &str, catalog: &Catalog) -> Option<String> {
    let stacks = spec_flags::stacks_with(flag, catalog);
    let first = stacks.first()?;
    Some(format!(
        "--{flag} is a flag of stack '{}': add --stack {first}",
        stacks.join("' and '")
    ))
}

/// The suggestion for a value that begins with a dash: it has to be attached to its flag with `=`.
fn value_with_dash(word: &str, verb: &Command, args: &[&str]) -> Option<String> {
    let pairs = args
        .windows(2)
        .filter_map(|pair| <[&str; 2]>::try_from(pair).ok());
    let mut values = pairs.filter(|[flag, value]| {
        let name = flag.strip_prefix("--");
        let known = verb
            .get_arguments()
            .find(|it| it.get_long().is_some() && it.get_long() == name);
        let is_value = value.len() > 2 && !value.starts_with("--");
        is_value
            && value.starts_with(word)
            && known.is_some_and(|it| it.get_action().takes_values())
    });
    let [flag, value] = values.next()?;
    Some(format!(
        "to pass '{value}' as the value of {flag}, use '{flag}={value}'"
    ))
}
