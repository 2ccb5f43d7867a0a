//! The genesis block: `genesis.toml` and the hash of block 0.
//!
//! All nodes of a chain need the same timestamp and previous hash. A difference of one millisecond results in a different chain.
//! The hash formula was verified against a live node.

use sm3::{Digest, Sm3};

use crate::protobuf::{BlockHeader, Message as _};

/// The content of `genesis.toml`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Genesis {
    /// The Unix time at which the chain was created, in milliseconds.
    pub timestamp_ms: u64,
    /// The hash of the previous block, which is all zeros for a new chain.
    pub prevhash: [u8; 32],
}

impl Genesis {
    /// The name of the file.
    pub const FILE_NAME: &str = "genesis.toml";

    /// Creates the genesis block of a new chain.
    #[must_use]
    pub const fn new(timestamp_ms: u64) -> Self {
        Self {
            timestamp_ms,
            prevhash: [0; 32],
        }
    }

    /// Parses a `prevhash` value: `0x` and 64 hex digits.
    /// Without the prefix, the controller would drop two digits and start a different chain.
    #[must_use]
    pub fn parse_prevhash(text: &str) -> Option<[u8; 32]> {
        let mut hash = [0; 32];
        hex::decode_to_slice(text.strip_prefix("0x")?, &mut hash).ok()?;
        Some(hash)
    }

    /// Returns the hash of block 0 as `0x` and 64 hex digits.
    #[must_use]
    pub fn block_hash_text(&self) -> String {
        format!("0x{}", hex::encode(self.block_hash_sm()))
    }

    /// Renders the file, byte for byte as `runner_k8s` writes it.
    #[must_use]
    pub fn render(&self) -> String {
        format!(
            "timestamp = {}\nprevhash = \"0x{}\"\n",
            self.timestamp_ms,
            hex::encode(self.prevhash)
        )
    }

    /// Encodes the header of block 0 in protobuf. The transactions root and the proposer are 32 zero bytes.
    #[must_use]
    pub fn encoded_header(&self) -> Vec<u8> {
        let header = BlockHeader {
            prevhash: self.prevhash.to_vec(),
            timestamp: self.timestamp_ms,
            transactions_root: vec![0; 32],
            proposer: vec![0; 32],
        };
        header.encode_to_vec()
    }

    /// Returns the hash of block 0 for the `sm` crypto family, which is the SM3 hash of the header.
    #[must_use]
    pub fn block_hash_sm(&self) -> [u8; 32] {
        Sm3::digest(self.encoded_header()).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{bytes, cases, golden_files, text};

    #[test]
    fn vector_genesis_block_hash() {
        for case in cases("genesis_block_hash") {
            let genesis = Genesis {
                timestamp_ms: case["timestamp"].as_u64().unwrap(),
                prevhash: bytes(&case, "prevhash"),
            };
            assert_eq!(
                hex::encode(genesis.encoded_header()),
                text(&case, "encoded_header")
            );
            assert_eq!(genesis.block_hash_sm(), bytes(&case, "genesis_hash_sm"));
        }
    }

    #[test]
    fn vector_golden_files() {
        // Use a fixed time, because the test vectors for local clusters contain only a placeholder for the time.
        let genesis = Genesis::new(1_618_560_000_000);
        for golden in golden_files(Genesis::FILE_NAME) {
            let expected = golden.text.replace("<now in ms>", "1618560000000");
            assert_eq!(genesis.render(), expected, "{}", golden.scenario);
        }
    }

    #[test]
    fn a_zero_time_is_absent_as_protobuf_wants() {
        assert_eq!(Genesis::new(0).encoded_header().len(), 3 * 34);
        assert_eq!(Genesis::new(127).encoded_header().len(), 3 * 34 + 2);
        assert_eq!(Genesis::new(128).encoded_header().len(), 3 * 34 + 3);
        assert_eq!(Genesis::new(u64::MAX).encoded_header().len(), 3 * 34 + 11);
    }
}
