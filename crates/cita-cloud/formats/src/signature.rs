//! Transaction signatures, in the format that a chain's KMS creates and verifies.
//!
//! The `sm` family uses SM2 with the default identifier and encodes r || s || public key (128 bytes). The `eth` family encodes r || s
//! || recovery ID (65 bytes). Both sign the transaction hash. Nonces follow RFC 6979, so signatures are deterministic.

use k256::ecdsa::SigningKey as EthKey;
use k256::elliptic_curve::sec1::ToSec1Point;
use sm2::dsa::SigningKey as SmKey;
use sm2::dsa::signature::Signer as _;

use crate::account::Account;
use crate::v6::Family;

/// The distinguishing identifier that CITA-Cloud uses for all SM2 signatures.
const SM2_ID: &str = "1234567812345678";

/// Signs a transaction hash with a 32-byte big-endian scalar. Returns `None` if the scalar is not a valid key.
#[must_use]
pub fn sign(family: Family, private: &[u8; 32], hash: &[u8; 32]) -> Option<Vec<u8>> {
    match family {
        Family::Sm => {
            let account = Account::from_private(private).ok()?;
            let key = SmKey::from_slice(SM2_ID, private).ok()?;
            let signature = key.try_sign(hash).ok()?;
            let mut bytes = signature.to_bytes().to_vec();
            bytes.extend_from_slice(account.public());
            Some(bytes)
        }
        Family::Eth => {
            let key = EthKey::from_slice(private).ok()?;
            let (signature, recovery) = key.sign_prehash_recoverable(hash);
            let mut bytes = signature.to_bytes().to_vec();
            bytes.push(recovery.to_byte());
            Some(bytes)
        }
    }
}

/// Returns the public key of a scalar as X || Y, or `None` if the scalar is not a valid key.
#[must_use]
pub fn public_key(family: Family, private: &[u8; 32]) -> Option<[u8; 64]> {
    match family {
        Family::Sm => Some(*Account::from_private(private).ok()?.public()),
        Family::Eth => {
            let key = k256::SecretKey::from_slice(private).ok()?;
            let point = key.public_key().to_sec1_point(false);
            // Drop the `04` prefix that marks an uncompressed point.
            point.as_bytes().last_chunk().copied()
        }
    }
}

/// Returns the address of a scalar, or `None` if the scalar is not a valid key.
#[must_use]
pub fn address(family: Family, private: &[u8; 32]) -> Option<[u8; 20]> {
    Some(address_of_public(family, &public_key(family, private)?))
}

/// Returns the address of a public key.
#[must_use]
pub fn address_of_public(family: Family, public: &[u8; 64]) -> [u8; 20] {
    family
        .hash(public)
        .last_chunk()
        .copied()
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use k256::ecdsa::{RecoveryId, Signature as EthSignature, VerifyingKey as EthPublic};
    use sm2::dsa::signature::Verifier as _;
    use sm2::dsa::{Signature as SmSignature, VerifyingKey as SmPublic};

    use super::*;
    use crate::vectors::{bytes, cases};

    #[test]
    fn a_signature_of_sm_brings_its_public_key_along_and_is_valid_by_it() {
        let signed = sign(Family::Sm, &[7; 32], &[9; 32]).unwrap();
        assert_eq!(signed.len(), 128);
        let account = Account::from_private(&[7; 32]).unwrap();
        assert_eq!(signed[64..], account.public()[..]);
        let mut point = vec![4];
        point.extend_from_slice(&signed[64..]);
        let public = SmPublic::from_sec1_bytes(SM2_ID, &point).unwrap();
        let signature = SmSignature::from_slice(&signed[..64]).unwrap();
        assert!(public.verify(&[9; 32], &signature).is_ok());
        assert!(public.verify(&[8; 32], &signature).is_err());
    }

    #[test]
    fn a_signature_of_eth_tells_who_made_it() {
        let signed = sign(Family::Eth, &[7; 32], &[9; 32]).unwrap();
        assert_eq!(signed.len(), 65);
        let signature = EthSignature::from_slice(&signed[..64]).unwrap();
        let recovery = RecoveryId::from_byte(signed[64]).unwrap();
        let public = EthPublic::recover_from_prehash(&[9; 32], &signature, recovery).unwrap();
        let own = EthKey::from_slice(&[7; 32]).unwrap();
        assert_eq!(&public, own.verifying_key());
    }

    #[test]
    fn vector_identity() {
        for case in cases("identity") {
            let private = bytes(&case, "private_key");
            for family in [Family::Sm, Family::Eth] {
                let expected = bytes(&case[family.name()], "address");
                assert_eq!(address(family, &private), Some(expected));
            }
        }
    }

    #[test]
    fn what_is_no_key_signs_nothing() {
        for family in [Family::Sm, Family::Eth] {
            assert_eq!(sign(family, &[0; 32], &[9; 32]), None);
        }
    }
}
