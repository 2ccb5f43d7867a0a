//! The `SmartBFT` options, named as in a channel's consensus metadata, and their validation.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use fabric_orderer::options::{DURATION_PATTERN, not_above, positive, positive_duration};
use fabric_service::fault::refuse_with;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The maximum number of requests per batch, as written to the BFT consensus metadata. Users cannot set it, because orderers ignore it and
/// use the channel's `BatchSize`.
const BATCH_COUNT: u64 = 100;
/// The batch size in the metadata, in bytes; see [`BATCH_COUNT`].
const BATCH_BYTES: u64 = 10 * 1024 * 1024;

/// Whether the leader changes periodically, even without a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Rotation {
    /// Uses the library's default, which is currently no rotation.
    #[default]
    Unspecified,
    /// The leader changes only after a failure.
    Off,
    /// The leader changes periodically.
    On,
}

impl Rotation {
    /// Returns the numeric value used in the metadata.
    const fn number(self) -> u8 {
        match self {
            Self::Unspecified => 0,
            Self::Off => 1,
            Self::On => 2,
        }
    }
}

/// The `SmartBFT` settings for new channels.
#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// maximum time to wait for a batch to fill
    #[default = "50ms"]
    #[schemars(pattern(DURATION_PATTERN))]
    request_batch_max_interval: String,
    /// maximum number of incoming messages waiting to be processed
    #[default = 200]
    #[schemars(range(min = 1, max = u32::MAX))]
    incoming_message_buffer_size: u64,
    /// maximum number of requests waiting to be ordered; must hold at least one full block and defaults to four blocks
    #[schemars(range(min = 1, max = u32::MAX))]
    request_pool_size: Option<u64>,
    /// time before a request is forwarded to the leader
    #[default = "2s"]
    #[schemars(pattern(DURATION_PATTERN))]
    request_forward_timeout: String,
    /// time before an orderer complains about the leader; must be at least requestForwardTimeout
    #[default = "20s"]
    #[schemars(pattern(DURATION_PATTERN))]
    request_complain_timeout: String,
    /// time before a request is dropped; must be at least requestComplainTimeout
    #[default = "3m0s"]
    #[schemars(pattern(DURATION_PATTERN))]
    request_auto_remove_timeout: String,
    /// maximum request size in bytes; 0 uses the batch size limit
    #[schemars(range(max = u32::MAX))]
    request_max_bytes: u64,
    /// interval for resending view change (leader change) messages
    #[default = "5s"]
    #[schemars(pattern(DURATION_PATTERN))]
    view_change_resend_interval: String,
    /// timeout for a view change (leader change); must be at least viewChangeResendInterval
    #[default = "20s"]
    #[schemars(pattern(DURATION_PATTERN))]
    view_change_timeout: String,
    /// time without a heartbeat after which the leader is considered failed
    #[default = "1m0s"]
    #[schemars(pattern(DURATION_PATTERN))]
    leader_heartbeat_timeout: String,
    /// number of heartbeats that the leader sends per leaderHeartbeatTimeout
    #[default = 10]
    #[schemars(range(min = 1, max = u32::MAX))]
    leader_heartbeat_count: u64,
    /// timeout for collecting the state of the other orderers
    #[default = "1s"]
    #[schemars(pattern(DURATION_PATTERN))]
    collect_timeout: String,
    /// whether an orderer syncs blocks on startup before it joins consensus
    sync_on_start: bool,
    /// whether an orderer joins a view change before a quorum requests it
    speed_up_view_change: bool,
    /// whether the leader rotates regularly, even without a failure
    leader_rotation: Rotation,
    /// number of blocks after which the leader changes, if leaderRotation is on
    #[schemars(range(max = u32::MAX))]
    decisions_per_leader: u64,
}

