//! The account of a node or of the super admin: a private scalar and the address derived from it.
//!
//! The scalar serves as two private keys, so it must be valid on two curves. The controller signs on the chain's curve, and
//! `consensus_overlord` signs votes on BLS12-381.

use core::fmt;

use k256::elliptic_curve::sec1::ToSec1Point;
use thiserror::Error;
use zeroize::Zeroizing;

use super::Family;
use crate::account;
use crate::entropy::{EntropyError, EntropySource, draw};

/// The group order of BLS12-381, big-endian. A valid secret is less than the order.
const BLS_ORDER: [u8; 32] = [
    0x73, 0xed, 0xa7, 0x53, 0x29, 0x9d, 0x7d, 0x48, 0x33, 0x39, 0xd8, 0x08, 0x09, 0xa1, 0xd8, 0x05,
    0x53, 0xbd, 0xa4, 0x02, 0xff, 0xfe, 0x5b, 0xfe, 0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x01,
];

/// The error for a scalar that is not a valid private key in release 6.7.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("invalid private key: the scalar must be nonzero and less than the order of BLS12-381")]
pub struct InvalidPrivateKey;

/// A constructor that creates an account from a scalar: [`Account::sm`] or [`Account::eth`].
pub type AccountOfScalar = fn(&[u8; 32]) -> Result<Account, InvalidPrivateKey>;

/// A private scalar and its address. The scalar is zeroized on drop and redacted in `Debug` output.
pub struct Account {
    private: Zeroizing<[u8; 32]>,
    address: [u8; 20],
}

impl Account {
    /// Generates an account, drawing 32 bytes at a time until they form a valid scalar.
    ///
    /// Fails if the source returns the wrong number of bytes or never yields a valid scalar.
    pub fn generate(
        entropy: &mut EntropySource<'_>,
        of_scalar: AccountOfScalar,
    ) -> Result<Self, EntropyError> {
        draw(entropy, |scalar| of_scalar(scalar).ok())
    }

    /// Creates an `sm` account from a 32-byte big-endian scalar. Fails unless the scalar is nonzero and less than the order of
    /// BLS12-381.
    pub fn sm(scalar: &[u8; 32]) -> Result<Self, InvalidPrivateKey> {
        check(scalar)?;
        let key = account::Account::from_private(scalar).map_err(|_| InvalidPrivateKey)?;
        Ok(Self::new(scalar, Family::Sm, key.public()))
    }

    /// Like [`Self::sm`], for the `eth` crypto family.
    pub fn eth(scalar: &[u8; 32]) -> Result<Self, InvalidPrivateKey> {
        check(scalar)?;
        let key = k256::SecretKey::from_slice(scalar).map_err(|_| InvalidPrivateKey)?;
        let point = key.public_key().to_sec1_point(false);
        // Drop the `04` prefix that marks an uncompressed point.
        let public = point.as_bytes().get(1..).unwrap_or_default();
        Ok(Self::new(scalar, Family::Eth, public))
    }

    fn new(scalar: &[u8; 32], family: Family, public: &[u8]) -> Self {
        let hash = family.hash(public);
        let mut address = [0; 20];
        for (to, from) in address.iter_mut().zip(hash.iter().skip(12)) {
            *to = *from;
        }
        Self {
            private: Zeroizing::new(*scalar),
            address,
        }
    }

    /// Returns the content of the `private_key` file: 64 hex digits.
    #[must_use]
    pub fn private_key(&self) -> Zeroizing<String> {
        Zeroizing::new(hex::encode(self.private.as_slice()))
    }

    /// Returns the content of the `node_address` file: 40 hex digits.
    #[must_use]
    pub fn address(&self) -> String {
        hex::encode(self.address)
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Account")
            .field("address", &self.address())
            .field("private", &"[redacted]")
            .finish()
    }
}

/// Checks that a scalar is nonzero and less than [`BLS_ORDER`]. Both are big-endian, so byte order equals numeric order.
fn check(scalar: &[u8; 32]) -> Result<(), InvalidPrivateKey> {
    if *scalar == [0; 32] || *scalar >= BLS_ORDER {
        return Err(InvalidPrivateKey);
    }
    Ok(())
}

/// Parses a `private_key` file as the services do: 64 hex digits with an optional `0x` prefix, ignoring surrounding whitespace.
/// Returns `None` for any other content.
#[must_use]
pub fn parse_private_key(text: &str) -> Option<Zeroizing<[u8; 32]>> {
    let text = text.trim();
    let mut scalar = Zeroizing::new([0; 32]);
    hex::decode_to_slice(
        text.strip_prefix("0x").unwrap_or(text),
        scalar.as_mut_slice(),
    )
    .ok()?;
    Some(scalar)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{bytes, cases, text};

    #[test]
    fn vector_identity() {
        let mut compared = 0;
        for case in cases("identity") {
            let scalar: [u8; 32] = bytes(&case, "private_key");
            // Expect an error if the private key is too large for release 6.7. Some test vectors have keys that only older releases accept.
            if scalar >= BLS_ORDER {
                assert_eq!(Account::sm(&scalar).err(), Some(InvalidPrivateKey));
                continue;
            }
            let of: [(AccountOfScalar, &str); 2] = [(Account::sm, "sm"), (Account::eth, "eth")];
            for (of_scalar, family) in of {
                let account = of_scalar(&scalar).unwrap();
                assert_eq!(account.address(), text(&case[family], "address"));
                assert_eq!(account.private_key().as_str(), text(&case, "private_key"));
            }
            compared += 1;
        }
        assert!(compared >= 3);
    }

    #[test]
    fn a_scalar_is_below_the_order_of_both_curves() {
        let mut last_good = BLS_ORDER;
        last_good[31] -= 1;
        assert!(Account::sm(&last_good).is_ok() && Account::eth(&last_good).is_ok());
        for refused in [[0; 32], BLS_ORDER, [0xff; 32]] {
            assert_eq!(Account::sm(&refused).err(), Some(InvalidPrivateKey));
            assert_eq!(Account::eth(&refused).err(), Some(InvalidPrivateKey));
        }
    }

    #[test]
    fn invalid_draws_are_replaced() {
        let mut draws = vec![vec![1; 32], vec![0x80; 32], vec![0; 32]];
        let account = Account::generate(&mut |_| draws.pop().unwrap(), Account::sm).unwrap();
        assert_eq!(account.private_key().as_str(), "01".repeat(32));
    }

    #[test]
    fn a_key_file_is_read_as_the_services_read_it() {
        let digits = "01".repeat(32);
        for fine in [
            digits.clone(),
            format!("0x{digits}"),
            format!(" {digits}\n"),
        ] {
            assert_eq!(parse_private_key(&fine).as_deref(), Some(&[1; 32]));
        }
        for wrong in ["", "0x", &digits[1..], &format!("{digits}00")] {
            assert!(parse_private_key(wrong).is_none(), "{wrong}");
        }
    }

    #[test]
    fn debug_hides_the_key() {
        let shown = format!("{:?}", Account::sm(&[1; 32]).unwrap());
        assert!(shown.contains("38b8de2a4c0760ce288e5d88bf4d6c6b3b2ce0a0"));
        assert!(shown.contains("redacted") && !shown.contains("0101"));
    }
}
