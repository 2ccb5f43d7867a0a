//! Besu's consensus `ibft2`. Its validators are node key addresses, listed in the extra data of the genesis block.
//!
//! The plugin only provides facts, such as the block period and the validators. The client plugin turns them into configuration. IBFT 2
//! is meant for existing networks; Besu recommends QBFT for new networks.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Topology, export_plugin, schema,
};
use quorum_formats::extra_data::bft::{Bft, Dialect};
use quorum_service::{EVM, EVM_RELEASE, Nodes, bft, member};

/// The name of the plugin, and the consensus kind in its facts.
pub const KIND: &str = "ibft2";

/// A session of the `ibft2` plugin.
#[derive(Debug)]
pub struct Ibft2 {
    nodes: Nodes,
}

impl Plugin for Ibft2 {
    fn descriptor() -> Descriptor {
        Descriptor {
            stack: EVM.to_owned(),
            series: vec![EVM_RELEASE.to_owned()],
            ..member::descriptor(
                KIND,
                "consensus: IBFT 2.0, for existing Besu networks; requires two thirds of the validators",
                schema::of::<bft::Options>(),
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
            Bft::genesis(Dialect::Ibft2, validators).encode()
        })
    }
}

export_plugin!(Ibft2);

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use quorum_service::facts::ConsensusFacts;
    use quorum_service::fixture;
    use serde_json::{Value, from_str, json};

    use super::*;

    const VECTORS: &str = include_str!("../../../../tests/fixtures/quorum/vectors.json");

    #[test]
    fn vector_extra_data_of_one_and_four_validators() {
        let vectors: Value = from_str(VECTORS).unwrap();
        let cases = vectors["ibft2_extraData_besu"]["cases"].as_array().unwrap();
        for case in &cases[..2] {
            let count = u32::try_from(case["validators"].as_array().unwrap().len()).unwrap();
            let session = Ibft2::open(fixture::topology(count, 0)).unwrap();
            let host = fixture::host(count);
            let call = TestHost::call("chain", "consensus", &json!({}), &[]);
            let configured = session.configure(&host.at(&call)).unwrap();
            let facts: ConsensusFacts = from_str(&configured.facts).unwrap();
            assert_eq!(
                Some(facts.genesis.extra_data.as_str()),
                case["computed"].as_str()
            );
            assert_eq!(
                (facts.kind.as_str(), facts.genesis.difficulty.as_str()),
                ("ibft2", "0x1")
            );
        }
    }

    #[test]
    fn a_client_that_does_not_know_it_is_named_with_what_it_knows() {
        let mut client = json!(fixture::client(0));
        client["consensus"] = json!(["qbft"]);
        let host = TestHost::new().fact("node/node0", "client", &client);
        let call = TestHost::call("chain", "consensus", &json!({}), &[]);
        let session = Ibft2::open(fixture::topology(1, 0)).unwrap();
        let fault = session.configure(&host.at(&call)).unwrap_err();
        assert_eq!(fault[0].message, "client goquorum supports qbft, not ibft2");
        assert_eq!(fault[0].hint.as_deref(), Some("use `--consensus qbft`"));
    }
}
