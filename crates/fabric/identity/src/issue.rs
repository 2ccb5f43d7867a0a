//! Issues certificates with the three profiles of `cryptogen`, and renews certificates.
//!
//! | Field | CA | Identity | TLS |
//! |---|---|---|---|
//! | subject | location, `O`, `OU`, `CN` | location, `OU`s, `CN` | location, `OU`, `CN` |
//! | key usage (critical) | sign, encipher keys, sign certificates and CRLs | sign | sign, encipher keys |
//! | extended key usage | client, server | - | server, client |
//! | basic constraints (critical) | `CA` | not `CA` | not `CA` |
//! | key identifier | subject | authority | authority |
//! | alternative names | - | - | DNS names, then IP addresses |
//!
//! Extensions are written in the order of this table. Every signature is low-S, whereas `cryptogen` may self-sign a CA with a high-S
//! signature. Like Fabric, this module does not limit the length of names.

use core::net::IpAddr;

use der::asn1::{Ia5String, ObjectIdentifier, OctetStringRef, UintRef};
use der::oid::db::rfc5280::{ID_KP_CLIENT_AUTH, ID_KP_SERVER_AUTH};
use der::{Decode, Encode};
use thiserror::Error;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, SubjectAltName};

use crate::asn1::{self, Raw, SerialNumber, SignatureAlgorithm};
use crate::certificate::extension::write_authority_key_id;
use crate::certificate::{Certificate, CertificateError, Extension, KeyUsage, TbsCertificate};
use crate::entropy::{EntropyError, EntropySource, draw};
use crate::key::{PrivateKey, PublicKey};
use crate::name::{NameParts, Place};
use crate::oid;
use crate::validity::Validity;

/// The number of random bytes in a serial number. DER encodes it as a minimal non-negative integer, so it may be a byte longer or
/// shorter in the certificate.
pub const SERIAL_BYTES: usize = 16;

/// A random serial number.
pub type Serial = [u8; SERIAL_BYTES];

/// An error from issuing a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum IssueError {
    /// The common name is empty.
    #[error("certificate has no common name")]
    NoCommonName,
    /// A subject alternative name is empty, or contains a character other than visible ASCII.
    #[error(
        "certificate of `{common_name}`: subject alternative name `{name}` is not a valid host name or IP address"
    )]
    AlternativeName {
        /// The common name of the certificate.
        common_name: String,
        /// The invalid alternative name.
        name: String,
    },
    /// The validity period ends before it starts, or is outside the years 0 to 9999.
    #[error("invalid certificate validity period: {not_before} to {not_after} (Unix time)")]
    Validity {
        /// The requested start, in Unix time.
        not_before: i64,
        /// The requested end, in Unix time.
        not_after: i64,
    },
    /// The serial number is zero.
    #[error("certificate serial number is 0, expected 16 random bytes")]
    Serial,
    /// The signing key does not match the CA certificate.
    #[error("private key does not match the certificate of CA `{0}`")]
    ForeignKey(String),
    /// The issuer's certificate lacks the `CA` basic constraint.
    #[error("`{0}` is not a CA: expected the CA basic constraint")]
    NoAuthority(String),
    /// The issuer's certificate has no subject key identifier, which every MSP requires.
    #[error("CA `{0}` has no subject key identifier")]
    NoKeyId(String),
    /// The DER encoder failed.
    #[error("cannot encode the certificate or revocation list: {0}")]
    Encoding(#[from] der::Error),
    /// The newly issued certificate cannot be parsed. The cause is never a field that was copied from an existing certificate.
    #[error(transparent)]
    Unreadable(#[from] CertificateError),
}

/// Generates a random, nonzero 16-byte serial number. Fails if the entropy source returns the wrong number of bytes, or only zeros.
pub fn draw_serial(entropy: &mut EntropySource<'_>) -> Result<Serial, EntropyError> {
    draw(entropy, |serial: &Serial| {
        (*serial != [0; SERIAL_BYTES]).then_some(*serial)
    })
}

/// The subject of a self-signed CA. Each organization has one CA for identities and one for TLS.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CaProfile {
    /// The organization's location.
    pub place: Place,
    /// The `O` attribute, which is the organization's domain.
    pub organization: String,
    /// The `OU` attribute. Certificates that this CA issues get the same OU. Rarely used.
    pub organizational_unit: Option<String>,
    /// The `CN` attribute: `ca.<domain>` or `tlsca.<domain>`.
    pub common_name: String,
}

