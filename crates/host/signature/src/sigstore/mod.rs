//! Keyless Sigstore signatures, verified offline.
//!
//! The user names a [`CertificateIdentity`] instead of a key. The `sigstore-verify` crate checks a [`Bundle`] against a
//! [`TrustedRoot`]: the signature, the certificate chain, certificate transparency, the Rekor entry and the signing time. This
//! module adds the policy (identity patterns and accepted statement types), the legacy formats of cosign, and error messages
//! with hints.

mod bundle;
mod error;
mod identity;
pub(super) mod statement;
mod trusted_root;

pub use self::bundle::Bundle;
pub use self::error::SigstoreError;
pub use self::identity::CertificateIdentity;
pub use self::trusted_root::TrustedRoot;

/// Converts Unix time. `sigstore-verify` uses another major version of `jiff`, so its timestamps have another type.
fn timestamp(seconds: i64) -> jiff::Timestamp {
    jiff::Timestamp::from_second(seconds).unwrap_or_default()
}
