//! Plugin signatures, verified with the publisher's public key or with a [`sigstore`] certificate identity.
//!
//! A key is stored as one line of base64: the line in `minisign.pub`, or the content of a PEM file such as `cosign.pub`. The
//! [`Signer`] alone determines the required kind of signature, so an attacker cannot select a weaker kind.

pub mod cosign;
pub mod minisign;
pub mod sigstore;
pub mod trusted_keys;

#[cfg(test)]
mod bundle_tests;

use std::fmt;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_diagnostic::Diagnose;

use self::cosign::CosignKey;
use self::minisign::MinisignKey;
use self::sigstore::{Bundle, CertificateIdentity, SigstoreError, TrustedRoot};

/// The maximum size of a key or signature file, in bytes. Provenance statements can be large.
pub const MAX_SIGNATURE_BYTES: u64 = 1 << 20;

/// An error while reading a key or verifying a signature.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum SignatureError {
    /// The user's argument is not a valid public key.
    #[error("invalid public key `{given}`: {why}")]
    #[hint("specify a file such as minisign.pub or cosign.pub, or the key that minisign prints")]
    Key { given: String, why: String },
    /// The signature is not in the format that the key requires.
    #[error("the signature is not a valid {tool} signature")]
    Malformed {
        /// The tool that produces the expected format.
        tool: &'static str,
    },
    /// The signature was made with a different minisign key.
    #[error("it is signed by the minisign key {is}")]
    OtherKey {
        /// The ID of the key that made the signature, as minisign prints it.
        is: String,
    },
    /// The signature is from the right key, but for different bytes.
    #[error("the signature does not match the file")]
    Changed,
    /// Verification failed. The format has no key ID, so either the key or the bytes may differ.
    #[error("the signature was made with another key or for another file")]
    Unfit,
    /// The file is too large to be a signature.
    #[error("{what} is larger than {} MiB, which is too large for a signature", MAX_SIGNATURE_BYTES >> 20)]
    #[hint("get the signature from the publisher again")]
    TooLarge { what: String },
    /// A keyless signature was rejected.
    #[error(transparent)]
    Sigstore(#[from] SigstoreError),
    /// The user's trusted keys cannot be read or written.
    #[error("cannot access the trusted publisher keys at {path}")]
    Store {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
}

/// The key or identity that signs components.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Signer {
    /// A minisign key (Ed25519).
    Minisign(MinisignKey),
    /// A cosign or OpenSSL key (ECDSA P-256).
    Cosign(CosignKey),
    /// The identity in a Sigstore certificate. Its signing keys are valid for only minutes.
    Certificate(CertificateIdentity),
}

impl Signer {
    /// Parses a key argument, which is either the key's text or the path of a key file.
    pub fn named(given: &str) -> Result<Self, SignatureError> {
        let refuse = |why: String| SignatureError::Key {
            given: given.to_owned(),
            why,
        };
        let why = match Self::read(given) {
            Ok(key) => return Ok(key),
            Err(why) => why,
        };
        let mut text = String::new();
        let file = std::fs::File::open(given);
        match file.and_then(|opened| opened.take(MAX_SIGNATURE_BYTES).read_to_string(&mut text)) {
            Ok(_) => Self::read(&text).map_err(refuse),
            // The argument may be a mistyped key, so also report why it is not a valid key.
            Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => {
                Err(refuse(format!("no such file, and {why}")))
            }
            Err(fault) => Err(refuse(fault.to_string())),
        }
    }

    /// Parses a key or an identity in its stored form.
    pub fn parse(text: &str) -> Result<Self, SignatureError> {
        if let Some(identity) = CertificateIdentity::parse(text) {
            return Ok(Self::Certificate(identity));
        }
        Self::read(text).map_err(|why| SignatureError::Key {
            given: text.to_owned(),
            why,
        })
    }

    fn read(text: &str) -> Result<Self, String> {
        const PEM: &str = "-----BEGIN ";
        if let Some((_, pem)) = text.split_once(PEM) {
            let (kind, rest) = pem.split_once("-----").unwrap_or_default();
            if kind != "PUBLIC KEY" {
                return Err(format!("it is a {}", kind.to_lowercase()));
            }
            let (base64, _) = rest.split_once("-----END ").unwrap_or_default();
            return Self::from_base64(base64);
        }
        let mut lines = text.lines().map(str::trim);
        let line = lines.find(|line| !line.is_empty() && !line.starts_with(minisign::COMMENT));
        Self::from_base64(line.unwrap_or_default())
    }

