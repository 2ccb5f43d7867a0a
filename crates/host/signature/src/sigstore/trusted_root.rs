//! The certificate authorities, timestamp authorities and transparency logs for keyless signatures, from a file `trusted_root.json`.
//!
//! This program never uses a built-in root and never downloads one. `cosign trusted-root create` downloads and verifies it.
//!
//! The file is converted before `sigstore-verify` reads it, because the crate requires fields that cosign 2.6 omits (`baseUrl` and
//! `uri`), and rejects the whole file if one log or timestamp authority is unusable.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};
use sigstore_verify::crypto::{VerificationKey, parse_certificate_info, sha256};
use sigstore_verify::types::{DerCertificate, DerPublicKey, LogId, LogKeyId, Sha256Hash};
use sigstore_verify::{Verifier, trust_root};

use super::{SigstoreError, timestamp};
use crate::MAX_SIGNATURE_BYTES;
use chain_process::own_folder;

/// The name of the file in the configuration directory.
const NAME: &str = "trusted_root.json";
const MEDIA_TYPE: &str = "application/vnd.dev.sigstore.trustedroot+json;version=0.1";

/// Trusted authorities and logs. The default trusts nothing.
#[derive(Debug, Clone, Default)]
pub struct TrustedRoot {
    path: PathBuf,
    content: Option<trust_root::TrustedRoot>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    #[serde(default)]
    tlogs: Vec<Log>,
    certificate_authorities: Vec<Authority>,
    #[serde(default)]
    ctlogs: Vec<Log>,
    /// The timestamp authorities. Only Rekor 2 needs this list, so a malformed list must not invalidate the file.
    #[serde(default)]
    timestamp_authorities: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Log {
    public_key: PublicKey,
    /// Only Rekor 2 needs the ID and the URL, so malformed values are ignored.
    #[serde(default)]
    log_id: Value,
    #[serde(default)]
    base_url: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PublicKey {
    raw_bytes: DerPublicKey,
    #[serde(default)]
    valid_for: Validity,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Authority {
    cert_chain: trust_root::trusted_root::CertChain,
    #[serde(default)]
    valid_for: Validity,
}

#[derive(Clone, Copy, Default, Deserialize)]
struct Validity {
    start: Option<Timestamp>,
    end: Option<Timestamp>,
}

impl TrustedRoot {
    /// Reads the given file, or the file in the configuration directory. Fails if the file is missing or invalid.
    pub fn read(given: Option<&Path>) -> Result<Self, SigstoreError> {
        let default_path = || {
            let variable = |name: &str| std::env::var_os(name);
            own_folder::of_user(variable, "XDG_CONFIG_HOME", ".config")
                .map(|folder| folder.join(NAME))
        };
        let path = given.map(Path::to_path_buf).or_else(default_path);
        let path = path.ok_or(SigstoreError::NoFolder)?;
        let mut bytes = Vec::new();
        let file = std::fs::File::open(&path);
        let limit = MAX_SIGNATURE_BYTES + 1;
        match file.and_then(|file| file.take(limit).read_to_end(&mut bytes)) {
            Ok(_) => {}
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                return Err(SigstoreError::NoTrustedRoot { path });
            }
            Err(error) => {
                let why = error.to_string();
                return Err(SigstoreError::TrustedRoot { path, why });
            }
        }
        if bytes.len() as u64 == limit {
            let why = format!("the file is larger than {} MiB", MAX_SIGNATURE_BYTES >> 20);
            return Err(SigstoreError::TrustedRoot { path, why });
        }
        let root = match convert(&bytes) {
            Ok(content) => Self {
                path,
                content: Some(content),
            },
            Err(why) => return Err(SigstoreError::TrustedRoot { path, why }),
        };
        root.verifier()?;
        Ok(root)
    }

    /// The file, for error messages.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Checks that the key of a log was valid at `time`. The crate does not check this for Rekor 2.
    pub(super) fn check_log(&self, id: &LogKeyId, time: Timestamp) -> Result<(), SigstoreError> {
        let mut logs = self.content.iter().flat_map(|content| &content.tlogs);
        let log = logs.find(|log| log.log_id.key_id == *id);
        let range = log.and_then(|log| log.public_key.valid_for);
        let is_valid = range.is_some_and(|range| {
            let seconds = time.as_second();
            range.start.as_second() <= seconds
                && range.end.is_none_or(|end| seconds <= end.as_second())
        });
        is_valid
            .then_some(())
            .ok_or_else(|| SigstoreError::UnknownLog {
                log: hex::encode(id.as_bytes()),
                root: self.path.clone(),
            })
    }

    /// Returns a verifier that trusts this root.
    pub(super) fn verifier(&self) -> Result<Verifier, SigstoreError> {
        let path = self.path.clone();
        let Some(content) = &self.content else {
            return Err(SigstoreError::NoTrustedRoot { path });
        };
        Verifier::new(content).map_err(|error| SigstoreError::TrustedRoot {
            path,
            why: error.to_string(),
        })
    }
}

fn convert(json: &[u8]) -> Result<trust_root::TrustedRoot, String> {
    let document: Document = serde_json::from_slice(json).map_err(|error| error.to_string())?;
    let mut authorities = Vec::new();
    for authority in &document.certificate_authorities {
        authorities.extend(convert_authority(authority)?);
    }
    let listed = document
        .timestamp_authorities
        .as_array()
        .into_iter()
        .flatten();
    let timestamp_authorities: Vec<_> = listed.filter_map(convert_timestamp_authority).collect();
    let root = json!({
        "mediaType": MEDIA_TYPE,
        "certificateAuthorities": authorities,
        "timestampAuthorities": timestamp_authorities,
        "tlogs": convert_logs(&document.tlogs),
        "ctlogs": convert_logs(&document.ctlogs),
    });
    serde_json::from_value(root).map_err(|error| error.to_string())
}

/// Converts an authority, or returns `None` if it was never valid.
fn convert_authority(authority: &Authority) -> Result<Option<Value>, String> {
    let chain = &authority.cert_chain;
    // Limit the authority's validity to the period in which all its certificates are valid. `sigstore-verify` treats each of these
    // certificates as a trust anchor, and does not check when an anchor expires.
    let mut certificates = chain.certificates.iter();
    let validity = certificates.try_fold(authority.valid_for, |validity, certificate| {
        validity.limited_to(&certificate.raw_bytes)
    })?;
    Ok(validity
        .range()
        .map(|range| json!({"uri": "", "certChain": chain, "validFor": range})))
}

/// Converts a timestamp authority, or returns `None` if the crate cannot use it.
fn convert_timestamp_authority(listed: &Value) -> Option<Value> {
    let authority = convert_authority(&Authority::deserialize(listed).ok()?).ok()??;
    let root = json!({"mediaType": MEDIA_TYPE, "timestampAuthorities": [authority]});
    Verifier::new(&serde_json::from_value(root).ok()?).ok()?;
    Some(authority)
}

/// Converts the logs that have a usable public key. If several logs have the same ID, keeps only the first.
///
/// Lists each log under two IDs: the hash of its public key, and the ID that the file declares. Rekor 1 and certificate transparency use
/// the hash. The ID of a Rekor 2 log can also depend on the log's name.
fn convert_logs(logs: &[Log]) -> Vec<Value> {
    let hashed = logs
        .iter()
        .map(|log| (log, sha256(log.public_key.raw_bytes.as_bytes())));
    let declared = logs.iter().filter_map(|log| {
        let id = LogId::deserialize(&log.log_id).ok()?.key_id;
        Some((log, Sha256Hash::try_from(id.as_bytes()).ok()?))
    });
    let mut seen = BTreeSet::new();
    let logs = hashed.chain(declared).filter_map(|(log, id)| {
        let (key, range) = (&log.public_key.raw_bytes, log.public_key.valid_for.range()?);
        let id = id.to_base64();
        let is_usable = VerificationKey::from_spki(key).is_ok() && seen.insert(id.clone());
        is_usable.then(|| {
            json!({
                "baseUrl": log.base_url.as_str().unwrap_or_default(),
                "hashAlgorithm": "SHA2_256",
                "logId": {"keyId": id},
                "publicKey": {"rawBytes": key, "keyDetails": "", "validFor": range},
            })
        })
    });
    logs.collect()
}

impl Validity {
    /// Returns the part of this period in which `certificate` is valid.
    fn limited_to(self, certificate: &DerCertificate) -> Result<Self, String> {
        let info = parse_certificate_info(certificate)
            .map_err(|error| format!("a certificate is corrupt: {error}"))?;
        let not_before = timestamp(info.not_before.as_second());
        let not_after = timestamp(info.not_after.as_second());
        Ok(Self {
            start: self.start.max(Some(not_before)),
            end: Some(self.end.map_or(not_after, |end| end.min(not_after))),
        })
    }

    /// Returns the period in the form that the crate reads, or `None` if the period is empty.
    fn range(self) -> Option<Value> {
        let start = self.start.unwrap_or(Timestamp::UNIX_EPOCH);
        let is_empty = self.end.is_some_and(|end| end < start);
        (!is_empty).then(|| json!({"start": start, "end": self.end}))
    }
}
