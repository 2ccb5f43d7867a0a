//! Certificate signing requests (PKCS #10), which a Fabric CA server requires for enrollment.

use der::asn1::{Any, SetOfVec};
use der::oid::db::rfc5912::ID_EXTENSION_REQ;
use der::{Decode, Encode, Sequence};
use thiserror::Error;
use x509_cert::attr::Attribute;

use crate::asn1::{self, Raw, Signed};
use crate::certificate::Certificate;
use crate::issue::{IssueError, alternative_names};
use crate::key::{KeyError, PrivateKey, PublicKey};
use crate::name::{Name, NameParts, Place};
use crate::signature::SignatureError;
use crate::{oid, pem};

/// The PEM label of a signing request.
const LABEL: &str = "CERTIFICATE REQUEST";

/// An error from parsing a signing request.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RequestError {
    /// The text is not valid PEM, or contains no request.
    #[error("certificate signing request: {0}")]
    Pem(#[from] pem::PemError),
    /// The DER is not a valid request.
    #[error("malformed certificate signing request")]
    Malformed,
    /// The public key is not a valid P-256 key.
    #[error("certificate signing request: {0}")]
    Key(#[from] KeyError),
    /// The signature does not verify with the request's public key.
    #[error("certificate signing request: {0}")]
    Signature(#[from] SignatureError),
}

impl From<der::Error> for RequestError {
    fn from(_: der::Error) -> Self {
        Self::Malformed
    }
}

/// `CertificationRequestInfo` of RFC 2986, 4.1.
#[derive(Sequence)]
struct RequestInfo<'a> {
    version: u8,
    subject: Raw<'a>,
    key_info: Raw<'a>,
    #[asn1(context_specific = "0", tag_mode = "IMPLICIT", optional = "true")]
    attributes: Option<Vec<Raw<'a>>>,
}

/// The subject and public key of a certificate signing request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningRequest {
    /// The requested subject. A CA server keeps only the common name, and sets the other attributes itself.
    pub subject: Name,
    /// The public key to certify.
    pub key: PublicKey,
}

impl SigningRequest {
    /// Creates a PEM request for the public key of `key`, and signs it with `key`.
    #[must_use]
    pub fn write(common_name: &str, key: &PrivateKey) -> String {
        pem::encode(LABEL, &asn1::encoded(Self::encode(common_name, key))).to_string()
    }

    /// Returns a PEM signing request for a certificate that will replace `certificate`. The request has the same subject and key usage,
    /// and asks for the names in `hosts`.
    ///
    /// Fails if a host is neither a DNS name nor an IP address.
    pub fn for_successor(
        certificate: &Certificate,
        hosts: &[String],
        key: &PrivateKey,
    ) -> Result<String, IssueError> {
        let mut extensions: Vec<Vec<u8>> = [
            oid::KEY_USAGE,
            oid::EXTENDED_KEY_USAGE,
            oid::BASIC_CONSTRAINTS,
        ]
        .into_iter()
        .filter_map(|kind| Some(certificate.extension(kind)?.der.clone()))
        .collect();
        let subject = certificate.subject();
        if !hosts.is_empty() {
            extensions.push(alternative_names(
                subject.common_name().unwrap_or_default(),
                hosts,
            )?);
        }
        let extensions = Any::new(der::Tag::Sequence, extensions.concat())?;
        let attribute = Attribute {
            oid: ID_EXTENSION_REQ,
            values: SetOfVec::try_from(vec![extensions])?,
        };
        let request = Self::sign(subject.der(), vec![Raw(&attribute.to_der()?)], key)?;
        Ok(pem::encode(LABEL, &request).to_string())
    }

    fn encode(common_name: &str, key: &PrivateKey) -> der::Result<Vec<u8>> {
        let place = Place {
            country: None,
            province: None,
            locality: None,
            ..Place::default()
        };
        let subject = NameParts {
            place: &place,
            organization: None,
            units: Vec::new(),
            common_name,
        }
        .write()?;
        Self::sign(&subject, Vec::new(), key)
    }

    fn sign(subject: &[u8], attributes: Vec<Raw<'_>>, key: &PrivateKey) -> der::Result<Vec<u8>> {
        let key_info = key.public().subject_public_key_info();
        let info = RequestInfo {
            version: x509_cert::request::Version::V1 as u8,
            subject: Raw(subject),
            key_info: Raw(&key_info),
            attributes: Some(attributes),
        };
        asn1::sign(&info.to_der()?, key)
    }

    /// Parses a PEM request and verifies its signature. Only P-256 keys are supported.
    pub fn parse_pem(text: &str) -> Result<Self, RequestError> {
        let block = pem::decode_all(text)?
            .into_iter()
            .find(|block| block.label == LABEL)
            .ok_or(pem::PemError::Missing(LABEL))?;
        let signed = Signed::from_der(&block.der)?;
        if signed.algorithm.oid.content != oid::ECDSA_WITH_SHA256 {
            return Err(RequestError::Malformed);
        }
        let info = RequestInfo::from_der(signed.body.0)?;
        let subject = Name::read(info.subject.0)?;
        let key = PublicKey::from_subject_public_key_info(info.key_info.0)?;
        key.verify(signed.body.0, signed.signature.try_into()?)?;
        Ok(Self { subject, key })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_names_who_asks_and_is_signed_by_his_key() {
        let key = PrivateKey::from_scalar(&[7; 32]).unwrap();
        let text = SigningRequest::write("admin", &key);
        assert!(text.starts_with("-----BEGIN CERTIFICATE REQUEST-----\n"));
        let read = SigningRequest::parse_pem(&text).unwrap();
        assert_eq!(read.subject.to_string(), "CN=admin");
        assert_eq!(read.key, *key.public());
        let block = pem::decode_all(&text).unwrap().remove(0);
        for place in 0..block.der.len() {
            let mut odd = block.der.to_vec();
            odd[place] ^= 1;
            let odd = pem::encode(LABEL, &odd);
            if let Ok(read) = SigningRequest::parse_pem(&odd) {
                panic!("byte {place}: {read:?}");
            }
        }
        assert!(SigningRequest::parse_pem("text").is_err());
    }
}
