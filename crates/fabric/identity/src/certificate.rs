//! Parses X.509 certificates, and exposes the fields that Fabric and this project check.
//!
//! The parser accepts any X.509 v1 or v3 certificate. A key that is not ECDSA P-256 is kept as bytes. Requesting such a key, or
//! verifying a signature with it, returns an error.

use core::net::IpAddr;

use der::asn1::{BitString, SequenceRef};
use der::{Decode, ErrorKind, Sequence};
use sha2::{Digest, Sha256, Sha384, Sha512};
use thiserror::Error;

use crate::asn1::{Raw, SerialNumber, SignatureAlgorithm, Signed, Unchecked};
use crate::key::{KeyError, PublicKey};
use crate::name::Name;
use crate::signature::SignatureError;
use crate::validity::Validity;
use crate::{oid, pem};

pub(crate) mod extension;
mod host;

use extension::Extensions;
pub use extension::{BasicConstraints, Extension, KeyUsage};

/// The PEM label of a certificate.
const LABEL: &str = "CERTIFICATE";

/// An error from parsing a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CertificateError {
    /// The text is not valid PEM, or contains no certificate.
    #[error("certificate: {0}")]
    Pem(#[from] pem::PemError),
    /// The text contains several certificates, but one was expected. The field is the number of certificates.
    #[error("certificate: expected one PEM block, found {0}")]
    Several(usize),
    /// The DER is not a valid certificate.
    #[error("certificate: {field}: {fault}")]
    Malformed {
        /// The name of the invalid field.
        field: &'static str,
        /// The problem with the field.
        fault: &'static str,
    },
}

/// Converts a DER error into an error that names the field.
fn in_field(field: &'static str) -> impl Fn(der::Error) -> CertificateError {
    move |error| CertificateError::Malformed {
        field,
        fault: match error.kind() {
            ErrorKind::Incomplete { .. } => "truncated",
            ErrorKind::Length { .. }
            | ErrorKind::IndefiniteLength
            | ErrorKind::Overlength
            | ErrorKind::Overflow => "invalid length",
            ErrorKind::TagUnexpected { .. }
            | ErrorKind::TagUnknown { .. }
            | ErrorKind::TagNumberInvalid => "unexpected element",
            ErrorKind::TrailingData { .. } => "trailing bytes",
            _ => "invalid content",
        },
    }
}

/// The `TBSCertificate` structure of RFC 5280, 4.1. The `asn1` module explains why this crate does not use the type from `x509-cert`.
#[derive(Sequence)]
pub(crate) struct TbsCertificate<'a> {
    #[asn1(context_specific = "0", optional = "true")]
    pub version: Option<u8>,
    pub serial: SerialNumber,
    pub algorithm: SignatureAlgorithm,
    pub issuer: Raw<'a>,
    pub validity: Raw<'a>,
    pub subject: Raw<'a>,
    pub key_info: Raw<'a>,
    #[asn1(context_specific = "1", tag_mode = "IMPLICIT", optional = "true")]
    pub issuer_unique_id: Option<Unchecked<BitString>>,
    #[asn1(context_specific = "2", tag_mode = "IMPLICIT", optional = "true")]
    pub subject_unique_id: Option<Unchecked<BitString>>,
    #[asn1(context_specific = "3", optional = "true")]
    pub extensions: Option<Vec<Raw<'a>>>,
}

/// An error from verifying that a CA issued a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum IssuerError {
    /// The certificate's issuer name differs from the CA's subject.
    #[error("certificate was issued by `{issuer}`, not by `{candidate}`")]
    Name {
        /// The issuer name in the certificate.
        issuer: String,
        /// The subject of the candidate CA.
        candidate: String,
    },
    /// The issuer is not allowed to sign certificates.
    #[error(
        "`{0}` is not a CA: expected the CA basic constraint, and keyCertSign if key usage is set"
    )]
    NoAuthority(String),
    /// This crate does not support the signature algorithm or the key type.
    #[error("cannot verify a signature with algorithm {0}: expected ECDSA P-256")]
    Unsupported(String),
    /// The signature is invalid.
    #[error("certificate is not signed by its issuer: {0}")]
    Signature(#[from] SignatureError),
}

/// A parsed X.509 certificate.
#[derive(Debug, Clone)]
pub struct Certificate {
    der: Vec<u8>,
    signed: Vec<u8>,
    serial: Vec<u8>,
    algorithm: Vec<u8>,
    issuer: Name,
    validity: Validity,
    subject: Name,
    key_info: Vec<u8>,
    public_key: Result<PublicKey, KeyError>,
    extensions: Extensions,
    signature: Vec<u8>,
}

