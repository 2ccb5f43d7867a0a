//! Validates the name of a new plugin, which also names its crate and its file.

use chain_runtime::Catalog;

use crate::{Error, Result};

/// The maximum length of any plugin's name.
const MAX_LENGTH: usize = 63;

/// The crates that ship with Rust.
const RUST_CRATES: [&str; 5] = ["alloc", "core", "proc_macro", "std", "test"];

/// Refuses a name that is invalid or that another plugin has.
pub fn check(name: &str, catalog: &Catalog) -> Result<()> {
    let is_letter = |c: char| c.is_ascii_lowercase();
    let is_valid = |c: char| is_letter(c) || c.is_ascii_digit() || c == '_';
    let mut hint = format!("use a name such as `my_{name}`");
    let mut plugins = catalog.all().map(|plugin| &plugin.descriptor);
    let taken =
        plugins.find(|other| other.name == name || other.aliases.iter().any(|alias| alias == name));
    let reason = if !name.starts_with(is_letter)
        || !name.chars().all(is_valid)
        || name.len() > MAX_LENGTH
    {
        hint = match nearest_valid(name) {
            near if near.is_empty() => "use a name such as `my_storage`".to_owned(),
            near => format!("did you mean `{near}`?"),
        };
        format!(
            "expected up to {MAX_LENGTH} lowercase letters, digits and `_`, starting with a letter"
        )
    } else if RUST_CRATES.contains(&name) {
        "a Rust library has the same name".to_owned()
    } else if let Some(other) = taken {
        format!("a plugin of stack {} has the same name", other.stack)
    } else {
        return Ok(());
    };
    let name = name.to_owned();
    Err(Error::InvalidName { name, reason, hint })
}

/// Returns a valid name that resembles `name`, or "" if `name` has no letter.
fn nearest_valid(name: &str) -> String {
    let lower = name.to_lowercase();
    let replaced = lower.replace(|c| !matches!(c, 'a'..='z' | '0'..='9'), "_");
    let trimmed = replaced.trim_start_matches(|c: char| !c.is_ascii_lowercase());
    trimmed
        .trim_end_matches('_')
        .chars()
        .take(MAX_LENGTH)
        .collect()
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;
    use chain_runtime::Plugin;

    fn refusal(name: &str) -> String {
        let descriptor = r#"{"name": "kms_sm", "stack": "brook", "aliases": ["kms"]}"#;
        let mut catalog = Catalog::default();
        catalog.add(Plugin::built_in(descriptor, "sha256:0", &[]).unwrap());
        match check(name, &catalog) {
            Ok(()) => String::new(),
            Err(error) => error.with_hints(),
        }
    }

    #[test]
    fn an_invalid_name_is_refused_with_a_suggestion() {
        assert_eq!(refusal("my_storage2"), "");
        for (name, near) in [
            ("My-Storage", "`my_storage`"),
            ("2 fast", "`fast`"),
            ("kms.v2", "`kms_v2`"),
            ("42", "use a name such as `my_storage`"),
            ("std", "`my_std`"),
            ("kms_sm", "`my_kms_sm`"),
            ("kms", "`my_kms`"),
        ] {
            let refusal = refusal(name);
            assert!(
                refusal.starts_with(&format!("invalid name `{name}`: ")),
                "{refusal}"
            );
            assert!(refusal.contains(near), "{refusal}");
        }
        assert!(refusal(&"x".repeat(64)).contains(&format!("`{}`", "x".repeat(63))));
    }
}
