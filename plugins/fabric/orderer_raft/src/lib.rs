//! Orderers that use etcd's Raft consensus, which works while a majority of them is running.
//!
//! A channel identifies each consenter by its TLS certificate. The write-ahead log has its own volume, because an orderer preallocates
//! two 64 MB files for each channel.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Diagnostic, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
    warning,
};
use fabric_orderer::{Log, Pod, descriptor, options, pod};
use fabric_service::descriptor::disk;
use fabric_service::fault::refuse_with;
use fabric_service::{Network, Release, facts, facts::Ordering, kind};
use serde::Deserialize;
use serde_json::json;

/// The releases that support Raft.
const SERIES: [Release; 3] = Release::ALL;
/// The volume for the write-ahead log and snapshots.
const LOG: Log = Log {
    volume: "raft",
    path: "/var/hyperledger/etcdraft",
    snapshots: true,
};
/// The default tick, which gives an election timeout of 2 to 4 seconds. Fabric cannot hand over leadership, so orderers reject
/// transactions from the leader's shutdown until an election succeeds. With Fabric's sample value of 500 ms, one split or lost vote
/// extends that outage to as much as 20 seconds.
const TICK_INTERVAL: &str = "200ms";

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// duration of one Raft tick
    #[default(TICK_INTERVAL.to_owned())]
    #[schemars(pattern(options::DURATION_PATTERN), extend("x-chain-previous-default" = "500ms"))]
    tick_interval: String,
    /// ticks without a leader before an election starts; must be greater than heartbeatTick
    #[default = 10]
    #[schemars(range(min = 1, max = u32::MAX))]
    election_tick: u32,
    /// ticks between leader heartbeats
    #[default = 1]
    #[schemars(range(min = 1, max = u32::MAX))]
    heartbeat_tick: u32,
    /// maximum number of blocks in flight to followers
    #[default = 5]
    #[schemars(range(min = 1, max = u32::MAX))]
    max_inflight_blocks: u32,
    /// log size in bytes that triggers a snapshot
    #[default(16 * 1024 * 1024)]
    #[schemars(range(min = 1, max = u32::MAX))]
    snapshot_interval_size: u32,
}

impl Options {
    /// Applies the same validation as an orderer, which rejects any channel whose consensus metadata fails it.
    fn check(&self) -> Result<(), Diagnostics> {
        options::positive_duration("tickInterval", &self.tick_interval)?;
        for (name, value) in [
            ("electionTick", self.election_tick),
            ("heartbeatTick", self.heartbeat_tick),
            ("maxInflightBlocks", self.max_inflight_blocks),
            ("snapshotIntervalSize", self.snapshot_interval_size),
        ] {
            options::positive(name, u64::from(value))?;
        }
        if self.election_tick <= self.heartbeat_tick {
            let message = format!(
                "option `electionTick` ({}) must be greater than `heartbeatTick` ({})",
                self.election_tick, self.heartbeat_tick
            );
            let hint = "the defaults are 10 and 1: an election starts after ten missed heartbeats";
            return Err(refuse_with("option", "/electionTick", message, hint));
        }
        Ok(())
    }

    fn ordering(&self) -> Ordering {
        let settings = [
            ("tickInterval", json!(self.tick_interval)),
            ("electionTick", json!(self.election_tick)),
            ("heartbeatTick", json!(self.heartbeat_tick)),
            ("maxInflightBlocks", json!(self.max_inflight_blocks)),
            ("snapshotIntervalSize", json!(self.snapshot_interval_size)),
        ];
        Ordering {
            kind: "etcdraft".to_owned(),
            settings: settings
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value))
                .collect::<BTreeMap<_, _>>(),
            consenters: true,
        }
    }
}

/// Warns if there is only one orderer, or an even number of orderers.
/// An even number gives no extra fault tolerance: for example, four orderers tolerate only one failure, as three do.
fn orderer_count_warning(orderers: usize) -> Option<Diagnostic> {
    let (why, hint) = match orderers {
        0 => return None,
        1 => (
            "with 1 orderer, ordering halts whenever that orderer is down, including during updates".to_owned(),
            "use 3 orderers to tolerate one failure".to_owned(),
        ),
        even if even.is_multiple_of(2) => (
            format!(
                "{even} orderers tolerate the loss of {}, the same as {}: Raft needs a majority for quorum",
                (even - 1) / 2,
                even - 1
            ),
            format!("use {} or {} orderers", even - 1, even + 1),
        ),
        _ => return None,
    };
    Some(warning("orderers", "", why).hint(hint))
}

/// The space that a busy channel needs on the log volume: three log segments and one spare of 64 MB each, and five snapshots of one block.
const SPACE_PER_CHANNEL: &str = "300M";

/// The plugin that runs Raft orderers.
#[derive(Debug)]
pub struct Raft {
    network: Network,
}

impl Plugin for Raft {
    fn descriptor() -> Descriptor {
        let mut all = descriptor::descriptor(
            "orderer_raft",
            "orderers: Raft, which works while a majority of the orderers is running",
            &SERIES,
            options::for_new_channels::<Options>(),
        );
        all.volumes.push(disk(LOG.volume, "10Gi", kind::ORDERER));
        if let Some(schema) = all.options.as_object_mut() {
            let rule =
                json!({"kind": kind::CHANNEL, "each": SPACE_PER_CHANNEL, "previousSize": "2Gi"});
            schema.insert(
                "x-chain-growing-volumes".to_owned(),
                json!({LOG.volume: rule}),
            );
        }
        all
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let options: Options = at.options()?;
        options.check()?;
        Ok(Provisioned {
            notes: Vec::from_iter(orderer_count_warning(pod::count(&self.network))),
            ..facts::provisioned(&options.ordering())
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let pod = Pod {
            series: &SERIES,
            log: Some(LOG),
            cluster: true,
            waits_for_consenters: true,
            ..Pod::default()
        };
        Ok(pod.render(&self.network, at)?.build())
    }
}

export_plugin!(Raft);

#[cfg(test)]
mod tests;
