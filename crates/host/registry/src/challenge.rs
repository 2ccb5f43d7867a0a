//! Parses the `WWW-Authenticate` header of a registry.
//!
//! The `oci-client` crate has such a parser, but we do not use that crate, because it reads response bodies without a size limit.

use std::collections::BTreeMap;

/// An authentication challenge, such as `Bearer realm="https://…",service="…",scope="…"`.
#[derive(Debug, PartialEq, Eq)]
pub struct Challenge {
    /// The scheme, in lowercase.
    pub scheme: String,
    /// The parameters, by lowercase name.
    pub parameters: BTreeMap<String, String>,
}

impl Challenge {
    /// Parses a header value. Returns `None` if a quoted value is not terminated.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let (scheme, mut rest) = text.split_once(' ').unwrap_or((text, ""));
        let mut parameters = BTreeMap::new();
        while let Some((key, value)) = rest.split_once('=') {
            let (value, next) = match value.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => value.split_once(',').unwrap_or((value, "")),
            };
            let key = key.trim_matches([' ', ',']).to_ascii_lowercase();
            parameters.insert(key, value.to_owned());
            rest = next;
        }
        Some(Self {
            scheme: scheme.to_ascii_lowercase(),
            parameters,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_names_the_token_service() {
        let text = r#"Bearer realm="https://auth.example/token", service=registry, scope="repository:a:pull,push""#;
        let challenge = Challenge::parse(text).unwrap();
        assert_eq!(challenge.scheme, "bearer");
        let of = |key: &str| challenge.parameters[key].as_str();
        assert_eq!(of("realm"), "https://auth.example/token");
        assert_eq!(of("service"), "registry");
        assert_eq!(of("scope"), "repository:a:pull,push");
        assert_eq!(Challenge::parse("Basic").unwrap().scheme, "basic");
        assert_eq!(Challenge::parse(r#"Bearer realm="x"#), None);
    }
}
