//! A minimal Sigstore with generated keys: a certificate authority, a certificate transparency log and a signature log.
//!
//! Its signatures are valid, unless a test requests an error or changes the bundle afterwards.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CustomExtension, ExtendedKeyUsagePurpose,
    IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData as _, SanType, SigningKey as _,
    date_time_ymd,
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The URL of the OIDC issuer.
pub const ISSUER: &str = "https://accounts.example";
/// How long a certificate is valid, in seconds.
pub const LIFETIME: u64 = 600;

pub struct Sigstore {
    /// The CA's certificate chain, from the issuing certificate to the root.
    authority: [Certificate; 2],
    issuer: Issuer<'static, KeyPair>,
    certificate_log: KeyPair,
    log: KeyPair,
}

/// The signer's identity and the signing options.
#[derive(Clone, Copy)]
pub struct Signing<'s> {
    pub identity: &'s str,
    pub issuer: &'s str,
    /// The seconds between issuing the certificate and signing.
    pub after: u64,
    /// Whether the CA submits the certificate to the certificate transparency log.
    pub is_shown: bool,
}

/// A valid signature by the test user Ann.
pub const ANN: Signing = Signing {
    identity: "ann@acme.example",
    issuer: ISSUER,
    after: 10,
    is_shown: true,
};

pub fn base64(bytes: impl AsRef<[u8]>) -> String {
    STANDARD.encode(bytes)
}

fn hash(parts: &[&[u8]]) -> [u8; 32] {
    Sha256::digest(parts.concat()).into()
}

/// Encodes a DER element whose content is shorter than 128 bytes.
fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = u8::try_from(content.len()).unwrap();
    assert!(length < 0x80, "{length}");
    [&[tag, length][..], content].concat()
}

/// Returns the Unix time at which all certificates become valid.
fn begin() -> u64 {
    u64::try_from(date_time_ymd(2026, 8, 1).unix_timestamp()).unwrap()
}

impl Sigstore {
    pub fn new() -> Self {
        let authority = |name: &str| {
            let mut params = CertificateParams::default();
            let name_type = rcgen::DnType::CommonName;
            params.distinguished_name.push(name_type, name);
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
            // Allow code signing in the CA certificate too, as Sigstore's CA (Fulcio) does.
            params.extended_key_usages = vec![ExtendedKeyUsagePurpose::CodeSigning];
            params
        };
        let (root, between) = (authority("root"), authority("between"));
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let root_certificate = root.self_signed(&key).unwrap();
        let root = Issuer::new(root, key);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = between.signed_by(&key, &root).unwrap();
        Self {
            authority: [certificate, root_certificate],
            issuer: Issuer::new(between, key),
            certificate_log: KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
            log: KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        }
    }

    /// Returns the content of `trusted_root.json`.
    pub fn trusted_root(&self) -> Value {
        let log = |key: &KeyPair| {
            json!([{
                "baseUrl": "https://log.example",
                "hashAlgorithm": "SHA2_256",
                "publicKey": {
                    "rawBytes": base64(key.subject_public_key_info()),
                    "keyDetails": "PKIX_ECDSA_P256_SHA_256",
                    "validFor": {"start": "2026-01-01T00:00:00.000Z"},
                },
            }])
        };
        let certificates = self.authority.iter();
        let certificates =
            certificates.map(|certificate| json!({"rawBytes": base64(certificate.der())}));
        json!({
            "mediaType": "application/vnd.dev.sigstore.trustedroot+json;version=0.1",
            "tlogs": log(&self.log),
            "certificateAuthorities": [{
                "certChain": {"certificates": certificates.collect::<Vec<Value>>()},
                "validFor": {"start": "2026-01-01T00:00:00Z", "end": "2027-01-01T00:00:00Z"},
            }],
            "ctlogs": log(&self.certificate_log),
        })
    }

    /// Returns the ID of the signature transparency log.
    pub fn log_id(&self) -> [u8; 32] {
        hash(&[&self.log.subject_public_key_info()])
    }

    /// Returns the bundle that `cosign sign-blob --bundle` would write.
    pub fn sign(&self, bytes: &[u8], signing: Signing) -> Value {
        let (certificate, signature) = self.signature(bytes, signing);
        let body = json!({"apiVersion": "0.0.1", "kind": "hashedrekord", "spec": {
            "data": {"hash": {"algorithm": "sha256", "value": hex::encode(hash(&[bytes]))}},
            "signature": {
                "content": base64(&signature),
                "publicKey": {"content": base64(certificate.pem())},
            },
        }});
        json!({
            "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
            "verificationMaterial": {
                "certificate": {"rawBytes": base64(certificate.der())},
                "tlogEntries": [self.entry(&body, signing)],
            },
            "messageSignature": {
                "messageDigest": {"algorithm": "SHA2_256", "digest": base64(hash(&[bytes]))},
                "signature": base64(&signature),
            },
        })
    }