/// The subject of the signing certificate of a peer, orderer or user.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct IdentityProfile {
    /// The organization's location.
    pub place: Place,
    /// The `OU` attributes. They include the CA's OU, if the CA has one. If the MSP uses `NodeOUs`, they also include the role: `client`,
    /// `peer`, `admin` or `orderer`.
    pub organizational_units: Vec<String>,
    /// The `CN` attribute, such as `peer0.<domain>` or `Admin@<domain>`.
    pub common_name: String,
}

/// The names in a TLS client or server certificate.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TlsProfile {
    /// The organization's location.
    pub place: Place,
    /// The CA's `OU`, if it has one.
    pub organizational_unit: Option<String>,
    /// The `CN` attribute. Host name verification ignores it.
    pub common_name: String,
    /// Every DNS name and IP address that clients use to reach the node. Empty for users. An entry that does not parse as an IP address
    /// is treated as a DNS name.
    pub alternative_names: Vec<String>,
}

/// Creates a self-signed CA certificate. Fails if a name, the validity period or the serial number is invalid.
pub fn authority(
    profile: &CaProfile,
    key: &PrivateKey,
    validity: Validity,
    serial: &Serial,
) -> Result<Certificate, IssueError> {
    let usage = KeyUsage::DIGITAL_SIGNATURE
        | KeyUsage::KEY_ENCIPHERMENT
        | KeyUsage::KEY_CERT_SIGN
        | KeyUsage::CRL_SIGN;
    let subject = name(
        &profile.place,
        Some(&profile.organization),
        profile.organizational_unit.as_slice(),
        &profile.common_name,
    )?;
    let extensions = [
        key_usage(usage)?,
        purposes(&[ID_KP_CLIENT_AUTH, ID_KP_SERVER_AUTH])?,
        basic_constraints(true)?,
        subject_key_id(key.public())?,
    ];
    sign(
        key,
        &Body {
            issuer: &subject,
            subject: &subject,
            key_info: &key.public().subject_public_key_info(),
            validity,
            serial,
            extensions: &extensions,
        },
    )
}

/// Creates a root CA certificate for a new key. The name and extensions are copied from the existing certificate (`old`). Fails if the
/// validity period or the serial number is invalid.
pub fn rekeyed_authority(
    old: &Certificate,
    key: &PrivateKey,
    validity: Validity,
    serial: &Serial,
) -> Result<Certificate, IssueError> {
    let issuer = Issuer {
        name: old.subject().der(),
        key_id: &key.public().ski(),
        key,
    };
    issuer.rekey(old, key.public(), validity, serial)
}

/// The issuer name of placeholder certificates, `CN=placeholder`, in DER.
const PLACEHOLDER_ISSUER: &[u8] =
    b"\x30\x16\x31\x14\x30\x12\x06\x03\x55\x04\x03\x13\x0bplaceholder";

/// Returns whether [`Issuer::placeholder`] issued the certificate.
#[must_use]
pub fn is_placeholder(certificate: &Certificate) -> bool {
    certificate.issuer().der() == PLACEHOLDER_ISSUER
}

/// A CA that issues certificates.
#[derive(Debug, Clone)]
pub struct Issuer<'a> {
    name: &'a [u8],
    key_id: &'a [u8],
    key: &'a PrivateKey,
}

impl<'a> Issuer<'a> {
    /// Creates an issuer for placeholder certificates, which nobody trusts. While an identity waits for its real certificate from an
    /// external CA, a placeholder certificate records the identity's names and public key.
    #[must_use]
    pub const fn placeholder(key: &'a PrivateKey) -> Self {
        Self {
            name: PLACEHOLDER_ISSUER,
            key_id: &[0],
            key,
        }
    }

    /// Creates an issuer from a CA certificate and its private key.
    ///
    /// Fails if the key does not match, or if the certificate is not a CA certificate or has no subject key identifier.
    pub fn new(certificate: &'a Certificate, key: &'a PrivateKey) -> Result<Self, IssueError> {
        let called = || certificate.subject().to_string();
        if !certificate.is_of(key.public()) {
            return Err(IssueError::ForeignKey(called()));
        }
        if !certificate.is_ca() {
            return Err(IssueError::NoAuthority(called()));
        }
        let key_id = certificate
            .subject_key_id()
            .ok_or_else(|| IssueError::NoKeyId(called()))?;
        Ok(Self {
            name: certificate.subject().der(),
            key_id,
            key,
        })
    }