    fn from_base64(text: &str) -> Result<Self, String> {
        let bytes = decode(text).unwrap_or_default();
        if let Some(key) = MinisignKey::from_bytes(&bytes) {
            Ok(Self::Minisign(key))
        } else if let Some(key) = CosignKey::from_der(&bytes) {
            Ok(Self::Cosign(key))
        } else {
            Err("it is neither a minisign key nor a cosign key (ECDSA P-256)".to_owned())
        }
    }

    /// Verifies that this signer has signed `bytes`. `signature` is the content of the file that minisign or cosign wrote, and `root`
    /// is the result of [`trusted_root`](Self::trusted_root).
    pub fn verify(
        &self,
        bytes: &[u8],
        signature: &str,
        root: &TrustedRoot,
    ) -> Result<(), SignatureError> {
        match self {
            Self::Minisign(key) => key.verify(bytes, signature),
            Self::Cosign(key) => key.verify(bytes, signature),
            Self::Certificate(identity) => {
                Ok(Bundle::parse(signature)?.verify(bytes, identity, root)?)
            }
        }
    }

    /// Reads the Sigstore trusted root from `file` or from the default location. Plain keys need no trusted root, and get an empty
    /// root. Fails if the file is missing or invalid.
    pub fn trusted_root(&self, file: Option<&Path>) -> Result<TrustedRoot, SigstoreError> {
        match self {
            Self::Minisign(_) | Self::Cosign(_) => Ok(TrustedRoot::default()),
            Self::Certificate(_) => TrustedRoot::read(file),
        }
    }

    /// The suffixes that are appended to the name of a file to find its signature, in the order of preference.
    pub fn suffixes(&self) -> &'static [&'static str] {
        match self {
            Self::Minisign(_) => &[".minisig"],
            Self::Cosign(_) => &[".sig", ".sigstore.json"],
            Self::Certificate(_) => &[".sigstore.json"],
        }
    }
}

impl fmt::Display for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Minisign(key) => f.write_str(key.as_base64()),
            Self::Cosign(key) => f.write_str(&STANDARD.encode(key.to_der())),
            Self::Certificate(identity) => write!(f, "{identity}"),
        }
    }
}

/// Decodes base64, ignoring whitespace and line breaks.
fn decode(text: &str) -> Option<Vec<u8>> {
    let text: String = text.split_whitespace().collect();
    STANDARD.decode(text).ok()
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_key_is_read_from_its_line_and_from_files() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key.pub");
        let given = path.to_str().unwrap();
        let of_minisign = minisign::tests::KEY.to_owned();
        let minisign = format!("{} public key\n{of_minisign}\n", minisign::COMMENT);
        let cosign = cosign::tests::KEY;
        let lines = cosign.lines().filter(|line| !line.starts_with('-'));
        let of_cosign: String = lines.collect();
        for (file, line) in [(minisign.as_str(), of_minisign), (cosign, of_cosign)] {
            std::fs::write(&path, file).unwrap();
            let key = Signer::named(given).unwrap();
            assert_eq!(key.to_string(), line);
            assert_eq!(Signer::named(&line).unwrap(), key);
        }
    }

    #[test]
    fn what_is_no_key_is_told_with_what_is_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key.pub");
        let told = |text: &str| {
            std::fs::write(&path, text).unwrap();
            let fault = Signer::named(path.to_str().unwrap());
            fault.unwrap_err().with_hints()
        };
        for (text, why) in [
            ("", "neither a minisign key"),
            ("RWQf6LRCGA9i", "neither a minisign key"),
            (
                "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
                "it is a private key",
            ),
            (
                "-----BEGIN PUBLIC KEY-----\nAAAA\n",
                "neither a minisign key",
            ),
        ] {
            let fault = told(text);
            assert!(fault.contains(why), "{text}: {fault}");
            assert!(fault.contains("\nhint: specify a file"), "{fault}");
        }
        let fault = Signer::named("none.pub").unwrap_err().with_hints();
        assert!(fault.contains("no such file"), "{fault}");
    }
}
