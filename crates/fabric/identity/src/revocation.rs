//! Certificate revocation lists (CRLs), which an MSP stores under `revocationList`.
//!
//! Fabric finds the CRL whose authority key identifier matches a certificate's issuer, verifies its signature, and compares serial
//! numbers. Fabric ignores the dates, so a certificate is revoked as soon as the CRL is in the channel config.

use std::collections::BTreeMap;

use der::oid::db::rfc5280::ID_CE_CRL_NUMBER;
use der::{Decode, Encode, Sequence};
use thiserror::Error;

use crate::asn1::{self, Ignored, Raw, SerialNumber, SignatureAlgorithm, Signed, Time};
use crate::certificate::extension::{read_authority_key_id, write_authority_key_id};
use crate::certificate::{Certificate, Extension};
use crate::issue::IssueError;
use crate::key::PrivateKey;
use crate::{oid, pem};

/// The PEM label of a CRL.
const LABEL: &str = "X509 CRL";

/// An error from parsing a CRL.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RevocationError {
    /// The text is not valid PEM, or contains no CRL.
    #[error("revocation list: {0}")]
    Pem(#[from] pem::PemError),
    /// The DER is not a valid CRL.
    #[error("malformed revocation list")]
    Malformed,
    /// The CRL has no authority key identifier, which Fabric needs to match it to a CA.
    #[error("revocation list has no authority key identifier")]
    NoKeyId,
}

impl From<der::Error> for RevocationError {
    fn from(_: der::Error) -> Self {
        Self::Malformed
    }
}

/// The `TBSCertList` structure of RFC 5280, 5.1. The `asn1` module explains why this crate does not use the type from `x509-cert`.
#[derive(Sequence)]
struct TbsCertList<'a> {
    version: Option<u8>,
    algorithm: SignatureAlgorithm,
    issuer: Raw<'a>,
    this_update: Time,
    next_update: Option<Time>,
    revoked: Option<Vec<RevokedCertificate>>,
    #[asn1(context_specific = "0", optional = "true")]
    extensions: Option<Vec<Raw<'a>>>,
    unknown_fields: Ignored,
}

#[derive(Sequence)]
struct RevokedCertificate {
    serial: SerialNumber,
    date: Time,
    extensions: Ignored,
}

/// The serial numbers that a CA has revoked, each with its revocation time in Unix time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RevocationList {
    key_id: Vec<u8>,
    revoked: BTreeMap<Vec<u8>, i64>,
}

impl RevocationList {
    /// Creates an empty list for a CA. Fails if the CA has no subject key identifier.
    pub fn new(authority: &Certificate) -> Result<Self, IssueError> {
        let key_id = authority
            .subject_key_id()
            .ok_or_else(|| IssueError::NoKeyId(authority.subject().to_string()))?;
        Ok(Self {
            key_id: key_id.to_vec(),
            revoked: BTreeMap::new(),
        })
    }

    /// Parses a PEM CRL from any issuer, without verifying the signature. Fails if the CRL is malformed or has no authority key
    /// identifier.
    pub fn parse_pem(text: &str) -> Result<Self, RevocationError> {
        let block = pem::decode_all(text)?
            .into_iter()
            .find(|block| block.label == LABEL)
            .ok_or(pem::PemError::Missing(LABEL))?;
        let fields = TbsCertList::from_der(Signed::from_der(&block.der)?.body.0)?;
        let mut revoked = BTreeMap::new();
        for entry in fields.revoked.unwrap_or_default() {
            revoked.insert(entry.serial.content, entry.date.to_unix()?);
        }
        let extensions = fields.extensions.unwrap_or_default();
        let key_id = issuer_key_id(&extensions)?.ok_or(RevocationError::NoKeyId)?;
        Ok(Self { key_id, revoked })
    }

    /// Returns the key identifier of the CA.
    #[must_use]
    pub fn key_id(&self) -> &[u8] {
        &self.key_id
    }

    /// Returns whether the list belongs to the CA `authority`.
    #[must_use]
    pub fn is_of(&self, authority: &Certificate) -> bool {
        authority.subject_key_id() == Some(self.key_id.as_slice())
    }

    /// Returns whether this list revokes the certificate.
    #[must_use]
    pub fn revokes(&self, certificate: &Certificate) -> bool {
        // If the certificate has no authority key identifier, assume that the caller has checked the issuer.
        let of_issuer = certificate
            .authority_key_id()
            .is_none_or(|id| id == self.key_id);
        of_issuer && self.revoked.contains_key(certificate.serial())
    }

    /// Adds a serial number in the format of [`Certificate::serial`]. An existing entry keeps its original time.
    pub fn revoke(&mut self, serial: &[u8], at: i64) {
        self.revoked.entry(serial.to_vec()).or_insert(at);
    }

    /// Adds all entries of `other`, if it belongs to the same CA.
    pub fn merge(&mut self, other: &Self) {
        if other.key_id == self.key_id {
            for (serial, at) in &other.revoked {
                self.revoke(serial, *at);
            }
        }
    }

    /// Returns the serial numbers of the revoked certificates.
    pub fn serials(&self) -> impl Iterator<Item = &[u8]> {
        self.revoked.keys().map(Vec::as_slice)
    }

    /// Returns the number of revoked certificates.
    #[must_use]
    pub fn len(&self) -> usize {
        self.revoked.len()
    }

