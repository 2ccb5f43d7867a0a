//! The chain ID in `init_sys_config.toml`: 32 bytes, written as `0x` and 64 hex digits.

use core::fmt;
use core::str::FromStr;

use sha2::{Digest, Sha256};
use thiserror::Error;

/// A chain ID, which displays as `0x` and 64 lowercase hex digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ChainId([u8; 32]);

impl ChainId {
    /// The chain ID 1. CITA-Cloud's original deployment tool, `runner_k8s`, gives this ID to every chain.
    ///
    /// Chains should have different IDs, because only the ID ties a transaction to its chain. Prefer [`ChainId::of_name`] unless you need
    /// this exact value.
    pub const SEED: Self = Self(one());

    /// Derives the ID as the SHA-256 hash of the chain's name, as `runner_k8s` has done since 2021-04-16.
    #[must_use]
    pub fn of_name(chain_name: &str) -> Self {
        Self(Sha256::digest(chain_name).into())
    }

    /// Returns the raw bytes of the ID.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// The error for a string that is not a valid chain ID.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("invalid chain ID {0:?}: expected 0x followed by 64 hex digits")]
pub struct ChainIdError(String);

impl FromStr for ChainId {
    type Err = ChainIdError;

    /// Parses `0x` and 64 hex digits of either case. Without the prefix, the controller would drop two digits and use the wrong ID.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let refused = || ChainIdError(text.to_owned());
        let digits = text.strip_prefix("0x").ok_or_else(refused)?;
        let mut id = [0; 32];
        hex::decode_to_slice(digits, &mut id).map_err(|_| refused())?;
        Ok(Self(id))
    }
}

impl fmt::Display for ChainId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0x{}", hex::encode(self.0))
    }
}

const fn one() -> [u8; 32] {
    let mut id = [0; 32];
    id[31] = 1;
    id
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{cases, text};

    #[test]
    fn vector_chain_id() {
        for case in cases("chain_id") {
            let name = text(&case, "chain_name");
            assert_eq!(ChainId::SEED.to_string(), text(&case, "seed_runner_k8s"));
            assert_eq!(
                ChainId::of_name(name).to_string(),
                text(&case, "runner_k8s_v5")
            );
            // Check the chain ID that CITA-Cloud's newer `cloud-config` tool derives: the SM3 hash of the chain's name. `ChainId` has no
            // method for this hash, so the test computes it.
            assert_eq!(
                hex::encode(sm3::Sm3::digest(name)),
                text(&case, "cloud_config")
            );
        }
    }

    #[test]
    fn an_id_is_read_back_and_nothing_shorter() {
        let written = ChainId::of_name("c").to_string();
        assert_eq!(written.parse::<ChainId>(), Ok(ChainId::of_name("c")));
        assert!(written[2..].parse::<ChainId>().is_err());
        assert!(written[..64].parse::<ChainId>().is_err());
    }
}
