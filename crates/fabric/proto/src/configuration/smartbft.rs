//! The `SmartBFT` options in [`ConsensusType::metadata`](super::ConsensusType::metadata).
//!
//! From `orderer/smartbft/configuration.proto`, in Fabric 3.0 and later. Durations use Go syntax.

/// Whether leadership rotates periodically, even without a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum LeaderRotation {
    /// Uses the `SmartBFT` library's default.
    Unspecified = 0,
    /// The leader does not rotate.
    Off = 1,
    /// The leader rotates periodically.
    On = 2,
}

/// The metadata for the `BFT` consensus type.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Options {
    /// The maximum number of requests in a batch.
    #[prost(uint64, tag = "1")]
    pub request_batch_max_count: u64,
    /// The maximum size of a batch, in bytes.
    #[prost(uint64, tag = "2")]
    pub request_batch_max_bytes: u64,
    /// The maximum time to wait for a batch to fill.
    #[prost(string, tag = "3")]
    pub request_batch_max_interval: String,
    /// The number of incoming messages to buffer.
    #[prost(uint64, tag = "4")]
    pub incoming_message_buffer_size: u64,
    /// The maximum number of requests waiting to be ordered.
    #[prost(uint64, tag = "5")]
    pub request_pool_size: u64,
    /// The time before a pending request is forwarded to the leader.
    #[prost(string, tag = "6")]
    pub request_forward_timeout: String,
    /// How long a node waits for the leader to order a forwarded request. After this time, the node reports the leader as faulty to the
    /// other nodes.
    #[prost(string, tag = "7")]
    pub request_complain_timeout: String,
    /// The time before a pending request is dropped.
    #[prost(string, tag = "8")]
    pub request_auto_remove_timeout: String,
    /// The maximum size of a request, in bytes. If 0, the batch size sets the limit.
    #[prost(uint64, tag = "9")]
    pub request_max_bytes: u64,
    /// The interval at which view change messages are resent.
    #[prost(string, tag = "10")]
    pub view_change_resend_interval: String,
    /// The maximum duration of a view change.
    #[prost(string, tag = "11")]
    pub view_change_timeout: String,
    /// The time without a heartbeat after which the leader is considered failed.
    #[prost(string, tag = "12")]
    pub leader_heartbeat_timeout: String,
    /// The number of heartbeats that the leader sends per `leader_heartbeat_timeout`.
    #[prost(uint64, tag = "13")]
    pub leader_heartbeat_count: u64,
    /// The time to wait for the other nodes to report their state.
    #[prost(string, tag = "14")]
    pub collect_timeout: String,
    /// Whether a starting node fetches missing blocks before it joins consensus.
    #[prost(bool, tag = "15")]
    pub sync_on_start: bool,
    /// Whether to join a view change early.
    #[prost(bool, tag = "16")]
    pub speed_up_view_change: bool,
    /// Whether leadership rotates periodically, even without a failure.
    #[prost(enumeration = "LeaderRotation", tag = "17")]
    pub leader_rotation: i32,
    /// The number of blocks after which the leader rotates.
    #[prost(uint64, tag = "18")]
    pub decisions_per_leader: u64,
}
