//! The name of a new plugin: a crate, a file, a flag's value.

use anyhow::bail;

use chain_runtime::Catalog;

/// Most characters, as for each plugin.
const MAX_LENGTH: usize = 63;

/// Crates that each program in Rust has already.
const OF_RUST: [&str; 5] = ["alloc", "core", "proc_macro", "std", "test"];

/// Refuses a name that no plugin can have, and one that another plugin has.
pub fn check(name: &str, catalog: &Catalog) -> anyhow::Result<()> {
    let is_letter = |c: char| c.is_ascii_lowercase();
    let is_fine = |c: char| is_letter(c) || c.is_ascii_digit() || c == '_';
    if !name.starts_with(is_letter) || !name.chars().all(is_fine) || name.len() > MAX_LENGTH {
        let hint = match near(name) {
            near if near.is_empty() => "use a name such as `my_storage`".to_owned(),
            near => format!("did you mean `{near}`?"),
        };
        bail!(
            "invalid name `{name}`: expected up to {MAX_LENGTH} lowercase letters, digits and `_`, starting with a letter\nhint: {hint}"
        );
    }
    if OF_RUST.contains(&name) {
        bail!(
            "invalid name `{name}`: a Rust library has the same name\nhint: use a name such as `my_{name}`"
        );
    }
    let mut plugins = catalog.all().map(|plugin| &plugin.descriptor);
    let taken = plugins.find(|it| it.name == name || it.aliases.iter().any(|it| it == name));
    if let Some(other) = taken {
        bail!(
            "invalid name `{name}`: a plugin of stack {} has the same name\nhint: use a name such as `my_{name}`",
            other.stack
        );
    }
    Ok(())
}

/// The name that a plugin could have instead; "" if there is nothing to begin with.
fn near(name: &str) -> String {
    let lower = name.to_lowercase();
    let letters = lower.chars().map(|c| match c {
        'a'..='z' | '0'..='9' => c,
        _ => '_',
    });
    let all: String = letters.collect();
    let all = all.trim_start_matches(|c: char| !c.is_ascii_lowercase());
    all.trim_end_matches('_').chars().take(MAX_LENGTH).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::Plugin;
    use chain_runtime::builtin::Code;

    fn said(name: &str) -> String {
        let descriptor = r#"{"name": "kms_sm", "stack": "brook", "aliases": ["kms"]}"#;
        let mut catalog = Catalog::default();
        catalog.add(Plugin::built_in(descriptor, "sha256:0", Code::Ready(&[])).unwrap());
        match check(name, &catalog) {
            Ok(()) => String::new(),
            Err(fault) => fault.to_string(),
        }
    }

    #[test]
    fn a_name_that_cannot_be_comes_with_one_that_can() {
        assert_eq!(said("my_storage2"), "");
        for (name, near) in [
            ("My-Storage", "`my_storage`"),
            ("2 fast", "`fast`"),
            ("kms.v2", "`kms_v2`"),
            ("42", "use a name such as `my_storage`"),
            ("std", "`my_std`"),
            ("kms_sm", "`my_kms_sm`"),
            ("kms", "`my_kms`"),
        ] {
            let said = said(name);
            assert!(
                said.starts_with(&format!("invalid name `{name}`: ")),
                "{said}"
            );
            assert!(said.contains(near), "{said}");
        }
        assert!(said(&"x".repeat(64)).contains(&format!("`{}`", "x".repeat(63))));
    }
}
