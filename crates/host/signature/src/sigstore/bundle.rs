//! Keyless signatures in the formats that cosign writes.
//!
//! Sigstore bundles have versions 0.1 to 0.3, see <https://github.com/sigstore/protobuf-specs>. The legacy bundle and the registry
//! annotations of cosign 2 have the same content as version 0.1, and are converted to it.

use serde::Deserialize;
use serde_json::{Value, json};
use sigstore_verify::VerificationPolicy;
use sigstore_verify::crypto::parse_certificate_info;
use sigstore_verify::types::{
    self, CertificateContent, DerCertificate, KindVersion, LogKeyId, MediaType, Rfc3161Timestamp,
    SignatureContent, TransparencyLogEntry, VerificationMaterial, VerificationMaterialContent,
};

use super::{CertificateIdentity, SigstoreError, TrustedRoot, statement, timestamp};
use crate::cosign::ArtefactSignature;
use crate::decode;

/// The maximum number of log entries that are checked in one bundle.
const MAX_ENTRIES: usize = 8;
/// The maximum number of RFC 3161 timestamps that are checked in one bundle.
const MAX_TIMESTAMPS: usize = 4;

/// A keyless signature with its certificate, transparency log entries and RFC 3161 timestamps.
#[derive(Debug, Clone, PartialEq)]
pub struct Bundle {
    version: MediaType,
    certificate: DerCertificate,
    content: SignatureContent,
    entries: Vec<TransparencyLogEntry>,
    timestamps: Vec<Rfc3161Timestamp>,
}

/// The output of `cosign sign-blob --bundle` without `--new-bundle-format`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct LegacyBundle {
    base64_signature: String,
    /// A certificate or a public key in PEM, encoded in base64.
    #[serde(default)]
    cert: String,
    rekor_bundle: Option<LegacyEntry>,
}

/// A log entry in a legacy bundle or in the annotation `dev.sigstore.cosign/bundle`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct LegacyEntry {
    signed_entry_timestamp: String,
    payload: LegacyPayload,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct LegacyPayload {
    body: String,
    integrated_time: i64,
    log_index: i64,
    #[serde(rename = "logID")]
    log_id: String,
}

impl Bundle {
    /// Parses the output of `cosign sign-blob --bundle`, or a bundle from a registry.
    ///
    /// Fails if the bundle is malformed or was signed with a key.
    pub fn parse(json: &str) -> Result<Self, SigstoreError> {
        let document: Value = serde_json::from_str(json).map_err(SigstoreError::bundle)?;
        let has = |field: &str| document.get(field).is_some_and(|value| !value.is_null());
        if has("base64Signature") {
            let legacy = LegacyBundle::deserialize(&document).map_err(SigstoreError::bundle)?;
            let pem = decode(&legacy.cert).and_then(|pem| String::from_utf8(pem).ok());
            let pem = pem.ok_or_else(|| SigstoreError::bundle("the certificate is corrupt"))?;
            return Self::from_legacy(&legacy.base64_signature, &pem, legacy.rekor_bundle);
        }
        let Some(media_type) = document.get("mediaType").and_then(Value::as_str) else {
            return Err(SigstoreError::bundle("missing field `mediaType`"));
        };
        if media_type.parse::<MediaType>().is_err() {
            return Err(SigstoreError::bundle(format!(
                "unsupported media type `{media_type}`: expected bundle version 0.1 to 0.3"
            )));
        }
        if has("messageSignature") == has("dsseEnvelope") {
            return Err(SigstoreError::bundle(
                "expected either one signature or one envelope",
            ));
        }
        Self::from_document(&document)
    }

    /// Converts the annotations of a signature under cosign's `.sig` tag.
    ///
    /// Fails if the annotations are malformed or the signature was made with a key.
    pub fn of_artefact(signature: &ArtefactSignature) -> Result<Self, SigstoreError> {
        let entry = signature.log_entry.as_deref().map(serde_json::from_str);
        let entry = entry.transpose().map_err(SigstoreError::bundle)?;
        let pem = signature.certificate.as_deref().unwrap_or_default();
        Self::from_legacy(&signature.signature, pem, entry)
    }

