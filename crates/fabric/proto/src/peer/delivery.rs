//! Messages of the Broadcast service, which accepts envelopes, and the Deliver service, which streams blocks.
//!
//! From `orderer/ab.proto` and `peer/events.proto`.

use super::Empty;
use crate::common::Block;

/// The response of `AtomicBroadcast/Broadcast` to each envelope.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BroadcastResponse {
    /// A [`Status`](crate::common::Status), stored as an integer.
    #[prost(int32, tag = "1")]
    pub status: i32,
    /// The error message.
    #[prost(string, tag = "2")]
    pub info: String,
}

/// The [`Payload::data`](crate::common::Payload::data) of a request for blocks.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SeekInfo {
    /// The first block to deliver.
    #[prost(message, optional, tag = "1")]
    pub start: Option<SeekPosition>,
    /// The last block to deliver.
    #[prost(message, optional, tag = "2")]
    pub stop: Option<SeekPosition>,
    /// How to handle blocks that do not exist yet.
    #[prost(enumeration = "SeekBehavior", tag = "3")]
    pub behavior: i32,
    /// How to handle a consensus error.
    #[prost(enumeration = "SeekErrorResponse", tag = "4")]
    pub error_response: i32,
    /// The content to deliver: 0 for full blocks, or 1 for headers with signatures.
    #[prost(int32, tag = "5")]
    pub content_type: i32,
}

/// A position in the ledger.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SeekPosition {
    /// The position. Absent only in a malformed message.
    #[prost(oneof = "SeekPositionKind", tags = "1, 2, 3, 4")]
    pub r#type: Option<SeekPositionKind>,
}

/// The ways to specify a position in the ledger.
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum SeekPositionKind {
    /// The newest block.
    #[prost(message, tag = "1")]
    Newest(Empty),
    /// The oldest block, which is 0.
    #[prost(message, tag = "2")]
    Oldest(Empty),
    /// The block with a given number.
    #[prost(message, tag = "3")]
    Specified(SeekSpecified),
    /// The next block to be committed.
    #[prost(message, tag = "4")]
    NextCommit(Empty),
}

/// A position given as a block number.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct SeekSpecified {
    /// The block number. As a stop position, `u64::MAX` streams blocks indefinitely.
    #[prost(uint64, tag = "1")]
    pub number: u64,
}

/// How a node handles a request for blocks that do not exist yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum SeekBehavior {
    /// The node waits for the blocks.
    BlockUntilReady = 0,
    /// The node returns status 404.
    FailIfNotReady = 1,
}

/// How an orderer handles a request for blocks during a consensus error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum SeekErrorResponse {
    /// The orderer returns status 503.
    Strict = 0,
    /// The orderer delivers the blocks that it has.
    BestEffort = 1,
}

/// One message in the response stream of an orderer's `AtomicBroadcast/Deliver`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct OrdererDeliverResponse {
    /// The content. Absent only in a malformed message.
    #[prost(oneof = "OrdererDeliverResponseKind", tags = "1, 2")]
    pub r#type: Option<OrdererDeliverResponseKind>,
}

/// The content of an [`OrdererDeliverResponse`].
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum OrdererDeliverResponseKind {
    /// The [`Status`](crate::common::Status) that ends the response, stored as an integer.
    #[prost(int32, tag = "1")]
    Status(i32),
    /// A full block.
    #[prost(message, tag = "2")]
    Block(Block),
}

/// One message in the response stream of a peer's `Deliver/Deliver` or `Deliver/DeliverFiltered`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct DeliverResponse {
    /// The content. Absent if the message is malformed or carries private data.
    #[prost(oneof = "DeliverResponseKind", tags = "1, 2, 3")]
    pub r#type: Option<DeliverResponseKind>,
}

/// The content of a [`DeliverResponse`].
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum DeliverResponseKind {
    /// The [`Status`](crate::common::Status) that ends the response, stored as an integer.
    #[prost(int32, tag = "1")]
    Status(i32),
    /// A full block.
    #[prost(message, tag = "2")]
    Block(Block),
    /// A block without the contents of its transactions.
    #[prost(message, tag = "3")]
    FilteredBlock(FilteredBlock),
}

/// A block without the contents of its transactions.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FilteredBlock {
    /// The name of the channel.
    #[prost(string, tag = "1")]
    pub channel_id: String,
    /// The block number.
    #[prost(uint64, tag = "2")]
    pub number: u64,
    /// The transactions in the block.
    #[prost(message, repeated, tag = "4")]
    pub filtered_transactions: Vec<FilteredTransaction>,
}

/// A transaction without its contents. Event names are not needed and not decoded.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FilteredTransaction {
    /// The transaction ID.
    #[prost(string, tag = "1")]
    pub txid: String,
    /// A [`HeaderType`](crate::common::HeaderType).
    #[prost(int32, tag = "2")]
    pub r#type: i32,
    /// A [`TxValidationCode`](super::TxValidationCode), stored as an integer.
    #[prost(int32, tag = "3")]
    pub tx_validation_code: i32,
}
