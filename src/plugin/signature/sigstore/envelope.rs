//! Envelopes of DSSE, <https://github.com/secure-systems-lab/dsse>: not the component is signed, but a statement about its digest.
//!
//! Such statements say many things: what was scanned, what is inside, which tests failed. Here count the two by which somebody
//! answers for a component, as the one who signs it or the one who has built it.

use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use super::error::SigstoreError;

/// The type of statements.
const STATEMENT: &str = "application/vnd.in-toto+json";
/// What `cosign sign` states.
const SIGNED: &str = "https://sigstore.dev/cosign/sign/v1";
/// Begin of what builders state, in all versions.
const BUILT: &str = "https://slsa.dev/provenance/";

/// A signed text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Envelope {
    /// What the text is.
    pub kind: String,
    pub payload: Vec<u8>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Statement {
    predicate_type: String,
    subject: Vec<Subject>,
}

#[derive(Deserialize)]
struct Subject {
    #[serde(default)]
    digest: Digests,
}

/// The one digest that all builders write.
#[derive(Default, Deserialize)]
struct Digests {
    #[serde(default)]
    sha256: String,
}

impl Envelope {
    /// The bytes that are signed: the payload behind its type, each behind its length.
    pub(super) fn signed(&self) -> Vec<u8> {
        let (kind, length) = (&self.kind, self.payload.len());
        let begin = format!("DSSEv1 {} {kind} {length} ", kind.len());
        [begin.as_bytes(), &self.payload].concat()
    }

    /// Checks that somebody answers for these bytes in it. Whose envelope it is must be checked apart.
    pub(super) fn check(&self, bytes: &[u8]) -> Result<(), SigstoreError> {
        let other = |kind: &str| SigstoreError::Statement {
            kind: kind.to_owned(),
        };
        if self.kind != STATEMENT {
            return Err(other(&self.kind));
        }
        let statement: Statement =
            serde_json::from_slice(&self.payload).map_err(|fault| SigstoreError::Bundle {
                why: format!("invalid statement in the envelope: {fault}"),
            })?;
        let kind = &statement.predicate_type;
        if kind != SIGNED && !kind.starts_with(BUILT) {
            return Err(other(kind));
        }
        let digest = hex::encode(Sha256::digest(bytes));
        let mut subjects = statement.subject.iter();
        if subjects.any(|subject| subject.digest.sha256 == digest) {
            Ok(())
        } else {
            Err(SigstoreError::Changed)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn statement(kind: &str, about: &[u8]) -> Envelope {
        let text = json!({
            "_type": "https://in-toto.io/Statement/v1",
            "predicateType": kind,
            "subject": [
                {"name": "other", "digest": {"sha512": "00"}},
                {"digest": {"sha256": hex::encode(Sha256::digest(about))}},
            ],
            "predicate": {},
        });
        Envelope {
            kind: STATEMENT.to_owned(),
            payload: text.to_string().into_bytes(),
        }
    }

    #[test]
    fn the_signed_bytes_are_those_of_the_specification() {
        // Its example.
        let envelope = Envelope {
            kind: "http://example.com/HelloWorld".to_owned(),
            payload: b"hello world".to_vec(),
        };
        let signed = "DSSEv1 29 http://example.com/HelloWorld 11 hello world";
        assert_eq!(envelope.signed(), signed.as_bytes());
    }

    #[test]
    fn a_statement_counts_if_somebody_answers_for_these_bytes() {
        for kind in [SIGNED, "https://slsa.dev/provenance/v1"] {
            statement(kind, b"stone").check(b"stone").unwrap();
            let fault = statement(kind, b"stone").check(b"sand");
            assert!(matches!(fault, Err(SigstoreError::Changed)));
        }
        let scan = "https://cosign.sigstore.dev/attestation/vuln/v1";
        let fault = statement(scan, b"stone").check(b"stone").unwrap_err();
        assert!(fault.to_string().contains(scan), "{fault}");
        let mut other = statement(SIGNED, b"stone");
        other.kind = "text/plain".to_owned();
        let fault = other.check(b"stone").unwrap_err().to_string();
        assert!(fault.contains("`text/plain`"), "{fault}");
    }
}
