//! Sigstore bundles, <https://github.com/sigstore/protobuf-specs>: a signature with all that is needed to check it later.
//!
//! Versions 0.1 to 0.3 are read. The same is made of the annotations by which older versions of cosign sign in a registry.

use serde::Deserialize;

use super::certificate::from_pem;
use super::checkpoint::InclusionProof;
use super::envelope::Envelope;
use super::error::SigstoreError;
use super::json::{Bytes, Number};
use super::log_entry::LogEntry;
use crate::plugin::signature::cosign::ArtefactSignature;
use crate::plugin::signature::decode;

/// Most log entries of a bundle that are looked at.
const MAX_ENTRIES: usize = 8;

/// A signature with its certificate and log entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bundle {
    /// The certificate, in DER.
    pub(super) certificate: Vec<u8>,
    pub(super) signature: Vec<u8>,
    /// What is signed in the place of the component; none if the component itself is.
    pub(super) envelope: Option<Envelope>,
    pub(super) entries: Vec<LogEntry>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    media_type: String,
    verification_material: Material,
    message_signature: Option<MessageSignature>,
    dsse_envelope: Option<RawEnvelope>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Material {
    certificate: Option<RawCertificate>,
    x509_certificate_chain: Option<CertificateChain>,
    #[serde(default)]
    tlog_entries: Vec<RawEntry>,
}

