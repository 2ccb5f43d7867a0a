//! Parses references to OCI artifacts.
//!
//! The `oci-client` crate has such a parser, but we do not use that crate, because it reads response bodies without a size limit.

use std::fmt;

/// The scheme of a reference.
pub const OCI: &str = "oci://";

/// `oci://REGISTRY/REPOSITORY:TAG@DIGEST`. Either the tag or the digest may be omitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OciReference {
    /// The registry's host and optional port.
    pub registry: String,
    /// The repository path.
    pub repository: String,
    /// The tag, if the reference has one.
    pub tag: Option<String>,
    /// The manifest digest, if the reference has one.
    pub digest: Option<String>,
}

impl OciReference {
    /// Parses `oci://REGISTRY/REPOSITORY:TAG@DIGEST`. Fails with the reason if a part is missing or contains invalid characters.
    pub fn parse_parts(text: &str) -> Result<Self, &'static str> {
        let rest = text.strip_prefix(OCI).unwrap_or(text);
        let (registry, rest) = rest.split_once('/').ok_or("the repository is missing")?;
        let (rest, digest) = match rest.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (rest, None),
        };
        let (repository, tag) = match rest.rsplit_once(':') {
            Some((repository, tag)) => (repository, Some(tag)),
            None => (rest, None),
        };
        let is_host =
            |character: char| character.is_ascii_alphanumeric() || "-.:[]".contains(character);
        if registry.is_empty() || !registry.chars().all(is_host) {
            return Err("the registry is not a valid host name");
        }
        if !repository.split('/').all(is_path_component) {
            return Err(
                "the repository may contain only lowercase letters and digits, separated by `.`, `_` or `-`",
            );
        }
        if tag.is_some_and(|tag| !is_tag(tag)) {
            return Err("the tag must be at most 128 letters, digits, `.`, `_` or `-`");
        }
        if digest.is_some_and(|digest| !is_digest(digest)) {
            return Err("the digest must be `sha256:` and 64 hex digits");
        }
        if tag.is_none() && digest.is_none() {
            return Err("the tag is missing");
        }
        Ok(Self {
            registry: registry.to_owned(),
            repository: repository.to_owned(),
            tag: tag.map(ToOwned::to_owned),
            digest: digest.map(ToOwned::to_owned),
        })
    }

    /// Returns the digest, or the tag if the reference has no digest.
    pub fn version(&self) -> &str {
        let version = self.digest.as_ref().or(self.tag.as_ref());
        version.map_or("", String::as_str)
    }
}

impl fmt::Display for OciReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{OCI}{}/{}", self.registry, self.repository)?;
        if let Some(tag) = &self.tag {
            write!(f, ":{tag}")?;
        }
        if let Some(digest) = &self.digest {
            write!(f, "@{digest}")?;
        }
        Ok(())
    }
}

/// Returns whether `text` is `sha256:` and 64 hex digits.
pub fn is_digest(text: &str) -> bool {
    let digits = text.strip_prefix("sha256:");
    let is_hex = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    digits.is_some_and(|digits| digits.len() == 64 && digits.bytes().all(is_hex))
}

fn is_path_component(text: &str) -> bool {
    let is_letter = |character: char| character.is_ascii_lowercase() || character.is_ascii_digit();
    text.starts_with(is_letter)
        && text.ends_with(is_letter)
        && text
            .chars()
            .all(|character| is_letter(character) || "._-".contains(character))
}

fn is_tag(text: &str) -> bool {
    let is_word = |character: char| character.is_ascii_alphanumeric() || character == '_';
    text.len() <= 128
        && text.starts_with(is_word)
        && text
            .chars()
            .all(|character| is_word(character) || ".-".contains(character))
}