impl PartialEq for Certificate {
    fn eq(&self, other: &Self) -> bool {
        self.der == other.der
    }
}

impl Eq for Certificate {}

impl Certificate {
    /// Parses PEM text that contains exactly one certificate.
    pub fn parse_pem(text: &str) -> Result<Self, CertificateError> {
        let mut all = Self::parse_pem_all(text)?;
        match (all.len(), all.pop()) {
            (1, Some(only)) => Ok(only),
            (count, _) => Err(CertificateError::Several(count)),
        }
    }

    /// Parses all certificates in PEM text, and skips blocks with other labels. Fails if there is no certificate, or if any is
    /// malformed.
    pub fn parse_pem_all(text: &str) -> Result<Vec<Self>, CertificateError> {
        let certificates = pem::decode_all(text)?
            .iter()
            .filter(|block| block.label == LABEL)
            .map(|block| Self::parse_der(&block.der))
            .collect::<Result<Vec<_>, _>>()?;
        if certificates.is_empty() {
            return Err(pem::PemError::Missing(LABEL).into());
        }
        Ok(certificates)
    }

    /// Parses a DER certificate. If it is malformed, the error names the invalid field.
    pub fn parse_der(bytes: &[u8]) -> Result<Self, CertificateError> {
        let signed = Signed::from_der(bytes).map_err(in_field("certificate"))?;
        let signature = <&[u8]>::try_from(signed.signature).map_err(in_field("signature"))?;
        let fields = TbsCertificate::from_der(signed.body.0).map_err(in_field("certificate"))?;
        if fields.algorithm.oid.content != signed.algorithm.oid.content {
            return Err(CertificateError::Malformed {
                field: "signature algorithm",
                fault: "the inner and outer values differ",
            });
        }
        let key_info = fields.key_info.0;
        <&SequenceRef>::from_der(key_info).map_err(in_field("public key"))?;
        Ok(Self {
            der: bytes.to_vec(),
            signed: signed.body.0.to_vec(),
            serial: fields.serial.content,
            algorithm: fields.algorithm.oid.content,
            issuer: Name::read(fields.issuer.0).map_err(in_field("issuer"))?,
            validity: Validity::read(fields.validity.0).map_err(in_field("validity"))?,
            subject: Name::read(fields.subject.0).map_err(in_field("subject"))?,
            public_key: PublicKey::from_subject_public_key_info(key_info),
            key_info: key_info.to_vec(),
            extensions: Extensions::read(&fields.extensions.unwrap_or_default())?,
            signature: signature.to_vec(),
        })
    }

    /// Returns the certificate as DER.
    #[must_use]
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// Returns the certificate as PEM, with a trailing newline.
    #[must_use]
    pub fn to_pem(&self) -> String {
        pem::encode(LABEL, &self.der).to_string()
    }

    /// Returns whether two certificates are equal apart from their signatures. ECDSA has many valid signatures for the same content.
    #[must_use]
    pub fn is_same_but_signature(&self, other: &Self) -> bool {
        self.signed == other.signed
    }

    pub(crate) fn signature_algorithm(&self) -> &[u8] {
        &self.algorithm
    }

    /// Returns whether the signature algorithm is ECDSA, with any hash.
    #[must_use]
    pub fn is_ecdsa_signed(&self) -> bool {
        self.algorithm.starts_with(oid::ECDSA_SIGNATURES)
    }

    /// Returns the serial number as big-endian two's complement bytes.
    #[must_use]
    pub fn serial(&self) -> &[u8] {
        &self.serial
    }

    /// Returns the subject name.
    #[must_use]
    pub const fn subject(&self) -> &Name {
        &self.subject
    }

    /// Returns the issuer name.
    #[must_use]
    pub const fn issuer(&self) -> &Name {
        &self.issuer
    }

    /// Returns the validity period.
    #[must_use]
    pub const fn validity(&self) -> Validity {
        self.validity
    }

    /// Returns the subject's public key. Fails with [`KeyError::Unsupported`] if it is not a P-256 key.
    pub fn public_key(&self) -> Result<&PublicKey, KeyError> {
        self.public_key.as_ref().map_err(Clone::clone)
    }

    /// Returns the DER-encoded `SubjectPublicKeyInfo`. This works for any key type.
    #[must_use]
    pub fn subject_public_key_info(&self) -> &[u8] {
        &self.key_info
    }

    /// Returns all extensions in their original order.
    #[must_use]
    pub fn extensions(&self) -> &[Extension] {
        &self.extensions.all
    }

    /// Returns the extension whose object identifier is `kind`. See [`oid`].
    #[must_use]
    pub fn extension(&self, kind: &[u8]) -> Option<&Extension> {
        self.extensions
            .all
            .iter()
            .find(|extension| extension.kind == kind)
    }

