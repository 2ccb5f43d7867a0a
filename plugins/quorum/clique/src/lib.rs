//! The consensus `clique`. Its signers are account addresses, listed in the extra data of the genesis block.
//!
//! Finality is probabilistic: if the chain forks, the heavier fork wins. More than half of the signers must run.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Topology, export_plugin,
};
use quorum_formats::extra_data::clique::Clique as Extra;
use quorum_formats::genesis::ISTANBUL_MIX_HASH;
use quorum_formats::genesis::consensus::EPOCH;
use quorum_service::Nodes;
use quorum_service::facts::{ConsensusFacts, Identity};
use quorum_service::member::{self, MILLIS_PER_SECOND};
use serde::Deserialize;

/// The name of the plugin, and the consensus kind in its facts.
pub const KIND: &str = "clique";

#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// seconds between blocks; 0 produces blocks only when there are transactions
    #[default = 5]
    #[schemars(range(max = 86400), extend("x-chain-fixed" = true))]
    block_period: u64,
    /// number of blocks after which pending votes are discarded
    #[default(EPOCH)]
    #[schemars(range(min = 1, max = u32::MAX), extend("x-chain-fixed" = true))]
    epoch_length: u64,
}

/// A session of the `clique` plugin.
#[derive(Debug)]
pub struct Clique {
    nodes: Nodes,
}

impl Plugin for Clique {
    fn descriptor() -> Descriptor {
        member::descriptor(
            KIND,
            "consensus: Clique, proof of authority by account; requires a majority of the signers",
            schema::of::<Options>(),
        )
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        member::provisioned(&self.nodes, at, KIND)
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let options: Options = at.options()?;
        member::check_client(&self.nodes, at, KIND)?;
        let signers = member::addresses(&self.nodes, at, Identity::Account)?;
        let mut facts = ConsensusFacts {
            kind: KIND.to_owned(),
            quorum: None,
            block_period_ms: options.block_period.saturating_mul(MILLIS_PER_SECOND),
            empty_block_period_ms: None,
            request_timeout_ms: None,
            epoch_length: Some(options.epoch_length),
            proposer_policy: None,
            qbft_from_block: None,
            identity: Identity::Account,
            members: signers.iter().map(ToString::to_string).collect(),
            numbers: BTreeMap::new(),
            // Clique ignores the mix hash. This value matches what qubernetes writes.
            genesis: member::genesis_fields(
                1,
                &ISTANBUL_MIX_HASH,
                &Extra::genesis(signers).encode(),
            ),
        };
        let warnings = quorum_service::genesis_settings::adopt(&self.nodes, at, &mut facts);
        Ok(member::configured(&facts, warnings))
    }
}

export_plugin!(Clique);

#[cfg(test)]
mod tests;
