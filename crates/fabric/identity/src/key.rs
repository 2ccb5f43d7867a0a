//! P-256 key pairs and their file formats.
//!
//! Keys are written as PKCS#8, exactly as Go does: version 0, `ecPublicKey` with `prime256v1`, and an `ECPrivateKey` that has the
//! public key but no parameters. The result is 138 bytes of DER, or 241 bytes of PEM. The parser also accepts SEC1 (`EC PRIVATE KEY`).
//! The subject key identifier (SKI) is the SHA-256 hash of the uncompressed point.

use core::fmt;

use der::asn1::{BitStringRef, ObjectIdentifier, OctetStringRef};
use der::oid::db::rfc5912::{ID_EC_PUBLIC_KEY, SECP_256_R_1};
use der::{Decode, Encode, Sequence};
use p256::elliptic_curve::sec1::ToSec1Point;
use p256::{ProjectivePoint, SecretKey};
use sec1::{EcParameters, EcPrivateKey};
use sha2::{Digest, Sha256};
use thiserror::Error;
use x509_cert::spki::{AlgorithmIdentifierRef, SubjectPublicKeyInfoRef};
use zeroize::Zeroizing;

use crate::asn1::{self, Ignored};
use crate::entropy::{EntropyError, EntropySource, draw};
use crate::{oid, pem};

/// The PEM label of a PKCS#8 key.
const PKCS8: &str = "PRIVATE KEY";
/// The PEM label of a SEC1 key.
const SEC1: &str = "EC PRIVATE KEY";

/// An error from generating or parsing a key. It never contains key material.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyError {
    /// The entropy source failed.
    #[error(transparent)]
    Entropy(#[from] EntropyError),
    /// The text is not valid PEM, or contains no private key.
    #[error("private key: {0}")]
    Pem(#[from] pem::PemError),
    /// The key is encrypted with a password.
    #[error("private key is encrypted, expected an unencrypted key")]
    Encrypted,
    /// The DER is not a valid key.
    #[error("invalid private key: expected PKCS#8 or SEC1 DER")]
    Malformed,
    /// The algorithm or curve with this object identifier is not supported.
    #[error("unsupported key algorithm or curve {0}: expected ECDSA P-256")]
    Unsupported(String),
    /// The scalar is zero, or is not less than the order of the curve.
    #[error("private key is not a valid P-256 scalar")]
    Scalar,
    /// The public key in the file does not match the private key.
    #[error("private key file contains a public key that does not match")]
    PublicHalf,
    /// The public key is not a 65-byte uncompressed point on the curve.
    #[error("public key is not an uncompressed P-256 point")]
    Point,
}

impl From<der::Error> for KeyError {
    fn from(_: der::Error) -> Self {
        Self::Malformed
    }
}

/// The `OneAsymmetricKey` structure of RFC 5958, which extends PKCS#8. The `pkcs8` crate is not used because it is stricter than Go: it
/// requires the version field to indicate correctly whether a public key is present.
#[derive(Sequence)]
struct PrivateKeyInfo<'a> {
    version: u8,
    algorithm: AlgorithmIdentifierRef<'a>,
    private_key: &'a OctetStringRef,
    attributes_and_public_key: Ignored,
}

/// A public key, which is a point on the P-256 curve.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PublicKey {
    point: [u8; 65],
    parsed: p256::PublicKey,
}

impl PublicKey {
    /// Parses a 65-byte uncompressed point: `04`, then x and y. Fails if the point is not on the curve.
    pub fn from_point(point: &[u8]) -> Result<Self, KeyError> {
        let point = <[u8; 65]>::try_from(point).map_err(|_| KeyError::Point)?;
        let parsed = p256::PublicKey::from_sec1_bytes(&point).map_err(|_| KeyError::Point)?;
        Ok(Self { point, parsed })
    }

    /// Returns the uncompressed point: `04`, then x and y.
    #[must_use]
    pub const fn point(&self) -> &[u8; 65] {
        &self.point
    }

    /// Returns Fabric's key identifier, which is the SHA-256 hash of the uncompressed point.
    #[must_use]
    pub fn ski(&self) -> [u8; 32] {
        Sha256::digest(self.point).into()
    }

