//! The Raft options in [`ConsensusType::metadata`](super::ConsensusType::metadata).
//!
//! From `orderer/etcdraft/configuration.proto`.

/// The metadata for the `etcdraft` consensus type.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConfigMetadata {
    /// The members of the Raft cluster. No two may share a certificate.
    #[prost(message, repeated, tag = "1")]
    pub consenters: Vec<Consenter>,
    /// The timing and size options.
    #[prost(message, optional, tag = "2")]
    pub options: Option<Options>,
}

/// An orderer in the Raft cluster.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Consenter {
    /// The host name that other consenters connect to.
    #[prost(string, tag = "1")]
    pub host: String,
    /// The port that other consenters connect to.
    #[prost(uint32, tag = "2")]
    pub port: u32,
    /// The TLS client certificate, as PEM.
    #[prost(bytes = "vec", tag = "3")]
    pub client_tls_cert: Vec<u8>,
    /// The TLS server certificate, as PEM. An orderer finds its own entry by this certificate's public key.
    #[prost(bytes = "vec", tag = "4")]
    pub server_tls_cert: Vec<u8>,
}

/// The timing and size options of Raft.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Options {
    /// The length of a tick, as a Go duration such as `500ms`.
    #[prost(string, tag = "1")]
    pub tick_interval: String,
    /// The number of ticks without a leader before an election starts. Must exceed `heartbeat_tick`.
    #[prost(uint32, tag = "2")]
    pub election_tick: u32,
    /// The number of ticks between heartbeats.
    #[prost(uint32, tag = "3")]
    pub heartbeat_tick: u32,
    /// The maximum number of blocks that are being replicated at once.
    #[prost(uint32, tag = "4")]
    pub max_inflight_blocks: u32,
    /// The log size, in bytes, that triggers a snapshot.
    #[prost(uint32, tag = "5")]
    pub snapshot_interval_size: u32,
}