#[derive(Deserialize)]
struct CertificateChain {
    certificates: Vec<RawCertificate>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawCertificate {
    raw_bytes: Bytes,
}

#[derive(Deserialize)]
struct MessageSignature {
    signature: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawEnvelope {
    payload: Bytes,
    payload_type: String,
    signatures: Vec<EnvelopeSignature>,
}

#[derive(Deserialize)]
struct EnvelopeSignature {
    sig: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawEntry {
    #[serde(default)]
    log_index: Number,
    log_id: LogId,
    #[serde(default)]
    integrated_time: Number,
    inclusion_promise: Option<Promise>,
    inclusion_proof: Option<RawProof>,
    #[serde(default)]
    canonicalized_body: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct LogId {
    key_id: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Promise {
    signed_entry_timestamp: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawProof {
    #[serde(default)]
    log_index: Number,
    #[serde(default)]
    hashes: Vec<Bytes>,
    checkpoint: Option<Checkpoint>,
}

#[derive(Deserialize)]
struct Checkpoint {
    envelope: String,
}

/// What cosign writes into the annotation `dev.sigstore.cosign/bundle`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Annotation {
    signed_entry_timestamp: Bytes,
    payload: Payload,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Payload {
    body: Bytes,
    integrated_time: Number,
    log_index: Number,
    #[serde(rename = "logID")]
    log_id: String,
}

impl Bundle {
    /// Reads a file that `cosign sign-blob --bundle` has written.
    ///
    /// # Errors
    /// It is none, or by a key.
    pub fn parse(json: &str) -> Result<Self, SigstoreError> {
        let document: Document =
            serde_json::from_str(json).map_err(|fault| refusal(&fault.to_string()))?;
        let version = version(&document.media_type).ok_or_else(|| {
            let kind = &document.media_type;
            refusal(&format!(
                "unsupported media type `{kind}`: expected bundle version 0.1 to 0.3"
            ))
        })?;
        let material = document.verification_material;
        let chain = material.x509_certificate_chain.into_iter();
        // The one that has signed comes first; who has issued it must be in the trusted root.
        let mut certificates = chain.flat_map(|chain| chain.certificates);
        let certificate = material.certificate.or_else(|| certificates.next());
        let certificate = certificate.ok_or(SigstoreError::ByKey)?.raw_bytes.0;
        let (signature, envelope) = match (document.message_signature, document.dsse_envelope) {
            (Some(message), None) => (message.signature.0, None),
            (None, Some(raw)) => {
                let mut signatures = raw.signatures.into_iter();
                let (Some(signature), None) = (signatures.next(), signatures.next()) else {
                    return Err(refusal("the envelope must have exactly one signature"));
                };
                let envelope = Envelope {
                    kind: raw.payload_type,
                    payload: raw.payload.0,
                };
                (signature.sig.0, Some(envelope))
            }
            _ => return Err(refusal("expected either one signature or one envelope")),
        };
        let entries = material.tlog_entries.into_iter().take(MAX_ENTRIES);
        let entries = entries.map(|entry| entry.read(version));
        Ok(Self {
            certificate,
            signature,
            envelope,
            entries: entries.collect::<Result<_, _>>()?,
        })
    }

    /// Puts together what an older cosign has written beside an artefact.
    ///
    /// # Errors
    /// It is damaged, or by a key.
    pub fn of_artefact(signature: &ArtefactSignature) -> Result<Self, SigstoreError> {
        let Some(certificate) = &signature.certificate else {
            return Err(SigstoreError::ByKey);
        };
        let damaged = |what: &str| refusal(&format!("the {what} is corrupt"));
        let certificate = from_pem(certificate).ok_or_else(|| damaged("certificate"))?;
        let text = decode(&signature.signature);
        let entry = signature.log_entry.as_deref().map(|json| {
            let entry: Annotation = serde_json::from_str(json).ok()?;
            Some(LogEntry {
                log: hex::decode(&entry.payload.log_id).ok()?,
                index: u64::try_from(entry.payload.log_index.0).ok()?,
                time: entry.payload.integrated_time.0,
                body: entry.payload.body.0,
                promise: Some(entry.signed_entry_timestamp.0),
                proof: None,
            })
        });
        let entry = entry.map(|entry| entry.ok_or_else(|| damaged("log entry")));
        Ok(Self {
            certificate,
            signature: text.ok_or_else(|| damaged("signature"))?,
            envelope: None,
            entries: entry.transpose()?.into_iter().collect(),
        })
    }
}

impl RawEntry {
    /// The entry, as a bundle of version 0.`version` must have it.
    fn read(self, version: u8) -> Result<LogEntry, SigstoreError> {
        let index = |number: Number| {
            u64::try_from(number.0).map_err(|_| refusal("the log entry has a negative index"))
        };
        let proof = match self.inclusion_proof {
            Some(RawProof {
                log_index,
                hashes,
                checkpoint: Some(checkpoint),
            }) => Some(InclusionProof {
                index: index(log_index)?,
                hashes: hashes.into_iter().map(|it| it.0).collect(),
                checkpoint: checkpoint.envelope,
            }),
            // The first version had no checkpoints, and a proof without one proves nothing.
            _ if version == 1 => None,
            _ => return Err(SigstoreError::NoProof),
        };
        Ok(LogEntry {
            log: self.log_id.key_id.0,
            index: index(self.log_index)?,
            time: self.integrated_time.0,
            body: self.canonicalized_body.0,
            promise: self.inclusion_promise.map(|it| it.signed_entry_timestamp.0),
            proof,
        })
    }
}

fn refusal(why: &str) -> SigstoreError {
    SigstoreError::Bundle {
        why: why.to_owned(),
    }
}

/// The digit behind `0.` in the version of a bundle, which its type has in one of two forms.
fn version(media_type: &str) -> Option<u8> {
    let rest = media_type.strip_prefix("application/vnd.dev.sigstore.bundle")?;
    let old = || rest.strip_prefix("+json;version=0.");
    let new = || rest.strip_prefix(".v0.")?.strip_suffix("+json");
    let version: u8 = old().or_else(new)?.parse().ok()?;
    (1..=3).contains(&version).then_some(version)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn bundle() -> Value {
        json!({
            "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
            "verificationMaterial": {
                "certificate": {"rawBytes": "AQ=="},
                "tlogEntries": [{
                    "logIndex": "7",
                    "logId": {"keyId": "Ag=="},
                    "integratedTime": "9",
                    "inclusionPromise": {"signedEntryTimestamp": "Aw=="},
                    "inclusionProof": {"logIndex": "5", "checkpoint": {"envelope": "log\n"}},
                    "canonicalizedBody": "BA==",
                }],
            },
            "messageSignature": {"signature": "BQ=="},
        })
    }

    fn changed(pointer: &str, value: Value) -> Result<Bundle, SigstoreError> {
        let mut bundle = bundle();
        *bundle.pointer_mut(pointer).unwrap() = value;
        Bundle::parse(&bundle.to_string())
    }

    #[test]
    fn all_versions_say_the_same() {
        let newest = Bundle::parse(&bundle().to_string()).unwrap();
        assert_eq!(newest.certificate, [1]);
        assert_eq!(newest.entries[0].index, 7);
        assert_eq!(newest.entries[0].proof.as_ref().unwrap().index, 5);
        let material = json!({
            "x509CertificateChain": {"certificates": [{"rawBytes": "AQ=="}, {"rawBytes": "BQ=="}]},
            "tlogEntries": bundle()["verificationMaterial"]["tlogEntries"],
        });
        let mut older = bundle();
        older["verificationMaterial"] = material;
        for version in ["0.1", "0.2", "0.3"] {
            let kind = format!("application/vnd.dev.sigstore.bundle+json;version={version}");
            older["mediaType"] = json!(kind);
            assert_eq!(Bundle::parse(&older.to_string()).unwrap(), newest);
        }
        older["mediaType"] = json!("application/vnd.dev.sigstore.bundle+json;version=0.1");
        older["verificationMaterial"]["tlogEntries"][0]["inclusionProof"] = Value::Null;
        let oldest = Bundle::parse(&older.to_string()).unwrap();
        assert_eq!(oldest.entries[0].proof, None);
    }

    #[test]
    fn what_is_no_bundle_is_told_with_what_is_one() {
        let kind = "application/vnd.dev.sigstore.bundle.v0.4+json";
        for (fault, why) in [
            (Bundle::parse("{"), "EOF"),
            // The format of cosign 2.
            (Bundle::parse(r#"{"base64Signature": "BQ=="}"#), "mediaType"),
            (changed("/mediaType", json!(kind)), "0.1 to 0.3"),
            (changed("/messageSignature", Value::Null), "one signature"),
            (
                changed("/messageSignature/signature", json!("?")),
                "invalid base64",
            ),
        ] {
            let fault = fault.unwrap_err().to_string();
            assert!(fault.contains(why), "{fault}");
            assert!(fault.contains("\nhint: get the bundle from"), "{fault}");
        }
        let by_key = changed("/verificationMaterial/certificate", Value::Null);
        assert!(matches!(by_key, Err(SigstoreError::ByKey)));
        let proof = "/verificationMaterial/tlogEntries/0/inclusionProof";
        assert!(matches!(
            changed(proof, Value::Null),
            Err(SigstoreError::NoProof)
        ));
    }
}
