//! [minisign](https://jedisct1.github.io/minisign/) signatures, prehashed and legacy, verified by the `minisign-verify` crate.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use minisign_verify::{Error, PublicKey, Signature};

use super::{SignatureError, decode};

/// The prefix of the first line of key files and signature files.
pub(super) const COMMENT: &str = "untrusted comment:";

/// A minisign public key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinisignKey {
    key: PublicKey,
    /// The key in base64. The crate cannot encode a key.
    encoded: String,
}

impl MinisignKey {
    /// Parses a decoded key. Returns `None` if it is not a minisign key.
    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let encoded = STANDARD.encode(bytes);
        let key = PublicKey::from_base64(&encoded).ok()?;
        bytes.starts_with(b"Ed").then_some(Self { key, encoded })
    }

    /// The key as it appears in `minisign.pub`.
    pub(super) fn as_base64(&self) -> &str {
        &self.encoded
    }

    /// Verifies `bytes` against the content of a `.minisig` file.
    pub(super) fn verify(&self, bytes: &[u8], text: &str) -> Result<(), SignatureError> {
        let signature = Signature::decode(text).ok();
        let signature = signature.filter(|_| text.starts_with(COMMENT));
        let signature = signature.ok_or(SignatureError::Malformed { tool: "minisign" })?;
        let allow_legacy = true;
        match self.key.verify(bytes, &signature, allow_legacy) {
            Ok(()) => Ok(()),
            Err(Error::UnexpectedKeyId) => Err(SignatureError::OtherKey {
                is: key_id(text).unwrap_or_default(),
            }),
            Err(_) => Err(SignatureError::Changed),
        }
    }
}

/// Returns the key ID of a signature as minisign prints it. The crate does not expose the ID.
fn key_id(signature: &str) -> Option<String> {
    let bytes = decode(signature.lines().nth(1)?)?;
    let id = bytes.get(2..10)?.try_into().ok()?;
    Some(format!("{:016X}", u64::from_le_bytes(id)))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::Signer;

    // The key of minisign's author and signatures of the text `test`, from the tests of
    // https://github.com/jedisct1/rust-minisign-verify (MIT, Copyright Frank Denis).
    pub const KEY: &str = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3";
    const HASHED_TEST: &str = "untrusted comment: signature from minisign secret key
RUQf6LRCGA9i559r3g7V1qNyJDApGip8MfqcadIgT9CuhV3EMhHoN1mGTkUidF/z7SrlQgXdy8ofjb7bNJJylDOocrCo8KLzZwo=
trusted comment: timestamp:1556193335\tfile:test
y/rUw2y8/hOUYjZU71eHp/Wo1KZ40fGy2VJEDl34XMJM+TX48Ss/17u3IvIfbVR1FkZZSNCisQbuQY+bHwhEBg==
";
    const PLAIN_TEST: &str = "untrusted comment: signature from minisign secret key
RWQf6LRCGA9i59SLOFxz6NxvASXDJeRtuZykwQepbDEGt87ig1BNpWaVWuNrm73YiIiJbq71Wi+dP9eKL8OC351vwIasSSbXxwA=
trusted comment: timestamp:1555779966\tfile:test
QtKMXWyYcwdpZAlPF7tE2ENJkRd1ujvKjlj1m9RtHTBnZPa5WKU5uWRs5GoP5M/VqE81QFuMKI5k/SfNQUaOAA==
";

    fn key() -> MinisignKey {
        match Signer::parse(KEY).unwrap() {
            Signer::Minisign(key) => key,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn signatures_of_minisign_itself_are_right() {
        let key = key();
        for signature in [HASHED_TEST, PLAIN_TEST] {
            key.verify(b"test", signature).unwrap();
            let windows = signature.replace('\n', "\r\n");
            key.verify(b"test", &windows).unwrap();
        }
    }

    #[test]
    fn what_was_changed_is_refused() {
        let key = key();
        for signature in [HASHED_TEST, PLAIN_TEST] {
            let fault = key.verify(b"Test", signature).unwrap_err();
            assert!(matches!(fault, SignatureError::Changed), "{fault}");
            let comment = signature.replace("file:test", "file:other");
            let fault = key.verify(b"test", &comment).unwrap_err();
            assert!(matches!(fault, SignatureError::Changed), "{fault}");
        }
        // A prehashed signature that claims to be a legacy signature.
        let kind = HASHED_TEST.replace("RUQf", "RWQf");
        assert!(key.verify(b"test", &kind).is_err());
        for cut in [
            "",
            "test",
            HASHED_TEST.split_once("trusted comment: t").unwrap().0,
        ] {
            let fault = key.verify(b"test", cut).unwrap_err();
            assert!(matches!(fault, SignatureError::Malformed { .. }), "{fault}");
        }
    }

    #[test]
    fn a_signature_by_another_key_names_it() {
        let other = MinisignKey::from_bytes(&[&b"Ed"[..], &[0; 40]].concat()).unwrap();
        let fault = other.verify(b"test", HASHED_TEST).unwrap_err().to_string();
        assert!(fault.ends_with("the minisign key E7620F1842B4E81F"));
    }
}
