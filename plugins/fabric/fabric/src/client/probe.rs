//! Finds out whether an orderer or a peer accepts requests, which channels it has, and why it crashes.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Act, Logs};
use fabric_proto::peer::ChannelQueryResponse;
use fabric_service::{kind, port};
use fabric_transaction::metrics::Metrics;
use fabric_transaction::proposal::system;

use crate::client::context::{Node, OperationContext, Org};
use crate::client::error::NodeError;
use crate::client::metrics::{fetch_metrics, height};

/// How many bytes to read from the end of a log when searching for the cause of a crash.
const LOG_BYTES: u32 = 64 * 1024;
/// Timeout for reading a log, in milliseconds.
const LOG_TIMEOUT_MS: u32 = 10_000;

/// Whether a node accepts requests.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Availability {
    /// The node is stopped, or its operations port does not answer.
    #[default]
    Silent,
    /// A peer crashes because its blocks differ from the orderers', or an orderer crashes because it lost its Raft log.
    Crashing,
    /// The node is starting, for example still opening its ledgers, and only its operations port answers.
    /// Holds the error of the failed request.
    Starting(String),
    /// The node accepts requests.
    Serving,
}

/// The state of one node.
#[derive(Debug, Clone, Default)]
pub struct Probe {
    /// Whether the node accepts requests.
    pub availability: Availability,
    /// The metrics of the channels that the node serves.
    pub metrics: Metrics,
    /// Whether the node answered the request to list its channels.
    /// If it did not, the channels are known only from its metrics, which omit the channels that the node is still opening.
    pub has_listed_channels: bool,
    /// The channels whose ledger a peer failed to open, although the blocks are on its volume.
    pub unloaded: BTreeSet<String>,
}

impl Node {
    /// Whether the node is a peer rather than an orderer.
    pub fn is_peer(&self) -> bool {
        self.id.split('/').next() == Some(kind::PEER)
    }
}

impl OperationContext {
    /// The metrics of an orderer or a peer. None if it does not answer.
    pub async fn metrics(&self, node: &Node) -> Option<Metrics> {
        let port = if node.is_peer() {
            port::PEER_OPS
        } else {
            port::ORDERER_OPS
        };
        fetch_metrics(self.runner().ok()?, &node.id, port)
            .await
            .ok()
    }

    /// The number of blocks of a channel on a node. None if the node does not answer or does not have the channel.
    pub async fn ledger_height(&self, node: &Node, channel: &str) -> Option<u64> {
        height(self.metrics(node).await?.channels.get(channel)?)
    }

    /// Reads the state of a node of `org`.
    pub async fn probe(&self, org: &Org, node: &Node) -> Probe {
        let mut probe = Probe::default();
        let Some(mut metrics) = self.metrics(node).await else {
            return probe;
        };
        match self.joined_channels(org, node).await {
            Err(error) => {
                probe.availability = Availability::Starting(error.message);
                return probe;
            }
            Ok(Some(joined)) => {
                // Check again, because the node may have opened its ledgers between the two requests.
                if joined
                    .iter()
                    .any(|name| !metrics.channels.contains_key(name))
                {
                    let Some(newer) = self.metrics(node).await else {
                        return probe;
                    };
                    metrics = newer;
                }
                // Drop stale metrics. A node still reports metrics for a channel that it has left or failed to open.
                metrics.channels.retain(|name, ledger| {
                    if !joined.contains(name) && node.is_peer() && height(ledger) > Some(0) {
                        probe.unloaded.insert(name.clone());
                    }
                    joined.contains(name)
                });
                probe.has_listed_channels = true;
            }
            Ok(None) => {}
        }
        probe.availability = Availability::Serving;
        probe.metrics = metrics;
        probe
    }

    /// Returns the channels that a node serves. Returns `None` for a Fabric 1.4 orderer, which cannot list them.
    /// Also returns `None` for a peer if the private key of its administrator is not available.
    async fn joined_channels(
        &self,
        org: &Org,
        node: &Node,
    ) -> Result<Option<BTreeSet<String>>, NodeError> {
        if node.is_peer() {
            let Some(admin) = &org.admin else {
                return Ok(None);
            };
            let answer: Option<ChannelQueryResponse> =
                self.find(node, &system::channels(), admin).await?;
            let channels = answer.unwrap_or_default().channels.into_iter();
            return Ok(Some(channels.map(|channel| channel.channel_id).collect()));
        }
        if self.network.release.system_channel() {
            return Ok(None);
        }
        let channels = self.orderer_channels(node).await?.channels;
        Ok(Some(channels.into_iter().collect()))
    }

    /// Whether the log of a node ends with a crash that only a repair can fix. False if the log cannot be read.
    pub async fn has_crashed(&self, node: &Node) -> bool {
        let panic = if node.is_peer() {
            "unexpected Previous block hash"
        } else {
            "tocommit("
        };
        self.log_of(node).await.contains(panic)
    }

    /// Returns the end of a node's log, or "" if it cannot be read.
    pub async fn log_of(&self, node: &Node) -> String {
        // The main container is named `peer` or `orderer`, depending on the kind of node.
        let container = if node.is_peer() {
            kind::PEER
        } else {
            kind::ORDERER
        };
        let logs = Act::Logs(Logs {
            container: container.to_owned(),
            since_ms: 0,
            limit: LOG_BYTES,
        });
        let answer = self.act(node, "", LOG_TIMEOUT_MS, logs).await;
        answer
            .map(|log| String::from_utf8_lossy(&log.body).into_owned())
            .unwrap_or_default()
    }
}
