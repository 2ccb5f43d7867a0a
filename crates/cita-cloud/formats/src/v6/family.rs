//! The crypto families. Each chain uses one family, which is compiled into its services.

use core::fmt;
use core::str::FromStr;

use sha3::Keccak256;
use sm3::{Digest, Sm3};
use thiserror::Error;

use crate::genesis::Genesis;

/// The curve and hash function that a chain uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Family {
    /// SM2 and SM3.
    #[default]
    Sm,
    /// secp256k1 and Keccak-256.
    Eth,
}

/// The error for an unknown crypto family name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("unknown crypto family {0:?}: expected sm or eth")]
pub struct FamilyError(String);

impl Family {
    /// Returns the family's name. The Cargo feature that builds the services for this family has the same name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sm => "sm",
            Self::Eth => "eth",
        }
    }

    /// Hashes `bytes` with the family's hash function.
    #[must_use]
    pub fn hash(self, bytes: &[u8]) -> [u8; 32] {
        match self {
            Self::Sm => Sm3::digest(bytes).into(),
            Self::Eth => Keccak256::digest(bytes).into(),
        }
    }

    /// Returns the hash of block 0 as `0x` and 64 hex digits.
    #[must_use]
    pub fn genesis_hash(self, genesis: &Genesis) -> String {
        format!("0x{}", hex::encode(self.hash(&genesis.encoded_header())))
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Family {
    type Err = FamilyError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        [Self::Sm, Self::Eth]
            .into_iter()
            .find(|family| family.name() == text)
            .ok_or_else(|| FamilyError(text.to_owned()))
    }
}

/// Returns the chain ID that `cloud-config` assigns in both families: the SM3 hash of the chain's name, as 64 hex digits.
#[must_use]
pub fn chain_id(chain_name: &str) -> String {
    hex::encode(Sm3::digest(chain_name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{bytes, cases, text};

    #[test]
    fn vector_genesis_block_hash() {
        for case in cases("genesis_block_hash") {
            let genesis = Genesis {
                timestamp_ms: case["timestamp"].as_u64().unwrap(),
                prevhash: bytes(&case, "prevhash"),
            };
            for (family, key) in [
                (Family::Sm, "genesis_hash_sm"),
                (Family::Eth, "genesis_hash_eth"),
            ] {
                let expected = format!("0x{}", text(&case, key));
                assert_eq!(family.genesis_hash(&genesis), expected);
            }
        }
    }

    #[test]
    fn vector_chain_id() {
        for case in cases("chain_id") {
            assert_eq!(
                chain_id(text(&case, "chain_name")),
                text(&case, "cloud_config")
            );
        }
    }

    #[test]
    fn a_family_is_known_by_its_name() {
        for family in [Family::Sm, Family::Eth] {
            assert_eq!(family.to_string().parse(), Ok(family));
        }
        let refused = "SM".parse::<Family>().unwrap_err();
        assert_eq!(
            refused.to_string(),
            "unknown crypto family \"SM\": expected sm or eth"
        );
    }
}
