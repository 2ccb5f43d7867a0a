//! The `network_direct` plugin for CITA-Cloud v5.0.0, which connects nodes over plain TCP. Use it only on private networks.
//!
//! The service has the same configuration file and command as `network_p2p`, but no key. It resolves its peers' names once at startup,
//! and exits if a name does not resolve.

use chain_plugin_sdk::descriptor::{Descriptor, Port};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use cita_cloud_formats::network_config::P2P_PORT;
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::network::OBSERVERS;
use cita_cloud_service::peers::{self, Peers};
use cita_cloud_service::{CHAIN, NetworkFacts, Nodes, Release, Run, facts};

const NAME: &str = "network_direct";

const SERVICE: Service = Service::Network;

/// An instance of the `network_direct` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Network {
    peers: Peers,
}

fn ports() -> Vec<Port> {
    let mut grpc = container::grpc(SERVICE, "network-grpc", "pod", "grpc");
    // Allow the stack, consensus and KMS plugins to connect to this port, so that their operations can query the peer count.
    grpc.operators = OBSERVERS.map(str::to_owned).into();
    vec![container::port(peers::PORT, P2P_PORT, "peers", "p2p"), grpc]
}

impl Plugin for Network {
    fn descriptor() -> Descriptor {
        Descriptor {
            on: peers::phases(),
            ports: ports(),
            series: vec![Release::V5.name().to_owned()],
            resources: container::requests("20m", "32Mi"),
            ..container::descriptor(
                SERVICE,
                NAME,
                "network: peer-to-peer over TCP without encryption, for private networks",
                "citacloud/network_direct:v5.0.0",
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            peers: Peers::new(NAME, Nodes::new(topology), Some(false)),
        })
    }

    fn provision(&self, _at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        Ok(facts::provisioned(&NetworkFacts {
            grpc_port: SERVICE.grpc_port(),
            p2p_port: P2P_PORT,
            public_key: None,
        }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        if at.call.subject == CHAIN {
            return Ok(self.peers.of_chain()?.build());
        }
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new("network", &["network", "run", "-p", "50000"]).folder("logs"),
            ports: ports(),
        };
        let image = at.image(SERVICE.name());
        Ok(self.peers.of_node(at, container, &image)?.build())
    }
}

export_plugin!(Network);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::serde_json::json;
    use chain_plugin_sdk::{Content, Endpoint, TestHost};

    #[test]
    fn peers_are_the_services_of_the_others_and_there_is_no_key() {
        let mut topology =
            TestHost::topology(&[("chain", "chain"), ("node", "node/a"), ("node", "node/b")]);
        for node in &mut topology.subjects[1..] {
            node.endpoints = vec![Endpoint {
                port: peers::PORT.to_owned(),
                service: format!("c-{}", node.name),
                number: P2P_PORT,
                outside: None,
            }];
        }
        let network = Network::open(topology).unwrap();
        let host = TestHost::new();
        let call = TestHost::call("node/a", "network", &json!({}), &[]);
        let told = network.provision(&host.at(&call)).unwrap();
        assert_eq!(told.facts, r#"{"grpcPort":50000,"p2pPort":40000}"#);
        assert!(told.keep.is_empty());
        let rendered = network.render(&host.at(&call)).unwrap();
        let file = rendered
            .files
            .iter()
            .find(|file| file.name == "network-config.toml")
            .unwrap();
        let text = "enable_tls = false\nport = 40000\n[[peers]]\nip = \"c-b\"\nport = 40000\n\n";
        assert_eq!(file.content, Content::Bytes(text.into()));
    }
}
