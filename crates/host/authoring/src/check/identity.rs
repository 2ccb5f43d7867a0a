//! Checks a plugin's identity: its names, stack, role, version and license.

use super::{Check, CheckedPlugin, is_word};
use chain_runtime::{Catalog, SharedPlugin};

/// Checks the name, aliases, stack, role, version and license.
pub fn check(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("identity");
    let descriptor = subject.descriptor();
    let words = [("/name", &descriptor.name), ("/stack", &descriptor.stack)];
    for (path, word) in words {
        if !is_word(word) && (path != "/stack" || !super::addon::is_for_any_stack(descriptor)) {
            let message = format!(
                "invalid name `{word}`: expected 1 to 63 lowercase letters, digits, `_` or `-`"
            );
            check.fault(path, message, None);
        }
    }
    if !descriptor.role.is_empty() && !is_word(&descriptor.role) {
        let message = format!(
            "invalid role `{}`: expected lowercase letters, digits, `_` or `-`",
            descriptor.role
        );
        check.fault("/role", message, None);
    }
    if descriptor.role == "stack" {
        let hint = "omit `role`: a stack plugin does not fill a role";
        check.fault(
            "/role",
            "the role name `stack` is reserved for the stack itself",
            Some(hint),
        );
    }
    for (index, alias) in descriptor.aliases.iter().enumerate() {
        if !is_word(alias) {
            let message =
                format!("invalid alias `{alias}`: expected lowercase letters, digits, `_` or `-`");
            check.fault(format!("/aliases/{index}"), message, None);
        }
    }
    if let Some(built_in) = built_in_namesake(subject) {
        let message = format!(
            "`{}` is the name of a built-in plugin of stack {}",
            descriptor.name, built_in.descriptor.stack
        );
        let hint = "choose another name: the `create` command rejects a plugin file with this name";
        check.fault("/name", message, Some(hint));
    }
    let taken = subject
        .catalog
        .all()
        .filter(|other| other.name() != descriptor.name);
    for other in taken {
        let names = std::iter::once(other.name())
            .chain(other.descriptor.aliases.iter().map(String::as_str));
        for name in names {
            if name == descriptor.name || descriptor.aliases.iter().any(|alias| alias == name) {
                let message = format!("the name `{name}` is also used by plugin {}", other.name());
                check.fault("/aliases", message, None);
            }
        }
    }
    for (path, text) in [
        ("/version", &descriptor.version),
        ("/license", &descriptor.license),
        ("/summary", &descriptor.summary),
    ] {
        if text.is_empty() {
            check.warn(path, "must not be empty", None);
        } else if text.chars().any(char::is_control) {
            check.fault(path, "must be a single line of text", None);
        }
    }
    check.detail = format!("{} {}", descriptor.name, descriptor.version)
        .trim_end()
        .to_owned();
    check
}

/// Returns the built-in plugin that has the same name as the checked plugin, if any. Ignores two harmless cases. The checked plugin may be
/// identical to the built-in plugin. Or the author may be comparing a new version with the built-in plugin.
fn built_in_namesake(subject: &CheckedPlugin<'_>) -> Option<SharedPlugin> {
    let is_namesake = |other: &SharedPlugin| {
        other.is_built_in()
            && other.name() == subject.plugin.name()
            && other.digest != subject.plugin.digest
    };
    if subject.plugin.is_built_in() || subject.against.is_some_and(is_namesake) {
        return None;
    }
    // Load a fresh catalog of built-in plugins. In the existing catalog, the checked plugin has replaced any built-in plugin with the same
    // name.
    let built_in = Catalog::built_in().ok()?;
    let mut all = built_in.all();
    all.find(|other| is_namesake(other)).cloned()
}
