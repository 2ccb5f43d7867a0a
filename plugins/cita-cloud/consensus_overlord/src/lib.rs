//! The `consensus_overlord` plugin for CITA-Cloud 6.7. The chain makes progress while more than two thirds of the validators are up and
//! honest.
//!
//! A node's validator address differs from its account address. The node uses its private scalar as a BLS12-381 key, whose signatures
//! can be aggregated. The validator address is that public key, as a compressed G1 point.

mod base_point;

use bls12_381::Scalar;
use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase, Port, SecretRequest};
use chain_plugin_sdk::rotate::Key;
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{
    CallContext, Diagnostics, Host, Operate, Outcome, Plugin, Provisioned, Rendered, Request,
    Topology, Turn, error, export_plugin, reference,
};
use cita_cloud_formats::service::Service;
use cita_cloud_formats::v6::account::parse_private_key;
use cita_cloud_service::v6::container::{self, CONFIG_PATH, ServiceContainer};
use cita_cloud_service::v6::facts::{ServiceFacts, log_config, metrics_port};
use cita_cloud_service::v6::{crypto, file, voters};
use cita_cloud_service::{recorded_validators, repair};
use plugin_pods::descriptor::{need, quorum, text_item};

const SERVICE: Service = Service::Consensus;

/// The name of the operation that lists the validators.
const VOTERS: &str = "overlord-voters";

/// An instance of the `consensus_overlord` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Consensus;

fn port() -> Port {
    cita_cloud_service::container::grpc(SERVICE, "consensus", "pod", "grpc")
}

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
            kept: vec![KeptSpec {
                name: file::VALIDATOR_ADDRESS.to_owned(),
                kinds: vec!["node".to_owned()],
                ..KeptSpec::default()
            }],
            takes: vec![SecretRequest {
                role: crypto::ROLE.to_owned(),
                item: file::PRIVATE_KEY.to_owned(),
                phases: vec![Phase::Provision],
            }],
            operations: vec![
                quorum(
                    VOTERS,
                    "list the validators and the number required for quorum",
                    &["node"],
                ),
                repair::operation(false),
            ],
            ports: vec![port()],
            resources: cita_cloud_service::container::requests("50m", "64Mi"),
            ..container::descriptor(
                SERVICE,
                "consensus_overlord",
                "consensus: Byzantine fault tolerant; requires more than two thirds of the validators",
                "consensus_overlord",
            )
        }.with_key(cita_cloud_service::admin::rotation::KEY, &Key::coordinated(&[file::VALIDATOR_ADDRESS]))
    }

    fn warm() {
        base_point::warm();
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let (keep, address) = if let Some(address) = at.kept_text(file::VALIDATOR_ADDRESS) {
            (Vec::new(), address)
        } else {
            let address = address_of_node(at)?;
            let item = text_item(file::VALIDATOR_ADDRESS, &address, false);
            (vec![item], address)
        };
        let section = json!({
            "consensus_port": SERVICE.grpc_port(),
            "controller_port": Service::Controller.grpc_port(),
            "domain": "",
            "enable_metrics": true,
            "log_config": log_config(at, SERVICE)?,
            "metrics_port": metrics_port(SERVICE),
            "network_port": Service::Network.grpc_port(),
        });
        let facts = ServiceFacts {
            validator_address: Some(address),
            ..ServiceFacts::new(SERVICE, "consensus_overlord", section)
        };
        Ok(Provisioned {
            keep,
            ..facts.provisioned()
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let key = reference(crypto::ROLE, &at.call.subject, file::PRIVATE_KEY);
        let command = [
            "consensus",
            "run",
            "-c",
            CONFIG_PATH,
            "-p",
            "/mnt/private_key",
        ];
        let container = ServiceContainer::new(SERVICE, &command, vec![port()]).account(key);
        Ok(container.rendered(at).build())
    }
}

/// Returns the validator address of the current node.
fn address_of_node(at: &CallContext<'_>) -> Result<String, Diagnostics> {
    let key = at.host.kept(&reference(
        crypto::ROLE,
        &at.call.subject,
        file::PRIVATE_KEY,
    ));
    key.and_then(|bytes| parse_private_key(std::str::from_utf8(&bytes).ok()?))
        .and_then(|scalar| validator_address(&scalar))
        .ok_or_else(|| {
            let message = format!(
                "the private key of {} is not a valid BLS12-381 key",
                at.call.subject
            );
            vec![error("private-key", "", message)]
        })
}

/// Returns the BLS12-381 public key of a big-endian scalar as 96 hex digits, or `None` if the scalar is not less than the group order.
fn validator_address(scalar: &[u8; 32]) -> Option<String> {
    let mut little_endian = *scalar;
    little_endian.reverse();
    let scalar = Option::<Scalar>::from(Scalar::from_bytes(&little_endian))?;
    let point = base_point::multiply(&scalar);
    Some(hex::encode(point.to_compressed()))
}

/// A running operation.
#[derive(Debug)]
pub struct Operation(AsyncOperation);

impl Operate for Operation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            repair::NAME => repair::start(topology, &request, host)?,
            _ => voters::start(topology, &request, host, voters::more_than_two_thirds)?,
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

export_plugin!(Consensus, operate = Operation);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str};

    const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

    #[test]
    fn vector_validator_address() {
        let vectors: Value = from_str(VECTORS).unwrap();
        let mut compared = 0;
        for case in vectors["identity"]["cases"].as_array().unwrap() {
            let Some(expected) = case["bls12_381_validator_address"].as_str() else {
                continue;
            };
            let scalar = parse_private_key(case["private_key"].as_str().unwrap()).unwrap();
            assert_eq!(validator_address(&scalar).as_deref(), Some(expected));
            compared += 1;
        }
        assert!(compared >= 3);
        assert_eq!(validator_address(&[0xff; 32]), None);
    }

    #[test]
    fn the_address_follows_from_the_key_of_the_account() {
        let key = text_item(file::PRIVATE_KEY, &"01".repeat(32), true);
        let host = TestHost::new().kept("node/node0", crypto::ROLE, &[key]);
        let call = TestHost::call("node/node0", "consensus", &json!({}), &[]);
        let born = Consensus.provision(&host.at(&call)).unwrap();
        let facts: Value = from_str(&born.facts).unwrap();
        let address = facts["validatorAddress"].as_str().unwrap();
        assert!(address.starts_with("aa1a1c26") && address.len() == 96);
        assert_eq!(born.keep[0].bytes, address.as_bytes());
    }

    #[test]
    fn one_of_four_may_be_down_and_none_of_three() {
        let needed = [1, 3, 4, 6, 7].map(|voters| voters::more_than_two_thirds(voters).of(voters));
        assert_eq!(needed, [1, 3, 3, 5, 5]);
    }
}
