//! The block that a client builds from a genesis file, and its hash, which identifies the network.
//!
//! Nodes with different genesis hashes never become peers. The hash covers the accounts and the header, but not `config`. Like Ethereum
//! clients, this parser ignores the case of JSON keys. It rejects two JSON keys that differ only in case, because other parsers disagree
//! on which key wins.

mod file;

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Map, Value};
use thiserror::Error;

use crate::address::Address;
use crate::extra_data::bft::{Bft, Dialect};
use crate::extra_data::istanbul::Istanbul;
use crate::keccak::keccak256;
use crate::quantity::Quantity;
use crate::rlp::Item;
use crate::trie;

pub use file::{Entries, File};

/// The mix hash that Istanbul and QBFT blocks use. By convention, Clique uses it too. If a block has this mix hash, the Ethereum client
/// parses the extra data in the Istanbul format, and hashes the header without the seals.
pub const ISTANBUL_MIX_HASH: [u8; 32] = *b"ctical byzantine fault tolerance";

/// The gas limit that a client uses if the file sets 0.
const DEFAULT_GAS_LIMIT: u64 = 800_000_000;

/// An error from parsing a genesis file.
#[derive(Debug, Error)]
pub enum BlockError {
    /// The text is not a JSON object.
    #[error("the genesis file is not a JSON object: {}", shortened(.0))]
    Json(#[source] serde_json::Error),
    /// A JSON key that the Ethereum client requires is missing.
    #[error("the genesis file has no {0}")]
    Missing(&'static str),
    /// Two JSON keys differ only in case.
    #[error("the genesis file has {0} twice, with different capitalization")]
    Ambiguous(&'static str),
    /// A value has the wrong format.
    #[error("the genesis file has an invalid {key}: {value}")]
    Invalid {
        /// The key of the invalid value.
        key: &'static str,
        /// The invalid value.
        value: String,
    },
}

impl BlockError {
    /// Creates the error for an invalid value. A long value is shortened.
    #[must_use]
    pub fn invalid(key: &'static str, value: impl fmt::Display) -> Self {
        Self::Invalid {
            key,
            value: shortened(&value),
        }
    }

    /// Creates the error for a value that is a JSON number, although the Ethereum client requires a string.
    #[must_use]
    pub fn unquoted(key: &'static str, number: &serde_json::Number) -> Self {
        let value = format!("{number} must be in quotes");
        Self::Invalid { key, value }
    }

    /// Adds the address of the affected account to the error.
    #[must_use]
    pub fn of_account(self, address: &str) -> Self {
        let address = shortened(&address);
        match self {
            Self::Invalid { key, value } => Self::Invalid {
                key,
                value: format!("{value} (account {address})"),
            },
            Self::Missing(key) => Self::Invalid {
                key: "account",
                value: format!("{address} has no {key}"),
            },
            other => other,
        }
    }
}

/// Formats a value for an error message. A long value is shortened to its start and its end.
fn shortened(value: &dyn fmt::Display) -> String {
    const KEPT: usize = 40;
    let text = value.to_string();
    let count = text.chars().count();
    if count <= 2 * KEPT {
        return text;
    }
    let start: String = text.chars().take(KEPT).collect();
    let end: String = text.chars().skip(count.saturating_sub(KEPT)).collect();
    format!("{start}...{end}")
}

/// The hash of a block. `Display` gives `0x` and 64 hex digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct BlockHash(pub [u8; 32]);

/// The initial state of an account in the genesis block.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Allocation {
    /// The balance in wei.
    pub balance: Quantity,
    /// The account's transaction count. It is 0 unless the state was copied from another chain.
    pub nonce: u64,
    /// The code of a contract.
    pub code: Vec<u8>,
    /// The storage of a contract.
    pub storage: BTreeMap<[u8; 32], [u8; 32]>,
}

/// The header and accounts of a genesis block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// The parent hash, normally all zeros.
    pub parent_hash: [u8; 32],
    /// The beneficiary of the block.
    pub coinbase: Address,
    /// The difficulty, normally 0 for Raft and otherwise 1.
    pub difficulty: Quantity,
    /// The block number, normally 0.
    pub number: u64,
    /// The gas limit. If it is 0, the client uses its default.
    pub gas_limit: u64,
    /// The gas used, normally 0.
    pub gas_used: u64,
    /// The timestamp in seconds.
    pub timestamp: u64,
    /// The extra data, which encodes the initial validators or signers.
    pub extra_data: Vec<u8>,
    /// The mix hash, which identifies the consensus.
    pub mix_hash: [u8; 32],
    /// The nonce, normally 0.
    pub nonce: u64,
    /// The accounts in the initial state.
    pub alloc: BTreeMap<Address, Allocation>,
}

impl fmt::Display for BlockHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0x{}", hex::encode(self.0))
    }
}

