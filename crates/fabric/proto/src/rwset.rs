//! The keys that a transaction reads and writes, from `ledger/rwset` and `peer/events.proto`. Private values are not decoded.

use std::collections::BTreeMap;

use crate::common::Block;

/// The public result of a simulation.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct TxReadWriteSet {
    /// One entry for each chaincode.
    #[prost(message, repeated, tag = "2")]
    pub ns_rwset: Vec<NsReadWriteSet>,
}

/// The public part of a simulation result, for one chaincode.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct NsReadWriteSet {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub namespace: String,
    /// The reads and writes of the chaincode's public state.
    #[prost(message, optional, tag = "2")]
    pub rwset: Option<KvRwSet>,
    /// The hashed reads and writes of each private data collection.
    #[prost(message, repeated, tag = "3")]
    pub collection_hashed_rwset: Vec<CollectionHashedReadWriteSet>,
}

/// The reads and writes of a transaction in a chaincode's public state.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvRwSet {
    /// One entry for each key that was read.
    #[prost(message, repeated, tag = "1")]
    pub reads: Vec<KvRead>,
    /// One entry for each range query.
    #[prost(message, repeated, tag = "2")]
    pub range_queries_info: Vec<RangeQueryInfo>,
    /// One entry for each written value.
    #[prost(message, repeated, tag = "3")]
    pub writes: Vec<KvWrite>,
    /// One entry for each changed key-level policy.
    #[prost(message, repeated, tag = "4")]
    pub metadata_writes: Vec<KvMetadataWrite>,
}

/// The position of the transaction that last wrote a key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ::prost::Message)]
pub struct Version {
    /// The number of the block.
    #[prost(uint64, tag = "1")]
    pub block_num: u64,
    /// The index in the block.
    #[prost(uint64, tag = "2")]
    pub tx_num: u64,
}

/// A read of public state.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvRead {
    /// The key.
    #[prost(string, tag = "1")]
    pub key: String,
    /// The version that was read, or `None` if the key did not exist.
    #[prost(message, optional, tag = "2")]
    pub version: Option<Version>,
}

/// A write of public state.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvWrite {
    /// The key.
    #[prost(string, tag = "1")]
    pub key: String,
    /// Whether the key is deleted.
    #[prost(bool, tag = "2")]
    pub is_delete: bool,
    /// The new value.
    #[prost(bytes = "vec", tag = "3")]
    pub value: Vec<u8>,
}

/// A change to the metadata of public state.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvMetadataWrite {
    /// The key.
    #[prost(string, tag = "1")]
    pub key: String,
    /// The new metadata.
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<KvMetadataEntry>,
}

/// One item of metadata, such as the endorsement policy of a key.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvMetadataEntry {
    /// The name of the item.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The encoded item.
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

/// A range query. Peers repeat it to detect phantom reads.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct RangeQueryInfo {
    /// The first key of the range.
    #[prost(string, tag = "1")]
    pub start_key: String,
    /// The end of the range, or empty if it has none.
    #[prost(string, tag = "2")]
    pub end_key: String,
    /// Whether the chaincode read all results.
    #[prost(bool, tag = "3")]
    pub itr_exhausted: bool,
    /// The results, if there are few.
    #[prost(message, optional, tag = "4")]
    pub raw_reads: Option<QueryReads>,
    /// The hashes of the results, if there are many.
    #[prost(message, optional, tag = "5")]
    pub reads_merkle_hashes: Option<QueryReadsMerkleSummary>,
}

/// The results of a range query.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct QueryReads {
    /// One entry for each result.
    #[prost(message, repeated, tag = "1")]
    pub kv_reads: Vec<KvRead>,
}

/// The top level of a Merkle tree over the results of a range query.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct QueryReadsMerkleSummary {
    /// The maximum number of children of a node.
    #[prost(uint32, tag = "1")]
    pub max_degree: u32,
    /// The height of the level.
    #[prost(uint32, tag = "2")]
    pub max_level: u32,
    /// The hashes of the level.
    #[prost(bytes = "vec", repeated, tag = "3")]
    pub max_level_hashes: Vec<Vec<u8>>,
}

/// The hashes of the private data that a transaction reads and writes.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct HashedRwSet {
    /// One entry for each key that was read.
    #[prost(message, repeated, tag = "1")]
    pub hashed_reads: Vec<KvReadHash>,
    /// One entry for each written value.
    #[prost(message, repeated, tag = "2")]
    pub hashed_writes: Vec<KvWriteHash>,
    /// One entry for each changed key-level policy.
    #[prost(message, repeated, tag = "3")]
    pub metadata_writes: Vec<KvMetadataWriteHash>,
}

/// A read of private data.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvReadHash {
    /// The SHA-256 hash of the key.
    #[prost(bytes = "vec", tag = "1")]
    pub key_hash: Vec<u8>,
    /// The version that was read, or `None` if the key did not exist.
    #[prost(message, optional, tag = "2")]
    pub version: Option<Version>,
}

/// A write of private data.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvWriteHash {
    /// The SHA-256 hash of the key.
    #[prost(bytes = "vec", tag = "1")]
    pub key_hash: Vec<u8>,
    /// Whether the key is deleted.
    #[prost(bool, tag = "2")]
    pub is_delete: bool,
    /// The SHA-256 hash of the new value.
    #[prost(bytes = "vec", tag = "3")]
    pub value_hash: Vec<u8>,
    /// Whether the key's history is purged.
    #[prost(bool, tag = "4")]
    pub is_purge: bool,
}

/// A change to the metadata of private data.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvMetadataWriteHash {
    /// The SHA-256 hash of the key.
    #[prost(bytes = "vec", tag = "1")]
    pub key_hash: Vec<u8>,
    /// The new metadata.
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<KvMetadataEntry>,
}

/// The hashed reads and writes of a transaction in one private data collection.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct CollectionHashedReadWriteSet {
    /// The name of the collection.
    #[prost(string, tag = "1")]
    pub collection_name: String,
    /// The hashes of the keys and values.
    #[prost(message, optional, tag = "2")]
    pub hashed_rwset: Option<HashedRwSet>,
    /// The hash of the private writes. Empty if the transaction only reads.
    #[prost(bytes = "vec", tag = "3")]
    pub pvt_rwset_hash: Vec<u8>,
}

/// The private data of a transaction.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct TxPvtReadWriteSet {
    /// One entry for each chaincode.
    #[prost(message, repeated, tag = "2")]
    pub ns_pvt_rwset: Vec<NsPvtReadWriteSet>,
}

/// The private data in one chaincode.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct NsPvtReadWriteSet {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub namespace: String,
    /// One entry for each collection.
    #[prost(message, repeated, tag = "2")]
    pub collection_pvt_rwset: Vec<CollectionPvtReadWriteSet>,
}

/// The private data in one collection.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct CollectionPvtReadWriteSet {
    /// The name of the collection.
    #[prost(string, tag = "1")]
    pub collection_name: String,
}

/// A response of `Deliver/DeliverWithPrivateData`.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct PrivateDeliverResponse {
    /// The block and its private data. `None` in the last message of the stream, which holds only a status.
    #[prost(message, optional, tag = "4")]
    pub block_and_private_data: Option<BlockAndPrivateData>,
}

/// A block with its private data. The peer includes only the private data that it has and that the client may read.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct BlockAndPrivateData {
    /// The full block.
    #[prost(message, optional, tag = "1")]
    pub block: Option<Block>,
    /// The private data of each transaction, keyed by the transaction's index in the block.
    #[prost(btree_map = "uint64, message", tag = "2")]
    pub private_data_map: BTreeMap<u64, TxPvtReadWriteSet>,
}
