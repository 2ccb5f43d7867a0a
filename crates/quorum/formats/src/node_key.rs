//! The node key, which identifies a node to its peers and, with Istanbul and QBFT, as a validator.
//!
//! The `nodekey` file holds the private key as 64 lowercase hex digits. The generating tool writes no trailing newline and editors add
//! one; the client accepts both. The `enode` file holds the public key as 128 digits, and `nodekeyaddress` holds the checksummed
//! address. Both end with a newline.

use core::fmt;

use thiserror::Error;
use zeroize::Zeroizing;

use crate::address::Address;
use crate::enode::NodeId;
use crate::entropy::{EntropyError, EntropySource};
use crate::key_pair::{InvalidPrivateKey, KeyPair};

/// An error from parsing a `nodekey` file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NodeKeyError {
    /// The text is not 64 hex digits. The error omits the text, because it is secret.
    #[error("invalid node key: expected 64 hex digits")]
    Malformed,
    /// The digits are not a valid private key.
    #[error(transparent)]
    Invalid(#[from] InvalidPrivateKey),
}

/// The key of a node.
#[derive(Debug)]
pub struct NodeKey(KeyPair);

impl NodeKey {
    /// Generates a random node key. Reads 32 bytes from `entropy`, and repeats until the bytes are a valid private key.
    ///
    /// Fails if `entropy` returns the wrong number of bytes or never yields a valid key.
    pub fn generate(entropy: &mut EntropySource<'_>) -> Result<Self, EntropyError> {
        KeyPair::generate(entropy).map(Self)
    }

    /// Creates a key from a 32-byte big-endian scalar. Fails if the scalar is zero or not below the curve order.
    pub fn from_private(scalar: &[u8; 32]) -> Result<Self, InvalidPrivateKey> {
        KeyPair::from_private(scalar).map(Self)
    }

    /// Parses a key file of either client: 64 hex digits, with an optional `0x`. Surrounding whitespace is ignored.
    ///
    /// Fails if the text has another format or is not a valid private key.
    pub fn parse(file: &str) -> Result<Self, NodeKeyError> {
        let text = file.trim();
        let digits = text.strip_prefix("0x").unwrap_or(text);
        let mut scalar = Zeroizing::new([0; 32]);
        hex::decode_to_slice(digits, scalar.as_mut_slice()).map_err(|_| NodeKeyError::Malformed)?;
        Ok(Self::from_private(&scalar)?)
    }

    /// Returns the key pair, for signing.
    #[must_use]
    pub const fn pair(&self) -> &KeyPair {
        &self.0
    }

    /// Returns the public key, which identifies the node to its peers.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        NodeId::of_public_key(*self.0.public())
    }

    /// Returns the node's address, which identifies it as an Istanbul or QBFT validator.
    #[must_use]
    pub fn address(&self) -> Address {
        self.0.address()
    }

    /// Returns the content of the `nodekey` file: 64 lowercase hex digits without a newline.
    #[must_use]
    pub fn key_file(&self) -> Zeroizing<String> {
        Zeroizing::new(hex::encode(self.0.private()))
    }
}

impl From<KeyPair> for NodeKey {
    fn from(pair: KeyPair) -> Self {
        Self(pair)
    }
}

impl fmt::Display for NodeKey {
    /// Prints only the public key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{text, vector};

    #[test]
    fn vector_nodekeys() {
        for case in vector("nodekeys").as_array().unwrap() {
            let key = NodeKey::parse(text(case, "nodekey_hex")).unwrap();
            assert_eq!(key.key_file().as_str(), text(case, "nodekey_hex"));
            assert_eq!(key.id().to_string(), text(case, "enode_id_128hex"));
            assert_eq!(key.address().to_string(), text(case, "address_eip55"));
            if let Some(published) = case["published"]["enode_id"].as_str() {
                assert_eq!(key.id().to_string(), published);
            }
        }
    }

    #[test]
    fn white_space_and_a_prefix_are_accepted_and_other_texts_refused() {
        let digits = "01".repeat(32);
        for good in [
            digits.clone(),
            format!("{digits}\n"),
            format!("{digits}\r\n"),
            format!("0x{digits}"),
            format!("\n 0x{digits} \t\r\n\r\n \n"),
        ] {
            assert!(NodeKey::parse(&good).is_ok(), "{good:?}");
        }
        for wrong in [
            format!("0x0x{digits}"),
            format!("{digits}\n{digits}"),
            digits[..62].to_owned(),
            String::new(),
        ] {
            assert_eq!(NodeKey::parse(&wrong).err(), Some(NodeKeyError::Malformed));
        }
        assert_eq!(
            NodeKey::parse(&"00".repeat(32)).err(),
            Some(NodeKeyError::Invalid(InvalidPrivateKey))
        );
    }
}
