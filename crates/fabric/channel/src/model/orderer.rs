//! The description of a channel's ordering service.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Policies;

/// The settings of a channel's `Orderer` group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Orderer {
    /// The consensus type and its settings.
    pub consensus: Consensus,
    /// Whether the channel is in maintenance mode, which accepts only config updates. It is used to change the consensus type.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,
    /// The maximum time to wait for a block to fill, as a Go duration such as `2s`.
    #[serde(default = "two_seconds")]
    pub batch_timeout: String,
    /// The size limits of blocks.
    #[serde(default)]
    pub batch_size: BatchSize,
    /// The maximum number of channels that a system channel may create. Both `Some(0)` and `None` mean no limit. With `None`, the encoded
    /// config omits the value, as Fabric's tools do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_channels: Option<u64>,
    /// The global orderer addresses, as `host:port`. Channels below capability `V1_4_2` need them, because those channels have no
    /// per-organization endpoints. Channels with capability `V3_0` must not have them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// The orderer capabilities. If absent, the release's default applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Vec<String>>,
    /// The policies that differ from [`orderer_policies`](super::orderer_policies).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub policies: Policies,
}

impl Orderer {
    /// Creates settings with the given consensus, and defaults for everything else.
    pub fn new(consensus: Consensus) -> Self {
        Self {
            consensus,
            maintenance: false,
            batch_timeout: two_seconds(),
            batch_size: BatchSize::default(),
            max_channels: None,
            addresses: Vec::new(),
            capabilities: None,
            policies: Policies::new(),
        }
    }
}

fn two_seconds() -> String {
    "2s".to_owned()
}

/// A consensus type and its settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub enum Consensus {
    /// A single orderer. Requires Fabric 2.5 or earlier, and a system channel.
    Solo,
    /// A Kafka cluster. Requires Fabric 2.5 or earlier, and a system channel.
    Kafka {
        /// The broker addresses, as `host:port`.
        brokers: Vec<String>,
    },
    /// Raft, which tolerates crashed orderers.
    Etcdraft {
        /// The members of the Raft cluster.
        consenters: Vec<RaftConsenter>,
        /// The timing and size options.
        #[serde(default)]
        options: RaftOptions,
    },
    /// `SmartBFT`, which tolerates malicious orderers. Requires Fabric 3.0 or later.
    Bft {
        /// The members of the BFT cluster.
        consenters: Vec<BftConsenter>,
        /// The timing and size options.
        #[serde(default)]
        options: Box<BftOptions>,
    },
}

/// An orderer in a Raft cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RaftConsenter {
    /// The host name that other consenters connect to. The server certificate must be valid for it.
    pub host: String,
    /// The port that other consenters connect to.
    pub port: u16,
    /// The TLS client certificate, as PEM.
    pub client_tls_cert: String,
    /// The TLS server certificate, as PEM. It is usually the same as the client certificate.
    pub server_tls_cert: String,
}

/// An orderer in a BFT cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BftConsenter {
    /// The consenter ID. IDs start at 1.
    pub id: u32,
    /// The host name that other consenters connect to.
    pub host: String,
    /// The port that other consenters connect to.
    pub port: u16,
    /// The MSP ID of the orderer's organization.
    pub msp_id: String,
    /// The certificate for signing blocks, as PEM.
    pub identity: String,
    /// The TLS client certificate, as PEM.
    pub client_tls_cert: String,
    /// The TLS server certificate, as PEM.
    pub server_tls_cert: String,
}

/// The size limits of blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct BatchSize {
    /// The maximum number of transactions in a block.
    pub max_message_count: u32,
    /// The hard limit on the size of a block, in bytes.
    pub absolute_max_bytes: u32,
    /// The preferred maximum size of a block, in bytes. Only a block with a single large transaction exceeds it.
    pub preferred_max_bytes: u32,
}

impl Default for BatchSize {
    fn default() -> Self {
        Self {
            max_message_count: 500,
            absolute_max_bytes: 10 * 1024 * 1024,
            preferred_max_bytes: 2 * 1024 * 1024,
        }
    }
}

/// The timing and size options of Raft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct RaftOptions {
    /// The length of a tick, as a Go duration.
    pub tick_interval: String,
    /// The number of ticks without a leader before an election starts.
    pub election_tick: u32,
    /// The number of ticks between heartbeats. Must be less than `election_tick`.
    pub heartbeat_tick: u32,
    /// The maximum number of blocks that are being replicated at once.
    pub max_inflight_blocks: u32,
    /// The log size, in bytes, that triggers a snapshot.
    pub snapshot_interval_size: u32,
}

impl Default for RaftOptions {
    fn default() -> Self {
        Self {
            tick_interval: "500ms".to_owned(),
            election_tick: 10,
            heartbeat_tick: 1,
            max_inflight_blocks: 5,
            snapshot_interval_size: 16 * 1024 * 1024,
        }
    }
}

/// The timing and size options of BFT. Field names match the channel config, and durations use Go syntax.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct BftOptions {
    /// The maximum number of requests in a batch.
    pub request_batch_max_count: u64,
    /// The maximum size of a batch, in bytes.
    pub request_batch_max_bytes: u64,
    /// The maximum time to wait for a batch to fill.
    pub request_batch_max_interval: String,
    /// The number of incoming messages to buffer.
    pub incoming_message_buffer_size: u64,
    /// The maximum number of requests waiting to be ordered.
    pub request_pool_size: u64,
    /// The time before a pending request is forwarded to the leader.
    pub request_forward_timeout: String,
    /// How long a node waits for the leader to order a forwarded request. After this time, the node reports the leader as faulty to the
    /// other nodes.
    pub request_complain_timeout: String,
    /// The time before a pending request is dropped.
    pub request_auto_remove_timeout: String,
    /// The maximum size of a request, in bytes. If 0, the batch size sets the limit.
    pub request_max_bytes: u64,
    /// The interval at which view change messages are resent.
    pub view_change_resend_interval: String,
    /// The maximum duration of a view change.
    pub view_change_timeout: String,
    /// The time without a heartbeat after which the leader is considered failed.
    pub leader_heartbeat_timeout: String,
    /// The number of heartbeats that the leader sends per `leader_heartbeat_timeout`.
    pub leader_heartbeat_count: u64,
    /// The time to wait for the other nodes to report their state.
    pub collect_timeout: String,
    /// Whether a starting node fetches missing blocks before it joins consensus.
    pub sync_on_start: bool,
    /// Whether to join a view change early.
    pub speed_up_view_change: bool,
    /// Whether leadership rotates periodically, even without a failure: 0 for unspecified, 1 for off, or 2 for on.
    pub leader_rotation: i32,
    /// The number of blocks after which the leader rotates.
    pub decisions_per_leader: u64,
}

impl Default for BftOptions {
    fn default() -> Self {
        let text = |text: &str| text.to_owned();
        Self {
            request_batch_max_count: 100,
            request_batch_max_bytes: 10 * 1024 * 1024,
            request_batch_max_interval: text("50ms"),
            incoming_message_buffer_size: 200,
            request_pool_size: 400,
            request_forward_timeout: text("2s"),
            request_complain_timeout: text("20s"),
            request_auto_remove_timeout: text("3m0s"),
            request_max_bytes: 0,
            view_change_resend_interval: text("5s"),
            view_change_timeout: text("20s"),
            leader_heartbeat_timeout: text("1m0s"),
            leader_heartbeat_count: 10,
            collect_timeout: text("1s"),
            sync_on_start: false,
            speed_up_view_change: false,
            leader_rotation: 0,
            decisions_per_leader: 0,
        }
    }
}
