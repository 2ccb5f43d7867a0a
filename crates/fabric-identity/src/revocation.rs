//! Lists of revoked certificates (CRL), as a membership provider has them under `revocationList`.
//!
//! Fabric looks for the list whose authority key identifier is the issuer's, checks its signature, and compares serial
//! numbers. It reads no dates: a certificate is revoked from the moment at which the list stands in the configuration.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::certificate::Certificate;
use crate::der::time::{read_time, write_time};
use crate::der::{self, DerError, Reader, tag};
use crate::issue::IssueError;
use crate::key::PrivateKey;
use crate::{oid, pem};

/// Label of the PEM block.
const LABEL: &str = "X509 CRL";
/// Extension: the number of the list, which grows.
const CRL_NUMBER: &[u8] = &[0x55, 0x1d, 0x14];

/// Why bytes are no list.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RevocationError {
    /// The text is no PEM, or has no list in it.
    #[error("revocation list: {0}")]
    Pem(#[from] pem::PemError),
    /// DER that is none, or that of something else.
    #[error("malformed revocation list")]
    Malformed,
    /// A list without the identifier of its authority's key, by which Fabric finds it.
    #[error("revocation list has no authority key identifier")]
    NoKeyId,
}

impl From<DerError> for RevocationError {
    fn from(_: DerError) -> Self {
        Self::Malformed
    }
}

/// The certificates that an authority has revoked: serial numbers, each with its second since 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RevocationList {
    key_id: Vec<u8>,
    revoked: BTreeMap<Vec<u8>, i64>,
}

impl RevocationList {
    /// The empty list of an authority.
    ///
    /// # Errors
    /// When the authority has no key identifier.
    pub fn new(authority: &Certificate) -> Result<Self, IssueError> {
        let key_id = authority
            .subject_key_id()
            .ok_or_else(|| IssueError::NoKeyId(authority.subject().to_string()))?;
        Ok(Self {
            key_id: key_id.to_vec(),
            revoked: BTreeMap::new(),
        })
    }

    /// Reads a list, whoever made it. The signature is not checked.
    ///
    /// # Errors
    /// When the text is no list, or one that does not name its authority's key.
    pub fn parse_pem(text: &str) -> Result<Self, RevocationError> {
        let block = pem::decode_all(text)?
            .into_iter()
            .find(|block| block.label == LABEL)
            .ok_or(pem::PemError::Missing(LABEL))?;
        let mut parts = Reader::only(&block.der, tag::SEQUENCE)?;
        let mut fields = parts.sequence()?;
        // Version 2; without it a list has no extensions.
        fields.optional(tag::INTEGER)?;
        // Algorithm, issuer and the time of the list.
        for _ in 0..3 {
            fields.element()?;
        }
        fields.optional(tag::UTC_TIME)?;
        fields.optional(tag::GENERALIZED_TIME)?;
        let mut revoked = BTreeMap::new();
        if let Some(all) = fields.optional(tag::SEQUENCE)? {
            let mut all = Reader::new(all);
            while !all.is_empty() {
                let mut entry = all.sequence()?;
                let serial = entry.expect(tag::INTEGER)?.to_vec();
                revoked.insert(serial, read_time(&entry.element()?)?);
            }
        }
        let extensions = fields.optional(tag::explicit(0))?.unwrap_or_default();
        let key_id = issuer_key_id(extensions)?.ok_or(RevocationError::NoKeyId)?;
        Ok(Self { key_id, revoked })
    }

    /// The identifier of the authority's key.
    #[must_use]
    pub fn key_id(&self) -> &[u8] {
        &self.key_id
    }

    /// Whether the list is of this authority.
    #[must_use]
    pub fn is_of(&self, authority: &Certificate) -> bool {
        authority.subject_key_id() == Some(self.key_id.as_slice())
    }

    /// Whether a certificate, which this list's authority has issued, is revoked.
    #[must_use]
    pub fn revokes(&self, certificate: &Certificate) -> bool {
        // The authority's identifier may be absent in the certificate: then the list's caller knows the issuer.
        let of_issuer = certificate
            .authority_key_id()
            .is_none_or(|id| id == self.key_id);
        of_issuer && self.revoked.contains_key(certificate.serial())
    }

