//! Reasons to reject a Sigstore signature, each with a hint.

use std::path::{Path, PathBuf};

use chain_diagnostic::Diagnose;
use jiff::Timestamp;
use sigstore_verify::crypto::CertificateInfo;
use sigstore_verify::types::{KindVersion, TransparencyLogEntry};
use sigstore_verify::{CertificateError, Error, TimestampError, TransparencyLogError, bundle};

use super::timestamp;

/// Why a keyless signature could not be verified.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum SigstoreError {
    /// The identity or issuer that the user specified is invalid.
    #[error("{why}")]
    #[hint(
        "--certificate-identity is the signer, such as ann@acme.example, and --certificate-oidc-issuer is \
         the signer's OIDC provider, such as https://accounts.example"
    )]
    Identity { why: String },
    /// The trusted root file does not exist.
    #[error("cannot verify keyless signatures: the Sigstore trusted root {path} is missing")]
    #[hint(
        "pass another file with \
         --trusted-root, or create it with cosign 3.0.4 or later: {}{}",
        folder_first(path),
        renewal(path)
    )]
    NoTrustedRoot {
        /// The expected path.
        path: PathBuf,
    },
    /// The directory for the trusted root cannot be determined.
    #[error("cannot determine the directory for the Sigstore trusted root")]
    #[hint(
        "set HOME or XDG_CONFIG_HOME, or pass a \
         file with --trusted-root"
    )]
    NoFolder,
    /// The trusted root is unreadable or invalid.
    #[error("invalid Sigstore trusted root {path}: {why}")]
    #[hint("to recreate it, run: {}", renewal(path))]
    TrustedRoot { path: PathBuf, why: String },
    /// The signature is not a valid Sigstore bundle.
    #[error("invalid Sigstore bundle: {why}")]
    #[hint(
        "get the bundle from the publisher again; it must be created with \
         `cosign sign-blob --bundle`"
    )]
    Bundle { why: String },
    /// The signature was made with a key, so it has no certificate identity.
    #[error("the signature was made with a key and has no certificate identity")]
    #[hint("pass the publisher's public key with --key FILE")]
    ByKey,
    /// The signature is for different bytes.
    #[error("the signature does not match the file")]
    #[hint(
        "the plugin and the signature must be from the same release; get \
         both from the publisher again"
    )]
    Changed,
    /// The envelope holds an attestation that does not count as a signature.
    #[error("the bundle contains an attestation of type `{kind}`, not a signature")]
    #[hint(
        "ask the publisher to sign with \
         `cosign sign-blob`, or with `cosign sign` in a registry; SLSA provenance is also accepted"
    )]
    Statement {
        /// The predicate type.
        kind: String,
    },
    /// The bundle has no transparency log entry.
    #[error("the bundle has no transparency log entry to prove the signing time")]
    #[hint(
        "ask the publisher to sign again \
         with cosign, with the transparency log enabled"
    )]
    Unlogged,
    /// A Rekor 1 entry does not prove the signing time.
    #[error("the bundle has no signed entry timestamp to prove the signing time")]
    #[hint(
        "the bundle is incomplete; get it from \
         the publisher again"
    )]
    NoTime,
    /// A bundle with a Rekor 2 entry has no RFC 3161 timestamp.
    #[error(
        "the bundle has a Rekor 2 log entry, but no RFC 3161 timestamp to prove the signing time"
    )]
    #[hint(
        "ask the \
         publisher to sign again with a timestamp authority in the signing config"
    )]
    NoTimestamp,
    /// No RFC 3161 timestamp is both for this signature and from a trusted authority.
    #[error(
        "the bundle has no valid RFC 3161 timestamp from a timestamp authority that {root} trusts: {why}"
    )]
    #[hint(
        "for a \
         private Sigstore instance, pass --trusted-root; to update an outdated trusted root, run: {}",
        renewal(root)
    )]
    UntrustedTimestamp {
        /// Why the timestamp was rejected.
        why: String,
        root: PathBuf,
    },
    /// The trusted root does not include the transparency log.
    #[error(
        "the log entry is from transparency log {log}, which {root} does not trust at the signing time"
    )]
    #[hint(
        "the \
         trusted root may be outdated; to update it, run: {}",
        renewal(root)
    )]
    UnknownLog {
        /// The log's ID.
        log: String,
        root: PathBuf,
    },
    /// The signed entry timestamp is invalid.
    #[error("the signed entry timestamp of the log entry is invalid")]
    #[hint("the bundle was modified; get it from the publisher again")]
    EntryTime,
    /// The log entry is newer than the local clock.
    #[error("the signing time {time} is in the future")]
    #[hint("check the clock of this computer")]
    Future {
        /// When the log accepted the signature.
        time: Timestamp,
    },
    /// The log did not sign the checkpoint.
    #[error("the checkpoint in the bundle is not signed by the transparency log")]
    #[hint(
        "the bundle was modified; get it from the \
         publisher again. For Rekor 2, also check the `baseUrl` of the log in the trusted root"
    )]
    Checkpoint,
    /// The inclusion proof does not match the checkpoint.
    #[error("the inclusion proof of the log entry does not match the root hash in the checkpoint")]
    #[hint(
        "the bundle was \
         modified; get it from the publisher again"
    )]
    Proof,
    /// The bundle lacks a required inclusion proof.
    #[error(
        "the bundle has no inclusion proof with a checkpoint, which is required since bundle version 0.2"
    )]
    #[hint(
        "get \
         the bundle from the publisher again"
    )]
    NoProof,
    /// The log entry is for a different signature or file.
    #[error("the log entry is for another signature or another file")]
    #[hint(
        "the bundle mixes parts of several bundles; get \
         the original from the publisher"
    )]
    OtherEntry,
    /// The certificate was not valid at the signing time.
    #[error("the certificate was valid from {from} to {to}, but was used at {used}")]
    #[hint("ask the publisher to sign the plugin again")]
    Expired {
        /// The start of the certificate's validity period.
        from: Timestamp,
        /// The end of the certificate's validity period.
        to: Timestamp,
        /// The signing time.
        used: Timestamp,
    },
    /// The certificate's issuer is not in the trusted root.
    #[error("the certificate was not issued by an authority that {root} trusts at the signing time{}", used.map(|time| format!(" ({time})")).unwrap_or_default())]
    #[hint(
        "for a \
         private Sigstore instance, pass --trusted-root; to update an outdated trusted root, run: {}",
        renewal(root)
    )]
    UnknownAuthority {
        /// The signing time, if it is known.
        used: Option<Timestamp>,
        root: PathBuf,
    },
    /// The certificate has no timestamp from a trusted certificate transparency log.
    #[error(
        "the certificate has no timestamp from a certificate transparency log that {root} trusts"
    )]
    #[hint(
        "the publisher \
         may need to sign again; to update an outdated trusted root, run: {}",
        renewal(root)
    )]
    HiddenCertificate { root: PathBuf },
    /// The certificate has a different identity.
    #[error("it is signed by {is}")]
    #[hint(
        "ask the publisher which identity signs the plugin; if it changes with each \
         release, use --certificate-identity-regexp"
    )]
    OtherIdentity {
        /// The actual identity and its OIDC issuer.
        is: String,
    },
    /// The identity matches, but its OIDC issuer differs.
    #[error("the signer has a different OIDC issuer: {is}")]
    #[hint(
        "ask the publisher for the OIDC issuer, and pass it with \
         --certificate-oidc-issuer"
    )]
    OtherIssuer {
        /// The actual identity and its OIDC issuer.
        is: String,
    },
}

