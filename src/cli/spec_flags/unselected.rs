//! Finds the flags of plugins that a command line does not select, which help and suggestions omit.

use std::collections::{BTreeMap, BTreeSet};

use chain_render::resolve::STACK_ROLE;
use chain_runtime::Catalog;
use chain_runtime::flags::kebab;

use super::plugin_flag::{FlagEffect, plugin_flags};

/// Returns the values of a flag in a command line that may be invalid.
fn values<'a>(args: &[&'a str], flag: &str) -> Vec<&'a str> {
    let flag = format!("--{flag}");
    let pairs = args.iter().zip(args.iter().skip(1));
    pairs
        .filter_map(|(before, word)| {
            if *before == flag {
                Some(*word)
            } else {
                word.strip_prefix(&flag)?.strip_prefix('=')
            }
        })
        .collect()
}

/// Returns the flags of `stack` that belong neither to a plugin in `args`, nor to the default plugin of another role.
pub(crate) fn unselected_flags(args: &[&str], stack: &str, catalog: &Catalog) -> BTreeSet<String> {
    let Ok(plugin) = catalog.stack(stack) else {
        return BTreeSet::new();
    };
    let release = values(args, "release")
        .pop()
        .unwrap_or(&plugin.descriptor.default_release);
    let Some(release) = plugin.descriptor.releases.get(release) else {
        return BTreeSet::new();
    };
    let selected = release.roles.iter().filter_map(|role| {
        let typed = values(args, &kebab(&role.name))
            .into_iter()
            .find_map(|name| catalog.clone().find(name).ok());
        Some((
            &role.name,
            typed.or_else(|| catalog.known(&role.default).ok())?,
        ))
    });
    let selected: BTreeMap<_, _> = selected.collect();
    let mut flags = plugin_flags(catalog, &BTreeSet::new(), Some(stack));
    flags.retain(|_, flag| match &flag.effect {
        FlagEffect::RoleOption { role, .. } => selected
            .get(role)
            .is_none_or(|plugin| !flag.plugins.contains(&plugin.descriptor.name)),
        FlagEffect::RoleImage(role) => role != STACK_ROLE && !selected.contains_key(role),
        FlagEffect::Role(_) | FlagEffect::StackOption(_) | FlagEffect::Kind(_) => false,
    });
    flags.into_keys().collect()
}