    /// Adds a serial number, as [`Certificate::serial`] gives it. One that is there keeps its time.
    pub fn revoke(&mut self, serial: &[u8], at: i64) {
        self.revoked.entry(serial.to_vec()).or_insert(at);
    }

    /// Adds all that another list of the same authority has.
    pub fn merge(&mut self, other: &Self) {
        if other.key_id == self.key_id {
            for (serial, at) in &other.revoked {
                self.revoke(serial, *at);
            }
        }
    }

    /// How many certificates are revoked.
    #[must_use]
    pub fn len(&self) -> usize {
        self.revoked.len()
    }

    /// Whether none is revoked.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.revoked.is_empty()
    }

    /// The list in PEM, signed by its authority. The same list at the same time always gives the same text.
    ///
    /// # Errors
    /// When the key is not the authority's, or a time cannot be written.
    pub fn sign(
        &self,
        authority: &Certificate,
        key: &PrivateKey,
        now: i64,
    ) -> Result<String, IssueError> {
        if !authority.is_of(key.public()) || !self.is_of(authority) {
            return Err(IssueError::ForeignKey(authority.subject().to_string()));
        }
        // There is no fixed day for the next list; this one holds as long as its authority.
        let until = authority.validity().not_after.max(now);
        let time = |seconds: i64| {
            write_time(seconds).ok_or(IssueError::Validity {
                not_before: now,
                not_after: until,
            })
        };
        let mut entries = Vec::new();
        for (serial, at) in &self.revoked {
            let number = der::element(tag::INTEGER, &[serial]);
            entries.push(der::sequence(&[&number, &time(*at)?]));
        }
        let entries: Vec<&[u8]> = entries.iter().map(Vec::as_slice).collect();
        let key_id = der::element(tag::implicit(0), &[&self.key_id]);
        let number = u64::try_from(self.revoked.len()).unwrap_or(u64::MAX);
        let extensions = der::sequence(&[
            &extension(oid::AUTHORITY_KEY_IDENTIFIER, &der::sequence(&[&key_id])),
            &extension(CRL_NUMBER, &der::unsigned(&number.to_be_bytes())),
        ]);
        let algorithm = der::sequence(&[&der::oid(oid::ECDSA_WITH_SHA256)]);
        let revoked = if entries.is_empty() {
            Vec::new()
        } else {
            der::sequence(&entries)
        };
        let body = der::sequence(&[
            // Version 2.
            &der::unsigned(&[1]),
            &algorithm,
            authority.subject().der(),
            &time(now)?,
            &time(until)?,
            &revoked,
            &der::element(tag::explicit(0), &[&extensions]),
        ]);
        let signature = der::bits(&key.sign(&body));
        let whole = der::sequence(&[&body, &algorithm, &signature]);
        Ok(core::mem::take(&mut *pem::encode(LABEL, &whole)))
    }
}

fn extension(kind: &[u8], content: &[u8]) -> Vec<u8> {
    der::sequence(&[&der::oid(kind), &der::octets(content)])
}

/// The authority's key identifier in the extensions of a list.
fn issuer_key_id(extensions: &[u8]) -> Result<Option<Vec<u8>>, DerError> {
    if extensions.is_empty() {
        return Ok(None);
    }
    let mut all = Reader::only(extensions, tag::SEQUENCE)?;
    while !all.is_empty() {
        let mut one = all.sequence()?;
        let kind = one.expect(tag::OID)?;
        one.flag()?;
        let content = one.expect(tag::OCTET_STRING)?;
        if kind == oid::AUTHORITY_KEY_IDENTIFIER {
            let mut parts = Reader::only(content, tag::SEQUENCE)?;
            return Ok(parts.optional(tag::implicit(0))?.map(<[u8]>::to_vec));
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

    /// A certificate with a serial number that begins with a bit that is set.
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
        // The same number of another authority is somebody else.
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
            .and_then(|it| it.sign(&ca.0, &ca.1, NOW))
            .unwrap();
        let der = pem::decode_all(&text).unwrap().remove(0).der;
        for length in 0..der.len() {
            let cut = pem::encode(LABEL, &der[..length]);
            assert!(RevocationList::parse_pem(&cut).is_err(), "{length}");
        }
    }
}
