//! The identity of a Syncthing device: a private key and a self-signed certificate.
//!
//! The key is one of Ed25519, as Syncthing 2 makes them and every version since 1.3 takes them. Its own
//! kind in 1.x, P-384, would take a quarter of the time of a large chain. Subject, extensions and
//! lifetime are those of Syncthing itself. Same entropy and date, same certificate,
//! and so the same device id.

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

/// What stands before the 32 bytes of an Ed25519 key in PKCS #8: version 0, the algorithm, two octet strings.
pub(super) const PKCS8_PREFIX: &[u8] = &[
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Why no identity could be made.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum IdentityError {
    /// The entropy source failed.
    #[error(transparent)]
    Entropy(#[from] EntropyError),
    /// A certificate ends in the year 9999 at the latest.
    #[error("invalid certificate start time: {0} ms since the Unix epoch")]
    Date(u64),
    /// The DER encoder failed.
    #[error("cannot encode the certificate: {0}")]
    Der(#[from] der::Error),
    /// The encoder refused; does not happen with documents of this size.
    #[error("cannot encode the PEM document")]
    Pem,
}

/// What a device is: the files `cert.pem` and `key.pem`, and the id that follows from the first.
/// The key is wiped on drop and never shown by `Debug`.
pub struct Identity {
    /// Id of the device.
    pub device_id: DeviceId,
    /// Content of `cert.pem`: one block `CERTIFICATE`.
    pub certificate_pem: String,
    /// Content of `key.pem`: one block, to be kept with mode 0600.
    pub key_pem: Zeroizing<String>,
}

impl Identity {
    /// Makes an identity whose certificate begins at 00:00 UTC of the day of `born_ms`
    /// (milliseconds since 1970). Draws 32 bytes for the key and 8 for the serial number, and those
    /// again where they are zero.
    ///
    /// # Errors
    /// When the entropy source fails, or the certificate would not end before the year 10000.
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
    use crate::syncthing::device_id::validate_device_id;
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
        // Its highest bit is set and it is still positive.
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

    /// The key is that of RFC 8032, 7.1, test 1; RFC 8410 has its form.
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

    /// The device ID is the hash of the certificate, so its bytes must never change. Python's `cryptography` gives these hashes.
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
        let id = DeviceId::of_certificate_pem(&identity.certificate_pem).unwrap();
        assert_eq!(id, identity.device_id);
        assert_eq!(validate_device_id(id.as_str()), Ok(()));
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
        // 2040-01-01 plus 20 years.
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
