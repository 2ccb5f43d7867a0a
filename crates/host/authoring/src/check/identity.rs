//! Checks by what a plugin is known: its names, its stack and role, its version and license.

use super::{Check, CheckedPlugin, is_word};
use chain_runtime::{Catalog, SharedPlugin};

/// Name, aliases, stack, role, version, license.
pub fn check(subject: &CheckedPlugin<'_>) -> Check {
    let mut check = Check::new("identity");
    let it = subject.descriptor();
    let words = [("/name", &it.name), ("/stack", &it.stack)];
    for (path, word) in words {
        if !is_word(word) && (path != "/stack" || !super::addon::is_for_any_stack(it)) {
            let message = format!(
                "invalid name `{word}`: expected 1 to 63 lowercase letters, digits, `_` or `-`"
            );
            check.fault(path, message, None);
        }
    }
    if !it.role.is_empty() && !is_word(&it.role) {
        let message = format!(
            "invalid role `{}`: expected lowercase letters, digits, `_` or `-`",
            it.role
        );
        check.fault("/role", message, None);
    }
    if it.role == "stack" {
        let hint = "omit `role`: a stack plugin does not fill a role";
        check.fault(
            "/role",
            "the role name `stack` is reserved for the stack itself",
            Some(hint),
        );
    }
    for (index, alias) in it.aliases.iter().enumerate() {
        if !is_word(alias) {
            let message =
                format!("invalid alias `{alias}`: expected lowercase letters, digits, `_` or `-`");
            check.fault(format!("/aliases/{index}"), message, None);
        }
    }
    if let Some(built_in) = built_in_namesake(subject) {
        let message = format!(
            "`{}` is the name of a built-in plugin of stack {}",
            it.name, built_in.descriptor.stack
        );
        let hint = "choose another name: the `create` command rejects a plugin file with this name";
        check.fault("/name", message, Some(hint));
    }
    let taken = subject
        .catalog
        .all()
        .filter(|other| other.name() != it.name);
    for other in taken {
        let names = std::iter::once(other.name())
            .chain(other.descriptor.aliases.iter().map(String::as_str));
        for name in names {
            if name == it.name || it.aliases.iter().any(|alias| alias == name) {
                let message = format!("the name `{name}` is also used by plugin {}", other.name());
                check.fault("/aliases", message, None);
            }
        }
    }
    for (path, text) in [
        ("/version", &it.version),
        ("/license", &it.license),
        ("/summary", &it.summary),
    ] {
        if text.is_empty() {
            check.warn(path, "must not be empty", None);
        } else if text.chars().any(char::is_control) {
            check.fault(path, "must be a single line of text", None);
        }
    }
    check.detail = format!("{} {}", it.name, it.version).trim_end().to_owned();
    check
}

/// The built-in plugin that a file has the name of. Neither the very same component, nor one that is held against the built-in
/// plugin as its next version, takes a name from anybody.
fn built_in_namesake(subject: &CheckedPlugin<'_>) -> Option<SharedPlugin> {
    let is_namesake = |other: &SharedPlugin| {
        other.is_built_in()
            && other.name() == subject.plugin.name()
            && other.digest != subject.plugin.digest
    };
    if subject.plugin.is_built_in() || subject.against.is_some_and(is_namesake) {
        return None;
    }
    // In the catalog of this check the file has taken its place.
    let built_in = Catalog::built_in().ok()?;
    let mut all = built_in.all();
    all.find(|other| is_namesake(other)).cloned()
}
