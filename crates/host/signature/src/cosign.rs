//! Signatures that cosign makes with a key: ECDSA P-256 with SHA-256.
//!
//! For a file, cosign signs the bytes. For an artifact in a registry, cosign 3 signs a DSSE envelope with the manifest digest and
//! stores a Sigstore bundle as a referrer. cosign 2 signs a JSON payload with that digest and stores it under a `.sig` tag, see
//! <https://github.com/sigstore/cosign/blob/main/specs/SIGNATURE_SPEC.md>.
//!
//! Verification uses only the key, and ignores log entries. `sigstore-verify` cannot do that: its policy for keys rejects a bundle
//! without a log entry or timestamp.

use std::collections::BTreeMap;

use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use serde::Deserialize;
use sigstore_verify::types::DsseEnvelope;

use super::sigstore::statement;
use super::{SignatureError, decode};

/// The DER prefix of a public key, which encodes the algorithm and curve. The point follows it.
const DER_BEGIN: [u8; 26] = [
    0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x08, 0x2a,
    0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00,
];
/// The media type of a layer with a signed payload.
const SIGNED_TEXT: &str = "application/vnd.dev.cosign.simplesigning.v1+json";
/// The annotation that holds a layer's signature.
const SIGNATURE: &str = "dev.cosignproject.cosign/signature";
/// The annotation that holds the certificate.
const CERTIFICATE: &str = "dev.sigstore.cosign/certificate";
/// The annotation that holds the transparency log entry.
const LOG_ENTRY: &str = "dev.sigstore.cosign/bundle";
/// The required value of the payload's `critical.type`.
const KIND: &str = "cosign container image signature";

/// An ECDSA P-256 public key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CosignKey {
    /// The uncompressed point.
    point: [u8; 65],
}

/// A cosign signature that a registry stores for an artifact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArtefactSignature {
    /// The digest of the blob with the signed payload.
    pub text: String,
    /// The signature, in base64.
    pub signature: String,
    /// The PEM certificate of a keyless signature.
    pub certificate: Option<String>,
    /// The signature's transparency log entry, as JSON.
    pub log_entry: Option<String>,
}

impl CosignKey {
    /// Parses a DER-encoded public key. Returns `None` unless it is a P-256 key.
    pub(super) fn from_der(der: &[u8]) -> Option<Self> {
        let point = der.strip_prefix(&DER_BEGIN)?;
        Some(Self {
            point: point.try_into().ok()?,
        })
    }

    /// Encodes the key as DER. The inverse of [`from_der`](Self::from_der).
    pub(super) fn to_der(&self) -> Vec<u8> {
        [&DER_BEGIN[..], &self.point[..]].concat()
    }

    /// Verifies a signature of `bytes`: plain base64, a Sigstore bundle, or a legacy bundle of cosign 2.
    ///
    /// Fails if the signature is malformed, is for other bytes, or was made with another key.
    pub fn verify(&self, bytes: &[u8], signature: &str) -> Result<(), SignatureError> {
        let malformed = SignatureError::Malformed { tool: "cosign" };
        let encoded = match serde_json::from_str::<Bundle>(signature) {
            Ok(Bundle::Message { message_signature }) => message_signature.signature,
            Ok(Bundle::Legacy { base64_signature }) => base64_signature,
            Ok(Bundle::Envelope { dsse_envelope }) => {
                self.verify_raw(&dsse_envelope.pae(), dsse_envelope.signature.sig.as_bytes())?;
                return Ok(statement::check(&dsse_envelope, bytes)?);
            }
            Err(_) => signature.to_owned(),
        };
        let signature = decode(&encoded).filter(|signature| !signature.is_empty());
        self.verify_raw(bytes, &signature.ok_or(malformed)?)
    }

    fn verify_raw(&self, message: &[u8], signature: &[u8]) -> Result<(), SignatureError> {
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, &self.point)
            .verify(message, signature)
            .map_err(|_| SignatureError::Unfit)
    }
}

/// The signature in a bundle of any format.
#[derive(Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
enum Bundle {
    Message { message_signature: MessageSignature },
    Envelope { dsse_envelope: DsseEnvelope },
    Legacy { base64_signature: String },
}

#[derive(Deserialize)]
struct MessageSignature {
    signature: String,
}

/// Returns the tag under which a registry stores an artifact's signatures, given the artifact's manifest digest.
pub fn signature_tag(digest: &str) -> String {
    format!("{}.sig", digest.replace(':', "-"))
}

