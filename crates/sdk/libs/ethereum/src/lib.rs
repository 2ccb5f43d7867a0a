//! What the chains of the Ethereum family have in common: addresses, RLP, and the genesis block with its hash.
//!
//! Whoever writes a client for such a stack gives the hash of block 0 as a fact, and [`genesis_hash`] makes it of the file that
//! the client reads. The SDK has this crate as `ethereum`, by the feature of that name. It knows no plugins and has no entropy.
//!
//! Headers have the fifteen fields of the time before London, as `GoQuorum` writes them, and Besu without `londonBlock`.

pub mod address;
pub mod block;
pub mod extra_data;
pub mod keccak;
pub mod quantity;
pub mod rlp;

mod trie;
// The tests of two crates read the same vectors, and these here not all of them.
#[cfg(test)]
#[allow(dead_code)]
#[path = "../../../../quorum/formats/src/vectors.rs"]
mod vectors;

use block::{Block, BlockError, BlockHash};

/// The hash of block 0 that a client makes of a genesis file. `Display` gives `0x` and 64 hex digits, as the fact `genesisHash` has
/// it.
///
/// # Errors
/// When the text is no genesis file: see [`Block::parse`].
pub fn genesis_hash(json: &str) -> Result<BlockHash, BlockError> {
    Ok(Block::parse(json)?.hash())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{cases, text};

    /// `customg` of `core/genesis_test.go` in go-ethereum, as a file.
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
