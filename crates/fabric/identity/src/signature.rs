//! ECDSA signatures on P-256. They are deterministic (RFC 6979), DER-encoded and low-S.
//!
//! Every signature has two valid forms, with `s` and with `n - s`. In signatures on messages, Fabric rejects the higher value ("Invalid
//! S. Must be smaller than half the order"). In certificates, Fabric accepts both values.

use ecdsa::hazmat::{sign_prehashed_rfc6979, verify_prehashed};
use p256::NistP256;
use p256::ecdsa::Signature;
use sha2::{Digest, Sha256};
use thiserror::Error;
use zeroize::Zeroizing;

use crate::key::{PrivateKey, PublicKey};

/// An error from verifying a signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum SignatureError {
    /// The bytes are not a DER-encoded pair of P-256 scalars.
    #[error("signature is not a DER-encoded ECDSA signature")]
    Malformed,
    /// The signature uses the higher of the two possible values of `s`.
    #[error("signature has a high S value, which Fabric rejects in messages")]
    HighS,
    /// The signature does not match the message and the key.
    #[error("signature verification failed")]
    Mismatch,
}

impl PrivateKey {
    /// Signs the SHA-256 hash of the message, and returns a low-S signature in DER. The same message always produces the same
    /// signature.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        let digest = Sha256::digest(message);
        let scalar = Zeroizing::new(self.secret().to_nonzero_scalar());
        let (signature, _) = sign_prehashed_rfc6979::<NistP256, Sha256>(&scalar, &digest, &[]);
        signature.normalize_s().to_der().as_bytes().to_vec()
    }
}

impl PublicKey {
    /// Verifies a DER signature over the SHA-256 hash of a message. Like Fabric, this rejects high-S signatures.
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> Result<(), SignatureError> {
        let parsed = parse(signature)?;
        if parsed.normalize_s() != parsed {
            return Err(SignatureError::HighS);
        }
        self.verify_parsed(&Sha256::digest(message), &parsed)
    }

    /// Verifies a DER signature over a digest of 32 to 64 bytes. This accepts high-S signatures, which are valid in certificates.
    pub fn verify_digest(&self, digest: &[u8], signature: &[u8]) -> Result<(), SignatureError> {
        self.verify_parsed(digest, &parse(signature)?)
    }

    fn verify_parsed(&self, digest: &[u8], signature: &Signature) -> Result<(), SignatureError> {
        verify_prehashed::<NistP256>(&self.projective(), digest, signature)
            .map_err(|_| SignatureError::Mismatch)
    }
}

fn parse(signature: &[u8]) -> Result<Signature, SignatureError> {
    Signature::from_der(signature).map_err(|_| SignatureError::Malformed)
}

/// Precomputes the elliptic curve tables, which are otherwise computed on first use. Call this function during a plugin's build. The build
/// saves a snapshot of the plugin's memory, so the plugin does not need to compute the tables at run time.
pub fn warm() {
    let Ok(key) = PrivateKey::from_scalar(&[1; 32]) else {
        return;
    };
    let signature = key.sign(b"warm");
    std::hint::black_box(key.public().verify(b"warm", &signature)).ok();
}

#[cfg(test)]
mod tests {
    use der::asn1::UintRef;
    use der::{Decode, Encode};

    use super::*;

    /// Half the order of the curve, rounded down.
    const HALF: [u8; 32] = [
        0x7f, 0xff, 0xff, 0xff, 0x80, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
        0xde, 0x73, 0x7d, 0x56, 0xd3, 0x8b, 0xcf, 0x42, 0x79, 0xdc, 0xe5, 0x61, 0x7e, 0x31, 0x92,
        0xa8,
    ];

    fn numbers(signature: &[u8]) -> ([u8; 32], [u8; 32]) {
        let numbers = Vec::<UintRef<'_>>::from_der(signature).unwrap();
        assert_eq!(numbers.len(), 2);
        let padded = |digits: &[u8]| {
            let mut out = [0; 32];
            out[32 - digits.len()..].copy_from_slice(digits);
            out
        };
        (padded(numbers[0].as_bytes()), padded(numbers[1].as_bytes()))
    }

    fn encode(r: &[u8], s: &[u8]) -> Vec<u8> {
        [r, s]
            .map(|number| UintRef::new(number).unwrap())
            .to_der()
            .unwrap()
    }

    /// Uses the vectors for P-256 with SHA-256 from RFC 6979, A.2.5. The published signature is high-S for "sample" and low-S for
    /// "test".
    #[test]
    fn published_nonces_and_the_lower_s() {
        let key = PrivateKey::from_scalar(
            &hex::decode("c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721")
                .unwrap()
                .try_into()
                .unwrap(),
        )
        .unwrap();
        let (r, s) = numbers(&key.sign(b"test"));
        assert_eq!(
            hex::encode(r),
            "f1abb023518351cd71d881567b1ea663ed3efcf6c5132b354f28d3b0b7d38367"
        );
        assert_eq!(
            hex::encode(s),
            "019f4113742a2b14bd25926b49c649155f267e60d3814b4c0cc84250e46f0083"
        );
        let (r, s) = numbers(&key.sign(b"sample"));
        assert_eq!(
            hex::encode(r),
            "efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716"
        );
        let high = hex::decode("f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8")
            .unwrap();
        assert_ne!(s[..], high[..]);
        let published = encode(&r, &high);
        assert_eq!(
            key.public().verify(b"sample", &published),
            Err(SignatureError::HighS)
        );
        let digest = Sha256::digest(b"sample");
        assert_eq!(key.public().verify_digest(&digest, &published), Ok(()));
    }

    #[test]
    fn every_signature_has_the_lower_s_and_verifies() {
        for number in 1..=40_u8 {
            let key = PrivateKey::from_scalar(&[number; 32]).unwrap();
            let message = vec![number; usize::from(number)];
            let signature = key.sign(&message);
            assert_eq!(signature, key.sign(&message));
            assert!(numbers(&signature).1 <= HALF, "{number}");
            assert_eq!(key.public().verify(&message, &signature), Ok(()));
            assert_eq!(
                key.public().verify(b"other", &signature),
                Err(SignatureError::Mismatch)
            );
            let other = PrivateKey::from_scalar(&[number + 1; 32]).unwrap();
            assert_eq!(
                other.public().verify(&message, &signature),
                Err(SignatureError::Mismatch)
            );
        }
    }

    #[test]
    fn broken_signatures_are_errors() {
        let key = PrivateKey::from_scalar(&[9; 32]).unwrap();
        let signature = key.sign(b"m");
        for length in 0..signature.len() {
            assert_eq!(
                key.public().verify(b"m", &signature[..length]),
                Err(SignatureError::Malformed)
            );
        }
        let zero = encode(&[0], &[1]);
        assert_eq!(
            key.public().verify(b"m", &zero),
            Err(SignatureError::Malformed)
        );
        let long = [&signature[..], &[0]].concat();
        assert_eq!(
            key.public().verify(b"m", &long),
            Err(SignatureError::Malformed)
        );
        warm();
    }
}
