//! Orderers that use Kafka to order transactions, which only release 1.4 supports.
//!
//! The brokers' addresses are in the channel configuration. The orderer's own configuration controls how it creates topics and how long
//! it retries.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use fabric_orderer::{Pod, descriptor, options};
use fabric_service::descriptor::need;
use fabric_service::facts::{Brokers, Ordering};
use fabric_service::{CHAIN, Network, Release, facts, role};
use serde::Deserialize;

/// The releases that support Kafka orderers.
const SERIES: [Release; 1] = [Release::V1_4];
/// The replication factor of each topic, if there are enough brokers.
const COPIES: usize = 3;

/// The path that probes request instead of `/healthz`. On `/healthz`, a Kafka orderer writes a permanent message to the topic of each
/// channel. It also crashes on that request while a channel is not connected yet, which happens at startup and whenever a channel is
/// created.
const PROBE_PATH: &str = "/logspec";

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// Kafka protocol version; defaults to 0.10.2.0, which newer brokers also support
    #[schemars(pattern(r"^[0-9]+(\.[0-9]+){2,3}$"))]
    kafka_version: Option<String>,
    /// enable verbose logging in the Kafka client
    verbose: bool,
    /// interval between attempts to reach a broker
    #[default = "5s"]
    #[schemars(pattern(options::DURATION_PATTERN))]
    retry_interval: String,
    /// how long to retry at retryInterval; after that, the orderer retries every 5 minutes for 12 hours
    #[default = "10m"]
    #[schemars(pattern(options::DURATION_PATTERN))]
    retry_total: String,
}

impl Options {
    fn variables(&self, brokers: usize) -> Result<Vec<(String, String)>, Diagnostics> {
        let interval = options::positive_duration("retryInterval", &self.retry_interval)?;
        let total = options::positive_duration("retryTotal", &self.retry_total)?;
        options::not_above(
            ("retryInterval", interval, &self.retry_interval),
            ("retryTotal", total, &self.retry_total),
        )?;
        let mut all = vec![
            // A topic cannot be created with more replicas than there are brokers.
            (
                "ORDERER_KAFKA_TOPIC_REPLICATIONFACTOR",
                brokers.clamp(1, COPIES).to_string(),
            ),
            (
                "ORDERER_KAFKA_RETRY_SHORTINTERVAL",
                self.retry_interval.clone(),
            ),
            ("ORDERER_KAFKA_RETRY_SHORTTOTAL", self.retry_total.clone()),
            ("ORDERER_KAFKA_VERBOSE", self.verbose.to_string()),
        ];
        if let Some(version) = &self.kafka_version {
            all.push(("ORDERER_KAFKA_VERSION", version.clone()));
        }
        Ok(all
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect())
    }
}

/// The plugin that runs Kafka orderers.
#[derive(Debug)]
pub struct Kafka {
    network: Network,
}

impl Plugin for Kafka {
    fn descriptor() -> Descriptor {
        let mut all = descriptor::descriptor(
            "orderer_kafka",
            "orderers: Kafka-based ordering (legacy)",
            &SERIES,
            schema::of::<Options>(),
        );
        for phase in [Phase::Provision, Phase::Render] {
            all.needs
                .push(need(phase, role::KAFKA, Phase::Provision, CHAIN, false));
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
        options.variables(COPIES)?;
        Ok(facts::provisioned(&Ordering {
            kind: "kafka".to_owned(),
            settings: BTreeMap::new(),
            consenters: false,
        }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let brokers: Brokers = at.fact(CHAIN, role::KAFKA)?;
        let pod = Pod {
            series: &SERIES,
            probe_path: Some(PROBE_PATH),
            variables: options.variables(brokers.brokers.len())?,
            ..Pod::default()
        };
        Ok(pod.render(&self.network, at)?.build())
    }
}

export_plugin!(Kafka);

#[cfg(test)]
mod tests;