impl Allocation {
    /// Creates an account with this balance in wei.
    #[must_use]
    pub fn of(balance: Quantity) -> Self {
        Self {
            balance,
            ..Self::default()
        }
    }
}

impl Block {
    /// Parses a genesis file. Fails if it is not a JSON object, lacks a required key, or has an invalid value.
    pub fn parse(json: &str) -> Result<Self, BlockError> {
        Self::of_file(File::parse(json)?)
    }

    /// Like [`Self::parse`], for a file whose JSON is already parsed.
    pub fn of_file(file: File) -> Result<Self, BlockError> {
        let File { fields, allocs } = file;
        if allocs.is_empty() {
            return Err(BlockError::Missing("alloc"));
        }
        let mut alloc = BTreeMap::new();
        for (key, account) in allocs.into_iter().flat_map(|(_, accounts)| accounts) {
            let address: Address = key
                .parse()
                .map_err(|_| BlockError::invalid("alloc", &key))?;
            let account = account
                .as_object()
                .ok_or_else(|| BlockError::invalid("alloc", &account))?;
            let account = read_account(&Object(account)).map_err(|fault| fault.of_account(&key))?;
            alloc.insert(address, account);
        }
        let object: Map<String, Value> = fields.into_iter().collect();
        let file = Object(&object);
        Ok(Self {
            parent_hash: file.array("parentHash")?,
            coinbase: Address::from_bytes(file.array("coinbase")?),
            difficulty: file
                .number("difficulty")?
                .ok_or(BlockError::Missing("difficulty"))?,
            number: file.word("number")?.unwrap_or_default(),
            gas_limit: file
                .word("gasLimit")?
                .ok_or(BlockError::Missing("gasLimit"))?,
            gas_used: file.word("gasUsed")?.unwrap_or_default(),
            timestamp: file.word("timestamp")?.unwrap_or_default(),
            extra_data: file.bytes("extraData")?,
            mix_hash: file.array("mixHash")?,
            nonce: file.word("nonce")?.unwrap_or_default(),
            alloc,
        })
    }

    /// Returns the root hash of the account trie.
    #[must_use]
    pub fn state_root(&self) -> [u8; 32] {
        trie::root(
            self.alloc
                .iter()
                .map(|(address, account)| (keccak256(address.as_bytes()), encode_account(account))),
        )
    }

    /// Returns the block hash as the Ethereum client computes it. If the block has the Istanbul mix hash, the seals that validators add
    /// after consensus are excluded from the hash. A new genesis block has no such seals.
    #[must_use]
    pub fn hash(&self) -> BlockHash {
        self.hash_with(Vec::new())
    }

    /// Like [`Self::hash`], but also hashes the header fields of London and later forks. In the header, those fields follow the nonce.
    #[must_use]
    pub fn hash_with(&self, later_fields: Vec<Item>) -> BlockHash {
        self.header_hash(self.hashed_extra_data(), later_fields)
    }

    /// Like [`Self::hash_with`], but hashes the complete extra data, including the round number and the seals. Besu hashes block 0 this
    /// way.
    #[must_use]
    pub fn unfiltered_hash(&self, later_fields: Vec<Item>) -> BlockHash {
        self.header_hash(self.extra_data.clone(), later_fields)
    }

    fn header_hash(&self, extra_data: Vec<u8>, later_fields: Vec<Item>) -> BlockHash {
        let empty_root = trie::root([]);
        let gas_limit = match self.gas_limit {
            0 => DEFAULT_GAS_LIMIT,
            limit => limit,
        };
        let mut header = vec![
            Item::bytes(self.parent_hash),
            Item::bytes(keccak256(&Item::List(Vec::new()).encode())),
            Item::bytes(*self.coinbase.as_bytes()),
            Item::bytes(self.state_root()),
            Item::bytes(empty_root),
            Item::bytes(empty_root),
            Item::bytes([0; 256]),
            Item::number(self.difficulty.as_bytes()),
            Item::number(&self.number.to_be_bytes()),
            Item::number(&gas_limit.to_be_bytes()),
            Item::number(&self.gas_used.to_be_bytes()),
            Item::number(&self.timestamp.to_be_bytes()),
            Item::Bytes(extra_data),
            Item::bytes(self.mix_hash),
            Item::bytes(self.nonce.to_be_bytes()),
        ];
        header.extend(later_fields);
        BlockHash(keccak256(&Item::List(header).encode()))
    }

    fn hashed_extra_data(&self) -> Vec<u8> {
        if self.mix_hash != ISTANBUL_MIX_HASH {
            return self.extra_data.clone();
        }
        if let Ok(mut extra) = Istanbul::decode(&self.extra_data) {
            extra.committed.clear();
            return extra.encode();
        }
        match Bft::decode(&self.extra_data) {
            Ok(mut extra) if extra.dialect == Dialect::Qbft => {
                extra.round = 0;
                extra.seals.clear();
                extra.encode()
            }
            _ => self.extra_data.clone(),
        }
    }
}