    fn from_legacy(
        signature: &str,
        pem: &str,
        entry: Option<LegacyEntry>,
    ) -> Result<Self, SigstoreError> {
        if pem.is_empty() || pem.starts_with("-----BEGIN PUBLIC KEY-----") {
            return Err(SigstoreError::ByKey);
        }
        let certificate = DerCertificate::from_pem(pem).map_err(SigstoreError::bundle)?;
        let mut entries = Vec::new();
        if let Some(entry) = entry {
            let log_id = hex::decode(&entry.payload.log_id).map_err(SigstoreError::bundle)?;
            entries.push(json!({
                "kindVersion": {"kind": "hashedrekord", "version": "0.0.1"},
                "logId": {"keyId": LogKeyId::new(log_id)},
                "logIndex": entry.payload.log_index.to_string(),
                "integratedTime": entry.payload.integrated_time.to_string(),
                "inclusionPromise": {"signedEntryTimestamp": entry.signed_entry_timestamp},
                "canonicalizedBody": entry.payload.body,
            }));
        }
        Self::from_document(&json!({
            "mediaType": MediaType::Bundle0_1,
            "verificationMaterial": {"certificate": {"rawBytes": certificate}, "tlogEntries": entries},
            "messageSignature": {"signature": signature},
        }))
    }

    /// Drops the certificate chain of the bundle, because intermediate certificates must come from the trusted root.
    fn from_document(document: &Value) -> Result<Self, SigstoreError> {
        let bundle = types::Bundle::deserialize(document).map_err(SigstoreError::bundle)?;
        let certificate = bundle.signing_certificate().cloned();
        let certificate = certificate.ok_or(SigstoreError::ByKey)?;
        let material = bundle.verification_material;
        let mut timestamps = material.timestamp_verification_data.rfc3161_timestamps;
        timestamps.truncate(MAX_TIMESTAMPS);
        let mut entries = material.tlog_entries;
        entries.truncate(MAX_ENTRIES);
        for entry in &mut entries {
            // Bundle version 0.1 allows an inclusion proof without a checkpoint. Drop such a proof, because it proves nothing.
            let proof = &mut entry.inclusion_proof;
            proof.take_if(|proof| proof.checkpoint.is_empty());
            if proof.is_none() && bundle.media_type != MediaType::Bundle0_1 {
                return Err(SigstoreError::NoProof);
            }
        }
        Ok(Self {
            version: bundle.media_type,
            certificate,
            content: bundle.content,
            entries,
            timestamps,
        })
    }

    /// Verifies that `identity` signed `bytes`. One valid log entry is enough. A Rekor 2 entry also needs one valid timestamp.
    ///
    /// Fails if the bundle is invalid, is for other bytes, or has another signer.
    pub fn verify(
        &self,
        bytes: &[u8],
        identity: &CertificateIdentity,
        root: &TrustedRoot,
    ) -> Result<(), SigstoreError> {
        let certificate =
            parse_certificate_info(&self.certificate).map_err(SigstoreError::bundle)?;
        if let SignatureContent::DsseEnvelope(envelope) = &self.content {
            statement::check(envelope, bytes)?;
        }
        let verifier = root.verifier()?;
        // The crate cannot match patterns, so the identity is checked below.
        let policy = VerificationPolicy::any_identity();
        let verify_with = |entry: &TransparencyLogEntry, token: Option<&Rfc3161Timestamp>| {
            let result = verifier.verify(bytes, &self.with_only(entry, token), &policy);
            let explain = |error| SigstoreError::explain(error, &certificate, entry, root.path());
            let outcome = result.map_err(explain)?;
            let mut times = outcome.verified_timestamps().iter();
            times.try_for_each(|time| {
                root.check_log(&entry.log_id.key_id, timestamp(time.as_second()))
            })
        };
        let results = self.entries.iter().map(|entry| {
            if entry.kind_version != KindVersion::HashedRekordV002 {
                // Verify without an RFC 3161 timestamp, because Rekor 1 signs the time itself. `sigstore-verify` would reject an additional
                // timestamp from an unknown authority.
                return verify_with(entry, None);
            }
            let attempts = self
                .timestamps
                .iter()
                .map(|token| verify_with(entry, Some(token)));
            // Pick the most useful result. Prefer a successful attempt. If all attempts failed, prefer the error from an attempt that had a
            // valid timestamp.
            let best = attempts.min_by_key(|result| {
                let is_untrusted = matches!(result, Err(SigstoreError::UntrustedTimestamp { .. }));
                (result.is_err(), is_untrusted)
            });
            best.unwrap_or(Err(SigstoreError::NoTimestamp))
        });
        let result = results.reduce(Result::or);
        result.unwrap_or(Err(SigstoreError::Unlogged))?;
        identity.check(&certificate)
    }

    /// Returns the bundle with a single log entry and at most one timestamp.
    fn with_only(
        &self,
        entry: &TransparencyLogEntry,
        token: Option<&Rfc3161Timestamp>,
    ) -> types::Bundle {
        let certificate = CertificateContent::new(self.certificate.clone());
        let material =
            VerificationMaterial::new(VerificationMaterialContent::Certificate(certificate));
        let mut material = material.with_tlog_entries(vec![entry.clone()]);
        material.timestamp_verification_data.rfc3161_timestamps =
            token.into_iter().cloned().collect();
        types::Bundle::new(self.version, material, self.content.clone())
    }
}
