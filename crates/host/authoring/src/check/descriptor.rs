//! Checks a plugin's descriptor: its phases, its stored keys and certificates (kept items), its containers and volumes, and its
//! permissions.

use chain_plugin_sdk::descriptor::Phase;

use super::{Check, CheckedPlugin, first_duplicate};
use chain_model::spec::names::{invalid_image, invalid_label, invalid_quantity};
use chain_operate::run_state::covers;
use chain_render::graph::phase_name;
use chain_render::manifest::check_relative_path;
use chain_runtime::limits::{MAX_CALL_TIME, MAX_MEMORY};

/// The permissions that the host knows. See `manifest::gate`.
const PERMISSIONS: [&str; 24] = [
    "root",
    "privileged",
    "escalation",
    "unconfined",
    "capabilities",
    "procMount",
    "seLinux",
    "hostNetwork",
    "hostPID",
    "hostIPC",
    "hostPort",
    "hostPath",
    "nodeName",
    "token",
    "rbac",
    "externalIPs",
    "externalName",
    "probeHost",
    "dataSource",
    "loadBalancer",
    "nodePort",
    "ingress",
    "cloudRole",
    "keep",
];
/// Permissions with a parameter after a colon, such as `exec:CONTAINER`.
const PARAMETRIZED: [&str; 10] = [
    "exec",
    "capability",
    "sysctl",
    "volume",
    "kind",
    "secretType",
    "field",
    "env",
    "file",
    "image",
];

/// Checks the descriptor fields `on` and `needs`. `on` lists the subject kinds for which the plugin is called in each phase. `needs` lists
/// the facts that the plugin reads from other plugins.
pub fn phases(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("phases");
    let descriptor = subject.descriptor();
    let Some(kinds) = subject.kinds() else {
        let why = format!(
            "stack `{}` not found: pass its .wasm file too",
            descriptor.stack
        );
        return Check::skipped("phases", why);
    };
    let known = |kind: &str| kinds.iter().any(|name| name == kind);
    let all = format!("kinds of the stack: {}", kinds.join(", "));
    if descriptor.on.values().all(Vec::is_empty)
        && descriptor.operations.is_empty()
        && descriptor.formats.is_empty()
    {
        let hint = "list the subject kinds for each phase that the plugin implements";
        check.warn("/on", "the plugin is not called in any phase", Some(hint));
    }
    for (phase, of) in &descriptor.on {
        let path = format!("/on/{}", phase_name(*phase));
        if *phase == Phase::Operate {
            check.fault(&path, "declare operations under `operations`", None);
        }
        for kind in of.iter().filter(|kind| !known(kind)) {
            check.fault(&path, format!("unknown kind `{kind}`"), Some(&all));
        }
        if let Some((_, kind)) = first_duplicate(of.iter().map(String::as_str)) {
            check.fault(&path, format!("`{kind}` is listed twice"), None);
        }
    }
    for (index, need) in descriptor.needs.iter().enumerate() {
        let path = format!("/needs/{index}");
        if !matches!(need.from, Phase::Provision | Phase::Configure) {
            let hint = "only provision and configure produce facts";
            check.fault(
                &path,
                format!(
                    "plugins cannot read anything from {}",
                    phase_name(need.from)
                ),
                Some(hint),
            );
            continue;
        }
        if let Some(kind) = need.kind.as_ref().filter(|kind| !known(kind)) {
            check.fault(&path, format!("unknown kind `{kind}`"), Some(&all));
        }
        let called = need.phase == Phase::Operate
            || descriptor
                .on
                .get(&need.phase)
                .is_some_and(|kinds| !kinds.is_empty());
        if !called {
            check.warn(
                &path,
                format!("the plugin is never called in {}", phase_name(need.phase)),
                None,
            );
        }
        // Check only the `needs` that this plugin declares itself, and skip the inherited `needs`. The base plugin may declare them for
        // releases that this plugin does not support.
        if !super::addon::is_for_any_stack(descriptor)
            && subject.plugin.declared().needs.contains(need)
        {
            check_need(subject, &mut check, &path, need);
        }
    }
    let called: Vec<String> = descriptor
        .on
        .iter()
        .map(|(phase, kinds)| format!("{} {}", phase_name(*phase), kinds.join(" ")))
        .collect();
    check.detail = called.join("; ");
    check
}

