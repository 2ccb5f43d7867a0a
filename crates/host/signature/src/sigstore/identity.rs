//! The required signer of a keyless signature: a name in the certificate, and the OIDC issuer that authenticated that name.
//!
//! Both are required, because anyone can run an issuer that confirms any name.

use std::fmt;

use regex::Regex;
use sigstore_verify::SubjectAltName;
use sigstore_verify::crypto::CertificateInfo;

use super::error::SigstoreError;

/// The prefix that marks a stored identity as a regular expression.
const PATTERN: &str = "regexp:";

/// The identity of a keyless signer, as cosign specifies it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateIdentity {
    name: String,
    /// Whether `name` is an unanchored regular expression.
    is_pattern: bool,
    issuer: String,
}

impl CertificateIdentity {
    /// Creates an identity that matches exactly this name. Fails if the name is empty or the issuer is invalid.
    pub fn named(name: &str, issuer: &str) -> Result<Self, SigstoreError> {
        Self::new(name, false, issuer)
    }

    /// Creates an identity that matches names by regular expression. Fails if the pattern or the issuer is invalid.
    pub fn like(pattern: &str, issuer: &str) -> Result<Self, SigstoreError> {
        Self::new(pattern, true, issuer)
    }

    fn new(name: &str, is_pattern: bool, issuer: &str) -> Result<Self, SigstoreError> {
        let refuse = |why: String| Err(SigstoreError::Identity { why });
        if name.is_empty() {
            return refuse("the certificate identity is empty".to_owned());
        }
        if issuer.is_empty() || issuer.contains(char::is_whitespace) {
            return refuse(format!("invalid OIDC issuer URL `{issuer}`"));
        }
        if is_pattern && let Err(fault) = Regex::new(name) {
            return refuse(format!("invalid regular expression `{name}`: {fault}"));
        }
        Ok(Self {
            name: name.to_owned(),
            is_pattern,
            issuer: issuer.to_owned(),
        })
    }

    /// Parses the output of [`Display`](fmt::Display). Returns `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, issuer) = text.strip_suffix(')')?.rsplit_once(" (")?;
        let identity = match name.strip_prefix(PATTERN) {
            Some(pattern) => Self::like(pattern, issuer),
            None => Self::named(name, issuer),
        };
        identity.ok()
    }

    /// The flags of `plugin install` that require this identity.
    pub fn flags(&self) -> [String; 2] {
        let suffix = if self.is_pattern { "-regexp" } else { "" };
        [
            format!("--certificate-identity{suffix}={}", self.name),
            format!("--certificate-oidc-issuer={}", self.issuer),
        ]
    }

    /// Checks that a certificate is for this identity. The caller must verify the certificate first.
    pub(super) fn check(&self, certificate: &CertificateInfo) -> Result<(), SigstoreError> {
        let name = certificate.identity.as_ref().map(SubjectAltName::as_str);
        let issuer = certificate.issuer.as_deref().unwrap_or_default();
        let is = || format!("{} ({issuer})", name.unwrap_or_default());
        if !name.is_some_and(|name| self.fits(name)) {
            return Err(SigstoreError::OtherIdentity { is: is() });
        }
        if issuer != self.issuer {
            return Err(SigstoreError::OtherIssuer { is: is() });
        }
        Ok(())
    }

    fn fits(&self, name: &str) -> bool {
        if self.is_pattern {
            Regex::new(&self.name).is_ok_and(|pattern| pattern.is_match(name))
        } else {
            self.name == name
        }
    }
}

impl fmt::Display for CertificateIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.is_pattern { PATTERN } else { "" };
        write!(f, "{mark}{} ({})", self.name, self.issuer)
    }
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;

    const ISSUER: &str = "https://accounts.example";

    #[test]
    fn an_identity_is_read_as_it_is_shown() {
        let exact = CertificateIdentity::named("ann@acme.example", ISSUER).unwrap();
        assert_eq!(
            exact.to_string(),
            "ann@acme.example (https://accounts.example)"
        );
        let pattern = r"^https://git\.example/acme/(a|b) \(x\)@";
        let pattern = CertificateIdentity::like(pattern, ISSUER).unwrap();
        for identity in [exact, pattern] {
            let text = identity.to_string();
            assert_eq!(CertificateIdentity::parse(&text), Some(identity));
        }
        for text in [
            "",
            "ann@acme.example",
            "ann ()",
            " (https://a)",
            "regexp:( (https://a)",
        ] {
            assert_eq!(CertificateIdentity::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_name_fits_as_a_whole_and_a_pattern_where_it_says() {
        let exact = CertificateIdentity::named("ann@acme.example", ISSUER).unwrap();
        assert!(exact.fits("ann@acme.example"));
        assert!(!exact.fits("joann@acme.example"));
        let release = r"^https://git\.example/acme/storage@refs/tags/v";
        let pattern = CertificateIdentity::like(release, ISSUER).unwrap();
        assert!(pattern.fits("https://git.example/acme/storage@refs/tags/v1.1"));
        assert!(
            !pattern.fits("https://other.example/https://git.example/acme/storage@refs/tags/v1")
        );
    }

    #[test]
    fn what_names_nobody_is_refused_with_an_example() {
        for (name, issuer, why) in [
            ("", ISSUER, "identity is empty"),
            ("ann", "", "invalid OIDC issuer URL"),
            ("(", ISSUER, "invalid regular expression"),
        ] {
            let fault = CertificateIdentity::like(name, issuer).unwrap_err();
            let fault = fault.with_hints();
            assert!(fault.contains(why), "{fault}");
            assert!(fault.contains("\nhint: --certificate-identity"), "{fault}");
        }
    }
}