    /// Encodes the key as the `SubjectPublicKeyInfo` of a certificate (91 bytes of DER).
    #[must_use]
    pub fn subject_public_key_info(&self) -> Vec<u8> {
        let info = SubjectPublicKeyInfoRef {
            algorithm: p256_algorithm(),
            subject_public_key: asn1::encoded(BitStringRef::from_bytes(&self.point)),
        };
        asn1::encoded(info.to_der())
    }

    /// Parses a DER-encoded `SubjectPublicKeyInfo`. Fails with [`KeyError::Unsupported`] if the key is not a P-256 key.
    pub fn from_subject_public_key_info(info: &[u8]) -> Result<Self, KeyError> {
        let info = SubjectPublicKeyInfoRef::from_der(info)?;
        expect_p256(&info.algorithm)?;
        Self::from_point(info.subject_public_key.try_into()?)
    }

    pub(crate) fn projective(&self) -> ProjectivePoint {
        self.parsed.to_projective()
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PublicKey({})", hex::encode(self.point))
    }
}

/// A key pair. The secret is zeroed on drop, and redacted in `Debug` output.
#[derive(Clone)]
pub struct PrivateKey {
    secret: SecretKey,
    public: PublicKey,
}

impl PrivateKey {
    /// Generates a key by drawing 32 bytes at a time until they form a valid scalar.
    ///
    /// Fails if the entropy source returns the wrong number of bytes, or never returns a valid scalar.
    pub fn generate(entropy: &mut EntropySource<'_>) -> Result<Self, KeyError> {
        let secret = draw(entropy, |scalar: &[u8; 32]| {
            SecretKey::from_slice(scalar).ok()
        })?;
        Self::of_secret(secret)
    }

    /// Creates a key from a big-endian scalar. Fails if the scalar is zero, or is not less than the order of the curve.
    pub fn from_scalar(scalar: &[u8; 32]) -> Result<Self, KeyError> {
        let secret = SecretKey::from_slice(scalar).map_err(|_| KeyError::Scalar)?;
        Self::of_secret(secret)
    }

    fn of_secret(secret: SecretKey) -> Result<Self, KeyError> {
        let point = secret.public_key().to_sec1_point(false);
        let public = PublicKey::from_point(point.as_bytes())?;
        Ok(Self { secret, public })
    }

    /// Parses the first `PRIVATE KEY` (PKCS#8) or `EC PRIVATE KEY` (SEC1) block in PEM text.
    ///
    /// Fails if the key is missing, encrypted, malformed, or not a P-256 key.
    pub fn parse_pem(text: &str) -> Result<Self, KeyError> {
        for block in pem::decode_all(text)? {
            match block.label.as_str() {
                "ENCRYPTED PRIVATE KEY" => return Err(KeyError::Encrypted),
                PKCS8 | SEC1 if block.encrypted => return Err(KeyError::Encrypted),
                PKCS8 => return Self::parse_pkcs8(&block.der),
                SEC1 => return Self::parse_sec1(&block.der),
                "RSA PRIVATE KEY" => return Err(KeyError::Unsupported("rsa".to_owned())),
                _ => {}
            }
        }
        Err(pem::PemError::Missing(PKCS8).into())
    }

    /// Parses a P-256 key from PKCS#8 DER, version 0 or 1.
    pub fn parse_pkcs8(bytes: &[u8]) -> Result<Self, KeyError> {
        let info = PrivateKeyInfo::from_der(bytes)?;
        if info.version > 1 {
            return Err(KeyError::Malformed);
        }
        expect_p256(&info.algorithm)?;
        Self::parse_sec1(info.private_key.as_bytes())
    }

    /// Parses a P-256 key from a DER-encoded SEC1 `ECPrivateKey`. The curve and public key fields are optional.
    pub fn parse_sec1(bytes: &[u8]) -> Result<Self, KeyError> {
        let EcPrivateKey {
            private_key: digits,
            parameters,
            public_key: public,
        } = EcPrivateKey::from_der(bytes)?;
        if let Some(EcParameters::NamedCurve(curve)) = parameters {
            expect_oid(curve, SECP_256_R_1)?;
        }
        // Pad the scalar to 32 bytes, because some tools omit leading zeros.
        let mut scalar = Zeroizing::new([0; 32]);
        let start = 32_usize
            .checked_sub(digits.len())
            .ok_or(KeyError::Malformed)?;
        scalar
            .get_mut(start..)
            .ok_or(KeyError::Malformed)?
            .copy_from_slice(digits);
        let key = Self::from_scalar(&scalar)?;
        if public.is_some_and(|point| point != key.public.point) {
            return Err(KeyError::PublicHalf);
        }
        Ok(key)
    }

