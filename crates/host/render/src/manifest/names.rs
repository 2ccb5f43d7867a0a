//! Validates names and paths up front, so that users get an explanation instead of a pod that never starts.

use std::fmt::Write as _;

use sha2::{Digest, Sha256};

/// The maximum length of a workload name. Kubernetes appends a hash to the name and stores the result in a label, which is limited to
/// 63 characters. Kubernetes accepts a longer workload name, but then never creates the pods.
pub(crate) const WORKLOAD_MAX: usize = 52;

/// Validates a DNS label: at most `max` lowercase letters, digits and `-`, starting and ending with a letter or digit.
pub(crate) fn check_label(name: &str, max: usize) -> Result<(), String> {
    if name.is_empty() || name.len() > max {
        return Err(format!(
            "name {name} has {} characters; the limit is {max}",
            name.len()
        ));
    }
    let ends = |c: Option<char>| c.is_some_and(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    let inside = name
        .chars()
        .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    if inside && ends(name.chars().next()) && ends(name.chars().last()) {
        return Ok(());
    }
    Err(format!(
        "name {name} must consist of lowercase letters, digits and '-', and must start and end with a letter or digit"
    ))
}

/// Validates a Service name: a DNS label of at most 63 characters that starts with a letter.
pub(crate) fn check_service_name(name: &str) -> Result<(), String> {
    check_label(name, 63)?;
    if name.starts_with(|c: char| c.is_ascii_digit()) {
        return Err(format!("Service name {name} must not start with a digit"));
    }
    Ok(())
}

/// Validates a general object name: DNS labels joined by dots, with at most 253 characters.
pub(crate) fn check_subdomain(name: &str) -> Result<(), String> {
    if name.len() > 253 {
        return Err(format!(
            "name {name} has {} characters; the limit is 253",
            name.len()
        ));
    }
    name.split('.').try_for_each(|part| check_label(part, 253))
}

/// Validates a label value: at most 63 letters, digits, `-`, `_` and `.`, starting and ending with a letter or digit.
pub(crate) fn check_label_value(value: &str) -> Result<(), String> {
    let ends = |c: Option<char>| c.is_none_or(|c| c.is_ascii_alphanumeric());
    let inside = value
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if value.len() <= 63 && inside && ends(value.chars().next()) && ends(value.chars().last()) {
        return Ok(());
    }
    Err(format!("{value} is not a valid label value"))
}

/// Validates a container path. It must be absolute and normalized, and must not be the root or a path that the kernel or the kubelet
/// uses.
pub(crate) fn check_container_path(path: &str) -> Result<(), String> {
    let Some(rest) = path.strip_prefix('/') else {
        return Err("a container path must be absolute".to_owned());
    };
    components(rest)?;
    if path.contains(':') {
        return Err("a container path must not contain ':'".to_owned());
    }
    for taken in [
        "/proc",
        "/sys",
        "/dev",
        "/var/run/secrets",
        "/run/secrets",
        "/chain",
    ] {
        if is_beneath(path, taken) || is_beneath(taken, path) {
            return Err(format!("cannot mount at {path}: the path is reserved"));
        }
    }
    Ok(())
}

/// Validates the name of a file, item or folder. It must be a normalized relative path.
pub fn check_relative_path(name: &str) -> Result<(), String> {
    components(name)?;
    let odd = |c: char| !(c.is_ascii_alphanumeric() || "._-@+/".contains(c));
    if let Some(c) = name.chars().find(|c| odd(*c)) {
        return Err(format!("name {name:?} must not contain {c:?}"));
    }
    Ok(())
}

fn components(path: &str) -> Result<(), String> {
    for part in path.split('/') {
        if part.is_empty() || part == "." || part == ".." {
            return Err(format!(
                "invalid path {path:?}: a component is empty, `.` or `..`"
            ));
        }
        if part.len() > 255 || part.chars().any(char::is_control) {
            return Err(format!(
                "invalid path {path:?}: a component is longer than 255 bytes or contains control characters"
            ));
        }
    }
    Ok(())
}

/// Returns whether `path` equals `folder` or is inside it.
pub fn is_beneath(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || folder.ends_with('/'))
}

/// Returns the parent folder of a path: `/a` for `/a/b`.
pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(head, _)| head)
}

/// Validates the name of an environment variable.
pub(crate) fn check_variable_name(name: &str) -> Result<(), String> {
    let good = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if !name.is_empty() && name.chars().all(good) && !name.starts_with(|c: char| c.is_ascii_digit())
    {
        return Ok(());
    }
    Err(format!("{name:?} is not a valid environment variable name"))
}

