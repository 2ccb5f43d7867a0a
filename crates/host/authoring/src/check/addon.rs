//! Checks an add-on's descriptor. Also chooses the stack and release for the add-on's trial run (the rehearsal).

use chain_model::spec::{Addon, ChainSpec};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::SharedPlugin;
use chain_runtime::addon::{ANY_STACK, is_addon, own_kinds, violations};

use super::stack::known_stacks;
use super::{Check, CheckedPlugin};

pub(super) fn is_for_any_stack(plugin: &Descriptor) -> bool {
    is_addon(plugin) && plugin.stack == ANY_STACK
}

/// Picks the stack on which to test an add-on that supports every stack. If the author passed a stack plugin as a file, picks that stack.
/// Otherwise, picks the default stack.
pub(super) fn sample_stack(subject: &CheckedPlugin<'_>) -> Option<SharedPlugin> {
    let stacks = || subject.catalog.stacks();
    let given = stacks().filter(|stack| stack.is_from_file());
    given.chain(stacks()).next().cloned()
}

/// Returns whether to test an add-on with `release`, although the add-on does not list that release. An add-on that lists no releases is
/// tested with the stack's default release.
pub(super) fn is_rehearsed_with(plugin: &Descriptor, stack: &Descriptor, release: &str) -> bool {
    is_addon(plugin) && plugin.series.is_empty() && release == stack.default_release
}

/// Returns the additional subject kinds that an add-on's descriptor may refer to. These are the add-on's own kinds. If the add-on supports
/// every stack, they also include the kinds of all known stacks.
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

/// Adds the checked add-on to `spec.addons`, unless it is already listed. Also selects a stack if the spec has none.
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

/// Checks the rules that are specific to add-ons. Reports descriptor fields that an add-on must not use, and an unknown stack.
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
