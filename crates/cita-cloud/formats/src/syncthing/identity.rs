//! The identity of a Syncthing device: a private key and a self-signed certificate.
//!
//! The key type is Ed25519. Syncthing 2 generates such keys, and every version since 1.3 accepts them. Syncthing 1.x generates P-384 keys,
//! but those are slow to generate: they would take a quarter of the creation time of a large chain. The subject, extensions and lifetime
//! match Syncthing's own certificates. The same entropy and date always produce the same certificate and device ID.

use core::fmt;

use der::asn1::BitStringRef;
use der::oid::db::rfc8410::ID_ED_25519;
use ed25519_dalek::{Signer as _, SigningKey};
use pem_rfc7468::LineEnding;
use thiserror::Error;
use x509_cert::spki::{AlgorithmIdentifierRef, SubjectPublicKeyInfoRef};
use zeroize::Zeroizing;

use super::certificate;
use super::device_id::DeviceId;
use crate::entropy::{EntropyError, EntropySource, draw};

/// The `AlgorithmIdentifier` of Ed25519, for keys and signatures: RFC 8410.
const ED25519: AlgorithmIdentifierRef<'static> = AlgorithmIdentifierRef {
    oid: ID_ED_25519,
    parameters: None,
};

/// The PKCS #8 bytes that precede a 32-byte Ed25519 key: version 0, the algorithm, and two octet string headers.
pub(super) const PKCS8_PREFIX: &[u8] = &[
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// The reason why an identity could not be generated.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum IdentityError {
    /// The entropy source failed.
    #[error(transparent)]
    Entropy(#[from] EntropyError),
    /// The certificate would expire after the year 9999.
    #[error("invalid certificate start time: {0} ms since the Unix epoch")]
    Date(u64),
    /// The DER encoder failed.
    #[error("cannot encode the certificate: {0}")]
    Der(#[from] der::Error),
    /// The PEM encoder failed. This does not happen with documents of this size.
    #[error("cannot encode the PEM document")]
    Pem,
}

/// A device's `cert.pem` and `key.pem`, and the device ID derived from the certificate.
/// The key is zeroized on drop and redacted in `Debug` output.
pub struct Identity {
    /// The device ID.
    pub device_id: DeviceId,
    /// The content of `cert.pem`: a single `CERTIFICATE` block.
    pub certificate_pem: String,
    /// The content of `key.pem`: a single PEM block. Store it with mode 0600.
    pub key_pem: Zeroizing<String>,
}

impl Identity {
    /// Generates an identity whose certificate is valid from 00:00 UTC on the day of `born_ms` (Unix time).
    ///
    /// Draws 32 bytes for the key and 8 for the serial number, and redraws a serial number of zero.
    /// Fails if the entropy source fails or the certificate would expire after the year 9999.
    pub fn generate(born_ms: u64, entropy: &mut EntropySource<'_>) -> Result<Self, IdentityError> {
        let key = draw(entropy, |seed| Some(SigningKey::from_bytes(seed)))?;
        let serial = draw(entropy, |serial: &[u8; 8]| {
            (*serial != [0; 8]).then_some(*serial)
        })?;
        let validity = certificate::validity(born_ms).ok_or(IdentityError::Date(born_ms))?;
        let verifying_key = key.verifying_key();
        let public = SubjectPublicKeyInfoRef {
            algorithm: ED25519,
            subject_public_key: BitStringRef::from_bytes(verifying_key.as_bytes())?,
        };
        let signed = certificate::signed_part(ED25519, public, serial, validity)?;
        let certificate = certificate::signed(&signed, ED25519, &key.sign(&signed).to_bytes())?;
        let private = Zeroizing::new([PKCS8_PREFIX, key.as_bytes()].concat());
        let pem = |label, der: &[u8]| {
            pem_rfc7468::encode_string(label, LineEnding::LF, der).map_err(|_| IdentityError::Pem)
        };
        Ok(Self {
            device_id: DeviceId::of_certificate(&certificate),
            certificate_pem: pem("CERTIFICATE", &certificate)?,
            key_pem: Zeroizing::new(pem("PRIVATE KEY", &private)?),
        })
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity")
            .field("device_id", &self.device_id.as_str())
            .field("key_pem", &"[redacted]")
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use x509_parser::prelude::*;

    /// 2026-01-01 13:00:00 UTC.
    const BORN_MS: u64 = 1_767_272_400_000;

    fn identity(born_ms: u64, fill: u8) -> Identity {
        Identity::generate(born_ms, &mut |n| vec![fill; n as usize]).unwrap()
    }

    fn decoded(pem: &str) -> Vec<u8> {
        pem_rfc7468::decode_vec(pem.as_bytes()).unwrap().1
    }

    #[test]
    fn certificate_says_what_syncthing_says() {
        let identity = identity(BORN_MS, 0xab);
        let der = decoded(&identity.certificate_pem);
        let (rest, certificate) = X509Certificate::from_der(&der).unwrap();
        assert!(rest.is_empty());
        certificate.verify_signature(None).unwrap();
        assert_eq!(certificate.version(), X509Version::V3);
        assert_eq!(
            certificate.signature_algorithm.algorithm.to_id_string(),
            "1.3.101.112"
        );
        let name = "O=Syncthing, OU=Automatically Generated, CN=syncthing";
        assert_eq!(certificate.subject().to_string(), name);
        assert_eq!(certificate.issuer().to_string(), name);
        // The serial number stays positive although its highest bit is set.
        assert_eq!(
            certificate.raw_serial(),
            [0, 0xab, 0xab, 0xab, 0xab, 0xab, 0xab, 0xab, 0xab]
        );

        let validity = certificate.validity();
        assert_eq!(validity.not_before.timestamp(), 1_767_225_600);
        assert_eq!(
            validity.not_after.timestamp(),
            1_767_225_600 + 7300 * 86_400
        );

        let usage = certificate.key_usage().unwrap().unwrap();
        assert!(
            usage.critical && usage.value.digital_signature() && usage.value.key_encipherment()
        );
        assert_eq!(usage.value.flags.count_ones(), 2);
        let extended = certificate.extended_key_usage().unwrap().unwrap().value;
        assert!(extended.server_auth && extended.client_auth && !extended.any);
        let basic = certificate.basic_constraints().unwrap().unwrap();
        assert!(basic.critical && !basic.value.ca && basic.value.path_len_constraint.is_none());
        let names = certificate
            .subject_alternative_name()
            .unwrap()
            .unwrap()
            .value;
        assert_eq!(names.general_names, [GeneralName::DNSName("syncthing")]);
        assert_eq!(certificate.extensions().len(), 4);
    }

    /// Uses the key from RFC 8032, section 7.1, test 1. RFC 8410 defines its encoding.
    #[test]
    fn key_is_pkcs8_and_belongs_to_the_certificate() {
        let seed = "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60";
        let public = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
        let mut draws = vec![vec![7; 8], hex::decode(seed).unwrap()];
        let identity = Identity::generate(BORN_MS, &mut |_| draws.pop().unwrap()).unwrap();
        let (label, key) = pem_rfc7468::decode_vec(identity.key_pem.as_bytes()).unwrap();
        assert_eq!(label, "PRIVATE KEY");
        let pkcs8 = format!("302e020100300506032b657004220420{seed}");
        assert_eq!(hex::encode(key), pkcs8);
        let der = decoded(&identity.certificate_pem);
        let (_, certificate) = X509Certificate::from_der(&der).unwrap();
        let info = format!("302a300506032b6570032100{public}");
        assert_eq!(hex::encode(certificate.public_key().raw), info);
    }

    /// The device ID is the hash of the certificate, so the certificate's bytes must never change. The expected hashes come from Python's
    /// `cryptography` package.
    #[test]
    fn certificate_has_the_recorded_bytes() {
        use sha2::{Digest, Sha256};
        for (created_ms, hash) in [
            (
                BORN_MS,
                "e164e8a2f43b079a99c42722c1154c9fa7206215fe8c1da3a5ff752f0b5591f4",
            ),
            (
                2_208_988_800_000,
                "cf74b6df33101d785998c59fb910a88d36be388127229ea622b7a2081354a59c",
            ),
        ] {
            let der = decoded(&identity(created_ms, 0xab).certificate_pem);
            assert_eq!(hex::encode(Sha256::digest(der)), hash);
        }
    }

    #[test]
    fn device_id_follows_from_the_certificate() {
        let identity = identity(BORN_MS, 0x22);
        let id = DeviceId::of_certificate(&decoded(&identity.certificate_pem));
        assert_eq!(id, identity.device_id);
    }

    #[test]
    fn same_day_and_entropy_give_the_same_identity() {
        let of = |born_ms, fill| identity(born_ms, fill).certificate_pem;
        assert_eq!(of(BORN_MS, 1), of(BORN_MS + 10 * 3_600_000, 1));
        assert_ne!(of(BORN_MS, 1), of(BORN_MS + 86_400_000, 1));
        assert_ne!(of(BORN_MS, 1), of(BORN_MS, 2));
    }

    #[test]
    fn dates_from_2050_on_have_four_digits_of_year() {
        // Create the certificate on 2040-01-01, so that it expires about 20 years after that date.
        let identity = identity(2_208_988_800_000, 3);
        let der = decoded(&identity.certificate_pem);
        let (_, certificate) = X509Certificate::from_der(&der).unwrap();
        assert_eq!(
            certificate.validity().not_after.timestamp(),
            2_208_988_800 + 7300 * 86_400
        );
        let late = Identity::generate(u64::MAX, &mut |n| vec![1; n as usize]);
        assert_eq!(late.err(), Some(IdentityError::Date(u64::MAX)));
    }

    #[test]
    fn a_serial_number_of_zero_is_drawn_again() {
        let mut draws = vec![vec![7; 8], vec![0; 8], vec![1; 32]];
        let identity = Identity::generate(BORN_MS, &mut |_| draws.pop().unwrap()).unwrap();
        let der = decoded(&identity.certificate_pem);
        let (_, certificate) = X509Certificate::from_der(&der).unwrap();
        assert_eq!(certificate.raw_serial(), [7; 8]);
        assert!(draws.is_empty());
    }

    #[test]
    fn debug_hides_the_key() {
        let shown = format!("{:?}", identity(BORN_MS, 1));
        assert!(shown.contains("redacted") && !shown.contains("PRIVATE"));
    }
}