    /// Returns the key usage. `None` means that usage is unrestricted.
    #[must_use]
    pub const fn key_usage(&self) -> Option<KeyUsage> {
        self.extensions.key_usage
    }

    /// Returns the object identifiers in the extended key usage. `None` means that every purpose is allowed.
    #[must_use]
    pub fn extended_key_usage(&self) -> Option<&[Vec<u8>]> {
        self.extensions.purposes.as_deref()
    }

    /// Returns whether the extended key usage allows `purpose`, such as [`oid::SERVER_AUTH`] or [`oid::CLIENT_AUTH`].
    #[must_use]
    pub fn allows(&self, purpose: &[u8]) -> bool {
        self.extended_key_usage().is_none_or(|purposes| {
            purposes
                .iter()
                .any(|own| own == purpose || own == oid::ANY_PURPOSE)
        })
    }

    /// Returns the basic constraints extension, if present.
    #[must_use]
    pub const fn basic_constraints(&self) -> Option<BasicConstraints> {
        self.extensions.basic_constraints
    }

    /// Returns whether the basic constraints mark this as a CA certificate.
    #[must_use]
    pub fn is_ca(&self) -> bool {
        self.basic_constraints().is_some_and(|basic| basic.ca)
    }

    /// Returns the subject key identifier. Its length varies, because some tools derive it with SHA-1.
    #[must_use]
    pub fn subject_key_id(&self) -> Option<&[u8]> {
        self.extensions.subject_key_id.as_deref()
    }

    /// Returns the authority key identifier, which identifies the issuer's key.
    #[must_use]
    pub fn authority_key_id(&self) -> Option<&[u8]> {
        self.extensions.authority_key_id.as_deref()
    }

    /// Returns the DNS names among the subject alternative names, in order.
    #[must_use]
    pub fn dns_names(&self) -> &[String] {
        &self.extensions.dns_names
    }

    /// Returns the IP addresses among the subject alternative names, in order.
    #[must_use]
    pub fn ip_addresses(&self) -> &[IpAddr] {
        &self.extensions.ip_addresses
    }

    /// Returns whether a Go TLS client accepts the certificate for `host`. The common name is ignored.
    ///
    /// `host` is a DNS name or an IP address, without a port. An IP address may be in square brackets.
    #[must_use]
    pub fn covers(&self, host: &str) -> bool {
        host::covers(self.dns_names(), self.ip_addresses(), host)
    }

    /// Returns whether `key` is the certificate's public key.
    #[must_use]
    pub fn is_of(&self, key: &PublicKey) -> bool {
        self.public_key.as_ref() == Ok(key)
    }

    /// Returns whether the subject equals the issuer. Does not verify the signature.
    #[must_use]
    pub fn is_self_issued(&self) -> bool {
        self.subject.der() == self.issuer.der()
    }

