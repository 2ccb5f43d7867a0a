//! Checks the stack-related parts of a descriptor. For a stack plugin, checks its releases, roles, subject kinds and rollout groups. For
//! any other plugin, checks that the plugin is compatible with its stack.

use chain_plugin_sdk::descriptor::{Descriptor, Role};

use super::options::check_schema;
use super::{Check, CheckedPlugin, first_duplicate, is_word};
use chain_model::spec::shared_keys;
use chain_render::resolve::HOST_KEYS;
use chain_runtime::{fits_release, nearest};

/// Checks that the plugin is consistent with its stack and the stack's other plugins.
pub fn check(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("stack");
    if subject.is_stack() {
        releases(subject, &mut check);
        kinds(subject.descriptor(), &mut check);
        return check;
    }
    let descriptor = subject.descriptor();
    if !descriptor.releases.is_empty()
        || !descriptor.kinds.is_empty()
        || !descriptor.rollout.is_empty()
    {
        check.fault(
            "/releases",
            "only a stack (a plugin without a role) can declare releases, kinds and rollout",
            None,
        );
    }
    if subject.catalog.is_addon(descriptor) {
        super::addon::check(subject, &mut check);
        return check;
    }
    if descriptor.series.is_empty() {
        let hint = "list the stack releases that the plugin supports";
        check.fault(
            "/series",
            "no release is listed, so no chain can use the plugin",
            Some(hint),
        );
    }
    let Some(stack) = subject.stack() else {
        let message = format!("stack `{}` not found", descriptor.stack);
        check.fault("/stack", message, Some(&known_stacks(subject)));
        return check;
    };
    let stack = &stack.descriptor;
    for (index, series) in descriptor.series.iter().enumerate() {
        match stack.releases.get(series) {
            None => {
                let message = format!("stack `{}` has no release {series}", stack.stack);
                check.warn(format!("/series/{index}"), message, None);
            }
            Some(release)
                if !release
                    .roles
                    .iter()
                    .any(|role| role.name == descriptor.role) =>
            {
                let names: Vec<&str> = release
                    .roles
                    .iter()
                    .map(|role| role.name.as_str())
                    .collect();
                let hint = format!("available roles: {}", names.join(", "));
                let message = format!("release {series} has no role `{}`", descriptor.role);
                check.fault("/role", message, Some(&hint));
            }
            Some(_) => {}
        }
    }
    let others = subject.catalog.all().map(|other| &other.descriptor);
    for other in
        others.filter(|other| other.stack == descriptor.stack && other.name != descriptor.name)
    {
        for (index, port) in descriptor.ports.iter().enumerate() {
            // Report a duplicate port name only if the other plugin has a different role. Two plugins for the same role are never used
            // together.
            if other.role != descriptor.role
                && other
                    .ports
                    .iter()
                    .any(|declared| declared.name == port.name)
            {
                let message = format!(
                    "port `{}` is also declared by plugin {}",
                    port.name, other.name
                );
                check.fault(format!("/ports/{index}/name"), message, None);
            }
        }
    }
    check.detail = format!(
        "{} of {} {}",
        descriptor.role,
        descriptor.stack,
        descriptor.series.join(", ")
    );
    check
}

/// Returns the hint for an unknown stack.
pub(super) fn known_stacks(subject: &CheckedPlugin<'_>) -> String {
    let known = || {
        let stacks = subject.catalog.stacks();
        stacks.map(|plugin| plugin.descriptor.stack.as_str())
    };
    let file = "pass the stack's .wasm file after the plugin's file";
    if let Some(near) = nearest(&subject.descriptor().stack, known()) {
        return format!("did you mean `{near}`? If not, {file}");
    }
    match known().collect::<Vec<_>>().join(", ") {
        none if none.is_empty() => file.to_owned(),
        all => format!("{file}; available stacks: {all}"),
    }
}