impl Options {
    /// Applies the same validation as the `SmartBFT` library. An orderer rejects any channel that fails it.
    pub fn check(&self) -> Result<(), Diagnostics> {
        let forward = &self.request_forward_timeout;
        let complain = &self.request_complain_timeout;
        let remove = &self.request_auto_remove_timeout;
        let (resend, change) = (&self.view_change_resend_interval, &self.view_change_timeout);
        let mut lengths = BTreeMap::new();
        for (name, text) in [
            ("requestBatchMaxInterval", &self.request_batch_max_interval),
            ("requestForwardTimeout", forward),
            ("requestComplainTimeout", complain),
            ("requestAutoRemoveTimeout", remove),
            ("viewChangeResendInterval", resend),
            ("viewChangeTimeout", change),
            ("leaderHeartbeatTimeout", &self.leader_heartbeat_timeout),
            ("collectTimeout", &self.collect_timeout),
        ] {
            lengths.insert(name, (positive_duration(name, text)?, text.as_str()));
        }
        for (name, value) in [
            (
                "incomingMessageBufferSize",
                self.incoming_message_buffer_size,
            ),
            ("requestPoolSize", self.request_pool_size.unwrap_or(1)),
            ("leaderHeartbeatCount", self.leader_heartbeat_count),
        ] {
            positive(name, value)?;
        }
        let known = |name: &'static str| {
            let (length, text) = lengths.get(name).copied().unwrap_or_default();
            (name, length, text)
        };
        for (less, more) in [
            ("requestForwardTimeout", "requestComplainTimeout"),
            ("requestComplainTimeout", "requestAutoRemoveTimeout"),
            ("viewChangeResendInterval", "viewChangeTimeout"),
        ] {
            not_above(known(less), known(more))?;
        }
        let decisions = self.decisions_per_leader;
        if (self.leader_rotation == Rotation::On) != (decisions > 0) {
            let message = format!(
                "option `decisionsPerLeader` is {decisions}, but `leaderRotation` is {}",
                if decisions > 0 { "not on" } else { "on" }
            );
            let hint = "with `leaderRotation: on`, set `decisionsPerLeader` to a number of blocks, such as 3; otherwise set it to 0";
            return Err(refuse_with("option", "/decisionsPerLeader", message, hint));
        }
        Ok(())
    }

    /// Returns the options keyed by their names in a channel's metadata. If the pool size is not set, the stack chooses a size that
    /// fits the channel's blocks.
    pub fn settings(&self) -> BTreeMap<String, Value> {
        let pool = self.request_pool_size;
        let pool = pool.map(|size| ("requestPoolSize", json!(size)));
        [
            ("requestBatchMaxCount", json!(BATCH_COUNT)),
            ("requestBatchMaxBytes", json!(BATCH_BYTES)),
            (
                "requestBatchMaxInterval",
                json!(self.request_batch_max_interval),
            ),
            (
                "incomingMessageBufferSize",
                json!(self.incoming_message_buffer_size),
            ),
            ("requestForwardTimeout", json!(self.request_forward_timeout)),
            (
                "requestComplainTimeout",
                json!(self.request_complain_timeout),
            ),
            (
                "requestAutoRemoveTimeout",
                json!(self.request_auto_remove_timeout),
            ),
            ("requestMaxBytes", json!(self.request_max_bytes)),
            (
                "viewChangeResendInterval",
                json!(self.view_change_resend_interval),
            ),
            ("viewChangeTimeout", json!(self.view_change_timeout)),
            (
                "leaderHeartbeatTimeout",
                json!(self.leader_heartbeat_timeout),
            ),
            ("leaderHeartbeatCount", json!(self.leader_heartbeat_count)),
            ("collectTimeout", json!(self.collect_timeout)),
            ("syncOnStart", json!(self.sync_on_start)),
            ("speedUpViewChange", json!(self.speed_up_view_change)),
            ("leaderRotation", json!(self.leader_rotation.number())),
            ("decisionsPerLeader", json!(self.decisions_per_leader)),
        ]
        .into_iter()
        .chain(pool)
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
    }
}
