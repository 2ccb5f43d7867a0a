//! The chaincodes and collections that a transaction writes to, from `ledger/rwset` and `peer/events.proto`. Keys and values are not
//! decoded.

use std::collections::BTreeMap;

use crate::common::Block;
use crate::peer::Empty;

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

/// The writes of a transaction to a chaincode's public state.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct KvRwSet {
    /// One entry for each written value.
    #[prost(message, repeated, tag = "3")]
    pub writes: Vec<Empty>,
    /// One entry for each changed key-level policy.
    #[prost(message, repeated, tag = "4")]
    pub metadata_writes: Vec<Empty>,
}

/// The hashed reads and writes of a transaction in one private data collection.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct CollectionHashedReadWriteSet {
    /// The name of the collection.
    #[prost(string, tag = "1")]
    pub collection_name: String,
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