fn releases(subject: &CheckedPlugin<'_>, check: &mut Check) {
    let descriptor = subject.descriptor();
    if descriptor.releases.is_empty() {
        check.fault("/releases", "a stack must have at least one release", None);
    } else if !descriptor
        .releases
        .contains_key(&descriptor.default_release)
    {
        let known: Vec<&str> = descriptor.releases.keys().map(String::as_str).collect();
        let hint = format!("available releases: {}", known.join(", "));
        let message = format!("unknown release `{}`", descriptor.default_release);
        check.fault("/defaultRelease", message, Some(&hint));
    }
    for (name, release) in &descriptor.releases {
        let path = format!("/releases/{name}/roles");
        if let Some((index, name)) =
            first_duplicate(release.roles.iter().map(|role| role.name.as_str()))
        {
            check.fault(
                format!("{path}/{index}/name"),
                format!("`{name}` is listed twice"),
                None,
            );
        }
        for (index, role) in release.roles.iter().enumerate() {
            check_role(subject, check, &format!("{path}/{index}"), name, role);
        }
    }
    let names: Vec<&str> = descriptor.releases.keys().map(String::as_str).collect();
    check.detail = format!("releases {}", names.join(", "));
}

fn check_role(
    subject: &CheckedPlugin<'_>,
    check: &mut Check,
    path: &str,
    release: &str,
    role: &Role,
) {
    if !is_word(&role.name) || role.name == "stack" {
        let message = format!("invalid role name `{}`", role.name);
        check.fault(format!("{path}/name"), message, None);
    }
    if !["", "one", "optional", "any"].contains(&role.count.as_str()) {
        let message = format!(
            "invalid count `{}`: expected one, optional or any",
            role.count
        );
        check.fault(format!("{path}/count"), message, None);
    }
    let mut filling = subject.of_role(&role.name);
    if !role.default.is_empty() {
        match filling.find(|plugin| plugin.name == role.default) {
            Some(plugin) if !fits_release(plugin, subject.descriptor(), release) => {
                let message = format!("plugin {} does not support series {release}", role.default);
                check.fault(format!("{path}/default"), message, None);
            }
            Some(_) => {}
            None => {
                let message = format!("plugin {} not found", role.default);
                check.warn(
                    format!("{path}/default"),
                    message,
                    Some("pass the plugin's .wasm file too"),
                );
            }
        }
    }
    let kinds = subject.kinds().unwrap_or_default();
    for (kind, schema) in &role.facts {
        let path = format!("{path}/facts/{kind}");
        if !kinds.contains(kind) {
            check.fault(&path, format!("unknown kind `{kind}`"), None);
        }
        check_schema(check, &path, schema);
    }
}

fn kinds(descriptor: &Descriptor, check: &mut Check) {
    if let Some((index, name)) =
        first_duplicate(descriptor.kinds.iter().map(|kind| kind.name.as_str()))
    {
        check.fault(
            format!("/kinds/{index}/name"),
            format!("`{name}` is listed twice"),
            None,
        );
    }
    for (index, kind) in descriptor.kinds.iter().enumerate() {
        let path = format!("/kinds/{index}");
        if !is_word(&kind.name) {
            let message = format!("invalid kind name `{}`", kind.name);
            check.fault(format!("{path}/name"), message, None);
        }
        let key = kind.key.as_str();
        let is_reserved = (HOST_KEYS.contains(&key)
            && !chain_model::spec::chain_spec::SHARED_KEYS.contains(&key))
            || key.starts_with(shared_keys::PREFIX);
        if is_reserved && kind.name != "node" {
            let message = format!("`spec.{}` is reserved by the host", kind.key);
            check.fault(format!("{path}/key"), message, Some("choose another key"));
        }
    }
    for (index, group) in descriptor.rollout.iter().enumerate() {
        let path = format!("/rollout/{index}");
        for kind in &group.kinds {
            if kind != "node"
                && !descriptor
                    .kinds
                    .iter()
                    .any(|declared| declared.name == *kind)
            {
                check.fault(
                    format!("{path}/kinds"),
                    format!("unknown kind `{kind}`"),
                    None,
                );
            }
        }
        let many = &group.max_unavailable;
        if !["", "minority", "third"].contains(&many.as_str()) && many.parse::<u32>().is_err() {
            let message =
                format!("invalid value `{many}`: expected a number, `minority` or `third`");
            check.fault(format!("{path}/maxUnavailable"), message, None);
        }
    }
}
