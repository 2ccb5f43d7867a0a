//! The `consensus_bft` plugin for CITA-Cloud v5.0.0. The chain makes progress while more than two thirds of the validators are up and
//! honest.
//!
//! The service signs votes itself with the SM2 key of the node's account, and exits if the key does not match `node_address`.
//! The plugin extracts that key from the KMS database once, when the node is created.

mod node_key;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port, SecretRequest};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Host, Operate, Outcome, Plugin, Provisioned,
    Rendered, Request, Topology, Turn, export_plugin,
};
use cita_cloud_formats::consensus_config::ConsensusConfig;
use cita_cloud_formats::kms_db;
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::v6::voters;
use cita_cloud_service::{Grpc, Nodes, Release, Run, facts, kms, recorded_validators};
use plugin_pods::descriptor::{kept_by_node, need, quorum};

const SERVICE: Service = Service::Consensus;

/// The name of the operation that lists the validators.
const VOTERS: &str = "bft-voters";

/// An instance of the `consensus_bft` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Consensus {
    nodes: Nodes,
}

fn port() -> Port {
    container::grpc(SERVICE, "consensus", "pod", "grpc")
}

impl Plugin for Consensus {
    fn descriptor() -> Descriptor {
        let take = |item: &str| SecretRequest {
            role: "kms".to_owned(),
            item: item.to_owned(),
            phases: vec![Phase::Provision],
        };
        let of_node = |phase, role| need(phase, role, Phase::Provision, "node", false);
        Descriptor {
            needs: vec![
                of_node(Phase::Provision, "kms"),
                of_node(Phase::Render, "network"),
                of_node(Phase::Render, "controller"),
                of_node(Phase::Operate, "kms"),
                recorded_validators::facts_need("kms"),
            ],
            kept: vec![
                kept_by_node(node_key::FILE, true),
                kept_by_node(node_key::ADDRESS, false),
            ],
            takes: vec![take(kms_db::FILE_NAME), take(kms::KEY_FILE)],
            operations: vec![quorum(
                VOTERS,
                "list the validators and the number required for quorum",
                &["node"],
            )],
            ports: vec![port()],
            series: vec![Release::V5.name().to_owned()],
            resources: container::requests("50m", "64Mi"),
            ..container::descriptor(
                SERVICE,
                "consensus_bft",
                "consensus: Byzantine fault tolerant; requires more than two thirds of the validators",
                "citacloud/consensus_bft:v5.0.0",
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let grpc_port = SERVICE.grpc_port();
        Ok(Provisioned {
            keep: node_key::kept(at)?,
            ..facts::provisioned(&Grpc { grpc_port })
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let config = ConsensusConfig {
            network_port: facts::grpc_port(at, "network")?,
            controller_port: facts::grpc_port(at, "controller")?,
            // The service requires this configuration field but does not use it.
            node_id: self.nodes.number(&at.call.subject)?,
        };
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new("consensus", &["consensus", "run", "-p", "50001"])
                .after("network", config.network_port)
                .folder("logs")
                .file("node_address")
                .file(node_key::FILE)
                .private(node_key::FILE),
            ports: vec![port()],
        };
        let rendered = container
            .rendered(at)?
            .file(ConsensusConfig::FILE_NAME, config.render());
        let files = [ConsensusConfig::FILE_NAME, node_key::FILE];
        let bound = files.into_iter().fold(rendered, |rendered, name| {
            let path = format!("/data/{name}");
            rendered.bind(
                "consensus",
                &path,
                at.own(name),
                Delivery::SeedStart,
                Change::Roll,
            )
        });
        Ok(bound.build())
    }
}

/// A running hook that lists the validators.
#[derive(Debug)]
pub struct Voters(AsyncOperation);

impl Operate for Voters {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        voters::start(all, &what, host, voters::more_than_two_thirds).map(Self)
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

export_plugin!(Consensus, operate = Voters);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};

    #[test]
    fn it_is_started_with_the_key_and_the_address_of_its_account() {
        let topology = TestHost::topology(&[("chain", "chain"), ("node", "node/node0")]);
        let host = TestHost::new()
            .fact("node/node0", "network", &json!({"grpcPort": 50000}))
            .fact("node/node0", "controller", &json!({"grpcPort": 50004}));
        let call = TestHost::call("node/node0", "consensus", &json!({}), &[]);
        let consensus = Consensus::open(topology).unwrap();
        let rendered = consensus.render(&host.at(&call)).unwrap();
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        let command = pod["spec"]["containers"][0]["command"].to_string();
        for part in [
            r#""--file","node_address""#,
            r#""--private","node_key""#,
            r#""--after","network:50000""#,
        ] {
            assert!(command.contains(part), "{command}");
        }
        let key = rendered.bindings.iter().find(|binding| {
            binding.source == chain_plugin_sdk::Source::File(host.at(&call).own("node_key"))
        });
        assert_eq!(key.unwrap().delivery, Delivery::SeedStart);
    }

    #[test]
    fn one_of_four_may_be_down_and_none_of_three() {
        let needed = [1, 3, 4, 7].map(|voters| voters::more_than_two_thirds(voters).of(voters));
        assert_eq!(needed, [1, 3, 3, 5]);
    }
}
