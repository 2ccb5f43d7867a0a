//! Checks that a plugin stays compatible with the chains that use an earlier version of it.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Descriptor;
use serde_json::Value;

use super::Check;
use chain_render::graph::phase_name;
use chain_render::options::properties;
use chain_runtime::default_nodes;

/// Compares a descriptor with the descriptor of an earlier version.
pub fn check(new: &Descriptor, old: &Descriptor) -> Check {
    let mut check = Check::new("against");
    check.detail = format!("{} {}", old.name, old.version)
        .trim_end()
        .to_owned();
    for (path, was, is) in [
        ("/name", &old.name, &new.name),
        ("/stack", &old.stack, &new.stack),
        ("/role", &old.role, &new.role),
    ] {
        if was != is {
            let message = format!(
                "changed from `{was}` to `{is}`: existing chains would not find the plugin"
            );
            check.fault(path, message, None);
        }
    }
    if new.version == old.version && new != old {
        let hint = "increase the version, so that users can tell the two builds apart";
        check.warn(
            "/version",
            format!(
                "version {} is already used by a different build",
                old.version
            ),
            Some(hint),
        );
    }
    kept(&mut check, new, old);
    options(&mut check, new, old);
    let dropped = old
        .series
        .iter()
        .filter(|series| !new.series.contains(series));
    for series in dropped {
        let hint = "chains on that release keep using the earlier plugin";
        check.warn(
            "/series",
            format!("series {series} is no longer supported"),
            Some(hint),
        );
    }
    for release in old
        .releases
        .keys()
        .filter(|release| !new.releases.contains_key(*release))
    {
        let hint = "chains on that release can no longer be changed";
        check.warn(
            "/releases",
            format!("release {release} was removed"),
            Some(hint),
        );
    }
    if let Some((was, is)) = default_nodes(old).zip(default_nodes(new))
        && was != is
    {
        let message = format!("the default number of nodes changed from {was} to {is}");
        let hint = "applying a chain file without `nodes` will resize an existing chain";
        check.warn("/options", message, Some(hint));
    }
    new_requests(&mut check, new, old);
    check
}

/// Checks that the new version still declares each kept item (a stored item, such as a key) in a compatible way. Without its declaration,
/// an existing key would be lost or regenerated.
fn kept(check: &mut Check, new: &Descriptor, old: &Descriptor) {
    for item in &old.kept {
        let Some((index, now)) = new
            .kept
            .iter()
            .enumerate()
            .find(|(_, candidate)| candidate.name == item.name)
        else {
            let hint = "kept items are append-only: keep the old item, and add the new item under another name";
            check.fault("/kept", format!("`{}` was removed", item.name), Some(hint));
            continue;
        };
        let path = format!("/kept/{index}");
        for kind in item.kinds.iter().filter(|kind| !now.kinds.contains(kind)) {
            let message = format!("`{}` no longer applies to kind {kind}", item.name);
            check.fault(format!("{path}/kinds"), message, None);
        }
        if item.secret != now.secret {
            let message = format!(
                "`{}` was {}secret",
                item.name,
                if item.secret { "" } else { "no " }
            );
            check.fault(format!("{path}/secret"), message, None);
        }
        if item.renewable && !now.renewable {
            check.warn(
                format!("{path}/renewable"),
                format!("`{}` is no longer renewable", item.name),
                None,
            );
        }
        for role in now.share.iter().filter(|role| !item.share.contains(role)) {
            let message = format!("`{}` is now shared with role `{role}`", item.name);
            check.warn(format!("{path}/share"), message, None);
        }
    }
}

fn options(check: &mut Check, new: &Descriptor, old: &Descriptor) {
    for (name, was) in properties(&old.options) {
        let path = format!("/options/properties/{name}");
        let Some((_, is)) = properties(&new.options).find(|(new_name, schema)| {
            *new_name == name || chain_render::options::aliases(schema).any(|alias| alias == name)
        }) else {
            let hint = "specs that set this option will be rejected; to rename it, list the old name in `x-chain-aliases`";
            check.warn(
                "/options",
                format!("option `{name}` was removed"),
                Some(hint),
            );
            continue;
        };
        for key in [
            "type",
            "x-chain-secret",
            "x-chain-fixed",
            "default",
            "enum",
            "format",
        ] {
            let (before, now) = (was.get(key), is.get(key));
            let narrower = key != "enum" || narrows(before, now);
            if before != now && narrower {
                let show =
                    |value: Option<&Value>| value.map_or("unset".to_owned(), Value::to_string);
                let message = format!("`{name}`: changed from {} to {}", show(before), show(now));
                check.warn(format!("{path}/{key}"), message, None);
            }
        }
    }
    let required = |descriptor: &Descriptor| -> BTreeSet<String> {
        let list = descriptor.options.get("required").and_then(Value::as_array);
        let words = list.into_iter().flatten().filter_map(Value::as_str);
        words.map(ToOwned::to_owned).collect()
    };
    for name in required(new).difference(&required(old)) {
        let hint = "existing chains do not set this option: give it a default";
        check.warn(
            "/options/required",
            format!("`{name}` is now required"),
            Some(hint),
        );
    }
}