    /// Issues a signing certificate for a public key. Fails if a name, the validity period or the serial number is invalid.
    pub fn identity(
        &self,
        profile: &IdentityProfile,
        key: &PublicKey,
        validity: Validity,
        serial: &Serial,
    ) -> Result<Certificate, IssueError> {
        let subject = name(
            &profile.place,
            None,
            &profile.organizational_units,
            &profile.common_name,
        )?;
        let extensions = [
            key_usage(KeyUsage::DIGITAL_SIGNATURE)?,
            basic_constraints(false)?,
            write_authority_key_id(self.key_id)?,
        ];
        self.issue(&subject, key, validity, serial, &extensions)
    }

    /// Issues a TLS certificate for a public key. Fails if a name, the validity period or the serial number is invalid.
    ///
    /// An orderer must keep its key across renewals, because the other orderers identify it by that key.
    pub fn tls(
        &self,
        profile: &TlsProfile,
        key: &PublicKey,
        validity: Validity,
        serial: &Serial,
    ) -> Result<Certificate, IssueError> {
        let subject = name(
            &profile.place,
            None,
            profile.organizational_unit.as_slice(),
            &profile.common_name,
        )?;
        let mut extensions = vec![
            key_usage(KeyUsage::DIGITAL_SIGNATURE | KeyUsage::KEY_ENCIPHERMENT)?,
            purposes(&[ID_KP_SERVER_AUTH, ID_KP_CLIENT_AUTH])?,
            basic_constraints(false)?,
            write_authority_key_id(self.key_id)?,
        ];
        if !profile.alternative_names.is_empty() {
            let names = &profile.alternative_names;
            extensions.push(alternative_names(&profile.common_name, names)?);
        }
        self.issue(&subject, key, validity, serial, &extensions)
    }

    /// Reissues a certificate with a new validity period and serial number, and fails if either is invalid.
    ///
    /// The subject, the public key (of any type) and the extensions stay the same, except for the authority key identifier. The
    /// subject's private key is not needed.
    pub fn renew(
        &self,
        old: &Certificate,
        validity: Validity,
        serial: &Serial,
    ) -> Result<Certificate, IssueError> {
        self.renew_with(old, None, None, validity, serial)
    }

    /// Issues a certificate for a new key. The names and extensions are copied from the existing certificate (`old`), because chaincode
    /// identifies a client by these names.
    ///
    /// Fails if the validity period or the serial number is invalid.
    pub fn rekey(
        &self,
        old: &Certificate,
        key: &PublicKey,
        validity: Validity,
        serial: &Serial,
    ) -> Result<Certificate, IssueError> {
        self.renew_with(old, None, Some(key), validity, serial)
    }

    /// Renews a TLS certificate like [`Self::renew`], but replaces its subject alternative names with `names`. Also fails if a name is
    /// invalid.
    pub fn renew_for(
        &self,
        old: &Certificate,
        names: &[String],
        validity: Validity,
        serial: &Serial,
    ) -> Result<Certificate, IssueError> {
        let whose = old.subject().common_name().unwrap_or_default();
        let names = alternative_names(whose, names)?;
        self.renew_with(old, Some(names), None, validity, serial)
    }

    fn renew_with(
        &self,
        old: &Certificate,
        names: Option<Vec<u8>>,
        key: Option<&PublicKey>,
        validity: Validity,
        serial: &Serial,
    ) -> Result<Certificate, IssueError> {
        let mut extensions: Vec<Vec<u8>> = Vec::new();
        for one in old.extensions() {
            extensions.push(if one.kind == oid::AUTHORITY_KEY_IDENTIFIER {
                write_authority_key_id(self.key_id)?
            } else if let Some(key) = key.filter(|_| one.kind == oid::SUBJECT_KEY_IDENTIFIER) {
                subject_key_id(key)?
            } else if one.kind == oid::SUBJECT_ALT_NAME {
                names.clone().unwrap_or_else(|| one.der.clone())
            } else {
                one.der.clone()
            });
        }
        if old.extension(oid::AUTHORITY_KEY_IDENTIFIER).is_none() {
            extensions.push(write_authority_key_id(self.key_id)?);
        }
        if old.extension(oid::SUBJECT_ALT_NAME).is_none() {
            extensions.extend(names);
        }
        sign(
            self.key,
            &Body {
                issuer: self.name,
                subject: old.subject().der(),
                key_info: &key.map_or_else(
                    || old.subject_public_key_info().to_vec(),
                    PublicKey::subject_public_key_info,
                ),
                validity,
                serial,
                extensions: &extensions,
            },
        )
    }