    /// Encodes the key as 138 bytes of PKCS#8 DER, exactly as Go does.
    #[must_use]
    pub fn to_pkcs8(&self) -> Zeroizing<Vec<u8>> {
        let scalar = Zeroizing::new(self.secret.to_bytes());
        let key = EcPrivateKey {
            private_key: scalar.as_slice(),
            parameters: None,
            public_key: Some(&self.public.point),
        };
        // Encode the key into a buffer that is zeroed on drop. `to_der` never reallocates, so no other copy of the secret stays in memory.
        let key = Zeroizing::new(asn1::encoded(key.to_der()));
        let info = PrivateKeyInfo {
            version: 0,
            algorithm: p256_algorithm(),
            private_key: asn1::encoded(OctetStringRef::new(&key)),
            attributes_and_public_key: Ignored,
        };
        Zeroizing::new(asn1::encoded(info.to_der()))
    }

    /// Encodes the key as 241 bytes of PKCS#8 PEM. Store the file with mode 0600.
    #[must_use]
    pub fn to_pem(&self) -> Zeroizing<String> {
        pem::encode(PKCS8, &self.to_pkcs8())
    }

    /// Returns the public key.
    #[must_use]
    pub const fn public(&self) -> &PublicKey {
        &self.public
    }

    pub(crate) const fn secret(&self) -> &SecretKey {
        &self.secret
    }
}

impl fmt::Debug for PrivateKey {
    /// Formats only the public key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PrivateKey")
            .field("public", &self.public)
            .field("secret", &"[redacted]")
            .finish()
    }
}

/// The naming convention for a key file in `keystore`. Nodes read every file in that directory, so the name only helps people find the
/// key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyFileName {
    /// `<key identifier as 64 hex digits>_sk`, which the Fabric 1.4 tools use.
    Ski,
    /// `priv_sk`, which the Fabric 2.x and 3.x tools use.
    PrivSk,
}

impl KeyFileName {
    /// Returns the file name for `key`.
    #[must_use]
    pub fn of(self, key: &PublicKey) -> String {
        match self {
            Self::Ski => format!("{}_sk", hex::encode(key.ski())),
            Self::PrivSk => "priv_sk".to_owned(),
        }
    }
}

fn p256_algorithm() -> AlgorithmIdentifierRef<'static> {
    AlgorithmIdentifierRef {
        oid: ID_EC_PUBLIC_KEY,
        parameters: Some((&SECP_256_R_1).into()),
    }
}

fn expect_p256(algorithm: &AlgorithmIdentifierRef<'_>) -> Result<(), KeyError> {
    expect_oid(algorithm.oid, ID_EC_PUBLIC_KEY)?;
    let curve = algorithm.parameters.ok_or(KeyError::Malformed)?;
    expect_oid(curve.try_into()?, SECP_256_R_1)
}