    /// Returns whether the list has no entries.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.revoked.is_empty()
    }

    /// Signs the list and returns it as PEM. The same list and time always produce the same text.
    ///
    /// Fails if the key or the list does not belong to `authority`, or if a time is out of range.
    pub fn sign(
        &self,
        authority: &Certificate,
        key: &PrivateKey,
        now: i64,
    ) -> Result<String, IssueError> {
        if !authority.is_of(key.public()) || !self.is_of(authority) {
            return Err(IssueError::ForeignKey(authority.subject().to_string()));
        }
        // Make the revocation list valid until the CA expires, because nothing reissues the list on a schedule.
        let until = authority.validity().not_after.max(now);
        let time = |seconds: i64| {
            Time::from_unix(seconds).ok_or(IssueError::Validity {
                not_before: now,
                not_after: until,
            })
        };
        let mut entries = Vec::new();
        for (serial, at) in &self.revoked {
            entries.push(RevokedCertificate {
                serial: SerialNumber::new(serial),
                date: time(*at)?,
                extensions: Ignored,
            });
        }
        let key_id = write_authority_key_id(&self.key_id)?;
        // Use the number of entries as the CRL number. A CRL number must never decrease, and entries are never removed.
        let count = u64::try_from(entries.len()).unwrap_or(u64::MAX);
        let number = Extension::write(ID_CE_CRL_NUMBER.as_bytes(), false, &count.to_der()?)?;
        let fields = TbsCertList {
            version: Some(x509_cert::Version::V2 as u8),
            algorithm: SignatureAlgorithm::ecdsa_with_sha256(),
            issuer: Raw(authority.subject().der()),
            this_update: time(now)?,
            next_update: Some(time(until)?),
            revoked: (!entries.is_empty()).then_some(entries),
            extensions: Some(vec![Raw(&key_id), Raw(&number)]),
            unknown_fields: Ignored,
        };
        Ok(pem::encode(LABEL, &asn1::sign(&fields.to_der()?, key)?).to_string())
    }
}

/// Finds the authority key identifier in the extensions of a list.
fn issuer_key_id(extensions: &[Raw<'_>]) -> der::Result<Option<Vec<u8>>> {
    for encoded in extensions {
        let extension = Extension::read(encoded.0)?;
        if extension.kind == oid::AUTHORITY_KEY_IDENTIFIER {
            return read_authority_key_id(&extension.value);
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::issue::{self, CaProfile, IdentityProfile, Issuer};
    use crate::validity::Validity;

    const NOW: i64 = 1_795_195_560;

    fn authority(number: u8) -> (Certificate, PrivateKey) {
        let key = PrivateKey::from_scalar(&[number; 32]).unwrap();
        let profile = CaProfile {
            common_name: format!("ca{number}"),
            ..CaProfile::default()
        };
        let validity = Validity::cryptogen(NOW).unwrap();
        let made = issue::authority(&profile, &key, validity, &[number; 16]).unwrap();
        (made, key)
    }

    /// Issues a certificate whose serial number is the byte `serial`, repeated 16 times.
    fn identity((ca, key): &(Certificate, PrivateKey), serial: u8) -> Certificate {
        let profile = IdentityProfile {
            common_name: "alice".to_owned(),
            ..IdentityProfile::default()
        };
        let own = PrivateKey::from_scalar(&[9; 32]).unwrap();
        let validity = Validity::cryptogen(NOW).unwrap();
        Issuer::new(ca, key)
            .unwrap()
            .identity(&profile, own.public(), validity, &[serial; 16])
            .unwrap()
    }

    #[test]
    fn who_is_revoked_is_found_again_and_nobody_else() {
        let ca = authority(1);
        let (alice, bob) = (identity(&ca, 0x91), identity(&ca, 0x11));
        let mut list = RevocationList::new(&ca.0).unwrap();
        assert!(list.is_empty() && !list.revokes(&alice));
        list.revoke(alice.serial(), NOW);
        list.revoke(alice.serial(), NOW + 9);
        let text = list.sign(&ca.0, &ca.1, NOW + 60).unwrap();
        assert!(text.starts_with("-----BEGIN X509 CRL-----\n"));
        let read = RevocationList::parse_pem(&text).unwrap();
        assert_eq!(read, list);
        assert!(read.is_of(&ca.0) && read.revokes(&alice) && !read.revokes(&bob));
        // The same serial number from another CA identifies a different certificate.
        let other = authority(2);
        assert!(!read.is_of(&other.0) && !read.revokes(&identity(&other, 0x91)));
        assert!(list.sign(&ca.0, &other.1, NOW).is_err());
        assert!(list.sign(&other.0, &other.1, NOW).is_err());
    }

    #[test]
    fn lists_of_one_authority_come_together() {
        let (ca, other) = (authority(1), authority(2));
        let mut one = RevocationList::new(&ca.0).unwrap();
        let mut two = one.clone();
        one.revoke(&[1], NOW);
        two.revoke(&[2], NOW);
        one.merge(&two);
        let mut foreign = RevocationList::new(&other.0).unwrap();
        foreign.revoke(&[3], NOW);
        one.merge(&foreign);
        assert_eq!(one.len(), 2);
        let empty = RevocationList::new(&ca.0).unwrap();
        let text = empty.sign(&ca.0, &ca.1, NOW).unwrap();
        assert_eq!(RevocationList::parse_pem(&text).unwrap(), empty);
    }

    #[test]
    fn what_is_no_list_is_refused() {
        let ca = authority(1);
        assert!(RevocationList::parse_pem("text").is_err());
        assert!(RevocationList::parse_pem(&ca.0.to_pem()).is_err());
        let text = RevocationList::new(&ca.0)
            .and_then(|list| list.sign(&ca.0, &ca.1, NOW))
            .unwrap();
        let der = pem::decode_all(&text).unwrap().remove(0).der;
        for length in 0..der.len() {
            let cut = pem::encode(LABEL, &der[..length]);
            assert!(RevocationList::parse_pem(&cut).is_err(), "{length}");
        }
    }
}