/// Returns a file's key in a `ConfigMap` or Secret: `role.name` or `role.instance.name`, with invalid characters replaced. Keys can
/// collide; see [`hashed_key`].
pub fn data_key(role: &str, instance: &str, name: &str) -> String {
    let mut key = role.to_owned();
    if instance != role {
        key.push('.');
        key.push_str(instance);
    }
    key.push('.');
    let clean = |c: char| match c {
        '/' => '_',
        c if c.is_ascii_alphanumeric() || "._-".contains(c) => c,
        _ => '-',
    };
    key.extend(name.chars().map(clean));
    key.truncate(240);
    key
}

/// Like [`data_key`], but appends a hash. Used for the second of two files whose keys collide.
pub(crate) fn hashed_key(role: &str, instance: &str, name: &str) -> String {
    let hash = short_hash(&[role, instance, name], 8);
    format!("{}-{hash}", data_key(role, instance, name))
}

/// Returns the first `digits` hex digits of the SHA-256 digest of the length-prefixed `parts`.
pub fn short_hash(parts: &[&str], digits: usize) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part.as_bytes());
    }
    hex_prefix(&hash.finalize(), digits)
}

/// Returns the first `digits` hex digits of `bytes`.
pub(crate) fn hex_prefix(bytes: &[u8], digits: usize) -> String {
    let mut out = String::with_capacity(digits + 1);
    for byte in bytes.iter().take(digits.div_ceil(2)) {
        // Writing into a String cannot fail.
        let _ = write!(out, "{byte:02x}");
    }
    out.truncate(digits);
    out
}

/// Returns whether a name has the form that [`vault_name`] returns.
pub(crate) fn is_vault_name(name: &str) -> bool {
    let words: Vec<&str> = name.split('-').collect();
    name.contains("-vault-")
        && matches!(words.as_slice(), [.., hash, version] if hash.len() == 6 && hex::decode(hash).is_ok() && version.parse::<u32>().is_ok())
}

/// Returns the name of a Secret that stores a subject's generated keys and certificates. Each `version` is a separate Secret. The name is
/// deterministic, so that a run can find the Secret that an interrupted run has written.
pub fn vault_name(chain: &str, subject: &str, version: u32) -> String {
    let clean = |c: char| {
        if c.is_ascii_alphanumeric() {
            c.to_ascii_lowercase()
        } else {
            '-'
        }
    };
    let slug: String = subject.chars().map(clean).take(120).collect();
    let hash = hex::encode(Sha256::digest(subject.as_bytes()));
    format!(
        "{chain}-vault-{}-{}-{version}",
        slug.trim_matches('-'),
        hash.get(..6).unwrap_or_default()
    )
}

/// Returns whether `folder` belongs to the chain. The path must be `CHAIN`, `STACK/CHAIN`, or a subfolder of either.
pub fn is_own_folder(stack: &str, chain: &str, folder: &str) -> bool {
    is_beneath(folder, chain) || is_beneath(folder, &format!("{stack}/{chain}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workload_name_has_52_characters_at_most() {
        assert!(check_label(&"a".repeat(52), WORKLOAD_MAX).is_ok());
        assert_eq!(
            check_label(&"a".repeat(53), WORKLOAD_MAX).unwrap_err(),
            format!("name {} has 53 characters; the limit is 52", "a".repeat(53))
        );
    }

    #[test]
    fn a_service_starts_with_a_letter() {
        assert!(check_service_name("c-0").is_ok());
        assert!(check_service_name("0-c").is_err());
        assert!(check_service_name("c_0").is_err());
    }

    #[test]
    fn paths_are_normal_and_outside_of_the_kernels_folders() {
        for bad in [
            "/",
            "data",
            "/data/",
            "/a/../b",
            "/etc/../proc/1",
            "/proc/1",
            "/var/run",
            "/a//b",
            "/a:b",
            "/dev/x",
            "/a\n",
        ] {
            assert!(check_container_path(bad).is_err(), "{bad}");
        }
        for good in ["/data", "/kms/key_file", "/procfs", "/var/lib/x"] {
            assert!(check_container_path(good).is_ok(), "{good}");
        }
        for bad in ["", "/a", "a/", "../a", "a b", "a\tb"] {
            assert!(check_relative_path(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn keys_are_valid_and_hashes_keep_them_apart() {
        assert_eq!(
            data_key("peer", "peer", "msp/signcerts/a@b.pem"),
            "peer.msp_signcerts_a-b.pem"
        );
        assert_eq!(data_key("client", "two", "x"), "client.two.x");
        assert_ne!(hashed_key("a", "b", "c/d"), hashed_key("a", "b", "c_d"));
    }
}