    fn issue(
        &self,
        subject: &[u8],
        key: &PublicKey,
        validity: Validity,
        serial: &Serial,
        extensions: &[Vec<u8>],
    ) -> Result<Certificate, IssueError> {
        sign(
            self.key,
            &Body {
                issuer: self.name,
                subject,
                key_info: &key.subject_public_key_info(),
                validity,
                serial,
                extensions,
            },
        )
    }
}

/// The certificate fields that the signature covers.
struct Body<'a> {
    issuer: &'a [u8],
    subject: &'a [u8],
    key_info: &'a [u8],
    validity: Validity,
    serial: &'a Serial,
    extensions: &'a [Vec<u8>],
}

fn sign(key: &PrivateKey, body: &Body<'_>) -> Result<Certificate, IssueError> {
    if *body.serial == [0; SERIAL_BYTES] {
        return Err(IssueError::Serial);
    }
    let validity = body.validity.write().ok_or(IssueError::Validity {
        not_before: body.validity.not_before,
        not_after: body.validity.not_after,
    })?;
    let extensions: Vec<_> = body.extensions.iter().map(|bytes| Raw(bytes)).collect();
    let fields = TbsCertificate {
        version: Some(x509_cert::Version::V3 as u8),
        serial: SerialNumber::from_der(&UintRef::new(body.serial)?.to_der()?)?,
        algorithm: SignatureAlgorithm::ecdsa_with_sha256(),
        issuer: Raw(body.issuer),
        validity: Raw(&validity),
        subject: Raw(body.subject),
        key_info: Raw(body.key_info),
        issuer_unique_id: None,
        subject_unique_id: None,
        extensions: Some(extensions),
    };
    Ok(Certificate::parse_der(&asn1::sign(
        &fields.to_der()?,
        key,
    )?)?)
}

fn name(
    place: &Place,
    organization: Option<&str>,
    units: &[String],
    common_name: &str,
) -> Result<Vec<u8>, IssueError> {
    if common_name.is_empty() {
        return Err(IssueError::NoCommonName);
    }
    let parts = NameParts {
        place,
        organization,
        units: units.iter().map(String::as_str).collect(),
        common_name,
    };
    Ok(parts.write()?)
}

fn key_usage(usage: KeyUsage) -> der::Result<Vec<u8>> {
    Extension::write(oid::KEY_USAGE, true, &usage.write()?)
}

fn purposes(kinds: &[ObjectIdentifier]) -> der::Result<Vec<u8>> {
    let value = ExtendedKeyUsage(kinds.to_vec());
    Extension::write(oid::EXTENDED_KEY_USAGE, false, &value.to_der()?)
}

fn basic_constraints(ca: bool) -> der::Result<Vec<u8>> {
    let value = BasicConstraints {
        ca,
        path_len_constraint: None,
    };
    Extension::write(oid::BASIC_CONSTRAINTS, true, &value.to_der()?)
}

fn subject_key_id(key: &PublicKey) -> der::Result<Vec<u8>> {
    let value = OctetStringRef::new(&key.ski())?.to_der()?;
    Extension::write(oid::SUBJECT_KEY_IDENTIFIER, false, &value)
}

/// Encodes DNS names first and IP addresses second, each in the given order.
pub(crate) fn alternative_names(
    common_name: &str,
    names: &[String],
) -> Result<Vec<u8>, IssueError> {
    let mut hosts = Vec::new();
    let mut addresses = Vec::new();
    for name in names {
        if let Ok(address) = name.parse::<IpAddr>() {
            addresses.push(GeneralName::from(address.to_canonical()));
        } else if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic()) {
            hosts.push(GeneralName::DnsName(Ia5String::new(name)?));
        } else {
            return Err(IssueError::AlternativeName {
                common_name: common_name.to_owned(),
                name: name.clone(),
            });
        }
    }
    hosts.append(&mut addresses);
    let value = SubjectAltName(hosts).to_der()?;
    Ok(Extension::write(oid::SUBJECT_ALT_NAME, false, &value)?)
}
