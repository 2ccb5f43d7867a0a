//! Handles flag names that both this program and a stack define. Such a flag is ambiguous at first, because the command line is parsed
//! before the chain's stack is known.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::spec::ChainSpec;
use chain_runtime::Catalog;
use chain_runtime::flags::SHARED;
use clap::{Args, Command, FromArgMatches};

use super::SpecFlags;
use super::chosen::stack_of;
use super::plugin_flag::plugin_flags;

/// Reassigns flags whose name is defined both by this program and by some stack. The parser treats such a flag as a plugin flag. If the
/// chain's own stack does not define the flag, moves the value to this program's flag (`own`).
pub(super) fn return_to_host(
    own: &mut SpecFlags,
    of_plugins: &mut BTreeMap<String, Vec<String>>,
    spec: &ChainSpec,
    catalog: &mut Catalog,
) -> anyhow::Result<()> {
    if !SHARED.iter().any(|name| of_plugins.contains_key(*name)) {
        return Ok(());
    }
    let stack = stack_of(spec, catalog)?.stack;
    let of_stack = plugin_flags(catalog, &BTreeSet::new(), Some(&stack));
    let mut words = Vec::new();
    for name in SHARED
        .into_iter()
        .filter(|name| !of_stack.contains_key(*name))
    {
        words.extend(
            of_plugins
                .remove(name)
                .into_iter()
                .flatten()
                .map(|value| format!("--{name}={value}")),
        );
    }
    let parser =
        SpecFlags::augment_args_for_update(Command::new("kubectl chain").no_binary_name(true));
    Ok(own.update_from_arg_matches(&parser.try_get_matches_from(words)?)?)
}
