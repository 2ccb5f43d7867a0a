//! Blocks and envelopes, which carry every message in a channel.
//!
//! From `common/common.proto`. An [`Envelope`] holds its nested messages as bytes, because signatures cover the exact encoding. Decode
//! one layer at a time.

/// A point in time, encoded as `google.protobuf.Timestamp`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Timestamp {
    /// Seconds since 1970-01-01T00:00:00Z.
    #[prost(int64, tag = "1")]
    pub seconds: i64,
    /// Nanoseconds within that second, 0 to 999999999.
    #[prost(int32, tag = "2")]
    pub nanos: i32,
}

/// The type of a payload, stored in [`ChannelHeader::type`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum HeaderType {
    /// A signed, opaque message.
    Message = 0,
    /// A [`ConfigEnvelope`](crate::configuration::ConfigEnvelope).
    Config = 1,
    /// A [`ConfigUpdateEnvelope`](crate::configuration::ConfigUpdateEnvelope).
    ConfigUpdate = 2,
    /// An endorsed transaction.
    EndorserTransaction = 3,
    /// A transaction that creates a channel through the system channel. Removed in Fabric 3.0.
    OrdererTransaction = 4,
    /// A request for blocks.
    DeliverSeekInfo = 5,
    /// A Fabric 1.x chaincode package.
    ChaincodePackage = 6,
}

/// The status codes that orderers and peers return.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum Status {
    /// The status is not set.
    Unknown = 0,
    /// The request succeeded.
    Success = 200,
    /// The request is malformed or violates a policy.
    BadRequest = 400,
    /// The signer is not authorized.
    Forbidden = 403,
    /// The node does not have the channel, or the channel is not ready yet.
    NotFound = 404,
    /// The envelope exceeds the maximum block size.
    RequestEntityTooLarge = 413,
    /// The node had an internal error.
    InternalServerError = 500,
    /// The node does not support the request.
    NotImplemented = 501,
    /// The ordering service has no leader, or consensus has not started. Retry the request.
    ServiceUnavailable = 503,
}

/// The index of each slot in [`BlockMetadata`]. A block must have at least [`METADATA_SLOTS`] slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum BlockMetadataIndex {
    /// The orderers' signatures over the block.
    Signatures = 0,
    /// The number of the last config block. Empty since Fabric 2.0.
    LastConfig = 1,
    /// One validation code for each transaction.
    TransactionsFilter = 2,
    /// The orderer's internal state. Empty since Fabric 2.0.
    Orderer = 3,
    /// The cumulative hash of the state updates.
    CommitHash = 4,
}

/// The number of metadata slots in a block. A block with fewer slots crashes Fabric 2.x nodes, and they crash again on every restart.
pub const METADATA_SLOTS: usize = 5;

/// A block in a channel's ledger.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Block {
    /// The block number and hashes.
    #[prost(message, optional, tag = "1")]
    pub header: Option<BlockHeader>,
    /// The transactions in the block.
    #[prost(message, optional, tag = "2")]
    pub data: Option<BlockData>,
    /// Metadata that nodes add after the block is created. The block hash does not cover it.
    #[prost(message, optional, tag = "3")]
    pub metadata: Option<BlockMetadata>,
}

/// The header of a block. The block hash is the hash of this header.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BlockHeader {
    /// The block number, starting at 0.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// The hash of the previous block's header. Empty in block 0.
    #[prost(bytes = "vec", tag = "2")]
    pub previous_hash: Vec<u8>,
    /// SHA-256 over the concatenation of [`BlockData::data`].
    #[prost(bytes = "vec", tag = "3")]
    pub data_hash: Vec<u8>,
}

/// The transactions of a block.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BlockData {
    /// Encoded [`Envelope`]s.
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub data: Vec<Vec<u8>>,
}

/// The metadata slots of a block, indexed by [`BlockMetadataIndex`].
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BlockMetadata {
    /// The slots. Each is an encoded [`Metadata`], or empty.
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub metadata: Vec<Vec<u8>>,
}