    /// Returns the bundle that `cosign sign` would upload for an artifact with this manifest.
    pub fn sign_artifact(&self, manifest: &[u8], signing: Signing) -> Value {
        let kind = "application/vnd.in-toto+json";
        let statement = json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": [{"digest": {"sha256": hex::encode(hash(&[manifest]))}}],
            "predicateType": "https://sigstore.dev/cosign/sign/v1",
            "predicate": {},
        });
        let statement = statement.to_string();
        let signed = format!(
            "DSSEv1 {} {kind} {} {statement}",
            kind.len(),
            statement.len()
        );
        let (certificate, signature) = self.signature(signed.as_bytes(), signing);
        let payload = hex::encode(hash(&[statement.as_bytes()]));
        let body = json!({"apiVersion": "0.0.1", "kind": "dsse", "spec": {
            "envelopeHash": {"algorithm": "sha256", "value": hex::encode(hash(&[signed.as_bytes()]))},
            "payloadHash": {"algorithm": "sha256", "value": payload},
            "signatures": [{
                "signature": base64(&signature),
                "verifier": base64(certificate.pem()),
            }],
        }});
        json!({
            "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
            "verificationMaterial": {
                "certificate": {"rawBytes": base64(certificate.der())},
                "tlogEntries": [self.entry(&body, signing)],
            },
            "dsseEnvelope": {
                "payload": base64(statement),
                "payloadType": kind,
                "signatures": [{"sig": base64(signature)}],
            },
        })
    }

    /// Signs `bytes` with an ephemeral key. Returns the key's certificate and the signature.
    fn signature(&self, bytes: &[u8], signing: Signing) -> (Certificate, Vec<u8>) {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::default();
        params.not_before = date_time_ymd(2026, 8, 1);
        params.not_after = params.not_before + Duration::from_secs(LIFETIME);
        let name = Ia5String::try_from(signing.identity).unwrap();
        params.subject_alt_names = vec![SanType::Rfc822Name(name)];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::CodeSigning];
        let issuer = der(0x0c, signing.issuer.as_bytes());
        let id = [1, 3, 6, 1, 4, 1, 57264, 1, 8];
        params.custom_extensions = vec![CustomExtension::from_oid_content(&id, issuer)];
        let mut certificate = params.signed_by(&key, &self.issuer).unwrap();
        if signing.is_shown {
            let timestamp = self.certificate_timestamp(&certificate);
            let id = [1, 3, 6, 1, 4, 1, 11129, 2, 4, 2];
            let timestamp = CustomExtension::from_oid_content(&id, timestamp);
            params.custom_extensions.push(timestamp);
            certificate = params.signed_by(&key, &self.issuer).unwrap();
        }
        let signature = key.sign(bytes).unwrap();
        (certificate, signature)
    }

    /// Returns the signed certificate timestamp (SCT) for a certificate that has none yet.
    fn certificate_timestamp(&self, certificate: &Certificate) -> Vec<u8> {
        let (_, certificate) = X509Certificate::from_der(certificate.der()).unwrap();
        let logged: &[u8] = certificate.tbs_certificate.as_ref();
        let length = u32::try_from(logged.len()).unwrap().to_be_bytes();
        let time = (begin() * 1000).to_be_bytes();
        let issuer = hash(&[&self.issuer.key().subject_public_key_info()]);
        let signed: [&[u8]; 7] = [
            &[0, 0],
            &time,
            &[0, 1],
            &issuer,
            &length[1..],
            logged,
            &[0, 0],
        ];
        let signature = self.certificate_log.sign(&signed.concat()).unwrap();
        let log = hash(&[&self.certificate_log.subject_public_key_info()]);
        let sized = |bytes: &[u8]| {
            let length = u16::try_from(bytes.len()).unwrap().to_be_bytes();
            [&length[..], bytes].concat()
        };
        // `[4, 3]` means ECDSA with SHA-256.
        let timestamp: [&[u8]; 6] = [&[0], &log, &time, &[0, 0], &[4, 3], &sized(&signature)];
        der(0x04, &sized(&sized(&timestamp.concat())))
    }

    /// Returns a transparency log entry, as the second leaf of a tree with three entries.
    fn entry(&self, body: &Value, signing: Signing) -> Value {
        let (kind, body) = (&body["kind"], body.to_string());
        let (log, time) = (self.log_id(), begin() + signing.after);
        let promised = format!(
            r#"{{"body":"{}","integratedTime":{time},"logID":"{}","logIndex":1001}}"#,
            base64(&body),
            hex::encode(log)
        );
        let leaf = |body: &[u8]| hash(&[&[0], body]);
        let (before, after) = (leaf(b"before"), leaf(b"after"));
        let left = hash(&[&[1], &before, &leaf(body.as_bytes())]);
        let root = hash(&[&[1], &left, &after]);
        json!({
            "logIndex": "1001",
            "logId": {"keyId": base64(log)},
            "kindVersion": {"kind": kind, "version": "0.0.1"},
            "integratedTime": time.to_string(),
            "inclusionPromise": {
                "signedEntryTimestamp": base64(self.log.sign(promised.as_bytes()).unwrap()),
            },
            "inclusionProof": {
                "logIndex": "1",
                "treeSize": "3",
                "rootHash": base64(root),
                "hashes": [base64(before), base64(after)],
                "checkpoint": {"envelope": checkpoint(&self.log, &base64(root))},
            },
            "canonicalizedBody": base64(body),
        })
    }
}

/// Returns a checkpoint: the log's signed note with the root hash of its three-entry tree.
pub fn checkpoint(log: &KeyPair, root: &str) -> String {
    let text = format!("log.example - 1\n3\n{root}\n");
    let signature = log.sign(text.as_bytes()).unwrap();
    let id = hash(&[&log.subject_public_key_info()]);
    let signature = base64([&id[..4], &signature].concat());
    format!("{text}\n— log.example {signature}\n")
}
