//! The protobuf messages of CITA-Cloud that the plugins use, with the names and tags of `cita_cloud_proto`.
//!
//! Each message declares only the fields that we read or write. All numbers are `u64`, which has the same encoding as `uint32`.

pub use prost::Message;

/// The height of a block.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct BlockNumber {
    /// The block height.
    #[prost(uint64, tag = "1")]
    pub block_number: u64,
}

/// The hash of a block or transaction.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Hash {
    /// The raw bytes of the hash.
    #[prost(bytes = "vec", tag = "1")]
    pub hash: Vec<u8>,
}

/// The header of a block. The height field (tag 3) is omitted, because this crate encodes only the header of block 0.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct BlockHeader {
    /// The hash of the previous block.
    #[prost(bytes = "vec", tag = "1")]
    pub prevhash: Vec<u8>,
    /// When the block was proposed, in milliseconds since 1970.
    #[prost(uint64, tag = "2")]
    pub timestamp: u64,
    /// The root hash of the transactions.
    #[prost(bytes = "vec", tag = "4")]
    pub transactions_root: Vec<u8>,
    /// The address of the proposer.
    #[prost(bytes = "vec", tag = "5")]
    pub proposer: Vec<u8>,
}

/// A block without the content of its transactions.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct CompactBlock {
    /// The block header.
    #[prost(message, optional, tag = "2")]
    pub header: Option<BlockHeader>,
    /// The block's transactions.
    #[prost(message, optional, tag = "3")]
    pub body: Option<CompactBlockBody>,
}

/// The transactions of a [`CompactBlock`].
#[derive(Clone, PartialEq, Eq, Message)]
pub struct CompactBlockBody {
    /// The transaction hashes, in order.
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub tx_hashes: Vec<Vec<u8>>,
}

/// The settings of a chain, as `GetSystemConfig` returns them.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SystemConfig {
    /// The transaction format version.
    #[prost(uint64, tag = "1")]
    pub version: u64,
    /// The chain ID that transactions must contain.
    #[prost(bytes = "vec", tag = "2")]
    pub chain_id: Vec<u8>,
    /// The address of the super admin.
    #[prost(bytes = "vec", tag = "3")]
    pub admin: Vec<u8>,
    /// Seconds between blocks.
    #[prost(uint64, tag = "4")]
    pub block_interval: u64,
    /// The addresses of the validators, in order.
    #[prost(bytes = "vec", repeated, tag = "5")]
    pub validators: Vec<Vec<u8>>,
    /// Whether the emergency brake is on. If it is on, the chain accepts only the super admin's configuration transactions.
    #[prost(bool, tag = "6")]
    pub emergency_brake: bool,
    /// The hash of the last transaction that changed the super admin.
    #[prost(bytes = "vec", tag = "9")]
    pub admin_pre_hash: Vec<u8>,
    /// The hash of the last transaction that changed the block interval.
    #[prost(bytes = "vec", tag = "10")]
    pub block_interval_pre_hash: Vec<u8>,
    /// The hash of the last transaction that changed the validators.
    #[prost(bytes = "vec", tag = "11")]
    pub validators_pre_hash: Vec<u8>,
    /// The hash of the last transaction that changed the emergency brake.
    #[prost(bytes = "vec", tag = "12")]
    pub emergency_brake_pre_hash: Vec<u8>,
    /// The longest lifetime of a transaction, in blocks. Early releases always allow 100.
    #[prost(uint64, optional, tag = "15")]
    pub block_limit: Option<u64>,
}

/// The chain's settings in releases that have no emergency brake. In these releases, tag 6 holds a hash, so the message cannot be decoded
/// as a [`SystemConfig`].
#[derive(Message)]
struct LegacySystemConfig {
    #[prost(uint64, tag = "1")]
    version: u64,
    #[prost(bytes = "vec", tag = "2")]
    chain_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "3")]
    admin: Vec<u8>,
    #[prost(uint64, tag = "4")]
    block_interval: u64,
    #[prost(bytes = "vec", repeated, tag = "5")]
    validators: Vec<Vec<u8>>,
}

impl SystemConfig {
    /// Decodes the settings of any release. Use this instead of `decode`, which rejects the layout of early releases.
    /// Returns `None` if the message is malformed.
    #[must_use]
    pub fn read(message: &[u8]) -> Option<Self> {
        Self::decode(message).ok().or_else(|| {
            let legacy = LegacySystemConfig::decode(message).ok()?;
            Some(Self {
                version: legacy.version,
                chain_id: legacy.chain_id,
                admin: legacy.admin,
                block_interval: legacy.block_interval,
                validators: legacy.validators,
                ..Self::default()
            })
        })
    }
}

/// A transaction that changes one setting of the chain. The super admin signs the hash of the encoded transaction.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct UtxoTransaction {
    /// The transaction format version.
    #[prost(uint64, tag = "1")]
    pub version: u64,
    /// The hash of the last transaction that changed the setting.
    #[prost(bytes = "vec", tag = "2")]
    pub pre_tx_hash: Vec<u8>,
    /// The new value of the setting that the transaction changes.
    #[prost(bytes = "vec", tag = "3")]
    pub output: Vec<u8>,
    /// The lock ID, which identifies the setting.
    #[prost(uint64, tag = "4")]
    pub lock_id: u64,
}