/// Returns the signatures in the manifest under a signature tag, or `None` if the manifest is invalid.
pub fn signatures(manifest: &[u8]) -> Option<Vec<ArtefactSignature>> {
    #[derive(Deserialize)]
    struct Manifest {
        layers: Vec<Layer>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Layer {
        media_type: String,
        digest: String,
        #[serde(default)]
        annotations: BTreeMap<String, String>,
    }
    let manifest: Manifest = serde_json::from_slice(manifest).ok()?;
    let layers = manifest.layers.into_iter();
    let signed = layers.filter(|layer| layer.media_type == SIGNED_TEXT);
    let signatures = signed.filter_map(|mut layer| {
        Some(ArtefactSignature {
            signature: layer.annotations.remove(SIGNATURE)?,
            certificate: layer.annotations.remove(CERTIFICATE),
            log_entry: layer.annotations.remove(LOG_ENTRY),
            text: layer.digest,
        })
    });
    Some(signatures.collect())
}

/// Returns the artifact digest in a signed payload, or `None` if the payload is not a cosign image signature.
pub fn signed_digest(text: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Text {
        critical: Critical,
    }
    #[derive(Deserialize)]
    struct Critical {
        image: Image,
        #[serde(rename = "type")]
        kind: String,
    }
    #[derive(Deserialize)]
    struct Image {
        #[serde(rename = "docker-manifest-digest")]
        digest: String,
    }
    let critical = serde_json::from_slice::<Text>(text).ok()?.critical;
    (critical.kind == KIND).then_some(critical.image.digest)
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::json;

    use super::*;
    use crate::Signer;

    // A key, a payload and its cosign signature, from the tests of https://github.com/sigstore/sigstore-rs (Apache-2.0, Copyright The
    // Sigstore Authors).
    pub const KEY: &str = "-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAENptdY/l3nB0yqkXLBWkZWQwo6+cu
OSWS1X9vPavpiQOoTTGC0xX57OojUadxF1cdQmrsiReWg2Wn4FneJfa8xw==
-----END PUBLIC KEY-----
";
    const TEXT: &str = r#"{"critical":{"identity":{"docker-reference":"registry-testing.svc.lan/busybox"},"image":{"docker-manifest-digest":"sha256:f3cfc9d0dbf931d3db4685ec659b7ac68e2a578219da4aae65427886e649b06b"},"type":"cosign container image signature"},"optional":null}"#;
    const SIGNED: &str = "MEUCIQD6q/COgzOyW0YH1Dk+CCYSt4uAhm3FDHUwvPI55zwnlwIgE0ZK58ZOWpZw8YVmBapJhBqCfdPekIknimuO0xH8Jh8=";

    fn key() -> CosignKey {
        match Signer::parse(KEY).unwrap() {
            Signer::Cosign(key) => key,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn a_signature_of_cosign_itself_is_right() {
        let key = key();
        key.verify(TEXT.as_bytes(), SIGNED).unwrap();
        key.verify(TEXT.as_bytes(), &format!("{SIGNED}\n")).unwrap();
        let bundle = json!({
            "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
            "verificationMaterial": {"publicKey": {"hint": ""}},
            "messageSignature": {"signature": SIGNED},
        });
        key.verify(TEXT.as_bytes(), &bundle.to_string()).unwrap();
        assert_eq!(
            signed_digest(TEXT.as_bytes()).unwrap(),
            "sha256:f3cfc9d0dbf931d3db4685ec659b7ac68e2a578219da4aae65427886e649b06b"
        );
    }

    #[test]
    fn what_does_not_fit_is_refused() {
        let key = key();
        let fault = key.verify(b"test", SIGNED).unwrap_err();
        assert!(matches!(fault, SignatureError::Unfit), "{fault}");
        for text in ["", "?", "{}"] {
            let fault = key.verify(TEXT.as_bytes(), text).unwrap_err();
            assert!(matches!(fault, SignatureError::Malformed { .. }), "{fault}");
        }
        let other = TEXT.replace(KIND, "another thing");
        assert_eq!(signed_digest(other.as_bytes()), None);
    }

    #[test]
    fn a_registry_has_signatures_as_layers() {
        // The example from cosign's specification.
        let digest = "sha256:97fc222cee7991b5b061d4d4afdb5f3428fcb0c9054e1690313786befa1e4e36";
        assert_eq!(
            signature_tag(digest),
            "sha256-97fc222cee7991b5b061d4d4afdb5f3428fcb0c9054e1690313786befa1e4e36.sig"
        );
        let manifest = json!({"schemaVersion": 2, "layers": [
            {"mediaType": SIGNED_TEXT, "digest": "sha256:1", "size": 1, "annotations": {SIGNATURE: SIGNED}},
            {"mediaType": SIGNED_TEXT, "digest": "sha256:2", "size": 1},
            {"mediaType": "application/wasm", "digest": "sha256:3", "size": 1},
        ]});
        let found = signatures(manifest.to_string().as_bytes()).unwrap();
        let expected = ArtefactSignature {
            text: "sha256:1".to_owned(),
            signature: SIGNED.to_owned(),
            certificate: None,
            log_entry: None,
        };
        assert_eq!(found, [expected]);
        assert_eq!(signatures(b"{}"), None);
    }
}
