//! Requests for a certificate (PKCS #10), as a Fabric CA server wants one from whoever enrols.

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

/// Label of the PEM block.
const LABEL: &str = "CERTIFICATE REQUEST";

/// Why bytes are no request.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RequestError {
    /// The text is no PEM, or has no request in it.
    #[error("certificate signing request: {0}")]
    Pem(#[from] pem::PemError),
    /// DER that is none.
    #[error("malformed certificate signing request")]
    Malformed,
    /// A key of another kind than ours.
    #[error("certificate signing request: {0}")]
    Key(#[from] KeyError),
    /// It is not signed by the key that it names.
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

/// A request: who asks, and for which key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningRequest {
    /// Who asks. A CA server decides itself about all but the common name.
    pub subject: Name,
    /// The key that shall be certified.
    pub key: PublicKey,
}

impl SigningRequest {
    /// A request in PEM for the key's public half, signed by the key.
    #[must_use]
    pub fn write(common_name: &str, key: &PrivateKey) -> String {
        pem::encode(LABEL, &asn1::encoded(Self::encode(common_name, key))).to_string()
    }

    /// Returns a PEM request for the successor of a certificate, with the same subject and key usage, and valid for `hosts`.
    ///
    /// # Errors
    /// A host is neither a DNS name nor an IP address.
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

    /// Reads a request and checks its signature.
    ///
    /// # Errors
    /// When the text is no request, of another kind of key, or not signed by its key.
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