/// Checks that an available plugin provides the facts that the checked plugin needs.
fn check_need(
    subject: &CheckedPlugin<'_>,
    check: &mut Check,
    path: &str,
    need: &chain_plugin_sdk::descriptor::Need,
) {
    let Some(stack) = subject.stack() else { return };
    let gives = |provider: &chain_plugin_sdk::descriptor::Descriptor| {
        provider
            .on
            .get(&need.from)
            .is_some_and(|kinds| match &need.kind {
                Some(kind) => kinds.contains(kind),
                None => !kinds.is_empty(),
            })
    };
    let about = need.kind.as_deref().unwrap_or("anything");
    if need.role == "stack" {
        if !gives(&stack.descriptor) && !need.optional {
            let message = format!(
                "the stack produces no facts in {} about {about}",
                phase_name(need.from)
            );
            check.fault(path, message, None);
        }
        return;
    }
    let releases = subject.releases(&stack.descriptor);
    let has_role = |role: &str| {
        releases
            .iter()
            .any(|(_, release)| release.roles.iter().any(|declared| declared.name == role))
    };
    if !has_role(&need.role) {
        let message = format!(
            "stack `{}` has no role `{}`",
            stack.descriptor.stack, need.role
        );
        check.fault(path, message, None);
        return;
    }
    let makers: Vec<_> = subject.of_role(&need.role).collect();
    if makers.is_empty() {
        let message = format!("no available plugin fills role `{}`", need.role);
        check.warn(path, message, Some("pass the plugin's .wasm file too"));
    } else if !need.optional && !makers.iter().any(|maker| gives(maker)) {
        let message = format!(
            "no plugin of role `{}` produces facts in {} about {about}",
            need.role,
            phase_name(need.from)
        );
        check.fault(
            path,
            message,
            Some("if the plugin works without these facts, set `optional`"),
        );
    }
}

/// Checks the descriptor fields `kept` and `takes`. `kept` lists the items that the plugin stores, such as keys. `takes` lists the secrets
/// that the plugin reads from other plugins.
pub fn kept(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("kept items");
    let descriptor = subject.descriptor();
    let provisioned = descriptor
        .on
        .get(&Phase::Provision)
        .cloned()
        .unwrap_or_default();
    if let Some((index, name)) =
        first_duplicate(descriptor.kept.iter().map(|item| item.name.as_str()))
    {
        check.fault(
            format!("/kept/{index}/name"),
            format!("`{name}` is listed twice"),
            None,
        );
    }
    let roles: Option<Vec<String>> = subject.stack().map(|stack| {
        let releases = stack.descriptor.releases.values();
        releases
            .flat_map(|release| release.roles.iter().map(|role| role.name.clone()))
            .chain(["stack".to_owned()])
            .collect()
    });
    let is_role = |role: &String| roles.as_ref().is_none_or(|roles| roles.contains(role));
    for (index, item) in descriptor.kept.iter().enumerate() {
        let path = format!("/kept/{index}");
        if !is_path(item.name.trim_end_matches('/')) {
            let hint =
                "use letters, digits, `.`, `_`, `-`, `@` and `+`, with `/` between path components";
            let message = format!("`{}` is not a normalized relative path", item.name);
            check.fault(format!("{path}/name"), message, Some(hint));
        }
        if item.kinds.is_empty() {
            check.fault(
                format!("{path}/kinds"),
                "the item lists no subject kind",
                None,
            );
        }
        for kind in item.kinds.iter().filter(|kind| !provisioned.contains(kind)) {
            let message = format!("`{}` is never created for kind {kind}", item.name);
            let hint = "add the kind to the provision phase under `on`";
            check.fault(format!("{path}/kinds"), message, Some(hint));
        }
        if !item.share.is_empty() && !item.secret {
            check.warn(
                format!("{path}/share"),
                "`share` has no effect: every plugin can read an item that is not secret",
                None,
            );
        }
        for role in item.share.iter().filter(|role| !is_role(role)) {
            check.fault(
                format!("{path}/share"),
                format!("unknown role `{role}`"),
                None,
            );
        }
    }
    let own = if subject.is_stack() {
        "stack"
    } else {
        &descriptor.role
    };
    for (index, take) in descriptor.takes.iter().enumerate() {
        let path = format!("/takes/{index}");
        if !is_role(&take.role) {
            check.fault(path, format!("unknown role `{}`", take.role), None);
            continue;
        }
        let stack = subject.stack().filter(|_| take.role == "stack");
        let makers: Vec<_> = subject
            .of_role(&take.role)
            .chain(stack.as_ref().map(|stack| &stack.descriptor))
            .collect();
        let shares = makers.iter().any(|maker| {
            let mut kept = maker.kept.iter();
            kept.any(|item| {
                covers(&item.name, &take.item) && item.share.iter().any(|role| role == own)
            })
        });
        if !makers.is_empty() && !shares {
            let message = format!(
                "no plugin of role `{}` shares `{}` with this plugin",
                take.role, take.item
            );
            let hint =
                "the plugin that creates the item must list this plugin's role under `share`";
            check.fault(path, message, Some(hint));
        }
    }
    let secrets = descriptor.kept.iter().filter(|item| item.secret).count();
    check.detail = format!(
        "{} ({secrets} secret); takes {}",
        descriptor.kept.len(),
        descriptor.takes.len()
    );
    check
}