/// A signature and its signer.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Witness {
    /// The signature of the transaction hash.
    #[prost(bytes = "vec", tag = "1")]
    pub signature: Vec<u8>,
    /// The address of the signer.
    #[prost(bytes = "vec", tag = "2")]
    pub sender: Vec<u8>,
}

/// A signed transaction that changes one setting of the chain.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct UnverifiedUtxoTransaction {
    /// The transaction that changes the setting. Its signatures are in `witnesses`.
    #[prost(message, optional, tag = "1")]
    pub transaction: Option<UtxoTransaction>,
    /// The hash of the protobuf encoding of `transaction`.
    #[prost(bytes = "vec", tag = "2")]
    pub transaction_hash: Vec<u8>,
    /// The signatures of `transaction_hash`.
    #[prost(message, repeated, tag = "3")]
    pub witnesses: Vec<Witness>,
}

/// An ordinary transaction from an application. This type omits the `data` field. The sender signs the hash of the encoded transaction.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Transaction {
    /// The transaction format version.
    #[prost(uint64, tag = "1")]
    pub version: u64,
    /// The address of the recipient.
    #[prost(bytes = "vec", tag = "2")]
    pub to: Vec<u8>,
    /// Up to 128 characters that make the transaction unique.
    #[prost(string, tag = "3")]
    pub nonce: String,
    /// The gas limit.
    #[prost(uint64, tag = "4")]
    pub quota: u64,
    /// The block at which the transaction expires.
    #[prost(uint64, tag = "5")]
    pub valid_until_block: u64,
    /// The amount to transfer, in 32 bytes.
    #[prost(bytes = "vec", tag = "7")]
    pub value: Vec<u8>,
    /// The chain ID.
    #[prost(bytes = "vec", tag = "8")]
    pub chain_id: Vec<u8>,
}

/// A signed transaction of an application.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct UnverifiedTransaction {
    /// The transaction itself. Its signature is in `witness`.
    #[prost(message, optional, tag = "1")]
    pub transaction: Option<Transaction>,
    /// The hash of the encoded transaction.
    #[prost(bytes = "vec", tag = "2")]
    pub transaction_hash: Vec<u8>,
    /// The signature of `transaction_hash`.
    #[prost(message, optional, tag = "3")]
    pub witness: Option<Witness>,
}

/// The argument of `SendRawTransaction`. Exactly one field is set.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct RawTransaction {
    /// The transaction of an application.
    #[prost(message, optional, tag = "1")]
    pub normal_tx: Option<UnverifiedTransaction>,
    /// A transaction that changes a setting of the chain.
    #[prost(message, optional, tag = "2")]
    pub utxo_tx: Option<UnverifiedUtxoTransaction>,
}

/// The response to `GetNetworkStatus`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NetworkStatusResponse {
    /// The number of peers.
    #[prost(uint64, tag = "1")]
    pub peer_count: u64,
}

/// A message from the network service to another service.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NetworkMsg {
    /// The receiving service, such as `consensus`.
    #[prost(string, tag = "1")]
    pub module: String,
    /// The type of the payload.
    #[prost(string, tag = "2")]
    pub r#type: String,
    /// The payload.
    #[prost(bytes = "vec", tag = "4")]
    pub msg: Vec<u8>,
}

/// The `Message` of raft-rs, which is the payload of a [`NetworkMsg`] for `consensus_raft`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct RaftMessage {
    /// The Raft ID of the receiver.
    #[prost(uint64, tag = "2")]
    pub to: u64,
    /// The Raft ID of the sender.
    #[prost(uint64, tag = "3")]
    pub from: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_by_their_tags_and_unknown_fields_are_skipped() {
        let encoded = b"\x08\x01\x12\x01c\x1a\x01a\x20\xac\x02\x2a\x01v\x2a\x01w\x30\x01\x4a\x01-\x52\x01x\x5a\x01y\x62\x01z\x68\x05\x78\x64";
        let expected = SystemConfig {
            version: 1,
            chain_id: b"c".to_vec(),
            block_limit: Some(100),
            admin: b"a".to_vec(),
            block_interval: 300,
            validators: vec![b"v".to_vec(), b"w".to_vec()],
            emergency_brake: true,
            admin_pre_hash: b"-".to_vec(),
            block_interval_pre_hash: b"x".to_vec(),
            validators_pre_hash: b"y".to_vec(),
            emergency_brake_pre_hash: b"z".to_vec(),
        };
        assert_eq!(SystemConfig::read(encoded).unwrap(), expected);
    }

    #[test]
    fn settings_of_early_releases_have_a_hash_in_place_of_the_brake() {
        let config = SystemConfig::read(b"\x1a\x01a\x20\x06\x2a\x01v\x32\x01x\x52\x01y").unwrap();
        assert_eq!((config.block_interval, config.emergency_brake), (6, false));
        assert_eq!(config.admin, b"a");
        assert_eq!(config.validators, [b"v"]);
    }

    #[test]
    fn malformed_messages_are_rejected() {
        for malformed in [
            &[0x10][..],
            &[0x22, 2, b'a'],
            &[0x0d, 1, 2, 3, 4],
            &[0xff; 11],
        ] {
            assert!(SystemConfig::read(malformed).is_none(), "{malformed:?}");
        }
    }
}
