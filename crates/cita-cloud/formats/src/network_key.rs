//! The network key, with which a node encrypts its `network_p2p` sessions.
//!
//! `network run -k` reads the key from a file that holds `0x` and the 64 hex digits of a secp256k1 secret. Peers do not pin the key.
//! Without the prefix, the service drops the first two digits and exits with `SecretGenerationFailed`.

use core::fmt;

use k256::SecretKey;
use k256::elliptic_curve::sec1::ToSec1Point;
use zeroize::Zeroizing;

use crate::entropy::{EntropyError, EntropySource, draw};

/// A secp256k1 secret. It is zeroized on drop and redacted in `Debug` output.
pub struct NetworkKey(SecretKey);

impl NetworkKey {
    /// Generates a key, drawing 32 bytes at a time until they form a valid secret.
    ///
    /// Fails if the source returns the wrong number of bytes or never yields a valid secret.
    pub fn generate(entropy: &mut EntropySource<'_>) -> Result<Self, EntropyError> {
        draw(entropy, |secret: &[u8; 32]| {
            SecretKey::from_slice(secret).ok().map(Self)
        })
    }

    /// Parses an existing key file: `0x` and 64 hex digits. Returns `None` for any other content, because the service would not start with
    /// such a file.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut secret = Zeroizing::new([0; 32]);
        let digits = text.trim_end().strip_prefix("0x")?;
        hex::decode_to_slice(digits, secret.as_mut_slice()).ok()?;
        SecretKey::from_slice(secret.as_slice()).ok().map(Self)
    }

    /// Renders the key file, without a newline.
    #[must_use]
    pub fn render(&self) -> Zeroizing<String> {
        let secret = Zeroizing::new(self.0.to_bytes());
        let digits = Zeroizing::new(hex::encode(secret.as_slice()));
        Zeroizing::new(["0x", digits.as_str()].concat())
    }

    /// Returns the public key that other nodes see when they connect, as a compressed point of 66 hex digits. No CITA-Cloud service reads
    /// this value. The plugin stores it to identify the node's sessions, and to record that the private key exists.
    #[must_use]
    pub fn public_key(&self) -> String {
        hex::encode(self.0.public_key().to_sec1_point(true).as_bytes())
    }
}

impl fmt::Debug for NetworkKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NetworkKey([redacted])")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The order of secp256k1. A valid secret is nonzero and less than the order.
    const ORDER: [u8; 32] = [
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
        0xfe, 0xba, 0xae, 0xdc, 0xe6, 0xaf, 0x48, 0xa0, 0x3b, 0xbf, 0xd2, 0x5e, 0x8c, 0xd0, 0x36,
        0x41, 0x41,
    ];

    #[test]
    fn is_0x_and_64_digits() {
        let key = NetworkKey::generate(&mut |n| vec![0xab; n as usize]).unwrap();
        assert_eq!(key.render().as_str(), format!("0x{}", "ab".repeat(32)));
        assert_eq!(format!("{key:?}"), "NetworkKey([redacted])");
    }

    #[test]
    fn a_key_file_is_read_as_the_service_reads_it() {
        let digits = "ab".repeat(32);
        let key = NetworkKey::parse(&format!("0x{digits}\n")).unwrap();
        assert_eq!(key.render().as_str(), format!("0x{digits}"));
        let zero = format!("0x{}", "00".repeat(32));
        for wrong in ["", "0x", &digits, &zero, &format!("0x{digits}00")] {
            assert!(NetworkKey::parse(wrong).is_none(), "{wrong}");
        }
    }

    #[test]
    fn only_secrets_below_the_order_are_taken() {
        let mut last_good = ORDER.to_vec();
        last_good[31] -= 1;
        let mut draws = vec![last_good.clone(), vec![0; 32], ORDER.to_vec()];
        let key = NetworkKey::generate(&mut |_| draws.pop().unwrap()).unwrap();
        assert_eq!(
            key.render().as_str(),
            format!("0x{}", hex::encode(last_good))
        );
    }

    #[test]
    fn the_public_key_of_one_is_the_generator() {
        let mut secret = vec![0; 32];
        secret[31] = 1;
        let key = NetworkKey::generate(&mut |_| secret.clone()).unwrap();
        assert_eq!(
            key.public_key(),
            "0279be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"
        );
    }
}
