//! The policy for DSSE envelopes, which sign an in-toto statement about a digest instead of the component itself.
//!
//! A statement can say anything, for example that a scan found vulnerabilities. Only two types count as a signature: the statement
//! of `cosign sign`, and SLSA provenance.

use sigstore_verify::crypto::sha256;
use sigstore_verify::types::{DsseEnvelope, Statement};

use super::error::SigstoreError;

/// The payload type of in-toto statements.
const IN_TOTO: &str = "application/vnd.in-toto+json";
/// The predicate type of `cosign sign`.
const COSIGN_SIGN: &str = "https://sigstore.dev/cosign/sign/v1";
/// The prefix of the predicate types of SLSA provenance.
const PROVENANCE: &str = "https://slsa.dev/provenance/";

/// Checks that the envelope has an accepted statement about `bytes`. The caller must verify the envelope's signature.
pub fn check(envelope: &DsseEnvelope, bytes: &[u8]) -> Result<(), SigstoreError> {
    if envelope.payload_type != IN_TOTO {
        let kind = envelope.payload_type.clone();
        return Err(SigstoreError::Statement { kind });
    }
    let statement: Statement =
        serde_json::from_slice(envelope.payload.as_bytes()).map_err(|error| {
            SigstoreError::bundle(format!("invalid statement in the envelope: {error}"))
        })?;
    let kind = &statement.predicate_type;
    if kind != COSIGN_SIGN && !kind.starts_with(PROVENANCE) {
        return Err(SigstoreError::Statement { kind: kind.clone() });
    }
    if !statement.matches_sha256(&sha256(bytes)) {
        return Err(SigstoreError::Changed);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use sigstore_verify::types::PayloadBytes;

    use super::*;

    fn envelope(predicate_type: &str, subject: &[u8]) -> DsseEnvelope {
        let statement = json!({
            "_type": "https://in-toto.io/Statement/v1",
            "predicateType": predicate_type,
            "subject": [
                {"name": "other", "digest": {"sha512": "00".repeat(64)}},
                {"digest": {"sha256": sha256(subject).to_hex()}},
            ],
            "predicate": {},
        });
        let payload = PayloadBytes::new(statement.to_string().into_bytes());
        let envelope =
            json!({"payloadType": IN_TOTO, "payload": payload, "signatures": [{"sig": "AQ=="}]});
        serde_json::from_value(envelope).unwrap()
    }

    #[test]
    fn signed_bytes_match_the_example_of_the_dsse_specification() {
        let mut envelope = envelope(COSIGN_SIGN, b"");
        envelope.payload_type = "http://example.com/HelloWorld".to_owned();
        envelope.payload = PayloadBytes::from_bytes(b"hello world");
        let signed = "DSSEv1 29 http://example.com/HelloWorld 11 hello world";
        assert_eq!(envelope.pae(), signed.as_bytes());
    }

    #[test]
    fn only_signatures_and_provenance_of_the_same_bytes_count() {
        for kind in [COSIGN_SIGN, "https://slsa.dev/provenance/v1"] {
            check(&envelope(kind, b"stone"), b"stone").unwrap();
            let result = check(&envelope(kind, b"stone"), b"sand");
            assert!(matches!(result, Err(SigstoreError::Changed)));
        }
        let scan = "https://cosign.sigstore.dev/attestation/vuln/v1";
        let error = check(&envelope(scan, b"stone"), b"stone").unwrap_err();
        assert!(error.to_string().contains(scan), "{error}");
        let mut other = envelope(COSIGN_SIGN, b"stone");
        other.payload_type = "text/plain".to_owned();
        let error = check(&other, b"stone").unwrap_err().to_string();
        assert!(error.contains("`text/plain`"), "{error}");
    }
}