/// Returns whether a list of allowed values has lost a value that was allowed before.
fn narrows(before: Option<&Value>, now: Option<&Value>) -> bool {
    let list = |value: Option<&Value>| value.and_then(Value::as_array).cloned();
    match (list(before), list(now)) {
        (Some(before), Some(now)) => before.iter().any(|value| !now.contains(value)),
        (None, Some(_)) => true,
        _ => false,
    }
}

/// Warns if the new version requests more permissions, more secrets, or higher memory or time limits. Users must then approve the plugin
/// again.
fn new_requests(check: &mut Check, new: &Descriptor, old: &Descriptor) {
    let hint = Some("users must approve the plugin again: explain why in its changelog");
    for permission in new
        .permissions
        .iter()
        .filter(|permission| !old.permissions.contains(permission))
    {
        check.warn(
            "/permissions",
            format!("the plugin now requests {permission}"),
            hint,
        );
    }
    for take in &new.takes {
        let same = |request: &&chain_plugin_sdk::descriptor::SecretRequest| {
            request.role == take.role && request.item == take.item
        };
        match old.takes.iter().find(same) {
            None => {
                let message = format!("the plugin now requests {} of {}", take.item, take.role);
                check.warn("/takes", message, hint);
            }
            Some(before) => {
                for phase in take
                    .phases
                    .iter()
                    .filter(|phase| !before.phases.contains(phase))
                {
                    let message = format!(
                        "the plugin now reads {} of {} in {}",
                        take.item,
                        take.role,
                        phase_name(*phase)
                    );
                    check.warn("/takes", message, hint);
                }
            }
        }
    }
    for (phase, budget) in &new.budget {
        let before = old.budget.get(phase).copied().unwrap_or_default();
        if budget.memory_mib > before.memory_mib || budget.seconds > before.seconds {
            let message = format!(
                "the plugin now requests a larger budget in {}",
                phase_name(*phase)
            );
            check.warn(format!("/budget/{}", phase_name(*phase)), message, hint);
        }
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::descriptor::KeptSpec;
    use serde_json::json;

    use super::*;
    use crate::check::FindingSeverity;

    fn plugin() -> Descriptor {
        Descriptor {
            name: "storage".to_owned(),
            version: "1.0.0".to_owned(),
            series: vec!["a".to_owned(), "b".to_owned()],
            kept: vec![KeptSpec {
                name: "key".to_owned(),
                kinds: vec!["node".to_owned()],
                secret: true,
                ..KeptSpec::default()
            }],
            options: json!({"properties": {"level": {"type": "string", "enum": ["a", "b"]}, "size": {"type": "integer"}}}),
            permissions: vec!["root".to_owned()],
            ..Descriptor::default()
        }
    }

    /// Returns the severity and path of each finding after `change` is applied to the descriptor.
    fn found(change: impl FnOnce(&mut Descriptor)) -> Vec<(FindingSeverity, String)> {
        let mut new = plugin();
        new.version = "1.1.0".to_owned();
        change(&mut new);
        let check = check(&new, &plugin());
        check
            .findings
            .into_iter()
            .map(|finding| (finding.severity, finding.path))
            .collect()
    }

    #[test]
    fn what_is_added_is_nobodys_trouble() {
        let found = found(|new| {
            new.kept.push(KeptSpec {
                name: "second".to_owned(),
                ..KeptSpec::default()
            });
            new.options["properties"]["more"] = json!({"type": "string"});
            new.options["properties"]["level"]["enum"] = json!(["a", "b", "c"]);
            new.series.push("c".to_owned());
        });
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn kept_items_are_append_only() {
        let fault = |path: &str| vec![(FindingSeverity::Fault, path.to_owned())];
        assert_eq!(found(|new| new.kept.clear()), fault("/kept"));
        assert_eq!(
            found(|new| new.kept[0].secret = false),
            fault("/kept/0/secret")
        );
        assert_eq!(
            found(|new| new.kept[0].kinds.clear()),
            fault("/kept/0/kinds")
        );
        assert_eq!(found(|new| new.name = "other".to_owned()), fault("/name"));
    }

    #[test]
    fn what_users_must_know_is_told() {
        let told = |path: &str| vec![(FindingSeverity::Warning, path.to_owned())];
        assert_eq!(
            found(|new| {
                new.options["properties"]
                    .as_object_mut()
                    .unwrap()
                    .remove("size");
            }),
            told("/options")
        );
        assert_eq!(
            found(|new| new.options["properties"]["size"]["type"] = json!("string")),
            told("/options/properties/size/type")
        );
        assert_eq!(
            found(|new| new.options["properties"]["level"]["enum"] = json!(["a"])),
            told("/options/properties/level/enum")
        );
        assert_eq!(
            found(|new| new.options["required"] = json!(["size"])),
            told("/options/required")
        );
        assert_eq!(
            found(|new| {
                new.series.remove(0);
            }),
            told("/series")
        );
        assert_eq!(
            found(|new| new.permissions.push("rbac".to_owned())),
            told("/permissions")
        );
        assert_eq!(
            found(|new| {
                new.version = "1.0.0".to_owned();
                new.permissions.clear();
            }),
            told("/version")
        );
    }
}
