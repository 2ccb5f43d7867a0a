//! The consensus `istanbul`. Its validators are node key addresses, listed in the extra data of the genesis block.
//!
//! The plugin only provides facts, such as the block period and the validators. The client plugin turns them into flags. The seal in
//! the genesis block's extra data is 65 zero bytes, as in qubernetes.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::schema::{self, JsonSchema, MAX_SAFE_INTEGER, schemars};
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Topology, export_plugin,
};
use quorum_formats::extra_data::istanbul::Istanbul as Extra;
use quorum_service::{Nodes, bft, member};
use serde::Deserialize;

/// The name of the plugin, and the consensus kind in its facts.
pub const KIND: &str = "istanbul";

/// The option that Istanbul has in addition to the shared BFT options.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// block at which the chain switches from IBFT to QBFT (default: never)
    #[schemars(range(min = 1, max = MAX_SAFE_INTEGER), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = "to switch a running chain, add {block: {value}, consensus: qbft} to the client's option `transitions`"))]
    qbft_block: Option<u64>,
}

/// A session of the `istanbul` plugin.
#[derive(Debug)]
pub struct Istanbul {
    nodes: Nodes,
}

impl Plugin for Istanbul {
    fn descriptor() -> Descriptor {
        Descriptor {
            aliases: vec!["ibft".to_owned()],
            ..member::descriptor(
                KIND,
                "consensus: IBFT, the predecessor of QBFT; requires two thirds of the validators",
                schema::merge([schema::of::<bft::Options>(), schema::of::<Options>()]),
            )
        }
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
        let Options { qbft_block } = at.options()?;
        bft::configured_with_transition(&self.nodes, at, KIND, qbft_block, |validators| {
            Extra::genesis(validators).encode()
        })
    }
}

export_plugin!(Istanbul);

#[cfg(test)]
mod tests;