/// Returns whether `text` is a normalized relative path, as the contract requires.
fn is_path(text: &str) -> bool {
    check_relative_path(text).is_ok()
}

/// Checks the declarations that become part of pods: container, images, ports and volumes.
pub fn pods(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("pods");
    let descriptor = subject.descriptor();
    if !descriptor.container.is_empty()
        && let Some(why) = invalid_label(&descriptor.container, 63)
    {
        check.fault("/container", why, None);
    }
    for (index, image) in descriptor.images.iter().enumerate() {
        let path = format!("/images/{index}/default");
        if let Some(why) = invalid_image(&image.default) {
            check.fault(&path, why, None);
        } else if !is_pinned(&image.default) {
            let message = format!("`{}` is not pinned to a version", image.default);
            let hint = "use a digest or a tag other than `latest`, so that the image does not change unexpectedly";
            check.fault(&path, message, Some(hint));
        }
    }
    let names = [
        (
            "images",
            first_duplicate(descriptor.images.iter().map(|image| image.name.as_str())),
        ),
        (
            "ports",
            first_duplicate(descriptor.ports.iter().map(|port| port.name.as_str())),
        ),
        (
            "volumes",
            first_duplicate(descriptor.volumes.iter().map(|volume| volume.name.as_str())),
        ),
    ];
    for (list, duplicate) in names {
        if let Some((index, name)) = duplicate {
            let path = format!("/{list}/{index}/name");
            check.fault(path, format!("`{name}` is listed twice"), None);
        }
    }
    for (index, port) in descriptor.ports.iter().enumerate() {
        let path = format!("/ports/{index}");
        if let Some(why) = invalid_label(&port.name, 15) {
            check.fault(format!("{path}/name"), why, None);
        }
        if port.number == 0 {
            check.fault(
                format!("{path}/number"),
                "the port number must be from 1 to 65535",
                None,
            );
        }
        if !["", "TCP", "UDP"].contains(&port.protocol.as_str()) {
            let message = format!("invalid protocol `{}`: expected TCP or UDP", port.protocol);
            check.fault(format!("{path}/protocol"), message, None);
        }
        if !["pod", "cluster", "peers", "clients"].contains(&port.reach.as_str()) {
            let message = format!(
                "invalid reach `{}`: expected pod, cluster, peers or clients",
                port.reach
            );
            check.fault(format!("{path}/reach"), message, None);
        }
    }
    for (index, volume) in descriptor.volumes.iter().enumerate() {
        let path = format!("/volumes/{index}");
        if let Some(why) = invalid_label(&volume.name, 63) {
            check.fault(format!("{path}/name"), why, None);
        }
        let is_disk = ["", "disk"].contains(&volume.medium.as_str());
        if !is_disk && !["scratch", "memory"].contains(&volume.medium.as_str()) {
            let message = format!(
                "invalid medium `{}`: expected disk, scratch or memory",
                volume.medium
            );
            check.fault(format!("{path}/medium"), message, None);
        }
        if (is_disk || !volume.size.is_empty())
            && let Some(why) = invalid_quantity(&volume.size)
        {
            check.fault(format!("{path}/size"), why, None);
        }
    }
    check.detail = format!(
        "images {}, ports {}, volumes {}",
        descriptor.images.len(),
        descriptor.ports.len(),
        descriptor.volumes.len()
    );
    check
}

