//! A signing identity, which consists of an MSP ID, a certificate and a private key.

use thiserror::Error;

use crate::certificate::{Certificate, CertificateError};
use crate::key::PrivateKey;

/// An error from creating an [`Identity`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum IdentityError {
    /// The MSP ID is empty.
    #[error("identity has no MSP ID")]
    NoMspId,
    /// The certificate cannot be parsed.
    #[error("identity of `{msp_id}`: {source}")]
    Certificate {
        /// The MSP ID of the identity.
        msp_id: String,
        /// The parse error.
        source: CertificateError,
    },
    /// The private key does not match the certificate.
    #[error("identity of `{msp_id}`: private key does not match the certificate of `{subject}`")]
    ForeignKey {
        /// The MSP ID of the identity.
        msp_id: String,
        /// The subject of the certificate.
        subject: String,
    },
}

/// An identity that signs proposals, transactions and config updates. Its `Debug` output redacts the private key.
#[derive(Debug, Clone)]
pub struct Identity {
    msp_id: String,
    certificate: Certificate,
    creator: Vec<u8>,
    key: PrivateKey,
}

impl Identity {
    /// Creates an identity in the MSP `msp_id`. [`Self::creator`] embeds the PEM text unchanged.
    ///
    /// Fails if `msp_id` is empty, the text is not exactly one certificate, or the key does not match the certificate.
    pub fn new(
        msp_id: &str,
        certificate_pem: &str,
        key: PrivateKey,
    ) -> Result<Self, IdentityError> {
        if msp_id.is_empty() {
            return Err(IdentityError::NoMspId);
        }
        let certificate = Certificate::parse_pem(certificate_pem).map_err(|source| {
            IdentityError::Certificate {
                msp_id: msp_id.to_owned(),
                source,
            }
        })?;
        if !certificate.is_of(key.public()) {
            return Err(IdentityError::ForeignKey {
                msp_id: msp_id.to_owned(),
                subject: certificate.subject().to_string(),
            });
        }
        Ok(Self {
            msp_id: msp_id.to_owned(),
            creator: serialized(msp_id, certificate_pem),
            certificate,
            key,
        })
    }

    /// Returns the MSP ID.
    #[must_use]
    pub fn msp_id(&self) -> &str {
        &self.msp_id
    }

    /// Returns the signing certificate.
    #[must_use]
    pub const fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// Returns the private key.
    #[must_use]
    pub const fn key(&self) -> &PrivateKey {
        &self.key
    }

    /// Returns the encoded `msp.SerializedIdentity` for the `creator` field of a message header.
    #[must_use]
    pub fn creator(&self) -> &[u8] {
        &self.creator
    }

    /// Signs a message. See [`PrivateKey::sign`].
    #[must_use]
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.key.sign(message)
    }
}

impl fabric_proto::Signer for Identity {
    fn creator(&self) -> Vec<u8> {
        self.creator.clone()
    }

    fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.key.sign(message)
    }
}

/// Encodes an MSP ID and a certificate as the protobuf message `msp.SerializedIdentity`. No private key is needed, so callers can also use
/// this function to name someone else's identity in a policy.
#[must_use]
pub fn serialized(msp_id: &str, certificate_pem: &str) -> Vec<u8> {
    let mut out = Vec::new();
    for (field, bytes) in [(1, msp_id.as_bytes()), (2, certificate_pem.as_bytes())] {
        if bytes.is_empty() {
            continue;
        }
        // Wire type 2 is a length-delimited field.
        out.push(field << 3 | 2);
        let mut length = bytes.len();
        while length >= 0x80 {
            out.push(u8::try_from(length & 0x7f).unwrap_or(0) | 0x80);
            length >>= 7;
        }
        out.push(u8::try_from(length).unwrap_or(0));
        out.extend_from_slice(bytes);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::issue::{self, CaProfile};
    use crate::validity::Validity;
    use crate::vectors;
    use fabric_proto::msp::SerializedIdentity;
    use fabric_proto::{Message, Signer};

    fn key(number: u8) -> PrivateKey {
        PrivateKey::from_scalar(&[number; 32]).unwrap()
    }

    fn certificate_of(key: &PrivateKey) -> String {
        let profile = CaProfile {
            common_name: "self".to_owned(),
            ..CaProfile::default()
        };
        let validity = Validity::days(0, 1).unwrap();
        let certificate = issue::authority(&profile, key, validity, &[1; 16]);
        certificate.unwrap().to_pem()
    }

    #[test]
    fn the_creator_is_what_fabric_reads() {
        for msp_id in [
            "Org1MSP",
            &"x".repeat(127),
            &"x".repeat(128),
            &"x".repeat(20_000),
        ] {
            let text = vectors::CERTIFICATES[2].1;
            let read = SerializedIdentity::decode(serialized(msp_id, text).as_slice()).unwrap();
            assert_eq!(read.mspid, *msp_id);
            assert_eq!(read.id_bytes, text.as_bytes());
            assert_eq!(read.encode_to_vec(), serialized(msp_id, text));
        }
        assert!(serialized("", "").is_empty());
    }

    #[test]
    fn an_identity_signs_as_its_creator() {
        let text = certificate_of(&key(7));
        let identity = Identity::new("Org1MSP", &text, key(7)).unwrap();
        let signer: &dyn Signer = &identity;
        let signature = signer.sign(b"message");
        let read = SerializedIdentity::decode(signer.creator().as_slice()).unwrap();
        let pem = String::from_utf8(read.id_bytes).unwrap();
        let certificate = Certificate::parse_pem(&pem).unwrap();
        let public = certificate.public_key().unwrap();
        assert_eq!(public.verify(b"message", &signature), Ok(()));
        assert_eq!(identity.sign(b"message"), signature);
        assert!(format!("{identity:?}").contains("[redacted]"));
    }

    #[test]
    fn what_does_not_belong_together_is_refused() {
        let text = certificate_of(&key(7));
        assert!(matches!(
            Identity::new("Org1MSP", &text, key(8)),
            Err(IdentityError::ForeignKey { .. })
        ));
        assert!(matches!(
            Identity::new("", &text, key(7)),
            Err(IdentityError::NoMspId)
        ));
        assert!(matches!(
            Identity::new("Org1MSP", "", key(7)),
            Err(IdentityError::Certificate { .. })
        ));
    }
}
