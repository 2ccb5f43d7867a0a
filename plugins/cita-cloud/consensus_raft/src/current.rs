//! `consensus_raft` for release 6.7, which shares little with the older implementations.
//! Its voters follow the validators in the system configuration, and it waits for the other services itself.

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, error, reference,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::recorded_validators;
use cita_cloud_service::v6::container::{self, CONFIG_PATH, ServiceContainer};
use cita_cloud_service::v6::facts::{CryptoFacts, ServiceFacts, log_level, metrics_port};
use cita_cloud_service::v6::{crypto, file};
use plugin_pods::descriptor::need;

use crate::{SERVICE, port};

/// The plugin's implementation for release 6.7.
#[derive(Debug)]
pub struct Consensus;

impl Plugin for Consensus {
    fn descriptor() -> Descriptor {
        Descriptor {
            needs: vec![
                need(
                    Phase::Provision,
                    crypto::ROLE,
                    Phase::Provision,
                    "node",
                    false,
                ),
                recorded_validators::facts_need(crypto::ROLE),
            ],
            ..container::descriptor(SERVICE, "consensus_raft", "", "consensus_raft")
        }
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let account: CryptoFacts = at.fact(&at.call.subject, crypto::ROLE)?;
        let section = json!({
            "controller_port": Service::Controller.grpc_port(),
            "enable_metrics": true,
            "grpc_listen_port": SERVICE.grpc_port(),
            "log_level": log_level(at)?,
            "metrics_port": metrics_port(SERVICE),
            "network_port": Service::Network.grpc_port(),
            "node_addr": "/mnt/node_address",
        });
        let facts = ServiceFacts {
            validator_address: Some(account.address),
            ..ServiceFacts::new(SERVICE, "consensus_raft", section)
        };
        Ok(facts.provisioned())
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let node = &at.call.subject;
        let own: ServiceFacts = at.fact(node, SERVICE.name())?;
        let address = own.validator_address.ok_or_else(|| {
            let message = format!("{node} has no validator address");
            vec![error("facts", "", message)]
        })?;
        let command = ["consensus", "run", "-c", CONFIG_PATH, "--stdout"];
        let container = ServiceContainer::new(SERVICE, &command, vec![port()]).account(reference(
            crypto::ROLE,
            node,
            file::NODE_ADDRESS,
        ));
        // Always render the file with the validator address. Other services read this file regardless of which consensus plugin the chain
        // uses.
        let rendered = container
            .rendered(at)
            .file(file::VALIDATOR_ADDRESS, address);
        Ok(rendered.build())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str};

    #[test]
    fn a_node_votes_by_the_address_of_its_account() {
        let address = "097913007f2c8d9ac87f89664fc70977fee6bf9a";
        let account = json!({"address": address, "family": "sm"});
        let host = TestHost::new().fact("node/node0", crypto::ROLE, &account);
        let call = TestHost::call(
            "node/node0",
            "consensus",
            &json!({}),
            &[("consensus", "r:1")],
        );
        let born = Consensus.provision(&host.at(&call)).unwrap();
        let facts: Value = from_str(&born.facts).unwrap();
        assert_eq!(facts["validatorAddress"], address);

        let host = host.fact("node/node0", "consensus", &facts);
        let rendered = Consensus.render(&host.at(&call)).unwrap();
        let file = &rendered.files[0];
        let bytes = chain_plugin_sdk::Content::Bytes(address.as_bytes().to_vec());
        assert_eq!(
            (file.name.as_str(), &file.content),
            ("validator_address", &bytes)
        );
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        assert_eq!(
            pod["spec"]["containers"][0]["command"],
            json!(["consensus", "run", "-c", CONFIG_PATH, "--stdout"])
        );
    }
}