/// Returns whether an image has a digest, or a tag other than `latest`.
fn is_pinned(image: &str) -> bool {
    if image.contains("@sha256:") {
        return true;
    }
    let last = image.rsplit('/').next().unwrap_or(image);
    last.split_once(':')
        .is_some_and(|(_, tag)| !tag.is_empty() && tag != "latest")
}

/// Checks the permissions and the memory and time limits (budgets) that the plugin requests. Users must approve these requests.
pub fn permissions(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("permissions");
    let descriptor = subject.descriptor();
    for (index, permission) in descriptor.permissions.iter().enumerate() {
        let named = permission
            .split_once(':')
            .is_some_and(|(word, name)| PARAMETRIZED.contains(&word) && !name.is_empty());
        let of_addon = chain_runtime::addon::PERMISSIONS.contains(&permission.as_str());
        let named = named || (of_addon && chain_runtime::addon::is_addon(descriptor));
        if !named && !PERMISSIONS.contains(&permission.as_str()) {
            let hint = "see \"Permissions\" in docs/reference/contract.md";
            let message = format!("unknown permission `{permission}`");
            check.fault(format!("/permissions/{index}"), message, Some(hint));
        }
    }
    for (phase, budget) in &descriptor.budget {
        let path = format!("/budget/{}", phase_name(*phase));
        // Report a memory or time limit above the host's maximum. The host would silently lower the limit, and the plugin could then fail
        // at run time.
        let most = MAX_MEMORY >> 20;
        if budget.memory_mib as usize > most {
            let message = format!("{} MiB exceeds the limit of {most} MiB", budget.memory_mib);
            check.fault(format!("{path}/memoryMib"), message, None);
        }
        let most = MAX_CALL_TIME.as_secs();
        if u64::from(budget.seconds) > most {
            let message = format!("{} s exceeds the limit of {most} s", budget.seconds);
            check.fault(format!("{path}/seconds"), message, None);
        }
    }
    let mut asked = descriptor.permissions.clone();
    let variables = chain_render::connect::variables::of_template(subject.plugin);
    asked.extend(
        variables
            .into_iter()
            .filter(|name| !descriptor.permissions.contains(name)),
    );
    asked.extend(descriptor.budget.iter().map(|(phase, budget)| {
        format!(
            "{} MiB and {} s in {}",
            budget.memory_mib,
            budget.seconds,
            phase_name(*phase)
        )
    }));
    check.detail = if asked.is_empty() {
        "none".to_owned()
    } else {
        asked.join(", ")
    };
    check
}

#[cfg(test)]
mod tests {
    use super::{is_path, is_pinned};

    #[test]
    fn an_image_is_pinned_by_a_tag_or_a_digest() {
        for fine in [
            "a:1",
            "r.example:5000/a:1",
            "a@sha256:00",
            "a:latest@sha256:00",
        ] {
            assert!(is_pinned(fine), "{fine}");
        }
        for loose in ["a", "r.example:5000/a", "a:latest", "a:"] {
            assert!(!is_pinned(loose), "{loose}");
        }
    }

    #[test]
    fn a_name_of_an_item_stays_where_it_is() {
        assert!(is_path("msp/keystore/key.pem"));
        for bad in ["", "/a", "a/../b", "a//b", "a b", "."] {
            assert!(!is_path(bad), "{bad}");
        }
    }
}