/// A payload with the signature of its creator.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Envelope {
    /// Encoded [`Payload`].
    #[prost(bytes = "vec", tag = "1")]
    pub payload: Vec<u8>,
    /// The signature over `payload`. Empty in block 0 and in unsigned files.
    #[prost(bytes = "vec", tag = "2")]
    pub signature: Vec<u8>,
}

/// The content of an [`Envelope`].
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Payload {
    /// The header, which gives the type of `data` and its creator.
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
    /// An encoded message of the type given in the header.
    #[prost(bytes = "vec", tag = "2")]
    pub data: Vec<u8>,
}

/// The two encoded headers of a payload.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Header {
    /// Encoded [`ChannelHeader`].
    #[prost(bytes = "vec", tag = "1")]
    pub channel_header: Vec<u8>,
    /// Encoded [`SignatureHeader`].
    #[prost(bytes = "vec", tag = "2")]
    pub signature_header: Vec<u8>,
}

/// The header that identifies a payload's type and channel.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChannelHeader {
    /// A [`HeaderType`]. It is stored as an integer, because old blocks contain unknown types.
    #[prost(int32, tag = "1")]
    pub r#type: i32,
    /// The protocol version: 1 in block 0, and 0 elsewhere.
    #[prost(int32, tag = "2")]
    pub version: i32,
    /// The time when the message was created.
    #[prost(message, optional, tag = "3")]
    pub timestamp: Option<Timestamp>,
    /// The name of the channel.
    #[prost(string, tag = "4")]
    pub channel_id: String,
    /// The transaction ID: the SHA-256 hash of the nonce and creator, in lowercase hex.
    #[prost(string, tag = "5")]
    pub tx_id: String,
    /// The epoch, which is always 0.
    #[prost(uint64, tag = "6")]
    pub epoch: u64,
    /// In a transaction, an encoded message that names the chaincode to call.
    #[prost(bytes = "vec", tag = "7")]
    pub extension: Vec<u8>,
    /// The SHA-256 hash of the client's TLS certificate, if mutual TLS is used.
    #[prost(bytes = "vec", tag = "8")]
    pub tls_cert_hash: Vec<u8>,
}

/// The creator of a message, and a nonce.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SignatureHeader {
    /// Encoded [`SerializedIdentity`](crate::msp::SerializedIdentity).
    #[prost(bytes = "vec", tag = "1")]
    pub creator: Vec<u8>,
    /// Arbitrary bytes that must never be reused. The conventional length is 24.
    #[prost(bytes = "vec", tag = "2")]
    pub nonce: Vec<u8>,
}

/// The content of one slot in [`BlockMetadata`].
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Metadata {
    /// An encoded message whose type depends on the slot.
    #[prost(bytes = "vec", tag = "1")]
    pub value: Vec<u8>,
    /// Signatures over `value`, the signature header and the block header.
    #[prost(message, repeated, tag = "2")]
    pub signatures: Vec<MetadataSignature>,
}

/// One orderer's signature over a block.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MetadataSignature {
    /// Encoded [`SignatureHeader`].
    #[prost(bytes = "vec", tag = "1")]
    pub signature_header: Vec<u8>,
    /// The signature bytes.
    #[prost(bytes = "vec", tag = "2")]
    pub signature: Vec<u8>,
    /// In BFT, identifies the consenter by its ID and replaces `signature_header`.
    #[prost(bytes = "vec", tag = "3")]
    pub identifier_header: Vec<u8>,
}

/// A reference to the channel's latest config block.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct LastConfig {
    /// The number of the config block.
    #[prost(uint64, tag = "1")]
    pub index: u64,
}

/// The [`Metadata::value`] of the signatures slot.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct OrdererBlockMetadata {
    /// The channel's latest config block.
    #[prost(message, optional, tag = "1")]
    pub last_config: Option<LastConfig>,
    /// The internal state of the consensus protocol.
    #[prost(bytes = "vec", tag = "2")]
    pub consenter_metadata: Vec<u8>,
}
