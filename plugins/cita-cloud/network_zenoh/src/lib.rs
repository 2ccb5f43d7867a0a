//! The `network_zenoh` plugin for CITA-Cloud 6.7, which connects nodes over QUIC with certificates from the chain's own CA.
//!
//! Nodes dial each other by Service name, so their certificates must contain those names. The whole chain shares one peer list, which
//! the service rereads every minute, so adding a node restarts no other node.

mod expiry;
mod own;
mod tls;

use std::cell::OnceCell;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Need, Phase, Port};
use chain_plugin_sdk::rotate::Key;
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Item, Plugin, Provisioned, Rendered, RenderedBuilder, Subject,
    Topology, error, export_plugin, reference, schema,
};
use cita_cloud_formats::network_config::P2P_PORT;
use cita_cloud_formats::service::Service;
use cita_cloud_service::facts::ChainFacts;
use cita_cloud_service::v6::container::{self, CONFIG_PATH, ServiceContainer};
use cita_cloud_service::v6::facts::{ServiceFacts, log_config, metrics_port};
use cita_cloud_service::v6::{config_toml, crypto, file};
use cita_cloud_service::{CHAIN, Nodes, STACK_ROLE};

pub use crate::expiry::Operation;

const SERVICE: Service = Service::Network;

/// The service's section in `config.toml`.
const SECTION: &str = "network_zenoh";

/// The file with the settings that all nodes share: the chain ID and the peer list.
const PEERS: &str = "peers.toml";

/// The endpoint name of the peer-to-peer port.
const P2P: &str = "network";

/// An instance of the `network_zenoh` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Network {
    nodes: Nodes,
    authority: OnceCell<tls::Authority>,
}

fn ports() -> Vec<Port> {
    let grpc = Port {
        name: "network-grpc".to_owned(),
        number: SERVICE.grpc_port(),
        reach: "pod".to_owned(),
        purpose: "grpc".to_owned(),
        // Allow the stack, consensus and crypto plugins to connect to this port. They query the peer count for health checks, quorum checks
        // and validator changes.
        operators: [STACK_ROLE, "consensus", "crypto"]
            .map(str::to_owned)
            .into(),
        ..Port::default()
    };
    let p2p = Port {
        name: P2P.to_owned(),
        number: P2P_PORT,
        protocol: "UDP".to_owned(),
        reach: "peers".to_owned(),
        purpose: "p2p".to_owned(),
        ..Port::default()
    };
    vec![p2p, grpc]
}

impl Plugin for Network {
    fn descriptor() -> Descriptor {
        let kept = |name: &str, kind: &str, secret: bool| KeptSpec {
            name: name.to_owned(),
            kinds: vec![kind.to_owned()],
            secret,
            ..KeptSpec::default()
        };
        let renewable = |name: &str, secret: bool| KeptSpec {
            renewable: true,
            ..kept(name, "node", secret)
        };
        let both = || vec![CHAIN.to_owned(), "node".to_owned()];
        Descriptor {
            options: container::options(schema::of::<own::Options>()),
            on: [(Phase::Provision, both()), (Phase::Render, both())].into(),
            needs: vec![Need {
                phase: Phase::Render,
                role: "controller".to_owned(),
                from: Phase::Configure,
                kind: Some(CHAIN.to_owned()),
                optional: false,
            }],
            kept: vec![
                kept(tls::CA_CERTIFICATE, CHAIN, false),
                kept(tls::CA_KEY, CHAIN, true),
                renewable(tls::NAMES, false),
                renewable(tls::TLS, true),
            ],
            operations: expiry::operations(),
            ports: ports(),
            resources: cita_cloud_service::container::requests("50m", "64Mi"),
            ..container::descriptor(
                SERVICE,
                "network_zenoh",
                "network: peer-to-peer over QUIC, with a certificate for each node",
                "network_zenoh",
            )
        }.with_key("tls", &Key::refused(tls::TLS, "network_zenoh checks no revocation list, so it accepts every certificate from the chain's CA"))
    }

