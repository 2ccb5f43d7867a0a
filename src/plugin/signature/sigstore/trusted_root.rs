//! Whom signatures without a key rely on: authorities that issue certificates, and logs, each with the time in which it is trusted.
//!
//! They are in a file `trusted_root.json`, of the format of <https://github.com/sigstore/protobuf-specs>. That of the public Sigstore
//! changes over the years. This program has none built in and fetches none: cosign does that, and checks it on the way.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use super::certificate::Certificate;
use super::certificate_log::is_logged;
use super::error::SigstoreError;
use super::json::{Bytes, Time};
use crate::plugin::own_folder;
use crate::plugin::signature::MAX_SIGNATURE_BYTES;

/// The file in this program's folder for configuration.
const NAME: &str = "trusted_root.json";
/// What certificates must be for: signing code, 1.3.6.1.5.5.7.3.3.
const CODE_SIGNING: &[u8] = &[0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x03];

/// Authorities and logs that are trusted. The default trusts nobody.
#[derive(Debug, Clone, Default)]
pub struct TrustedRoot {
    path: PathBuf,
    authorities: Vec<Authority>,
    /// Logs of signatures.
    logs: Vec<LogKey>,
    certificate_logs: Vec<LogKey>,
}

/// The key of a log.
#[derive(Debug, Clone)]
pub(super) struct LogKey {
    /// SHA-256 of the key.
    pub id: [u8; 32],
    /// The key, as `SubjectPublicKeyInfo`.
    pub key: Vec<u8>,
    /// When it signs.
    pub valid: Period,
}

/// Somebody who issues certificates.
#[derive(Debug, Clone)]
struct Authority {
    /// From the one that issues to the root.
    certificates: Vec<Vec<u8>>,
    valid: Period,
}

/// A time with its first and its last moment. It may have no end.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub(super) struct Period {
    start: Option<Time>,
    end: Option<Time>,
}

