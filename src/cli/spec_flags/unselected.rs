//! Finds the flags that belong to plugins which the command line does not select. Help and suggestions omit these flags.

use std::collections::{BTreeMap, BTreeSet};

use chain_render::resolve::STACK_ROLE;
use chain_runtime::flags::kebab;
use chain_runtime::{Catalog, SharedPlugin};

use super::plugin_flag::{FlagEffect, plugin_flags, summary};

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

/// Returns the selected plugin for each role. If `args` selects no plugin for a role, uses the role's default plugin. Returns `None` for an
/// unknown stack or release.
fn selected_plugins(
    args: &[&str],
    stack: &str,
    catalog: &Catalog,
) -> Option<BTreeMap<String, SharedPlugin>> {
    let plugin = catalog.stack(stack).ok()?;
    let release = values(args, "release")
        .pop()
        .unwrap_or(&plugin.descriptor.default_release);
    let selected = plugin
        .descriptor
        .releases
        .get(release)?
        .roles
        .iter()
        .filter_map(|role| {
            let typed = values(args, &kebab(&role.name))
                .into_iter()
                .find_map(|name| catalog.clone().find(name).ok());
            Some((
                role.name.clone(),
                typed.or_else(|| catalog.known(&role.default).ok())?,
            ))
        });
    Some(selected.collect())
}

/// Returns the help text of each flag, as the selected plugins define it. Other plugins may define the same flag with a different meaning
/// and default.
pub(crate) fn selected_help(
    args: &[&str],
    stack: &str,
    catalog: &Catalog,
) -> BTreeMap<String, String> {
    let selected = selected_plugins(args, stack, catalog).unwrap_or_default();
    let flags = plugin_flags(catalog, &BTreeSet::new(), Some(stack));
    let help = flags.into_iter().filter_map(|(name, flag)| {
        let FlagEffect::RoleOption { role, option } = flag.effect else {
            return None;
        };
        let options = selected.get(&role)?.descriptor.options.get("properties")?;
        let text = match options.get(&option) {
            Some(schema) => summary(schema),
            None => format!("file with the value of --{}", name.strip_suffix("-file")?),
        };
        Some((name, text))
    });
    help.collect()
}

/// Returns the flags of `stack` that no selected plugin uses. For each role, the selected plugin is the plugin in `args`, or the default if
/// `args` has none.
pub(crate) fn unselected_flags(args: &[&str], stack: &str, catalog: &Catalog) -> BTreeSet<String> {
    let Some(selected) = selected_plugins(args, stack, catalog) else {
        return BTreeSet::new();
    };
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

/// Returns the synonyms of `flag` among the flags of the selected plugins.
pub(crate) fn selected_synonyms(
    flag: &str,
    args: &[&str],
    stack: &str,
    catalog: &Catalog,
) -> Vec<String> {
    let unselected = unselected_flags(args, stack, catalog);
    let known = plugin_flags(catalog, &BTreeSet::new(), Some(stack)).into_keys();
    known
        .filter(|name| !unselected.contains(name) && super::is_same_setting(flag, name))
        .collect()
}