    fn warm() {
        tls::warm();
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
            authority: OnceCell::new(),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if at.call.subject == CHAIN {
            return Ok(Provisioned {
                keep: tls::authority(at)?,
                facts: "{}".to_owned(),
                notes: Vec::new(),
            });
        }
        let node = self.nodes.subject(&at.call.subject)?;
        let module = |service: Service| json!({"hostname": "localhost", "module_name": service.name(), "port": service.grpc_port()});
        let section = json!({
            "domain": "",
            "enable_metrics": true,
            "grpc_port": SERVICE.grpc_port(),
            "log_config": log_config(at, SERVICE)?,
            "metrics_port": metrics_port(SERVICE),
            "modules": [module(Service::Consensus), module(Service::Controller)],
            "node_address": "/mnt/node_address",
            "port": P2P_PORT,
            "protocol": "quic",
            "validator_address": "/mnt/validator_address",
        });
        let facts = ServiceFacts {
            p2p_port: Some(P2P_PORT),
            ..ServiceFacts::new(SERVICE, SECTION, section)
        };
        Ok(Provisioned {
            keep: self.certificate(at, node)?,
            ..facts.provisioned()
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        if at.call.subject == CHAIN {
            let text = self.peers(at)?;
            return Ok(RenderedBuilder::new().file(PEERS, text).build());
        }
        let node = self.nodes.subject(&at.call.subject)?;
        let (_, own) = self.peer(node)?;
        let command = ["network", "run", "-c", CONFIG_PATH];
        let container = ServiceContainer::new(SERVICE, &command, ports())
            .account(reference(crypto::ROLE, &node.id, file::NODE_ADDRESS))
            .account(reference("consensus", &node.id, file::VALIDATOR_ADDRESS))
            .insert(SECTION, at.own(tls::TLS))
            .follow(SECTION, at.own_of(CHAIN, PEERS), own);
        Ok(container.rendered(at).build())
    }
}

impl Network {
    /// Creates the certificate of a node that is new, or whose certificate is renewed.
    fn certificate(&self, at: &CallContext<'_>, node: &Subject) -> Result<Vec<Item>, Diagnostics> {
        if tls::is_certified(at) && at.call.renew.is_empty() {
            return Ok(Vec::new());
        }
        let authority = if let Some(authority) = self.authority.get() {
            authority
        } else {
            let read = tls::Authority::read(at)?;
            self.authority.get_or_init(|| read)
        };
        tls::certificate(at, authority, node)
    }

    /// Returns the host name by which other nodes dial `node`, and its line in the peer list.
    fn peer(&self, node: &Subject) -> Result<(String, String), Diagnostics> {
        let (host, port) = self.nodes.address(None, node, P2P)?;
        let domain = Value::String(host.clone());
        let line = format!("    {{ domain = {domain}, port = {port}, protocol = \"quic\" }},");
        Ok((host, line))
    }

    /// Renders the part of the `network_zenoh` section that all nodes share. Each node removes its own peer entry at startup.
    fn peers(&self, at: &CallContext<'_>) -> Result<String, Diagnostics> {
        let chain: ChainFacts = at.fact(CHAIN, "controller")?;
        let id = chain.chain_id.trim_start_matches("0x");
        let mut text = config_toml::entry("chain_id", &json!(id));
        text.push_str("peers = [\n");
        for node in self.nodes.all() {
            let (host, line) = self.peer(node)?;
            let names = at.host.kept(&at.own_of(&node.id, tls::NAMES));
            let names = names.and_then(|bytes| String::from_utf8(bytes).ok());
            if !names.is_some_and(|all| all.lines().any(|name| name == host)) {
                let message = format!(
                    "peers connect to {} as {host}, but its TLS certificate does not include that name, so they would reject it",
                    node.id
                );
                let hint = "a certificate includes only the names that the node had when it was created; nodes of another party use a \
                 different CA and cannot join";
                return Err(vec![error("certificate", "", message).hint(hint)]);
            }
            text.push_str(&line);
            text.push('\n');
        }
        text.push_str("]\n");
        Ok(text)
    }
}

export_plugin!(Network, operate = Operation);

#[cfg(test)]
mod tests;