fn encode_account(account: &Allocation) -> Vec<u8> {
    let storage = account
        .storage
        .iter()
        .filter(|(_, value)| **value != [0; 32]);
    let storage =
        trie::root(storage.map(|(key, value)| (keccak256(key), Item::number(value).encode())));
    Item::List(vec![
        Item::number(&account.nonce.to_be_bytes()),
        Item::number(account.balance.as_bytes()),
        Item::bytes(storage),
        Item::bytes(keccak256(&account.code)),
    ])
    .encode()
}

fn read_account(account: &Object<'_>) -> Result<Allocation, BlockError> {
    let mut storage = BTreeMap::new();
    for (key, value) in account.object("storage")?.into_iter().flatten() {
        let value = value
            .as_str()
            .ok_or_else(|| BlockError::invalid("storage", value))?;
        storage.insert(slot(key)?, slot(value)?);
    }
    Ok(Allocation {
        balance: account
            .number("balance")?
            .ok_or(BlockError::Missing("balance"))?,
        nonce: account.word("nonce")?.unwrap_or_default(),
        code: account.bytes("code")?,
        storage,
    })
}

/// Parses a 32-byte storage key or value from an even number of hex digits, padded with zeros on the left.
fn slot(text: &str) -> Result<[u8; 32], BlockError> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    let given = hex::decode(digits).map_err(|_| BlockError::invalid("storage", text))?;
    let mut slot = [0; 32];
    if given.len() > slot.len() {
        return Err(BlockError::invalid("storage", text));
    }
    for (to, from) in slot.iter_mut().rev().zip(given.iter().rev()) {
        *to = *from;
    }
    Ok(slot)
}

/// A JSON object with case-insensitive key lookup, which is how the client reads a genesis file.
#[derive(Debug, Clone)]
pub struct Object<'a>(pub &'a Map<String, Value>);

impl<'a> Object<'a> {
    /// Returns the value of `key`, or `None` if it is missing or null. Fails if two keys differ only in case.
    pub fn get(&self, key: &'static str) -> Result<Option<&'a Value>, BlockError> {
        let mut found = self.0.iter().filter(|(k, _)| k.eq_ignore_ascii_case(key));
        let first = found.next().map(|(_, value)| value);
        match found.next() {
            Some(_) => Err(BlockError::Ambiguous(key)),
            None => Ok(first.filter(|value| !value.is_null())),
        }
    }

    /// Returns the object under `key`. Fails if the value is not an object.
    pub fn object(&self, key: &'static str) -> Result<Option<&'a Map<String, Value>>, BlockError> {
        self.get(key)?
            .map(|value| {
                value
                    .as_object()
                    .ok_or_else(|| BlockError::invalid(key, value))
            })
            .transpose()
    }

    /// Parses a JSON number, or a decimal or hex number in a string. The empty string is 0.
    fn number(&self, key: &'static str) -> Result<Option<Quantity>, BlockError> {
        let Some(value) = self.get(key)? else {
            return Ok(None);
        };
        let number = match value {
            Value::String(text) if text.is_empty() => Some(Quantity::default()),
            Value::String(text) => text.parse().ok(),
            value => value.as_u64().map(Quantity::from),
        };
        number
            .map(Some)
            .ok_or_else(|| BlockError::invalid(key, value))
    }

    /// Returns the number under `key`. Fails if the value is not a number below 2^64.
    pub fn word(&self, key: &'static str) -> Result<Option<u64>, BlockError> {
        let number = self.number(key)?;
        number
            .map(|number| {
                number
                    .as_u64()
                    .ok_or_else(|| BlockError::invalid(key, number))
            })
            .transpose()
    }

    fn bytes(&self, key: &'static str) -> Result<Vec<u8>, BlockError> {
        let Some(value) = self.get(key)? else {
            return Ok(Vec::new());
        };
        value
            .as_str()
            .and_then(|text| match text {
                "" => Some(text),
                _ => text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")),
            })
            .and_then(|digits| hex::decode(digits).ok())
            .ok_or_else(|| BlockError::invalid(key, value))
    }

    /// Parses exactly `N` bytes. Returns all zeros if the key is missing.
    fn array<const N: usize>(&self, key: &'static str) -> Result<[u8; N], BlockError> {
        match self.get(key)? {
            None => Ok([0; N]),
            Some(value) => {
                let bytes = self.bytes(key)?;
                bytes
                    .try_into()
                    .map_err(|_| BlockError::invalid(key, value))
            }
        }
    }
}
