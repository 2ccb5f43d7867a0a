//! Builds the certificate of a Syncthing device. The caller provides the signature.
//!
//! The subject, extensions, field order and lifetime match Syncthing's own certificates. A test compares the encoding byte for byte with a
//! certificate from another library (test vector `syncthing_device_id`).

use core::time::Duration;

use der::asn1::{Any, AnyRef, BitStringRef, Ia5String, ObjectIdentifier, OctetString, UintRef};
use der::oid::AssociatedOid;
use der::oid::db::{rfc4519, rfc5280};
use der::{DateTime, Decode, Encode, Sequence, Tag};
use x509_cert::Version;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{
    BasicConstraints, ExtendedKeyUsage, KeyUsage, KeyUsages, SubjectAltName,
};
use x509_cert::name::RdnSequence;
use x509_cert::spki::{AlgorithmIdentifierRef, SubjectPublicKeyInfoRef};
use x509_cert::time::{Time, Validity};

const DAY_MS: u64 = 86_400_000;
const DAY_S: u64 = 86_400;
/// Syncthing's certificates last 20 years, not counting leap days.
const LIFETIME_DAYS: u64 = 20 * 365;

/// The `TBSCertificate` structure of RFC 5280, section 4.1. It is defined here because the type in the `x509-cert` crate has private
/// fields.
#[derive(Sequence)]
struct TbsCertificate<'a> {
    #[asn1(context_specific = "0")]
    version: Version,
    serial: UintRef<'a>,
    algorithm: AlgorithmIdentifierRef<'a>,
    issuer: RdnSequence,
    validity: Validity,
    subject: RdnSequence,
    public_key: SubjectPublicKeyInfoRef<'a>,
    #[asn1(context_specific = "3")]
    extensions: Vec<Extension>,
}

#[derive(Sequence)]
struct Certificate<'a> {
    signed_part: AnyRef<'a>,
    algorithm: AlgorithmIdentifierRef<'a>,
    signature: BitStringRef<'a>,
}

/// Encodes a certificate from its signed part and signature.
pub fn signed(
    signed_part: &[u8],
    algorithm: AlgorithmIdentifierRef<'_>,
    signature: &[u8],
) -> der::Result<Vec<u8>> {
    let certificate = Certificate {
        signed_part: AnyRef::from_der(signed_part)?,
        algorithm,
        signature: BitStringRef::from_bytes(signature)?,
    };
    certificate.to_der()
}

/// Returns a validity period that starts at 00:00 UTC on the day of `created_ms`, or `None` if it would end after the year 9999.
pub fn validity(created_ms: u64) -> Option<Validity> {
    let midnight = |day: u64| {
        DateTime::from_unix_duration(Duration::from_secs(day * DAY_S))
            .ok()
            .map(Time::from)
    };
    let first_day = created_ms / DAY_MS;
    Some(Validity::new(
        midnight(first_day)?,
        midnight(first_day + LIFETIME_DAYS)?,
    ))
}

/// Encodes the part of the certificate that is signed with `algorithm`.
pub fn signed_part(
    algorithm: AlgorithmIdentifierRef<'_>,
    public_key: SubjectPublicKeyInfoRef<'_>,
    serial: [u8; 8],
    validity: Validity,
) -> der::Result<Vec<u8>> {
    let mut name = RdnSequence::default();
    for (oid, text) in [
        (rfc4519::O, "Syncthing"),
        (rfc4519::OU, "Automatically Generated"),
        (rfc4519::CN, "syncthing"),
    ] {
        let value = Any::new(Tag::Utf8String, text.as_bytes())?;
        name.push(vec![AttributeTypeAndValue { oid, value }].try_into()?);
    }
    let fields = TbsCertificate {
        version: Version::V3,
        serial: UintRef::new(&serial)?,
        algorithm,
        issuer: name.clone(),
        validity,
        subject: name,
        public_key,
        extensions: extensions()?,
    };
    fields.to_der()
}

/// Returns the extensions: key usage, extended key usage, basic constraints (not a CA), and the DNS name that devices verify.
fn extensions() -> der::Result<Vec<Extension>> {
    let usage = KeyUsage(KeyUsages::DigitalSignature | KeyUsages::KeyEncipherment);
    let purposes = ExtendedKeyUsage(vec![rfc5280::ID_KP_SERVER_AUTH, rfc5280::ID_KP_CLIENT_AUTH]);
    let constraints = BasicConstraints {
        ca: false,
        path_len_constraint: None,
    };
    let names = SubjectAltName(vec![GeneralName::DnsName(Ia5String::new("syncthing")?)]);
    Ok(vec![
        extension(KeyUsage::OID, true, usage.to_der()?)?,
        extension(ExtendedKeyUsage::OID, false, purposes.to_der()?)?,
        extension(BasicConstraints::OID, true, constraints.to_der()?)?,
        extension(SubjectAltName::OID, false, names.to_der()?)?,
    ])
}

fn extension(extn_id: ObjectIdentifier, critical: bool, value: Vec<u8>) -> der::Result<Extension> {
    Ok(Extension {
        extn_id,
        critical,
        extn_value: OctetString::new(value)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{text, vector};
    use x509_parser::prelude::{FromDer, X509Certificate};

    /// 2026-01-01 13:00:00 UTC.
    const BORN_MS: u64 = 1_767_272_400_000;

    /// Another library generated the test vector's certificate. The same key, serial number and date must produce the same bytes,
    /// except for the signature, which used a random nonce.
    #[test]
    fn vector_certificate_has_the_same_signed_bytes() {
        let certs = vector("syncthing_device_id")["certs"].clone();
        let pem = text(&certs[0], "cert_pem");
        let (_, bytes) = pem_rfc7468::decode_vec(pem.as_bytes()).unwrap();
        let (_, certificate) = X509Certificate::from_der(&bytes).unwrap();
        let ecdsa_with_sha256 = AlgorithmIdentifierRef {
            oid: der::oid::db::rfc5912::ECDSA_WITH_SHA_256,
            parameters: None,
        };
        let signed = signed_part(
            ecdsa_with_sha256,
            SubjectPublicKeyInfoRef::from_der(certificate.public_key().raw).unwrap(),
            certificate.raw_serial().try_into().unwrap(),
            validity(BORN_MS).unwrap(),
        )
        .unwrap();
        assert_eq!(
            hex::encode(&signed),
            hex::encode(certificate.tbs_certificate.as_ref())
        );
    }
}
