//! Checks an add-on's descriptor, and chooses the chain to rehearse it with.

use chain_model::spec::{Addon, ChainSpec};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::SharedPlugin;
use chain_runtime::addon::{ANY_STACK, is_addon, own_kinds, violations};

use super::stack::known_stacks;
use super::{Check, CheckedPlugin};

pub(super) fn is_for_any_stack(plugin: &Descriptor) -> bool {
    is_addon(plugin) && plugin.stack == ANY_STACK
}

/// Picks the stack for the rehearsal of an add-on that supports every stack. If the author passed a stack file, picks that stack.
/// Otherwise, picks the default stack.
pub(super) fn sample_stack(subject: &CheckedPlugin<'_>) -> Option<SharedPlugin> {
    let stacks = || subject.catalog.stacks();
    let given = stacks().filter(|stack| stack.is_from_file());
    given.chain(stacks()).next().cloned()
}

/// Returns true if two conditions hold: `plugin` is an add-on that lists no releases, and `release` is the stack's default release.
pub(super) fn is_rehearsed_with(plugin: &Descriptor, stack: &Descriptor, release: &str) -> bool {
    is_addon(plugin) && plugin.series.is_empty() && release == stack.default_release
}

/// Returns the kinds that an add-on may use in addition to its stack's kinds.
pub(super) fn kinds(subject: &CheckedPlugin<'_>) -> Vec<String> {
    let plugin = subject.descriptor();
    if !is_addon(plugin) {
        return Vec::new();
    }
    let stacks = subject.catalog.stacks();
    let stacks = stacks.filter(|_| is_for_any_stack(plugin));
    let of_stacks = stacks.flat_map(|stack| &stack.descriptor.kinds);
    let own = own_kinds(plugin).into_iter().map(ToOwned::to_owned);
    own.chain(of_stacks.map(|kind| kind.name.clone())).collect()
}

/// Adds the add-on to a spec that does not list it.
pub(super) fn fill_in(subject: &CheckedPlugin<'_>, spec: &mut ChainSpec) {
    let plugin = subject.descriptor();
    if spec.stack.is_none() {
        let stack = subject.stack();
        let name = stack.as_ref().map_or(plugin, |stack| &stack.descriptor);
        spec.stack = Some(name.stack.clone());
    }
    let is_listed = |entry: &Addon| entry.plugin() == Some(plugin.name.as_str());
    if !spec.addons.iter().any(is_listed) {
        spec.addons.push(Addon {
            plugin: Some(plugin.name.clone()),
            ..Addon::default()
        });
    }
}

/// Reports what an add-on must not declare.
pub(super) fn check(subject: &CheckedPlugin<'_>, check: &mut Check) {
    let plugin = subject.descriptor();
    for (path, message) in violations(plugin) {
        check.fault(path, message, None);
    }
    if is_for_any_stack(plugin) {
        if !plugin.series.is_empty() {
            check.fault(
                "/series",
                "an add-on for any stack cannot list releases",
                None,
            );
        }
        "add-on for any stack".clone_into(&mut check.detail);
    } else if subject.stack().is_none() {
        let message = format!("stack `{}` not found", plugin.stack);
        check.fault("/stack", message, Some(&known_stacks(subject)));
    } else {
        check.detail = format!("add-on for {}", plugin.stack);
    }
}