fn expect_oid(actual: ObjectIdentifier, expected: ObjectIdentifier) -> Result<(), KeyError> {
    if actual == expected {
        Ok(())
    } else {
        Err(KeyError::Unsupported(oid::dotted(actual.as_bytes())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> PrivateKey {
        PrivateKey::from_scalar(&[0x42; 32]).unwrap()
    }

    fn sec1_der(
        scalar: &[u8],
        curve: Option<ObjectIdentifier>,
        public_key: Option<&[u8]>,
    ) -> Vec<u8> {
        let key = EcPrivateKey {
            private_key: scalar,
            parameters: curve.map(EcParameters::NamedCurve),
            public_key,
        };
        key.to_der().unwrap()
    }

    #[test]
    fn the_file_has_the_documented_layout() {
        let key = key();
        let der = key.to_pkcs8();
        assert_eq!(der.len(), 138);
        assert_eq!(key.to_pem().len(), 241);
        // Check the fixed start of the PKCS#8 encoding: the lengths, the version, the algorithm, the curve, and the `ECPrivateKey` bytes
        // before the secret scalar.
        assert_eq!(
            hex::encode(&der[..36]),
            "308187020100301306072a8648ce3d020106082a8648ce3d030107046d306b0201010420"
        );
        assert_eq!(der[36..68], [0x42; 32]);
        assert_eq!(hex::encode(&der[68..73]), "a144034200");
        assert_eq!(der[73..], key.public().point()[..]);
        assert!(key.to_pem().starts_with("-----BEGIN PRIVATE KEY-----\n"));
        assert!(key.to_pem().ends_with("-----END PRIVATE KEY-----\n"));
    }

    #[test]
    fn both_forms_are_read_back() {
        let key = key();
        let again = PrivateKey::parse_pem(&key.to_pem()).unwrap();
        assert_eq!(again.to_pkcs8(), key.to_pkcs8());

        let (curve, public) = (Some(SECP_256_R_1), Some(&key.public().point()[..]));
        for (curve, public) in [(None, None), (curve, None), (None, public), (curve, public)] {
            let text = format!(
                "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n{}",
                pem::encode(SEC1, &sec1_der(&[0x42; 32], curve, public)).as_str()
            );
            assert_eq!(PrivateKey::parse_pem(&text).unwrap().public(), key.public());
        }
        let short = sec1_der(&[7; 31], None, None);
        let mut padded = [7; 32];
        padded[0] = 0;
        assert_eq!(
            PrivateKey::parse_sec1(&short).unwrap().public(),
            PrivateKey::from_scalar(&padded).unwrap().public()
        );
    }

    #[test]
    fn what_is_no_key_of_ours_says_why() {
        let key = key();
        let other = PrivateKey::from_scalar(&[0x43; 32]).unwrap();
        let wrong = sec1_der(&[0x42; 32], None, Some(other.public().point()));
        assert_eq!(
            PrivateKey::parse_sec1(&wrong).err(),
            Some(KeyError::PublicHalf)
        );
        let p384 = der::oid::db::rfc5912::SECP_384_R_1;
        let wrong = sec1_der(&[0x42; 48], Some(p384), None);
        assert_eq!(
            PrivateKey::parse_sec1(&wrong).err(),
            Some(KeyError::Unsupported("1.3.132.0.34".to_owned()))
        );
        for scalar in [[0; 32], [0xff; 32]] {
            assert_eq!(
                PrivateKey::from_scalar(&scalar).err(),
                Some(KeyError::Scalar)
            );
        }
        let der = key.to_pkcs8();
        for length in 0..der.len() {
            assert!(PrivateKey::parse_pkcs8(&der[..length]).is_err());
        }
        for place in 0..der.len() {
            let mut odd = der.to_vec();
            odd[place] ^= 0x81;
            PrivateKey::parse_pkcs8(&odd).ok();
        }
        let encrypted =
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAQID\n-----END ENCRYPTED PRIVATE KEY-----\n";
        assert_eq!(
            PrivateKey::parse_pem(encrypted).err(),
            Some(KeyError::Encrypted)
        );
        assert!(matches!(
            PrivateKey::parse_pem("none"),
            Err(KeyError::Pem(pem::PemError::Missing(_)))
        ));
        let mut point = *key.public().point();
        point[64] ^= 1;
        assert_eq!(PublicKey::from_point(&point), Err(KeyError::Point));
    }

    #[test]
    fn keys_are_drawn_until_they_are_valid_and_never_shown() {
        let mut draws = vec![[0x5a; 32], [0xff; 32], [0; 32]];
        let key = PrivateKey::generate(&mut |n| {
            assert_eq!(n, 32);
            draws.pop().unwrap().to_vec()
        })
        .unwrap();
        assert!(draws.is_empty());
        let secret = hex::encode([0x5a; 32]);
        let shown = format!("{key:?} {key:#?}");
        assert!(!shown.contains(&secret) && !shown.contains("90, 90"));
        assert!(shown.contains(&hex::encode(key.public().point())));
        assert!(PrivateKey::generate(&mut |_| vec![]).is_err());
    }

    #[test]
    fn files_are_called_after_the_version() {
        let key = key();
        assert_eq!(KeyFileName::PrivSk.of(key.public()), "priv_sk");
        let name = KeyFileName::Ski.of(key.public());
        assert_eq!(name.len(), 67);
        assert_eq!(
            name,
            format!("{}_sk", hex::encode(Sha256::digest(key.public().point())))
        );
    }
}