    /// Verifies that `authority` is a CA and that it signed this certificate. Does not check the validity period.
    ///
    /// Also fails if the issuer name does not match, or if the signature algorithm is unsupported.
    pub fn verify_issued_by(&self, authority: &Self) -> Result<(), IssuerError> {
        if self.issuer.der() != authority.subject.der() {
            return Err(IssuerError::Name {
                issuer: self.issuer.to_string(),
                candidate: authority.subject.to_string(),
            });
        }
        let may_sign = authority
            .key_usage()
            .is_none_or(|usage| usage.contains(KeyUsage::KEY_CERT_SIGN));
        if !authority.is_ca() || !may_sign {
            return Err(IssuerError::NoAuthority(authority.subject.to_string()));
        }
        let key = match authority.public_key() {
            Ok(key) => key,
            Err(KeyError::Unsupported(kind)) => return Err(IssuerError::Unsupported(kind)),
            Err(_) => return Err(SignatureError::Malformed.into()),
        };
        let digest = match self.algorithm.as_slice() {
            oid::ECDSA_WITH_SHA256 => Sha256::digest(&self.signed).to_vec(),
            oid::ECDSA_WITH_SHA384 => Sha384::digest(&self.signed).to_vec(),
            oid::ECDSA_WITH_SHA512 => Sha512::digest(&self.signed).to_vec(),
            other => return Err(IssuerError::Unsupported(oid::dotted(other))),
        };
        Ok(key.verify_digest(&digest, &self.signature)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors;

    #[test]
    fn vectors_are_read() {
        let ca = vectors::certificate("ca.org1-cert.pem");
        let peer = vectors::certificate("peer0.org1-cert.pem");
        let admin = vectors::certificate("Admin@org1-cert.pem");
        let tls_ca = vectors::certificate("tlsca.org1-cert.pem");
        let tls = vectors::certificate("peer0-tls-server.crt");

        assert_eq!(
            ca.subject().to_string(),
            "C=US, ST=California, L=San Francisco, O=org1, CN=ca.org1"
        );
        assert_eq!(ca.subject(), ca.issuer());
        assert_eq!(peer.subject().common_name(), Some("peer0.org1"));
        assert_eq!(
            admin.subject().organizational_units().collect::<Vec<_>>(),
            ["admin"]
        );
        assert_eq!(
            hex::encode(peer.serial()),
            "13ad0250def98f18aa546bf6bc0ecba5"
        );
        // The highest bit is set, so DER adds a leading zero byte.
        assert_eq!(
            hex::encode(tls.serial()),
            "00c85af4346ac3792e24e18270b4a199f2"
        );
        // Valid from 2026-11-20 17:21:00 to 2036-11-17 17:21:00.
        for certificate in [&ca, &peer, &admin, &tls_ca, &tls] {
            assert_eq!(certificate.validity().not_before, 1_795_195_260);
            assert_eq!(certificate.validity().not_after, 2_110_555_260);
        }
        assert!(ca.is_ca() && tls_ca.is_ca() && !peer.is_ca() && !tls.is_ca());
        for (authority, leaf) in [(&ca, &peer), (&ca, &admin), (&tls_ca, &tls)] {
            let id = authority.public_key().unwrap().ski();
            assert_eq!(authority.subject_key_id(), Some(&id[..]));
            assert_eq!(leaf.authority_key_id(), Some(&id[..]));
            assert_eq!(leaf.subject_key_id(), None);
            assert_eq!(leaf.verify_issued_by(authority), Ok(()));
            // Each CA certificate verifies with its own key, although one of them has a high-S signature.
            assert_eq!(authority.verify_issued_by(authority), Ok(()));
        }
        assert_eq!(tls.dns_names(), ["peer0.org1", "peer0", "localhost"]);
        assert_eq!(tls.ip_addresses(), [IpAddr::from([127, 0, 0, 1])]);
        assert!(tls.allows(oid::SERVER_AUTH) && tls.allows(oid::CLIENT_AUTH));
        assert_eq!(peer.extended_key_usage(), None);
        let usage = peer.key_usage().unwrap();
        assert_eq!(usage, KeyUsage::DIGITAL_SIGNATURE);
    }

    #[test]
    fn wrong_issuers_say_why() {
        let ca = vectors::certificate("ca.org1-cert.pem");
        let tls_ca = vectors::certificate("tlsca.org1-cert.pem");
        let peer = vectors::certificate("peer0.org1-cert.pem");
        assert!(matches!(
            peer.verify_issued_by(&tls_ca),
            Err(IssuerError::Name { .. })
        ));
        assert!(matches!(
            peer.verify_issued_by(&peer),
            Err(IssuerError::Name { .. })
        ));
        let mut odd = peer.der().to_vec();
        let last = odd.len() - 1;
        odd[last] ^= 1;
        let odd = Certificate::parse_der(&odd).unwrap();
        assert_eq!(
            odd.verify_issued_by(&ca),
            Err(IssuerError::Signature(SignatureError::Mismatch))
        );
    }

    #[test]
    fn pem_goes_there_and_back() {
        for (name, text) in vectors::CERTIFICATES {
            let certificate = Certificate::parse_pem(text).unwrap();
            assert_eq!(certificate.to_pem(), text, "{name}");
        }
        let both = format!(
            "{}{}",
            vectors::CERTIFICATES[0].1,
            vectors::CERTIFICATES[1].1
        );
        assert_eq!(Certificate::parse_pem_all(&both).unwrap().len(), 2);
        assert_eq!(
            Certificate::parse_pem(&both),
            Err(CertificateError::Several(2))
        );
        assert_eq!(
            Certificate::parse_pem("text"),
            Err(CertificateError::Pem(pem::PemError::Missing(LABEL)))
        );
    }

    #[test]
    fn broken_bytes_are_errors_and_never_panic() {
        for (_, text) in vectors::CERTIFICATES {
            let der = Certificate::parse_pem(text).unwrap().der().to_vec();
            for length in 0..der.len() {
                assert!(Certificate::parse_der(&der[..length]).is_err());
            }
            assert!(Certificate::parse_der(&[&der[..], &[0]].concat()).is_err());
            for place in 0..der.len() {
                for change in [0x01, 0x80, 0xff] {
                    let mut odd = der.clone();
                    odd[place] ^= change;
                    if let Ok(read) = Certificate::parse_der(&odd) {
                        assert!(!read.covers(""));
                        read.verify_issued_by(&read).ok();
                    }
                }
            }
        }
    }
}
