//! Responses from the system chaincodes about a peer's channels.
//!
//! From `peer/query.proto` and `common/ledger.proto`.

/// Result of cscc `GetChannels`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChannelQueryResponse {
    /// The channels that the peer has joined.
    #[prost(message, repeated, tag = "1")]
    pub channels: Vec<ChannelInfo>,
}

/// A channel that a peer has joined.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChannelInfo {
    /// The name of the channel.
    #[prost(string, tag = "1")]
    pub channel_id: String,
}

/// Result of qscc `GetChainInfo`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BlockchainInfo {
    /// The number of blocks, which is the latest block number plus one.
    #[prost(uint64, tag = "1")]
    pub height: u64,
    /// The hash of the latest block's header.
    #[prost(bytes = "vec", tag = "2")]
    pub current_block_hash: Vec<u8>,
    /// The hash of the previous block's header.
    #[prost(bytes = "vec", tag = "3")]
    pub previous_block_hash: Vec<u8>,
    /// Set if the peer joined the channel from a snapshot.
    #[prost(message, optional, tag = "4")]
    pub bootstrapping_snapshot_info: Option<BootstrappingSnapshotInfo>,
}

/// The snapshot from which a peer joined a channel.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BootstrappingSnapshotInfo {
    /// The number of the last block in the snapshot.
    #[prost(uint64, tag = "1")]
    pub last_block_in_snapshot: u64,
}

/// Result of cscc `JoinBySnapshotStatus`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct JoinBySnapshotStatus {
    /// Whether the peer is importing a snapshot.
    #[prost(bool, tag = "1")]
    pub in_progress: bool,
}
