//! The genesis block, its hash, and the `genesis.json` file that defines it.
//!
//! The consensus determines the extra data, the difficulty, the mix hash and part of `config`. The other fields are the same for every
//! consensus. The file uses the key names from the client's documentation. For Raft, qubernetes writes four of these names in lowercase.
//! The client accepts that spelling, but other programs do not.

pub mod besu;
pub mod check;
pub mod config;
pub mod consensus;
pub mod summary;
pub mod transition;

use std::collections::BTreeMap;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use thiserror::Error;

pub use plugin_ethereum::block;
pub use plugin_ethereum::block::{Allocation, ISTANBUL_MIX_HASH};

use crate::address::Address;
use crate::genesis::block::Block;
use crate::genesis::config::ChainConfig;
use crate::quantity::Quantity;

/// The initial balance that qubernetes gives every account: 10^27 wei.
pub const BALANCE: &str = "1000000000000000000000000000";

/// The gas limit of the first block.
pub const GAS_LIMIT: u64 = 0xE000_0000;

/// The mix hash of Raft.
pub const RAFT_MIX_HASH: [u8; 32] = *b"\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0duralexsedlex";

/// A JSON serialization error. It cannot occur with these types.
#[derive(Debug, Error)]
#[error("cannot serialize the genesis file as JSON")]
pub struct RenderError(#[source] serde_json::Error);

/// The content of a genesis file: block 0 and the chain configuration.
#[derive(Debug, Clone, PartialEq)]
pub struct Genesis {
    /// The prefunded accounts, in file order.
    pub alloc: Vec<(Address, Allocation)>,
    /// The beneficiary of the genesis block: the zero address.
    pub coinbase: Address,
    /// The chain configuration. It is not hashed, so two networks with the same genesis hash can have different rules.
    pub config: ChainConfig,
    /// The difficulty: 0 for Raft, otherwise 1.
    pub difficulty: Quantity,
    /// The extra data, which encodes the initial validators or signers.
    pub extra_data: Vec<u8>,
    /// The gas limit of the genesis block.
    pub gas_limit: u64,
    /// The mix hash, which identifies the consensus.
    pub mix_hash: [u8; 32],
    /// The nonce: 0.
    pub nonce: u64,
    /// The timestamp in seconds. It is 0, so that the same configuration always produces the same block.
    pub timestamp: u64,
    /// The parent hash: all zeros.
    pub parent_hash: [u8; 32],
}

impl Genesis {
    /// Creates the genesis block for `config`. `members` are the validators (node key addresses) or the Clique signers (account
    /// addresses), in configuration order.
    #[must_use]
    pub fn new(
        config: ChainConfig,
        members: &[Address],
        alloc: Vec<(Address, Allocation)>,
    ) -> Self {
        let consensus = &config.consensus;
        Self {
            alloc,
            coinbase: Address::default(),
            difficulty: Quantity::from(consensus.difficulty()),
            extra_data: consensus.extra_data(members),
            gas_limit: GAS_LIMIT,
            mix_hash: consensus.mix_hash(),
            nonce: 0,
            timestamp: 0,
            parent_hash: [0; 32],
            config,
        }
    }

    /// Renders the file as JSON with two-space indentation and a trailing newline.
    pub fn render(&self) -> Result<String, RenderError> {
        let mut text = serde_json::to_string_pretty(&self.file()).map_err(RenderError)?;
        text.push('\n');
        Ok(text)
    }

    /// Returns the block that the client builds from the file.
    #[must_use]
    pub fn block(&self) -> Block {
        Block {
            parent_hash: self.parent_hash,
            coinbase: self.coinbase,
            difficulty: self.difficulty,
            number: 0,
            gas_limit: self.gas_limit,
            gas_used: 0,
            timestamp: self.timestamp,
            extra_data: self.extra_data.clone(),
            mix_hash: self.mix_hash,
            nonce: self.nonce,
            alloc: self.alloc.iter().cloned().collect(),
        }
    }

    fn file(&self) -> File<'_> {
        File {
            alloc: Alloc(&self.alloc),
            coinbase: self.coinbase,
            config: &self.config,
            difficulty: self.difficulty.hex(),
            extra_data: to_hex(&self.extra_data),
            gas_limit: format!("{:#x}", self.gas_limit),
            mix_hash: to_hex(&self.mix_hash),
            nonce: format!("{:#x}", self.nonce),
            parent_hash: to_hex(&self.parent_hash),
            timestamp: format!("{:#x}", self.timestamp),
        }
    }
}

fn to_hex(bytes: &[u8]) -> String {
    format!("0x{}", hex::encode(bytes))
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct File<'a> {
    alloc: Alloc<'a>,
    coinbase: Address,
    config: &'a ChainConfig,
    difficulty: String,
    extra_data: String,
    gas_limit: String,
    mix_hash: String,
    nonce: String,
    parent_hash: String,
    timestamp: String,
}

/// Serializes accounts as the `alloc` of a genesis file.
#[derive(Debug)]
pub struct Alloc<'a>(pub &'a [(Address, Allocation)]);

impl Serialize for Alloc<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let accounts = self.0.iter().map(|(address, of)| (address, Account(of)));
        serializer.collect_map(accounts)
    }
}

struct Account<'a>(&'a Allocation);

impl Serialize for Account<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Allocation {
            balance,
            nonce,
            code,
            storage,
        } = self.0;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("balance", &balance.to_string())?;
        if *nonce != 0 {
            map.serialize_entry("nonce", &format!("{nonce:#x}"))?;
        }
        if !code.is_empty() {
            map.serialize_entry("code", &to_hex(code))?;
        }
        if !storage.is_empty() {
            let hexed: BTreeMap<String, String> = storage
                .iter()
                .map(|(key, value)| (to_hex(key), to_hex(value)))
                .collect();
            map.serialize_entry("storage", &hexed)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests;