impl Period {
    /// Whether a moment is in it.
    pub(super) fn contains(&self, moment: Timestamp) -> bool {
        self.start.is_none_or(|start| start.0 <= moment)
            && self.end.is_none_or(|end| moment <= end.0)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    #[serde(default)]
    tlogs: Vec<Log>,
    certificate_authorities: Vec<CertificateAuthority>,
    #[serde(default)]
    ctlogs: Vec<Log>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Log {
    public_key: PublicKey,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PublicKey {
    raw_bytes: Bytes,
    #[serde(default)]
    valid_for: Period,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CertificateAuthority {
    cert_chain: CertificateChain,
    #[serde(default)]
    valid_for: Period,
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

impl TrustedRoot {
    /// Reads the file that the user names, else the one in the folder for configuration.
    ///
    /// # Errors
    /// It is not there, or none.
    pub fn read(given: Option<&Path>) -> Result<Self, SigstoreError> {
        let usual = || {
            let variable = |name: &str| std::env::var_os(name);
            own_folder::of_user(variable, "XDG_CONFIG_HOME", ".config").map(|it| it.join(NAME))
        };
        let path = given.map(Path::to_path_buf).or_else(usual);
        let path = path.ok_or(SigstoreError::NoFolder)?;
        let mut bytes = Vec::new();
        let file = std::fs::File::open(&path);
        let most = MAX_SIGNATURE_BYTES + 1;
        match file.and_then(|file| file.take(most).read_to_end(&mut bytes)) {
            Ok(_) => {}
            Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => {
                return Err(SigstoreError::NoTrustedRoot { path });
            }
            Err(fault) => {
                let why = fault.to_string();
                return Err(SigstoreError::TrustedRoot { path, why });
            }
        }
        if bytes.len() as u64 == most {
            let why = format!("the file is larger than {} MiB", MAX_SIGNATURE_BYTES >> 20);
            return Err(SigstoreError::TrustedRoot { path, why });
        }
        match Self::parse(&bytes) {
            Ok(root) => Ok(Self { path, ..root }),
            Err(why) => Err(SigstoreError::TrustedRoot { path, why }),
        }
    }

    fn parse(json: &[u8]) -> Result<Self, String> {
        let document: Document = serde_json::from_slice(json).map_err(|fault| fault.to_string())?;
        let authority = |it: CertificateAuthority| {
            let certificates = it.cert_chain.certificates.into_iter();
            let certificates: Vec<Vec<u8>> = certificates.map(|it| it.raw_bytes.0).collect();
            let is_read = certificates
                .iter()
                .all(|it| Certificate::parse(it).is_some());
            (is_read && !certificates.is_empty()).then_some(Authority {
                certificates,
                valid: it.valid_for,
            })
        };
        let authorities = document.certificate_authorities.into_iter().map(authority);
        let authorities: Option<Vec<Authority>> = authorities.collect();
        let logs = |logs: Vec<Log>| {
            let keys = logs.into_iter().map(|log| LogKey {
                id: Sha256::digest(&log.public_key.raw_bytes.0).into(),
                key: log.public_key.raw_bytes.0,
                valid: log.public_key.valid_for,
            });
            keys.collect::<Vec<LogKey>>()
        };
        Ok(Self {
            path: PathBuf::new(),
            authorities: authorities.ok_or("a certificate is corrupt")?,
            logs: logs(document.tlogs),
            certificate_logs: logs(document.ctlogs),
        })
    }

    /// The log of signatures with this id that is trusted at this time.
    pub(super) fn log(&self, id: &[u8], time: Timestamp) -> Result<&LogKey, SigstoreError> {
        let mut logs = self.logs.iter();
        logs.find(|log| log.id == id && log.valid.contains(time))
            .ok_or_else(|| SigstoreError::UnknownLog {
                log: hex::encode(id),
                root: self.path.clone(),
            })
    }

    /// Checks that a certificate could be used at a time, and that it comes from an authority that has shown it to a log.
    pub(super) fn check(
        &self,
        certificate: &Certificate,
        used: Timestamp,
    ) -> Result<(), SigstoreError> {
        if !certificate.is_valid_at(used) {
            return Err(SigstoreError::Expired {
                from: certificate.from,
                to: certificate.to,
                used,
            });
        }
        let mut authorities = self.authorities.iter();
        let issuers = authorities.find_map(|it| it.issuers(certificate, used));
        let issuers = issuers.ok_or_else(|| SigstoreError::UnknownAuthority {
            used,
            root: self.path.clone(),
        })?;
        if !is_logged(certificate, &issuers, &self.certificate_logs) {
            let root = self.path.clone();
            return Err(SigstoreError::HiddenCertificate { root });
        }
        Ok(())
    }
}

impl Authority {
    /// The certificates of this authority, if it has issued another one and all of them were valid at that time.
    fn issuers(&self, certificate: &Certificate, time: Timestamp) -> Option<Vec<Certificate<'_>>> {
        let own = self.certificates.iter().map(|it| Certificate::parse(it));
        let own = own.collect::<Option<Vec<Certificate>>>()?;
        let is_valid = self.valid.contains(time) && own.iter().all(|it| it.is_valid_at(time));
        let (root, between) = own.split_last().filter(|_| is_valid)?;
        let root = CertificateDer::from(root.der);
        let anchors = [anchor_from_trusted_cert(&root).ok()?];
        let between = between.iter().map(|it| CertificateDer::from(it.der));
        let between: Vec<CertificateDer> = between.collect();
        let issued = CertificateDer::from(certificate.der);
        let issued = EndEntityCert::try_from(&issued).ok()?;
        let seconds = u64::try_from(time.as_second()).ok()?;
        let path = issued.verify_for_usage(
            ALL_VERIFICATION_ALGS,
            &anchors,
            &between,
            UnixTime::since_unix_epoch(Duration::from_secs(seconds)),
            KeyUsage::required(CODE_SIGNING),
            None,
            None,
        );
        path.is_ok().then_some(own)
    }
}
