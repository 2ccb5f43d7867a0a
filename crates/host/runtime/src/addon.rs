//! What the descriptor of an add-on may declare. An add-on is a plugin with the role `addon`.

use std::collections::BTreeSet;

use chain_model::addon::{is_addon_kind, suffix};
use chain_model::spec::names::invalid_label;
use chain_plugin_sdk::descriptor::{Descriptor, Phase};

use super::catalog::{fits_release, is_made_for};
use crate::contract::Subject;

pub use chain_model::addon::ADDON as ROLE;

/// The wildcard value for the descriptor's `stack` field. An add-on with this value works with every stack.
pub const ANY_STACK: &str = "*";
/// The permission to read the chain's public connection settings.
pub const CONNECT: &str = "connect";
/// The permission to read the chain's public connection settings, and to pass the connection credentials to the add-on's containers.
pub const CREDENTIALS: &str = "connect:credentials";
/// The permission to add containers to the pods of nodes.
pub const SIDECAR: &str = "sidecar";
/// The permission that lets an add-on's sidecar container mount the volumes of the node in the same pod.
pub const NODE_VOLUMES: &str = "nodeVolumes";
/// The permissions that only add-ons use.
pub const PERMISSIONS: [&str; 4] = [CONNECT, CREDENTIALS, SIDECAR, NODE_VOLUMES];
/// The hooks that an add-on may have. None of them affects consensus or the rollout of nodes.
const HOOKS: [&str; 2] = ["connect", "status"];
/// The maximum length of `SUFFIX` in a subject kind of the form `addon.SUFFIX`.
const MAX_SUFFIX: usize = 10;

/// The JSON that marks a subject as belonging to an add-on. It is stored in the subject's `extra` field. The subject's kind cannot serve as
/// this marker, because a stack may define its own kind named `addon`.
pub const EXTRA: &str = r#"{"chain.dev/addon":true}"#;

/// Returns the name of the add-on that owns a subject.
pub fn addon_of(subject: &Subject) -> Option<&str> {
    chain_model::addon::owner(&subject.kind, &subject.name).filter(|_| subject.extra == EXTRA)
}

/// Returns whether a plugin has the role `addon`. This function checks only the role name. In contrast,
/// [`Catalog::is_addon`](crate::Catalog::is_addon) also checks whether the plugin's stack defines its own role with that name.
pub fn is_addon(plugin: &Descriptor) -> bool {
    plugin.role == ROLE
}

/// Returns whether an add-on supports a release of a stack.
pub fn fits(addon: &Descriptor, stack: &Descriptor, release: &str) -> bool {
    addon.stack == ANY_STACK
        || (is_made_for(addon, stack)
            && (addon.series.is_empty() || fits_release(addon, stack, release)))
}

/// Returns the subject kinds that belong to an add-on: `addon`, and each kind of the form `addon.SUFFIX` in the add-on's descriptor.
pub fn own_kinds(addon: &Descriptor) -> BTreeSet<&str> {
    let listed = addon.on.values().flatten().map(String::as_str);
    let own = listed.filter(|kind| is_addon_kind(kind));
    own.chain([ROLE]).collect()
}

/// Checks an add-on's descriptor for declarations that add-ons may not make. Returns a JSON pointer and a message for each violation.
pub fn violations(addon: &Descriptor) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut add = |path: &str, message: &str| found.push((path.to_owned(), message.to_owned()));
    let configured = addon.on.get(&Phase::Configure);
    if configured.is_some_and(|kinds| !kinds.is_empty()) {
        add(
            "/on/configure",
            "an add-on cannot use the phase `configure`, whose results all parties share",
        );
    }
    if !addon.takes.is_empty() {
        add(
            "/takes",
            "an add-on cannot take secrets of other roles; request the permission `connect:credentials`",
        );
    }
    for name in own_kinds(addon).into_iter().filter_map(suffix) {
        if let Some(reason) = invalid_label(name, MAX_SUFFIX) {
            add("/on", &format!("invalid kind `addon.SUFFIX`: {reason}"));
        }
    }
    for (index, operation) in addon.operations.iter().enumerate() {
        if !operation.hook.is_empty() && !HOOKS.contains(&operation.hook.as_str()) {
            add(
                &format!("/operations/{index}/hook"),
                "an add-on can only have the hooks `connect` and `status`",
            );
        }
    }
    for (index, port) in addon.ports.iter().enumerate() {
        if port.reach == "peers" {
            add(
                &format!("/ports/{index}/reach"),
                "an add-on has no peers; use `pod`, `cluster` or `clients`",
            );
        }
    }
    found
}

/// Returns whether a stack has its own role named `addon`.
pub fn is_role_of(stack: &Descriptor) -> bool {
    stack
        .releases
        .values()
        .flat_map(|release| &release.roles)
        .any(|role| role.name == ROLE)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn descriptor(value: Value) -> Descriptor {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn an_addon_fits_any_stack_or_the_one_that_it_names() {
        let stack = descriptor(json!({"stack": "river", "extends": {"brook": ["v2"]}}));
        for (name, series, expected) in [
            ("*", json!([]), true),
            ("river", json!([]), true),
            ("river", json!(["v6"]), false),
            ("brook", json!([]), true),
            ("lake", json!([]), false),
        ] {
            let addon = descriptor(json!({"role": "addon", "stack": name, "series": series}));
            assert_eq!(fits(&addon, &stack, "v7"), expected, "{name} {series}");
        }
    }

    #[test]
    fn an_addon_cannot_take_part_in_consensus() {
        let addon = descriptor(json!({
            "role": "addon",
            "on": {"configure": ["chain"], "render": ["addon.DB"]},
            "takes": [{"role": "client", "item": "key"}],
            "operations": [{"hook": "status"}, {"hook": "quorum"}, {"name": "flush"}],
            "ports": [{"reach": "peers"}],
        }));
        let paths: Vec<String> = violations(&addon)
            .into_iter()
            .map(|violation| violation.0)
            .collect();
        let expected = "/on/configure /takes /on /operations/1/hook /ports/0/reach";
        assert_eq!(paths.join(" "), expected);
    }
}
