//! The consensus `qbft`. Its validators are node key addresses, listed in the extra data of the genesis block.
//!
//! The plugin only provides facts, such as the block period and the validators. The client plugin turns them into flags. The extra data
//! is identical in every client that supports QBFT.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Topology, export_plugin, schema,
};
use quorum_formats::extra_data::bft::{Bft, Dialect};
use quorum_service::{Nodes, bft, member};

/// The name of the plugin, and the consensus kind in its facts.
pub const KIND: &str = "qbft";

/// A session of the `qbft` plugin.
#[derive(Debug)]
pub struct Qbft {
    nodes: Nodes,
}

impl Plugin for Qbft {
    fn descriptor() -> Descriptor {
        Descriptor {
            ..member::descriptor(
                KIND,
                "consensus: QBFT, Byzantine fault tolerant with immediate finality; requires two thirds of the validators",
                schema::merge([
                    schema::of::<bft::QbftPeriods>(),
                    schema::of::<bft::Options>(),
                ]),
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
        bft::configured(&self.nodes, at, KIND, |validators| {
            Bft::genesis(Dialect::Qbft, validators).encode()
        })
    }
}

export_plugin!(Qbft);

#[cfg(test)]
mod tests;