impl SigstoreError {
    /// Returns the error for a malformed bundle.
    pub(super) fn bundle(why: impl std::fmt::Display) -> Self {
        Self::Bundle {
            why: why.to_string(),
        }
    }

    /// Converts an error of `sigstore-verify` for a bundle with this certificate and log entry.
    pub(super) fn explain(
        error: Error,
        certificate: &CertificateInfo,
        entry: &TransparencyLogEntry,
        root: &Path,
    ) -> Self {
        use {CertificateError as Certificate, TransparencyLogError as Log};

        let root = root.to_path_buf();
        match error {
            Error::SignatureInvalid { .. } | Error::ArtifactMismatch { .. } => Self::Changed,
            Error::Timestamp(TimestampError::NoVerifiedTimestamp(_))
            | Error::Bundle(bundle::Error::MissingInclusionPromise(_)) => Self::NoTime,
            Error::Timestamp(why) => Self::UntrustedTimestamp {
                why: why.to_string(),
                root,
            },
            Error::Certificate(
                Certificate::Expired { time, .. } | Certificate::NotYetValid { time, .. },
            ) => Self::Expired {
                from: timestamp(certificate.not_before.as_second()),
                to: timestamp(certificate.not_after.as_second()),
                used: timestamp(time.as_second()),
            },
            Error::Certificate(Certificate::NoValidAuthority { time }) => {
                let used = Some(timestamp(time.as_second()));
                Self::UnknownAuthority { used, root }
            }
            Error::Certificate(Certificate::ChainInvalid(_)) => {
                // Rekor 2 does not sign the time in its entries.
                let is_signed = entry.kind_version != KindVersion::HashedRekordV002;
                let time = entry.integrated_time.filter(|_| is_signed);
                let used = time.map(|time| timestamp(time.as_second()));
                Self::UnknownAuthority { used, root }
            }
            Error::Certificate(Certificate::SctMissing | Certificate::Sct(_)) => {
                Self::HiddenCertificate { root }
            }
            Error::TransparencyLog(
                Log::UnknownLog { log_id } | Log::LogKeyNotValidAt { log_id, .. },
            ) => {
                let log = hex::encode(log_id.as_bytes());
                Self::UnknownLog { log, root }
            }
            Error::TransparencyLog(Log::InclusionProof(_))
            | Error::Bundle(
                bundle::Error::CheckpointRootMismatch | bundle::Error::LogIndexOutOfRange { .. },
            ) => Self::Proof,
            Error::TransparencyLog(Log::InclusionPromise(_)) => Self::EntryTime,
            Error::TransparencyLog(Log::Checkpoint(_)) => Self::Checkpoint,
            Error::TransparencyLog(Log::EntryMismatch(_)) => Self::OtherEntry,
            Error::TransparencyLog(Log::IntegratedTimeInFuture { time, .. }) => Self::Future {
                time: timestamp(time.as_second()),
            },
            other => Self::bundle(other),
        }
    }
}

/// Returns the command that writes the trusted root of the public Sigstore instance.
fn renewal(path: &Path) -> String {
    let path = path.display();
    format!("cosign trusted-root create --with-default-services --out {path}")
}

/// Returns a `mkdir -p` command prefix if the file's folder is missing.
fn folder_first(path: &Path) -> String {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() && !folder.exists() => {
            format!("mkdir -p {} && ", folder.display())
        }
        _ => String::new(),
    }
}
