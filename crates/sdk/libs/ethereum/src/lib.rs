//! Shared formats of Ethereum-based chains: addresses, RLP, and the genesis block with its hash.
//!
//! A client plugin for such a chain must provide the hash of block 0 as a fact. [`genesis_hash`] computes it from the genesis file. The
//! SDK re-exports this crate as `ethereum` if that feature is enabled. The crate does not depend on the plugin API and uses no entropy.
//!
//! Headers have the fifteen pre-London fields. `GoQuorum` always uses this format, and Besu uses it without `londonBlock`.

pub mod address;
pub mod block;
pub mod extra_data;
pub mod keccak;
pub mod quantity;
pub mod rlp;

mod trie;
// This module of test vectors is shared with another crate, so some of its helpers are unused here.
#[cfg(test)]
#[allow(dead_code)]
#[path = "../../../../quorum/formats/src/vectors.rs"]
mod vectors;

use block::{Block, BlockError, BlockHash};

/// Returns the hash of the block 0 that a client builds from a genesis file. `Display` formats it as `0x` and 64 hex digits, as the
/// `genesisHash` fact requires.
///
/// Fails if the file is invalid; see [`Block::parse`].
pub fn genesis_hash(json: &str) -> Result<BlockHash, BlockError> {
    Ok(Block::parse(json)?.hash())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{cases, text};

    /// The `customg` genesis from go-ethereum's `core/genesis_test.go`, as JSON.
    const PUBLISHED: &str = r#"{
        "difficulty": "0x20000",
        "gasLimit": "4712388",
        "alloc": {"0x0100000000000000000000000000000000000000": {
            "balance": "1",
            "storage": {
                "0x0100000000000000000000000000000000000000000000000000000000000000":
                "0x0100000000000000000000000000000000000000000000000000000000000000"
            }
        }}
    }"#;

    #[test]
    fn vector_genesis_hash_published_by_geth() {
        let hash = genesis_hash(PUBLISHED).unwrap().to_string();
        assert_eq!(
            hash,
            "0x89c99d90b79719238d2645c7642f2c9295246e80775b38cfd162b696817fbd50"
        );
        assert_eq!(hash, text(&cases("genesis_hash")[0], "published_hash"));
    }

    #[test]
    fn what_is_no_genesis_file_is_refused() {
        assert!(genesis_hash("[]").is_err());
        let fault = genesis_hash(r#"{"difficulty": "0x1", "gasLimit": "0x1"}"#).unwrap_err();
        assert_eq!(fault.to_string(), "the genesis file has no alloc");
    }
}
