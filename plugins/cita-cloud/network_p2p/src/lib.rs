//! The `network_p2p` plugin for CITA-Cloud v4.0.0 and v5.0.0, which connects nodes over encrypted sessions, with one key per node.
//!
//! A node's peers are the Services of all other nodes. The service resolves their names once at startup, and exits if a name does not
//! resolve. Existing nodes see a new node in their peer list only after their next start. Until then the new node dials them, which is
//! enough because sessions are bidirectional.

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Port};
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Item, Plugin, Provisioned, Rendered, Topology,
    error, export_plugin,
};
use cita_cloud_formats::network_config::P2P_PORT;
use cita_cloud_formats::network_key::NetworkKey;
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::network::OBSERVERS;
use cita_cloud_service::peers::{self, Peers};
use cita_cloud_service::release::Images;
use cita_cloud_service::{CHAIN, NetworkFacts, Nodes, Release, Run, facts};
use serde::Deserialize;

const NAME: &str = "network_p2p";

const SERVICE: Service = Service::Network;

const IMAGES: Images = Images {
    container: "network",
    v4: "citacloud/network_p2p:v4.0.0",
    v5: "citacloud/network_p2p:v5.0.0",
};

/// The name of the stored secret that holds a node's private key for encrypted peer connections.
const KEY: &str = "network-key";

/// The name under which a node's public network key is stored. Later runs cannot read the stored private key. They check for the public key
/// to find out whether the private key already exists.
const PUBLIC_KEY: &str = "network-public-key";

/// An instance of the `network_p2p` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Network {
    peers: Peers,
}

fn ports() -> Vec<Port> {
    let p2p = Port {
        name: peers::PORT.to_owned(),
        number: P2P_PORT,
        reach: "peers".to_owned(),
        purpose: "p2p".to_owned(),
        ..Port::default()
    };
    let mut grpc = container::grpc(SERVICE, "network-grpc", "pod", "grpc");
    // Allow the stack, consensus and KMS plugins to connect to this port, so that their operations can query the peer count.
    grpc.operators = OBSERVERS.map(str::to_owned).into();
    vec![p2p, grpc]
}

impl Plugin for Network {
    fn descriptor() -> Descriptor {
        let kept = |name: &str, secret: bool| KeptSpec {
            name: name.to_owned(),
            kinds: vec!["node".to_owned()],
            secret,
            ..KeptSpec::default()
        };
        Descriptor {
            options: container::options(schema::of::<Options>()),
            kept: vec![kept(KEY, true), kept(PUBLIC_KEY, false)],
            on: peers::phases(),
            ports: ports(),
            resources: container::requests("20m", "32Mi"),
            series: Release::series(),
            images: IMAGES.declared(),
            ..container::descriptor(
                SERVICE,
                NAME,
                "network: peer-to-peer over TCP, encrypted with a key for each node",
                IMAGES.v4,
            )
        }
    }

    fn warm() {
        // Derive a throwaway key to precompute the elliptic curve's base point table. Later key derivations reuse the table.
        let key = NetworkKey::generate(&mut |length| vec![1; length as usize]);
        std::hint::black_box(key.map(|key| key.public_key())).ok();
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let enable_tls = (Release::of(&topology) == Release::V5).then_some(true);
        Ok(Self {
            peers: Peers::new(NAME, Nodes::new(topology), enable_tls),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let (keep, public_key) = match at.kept_text(PUBLIC_KEY) {
            Some(public_key) => (Vec::new(), public_key),
            None => create_key(at)?,
        };
        let facts = NetworkFacts {
            grpc_port: SERVICE.grpc_port(),
            p2p_port: P2P_PORT,
            public_key: Some(public_key),
        };
        Ok(Provisioned {
            keep,
            ..facts::provisioned(&facts)
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        if at.call.subject == CHAIN {
            return Ok(self.peers.of_chain()?.build());
        }
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new(
                "network",
                &[
                    "network",
                    "run",
                    "-p",
                    "50000",
                    "-k",
                    "/network/network-key",
                ],
            )
            .folder("logs"),
            ports: ports(),
        };
        let release = Release::of(&self.peers.nodes.topology);
        Ok(self
            .peers
            .of_node(at, container, &IMAGES.chosen(at, release))?
            .bind(
                "network",
                "/network/network-key",
                at.own(KEY),
                Delivery::Mounted,
                Change::Roll,
            )
            .build())
    }
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Options {
    /// per node: an existing network key, 0x followed by 64 hex digits (default: generated)
    #[schemars(extend("x-chain-secret" = true))]
    key: Option<String>,
}

/// Generates a key, or imports the user's key. Returns the items to store and the public key.
fn create_key(at: &CallContext<'_>) -> Result<(Vec<Item>, String), Diagnostics> {
    let options: Options = at.options()?;
    let key = match options.key {
        None => NetworkKey::generate(&mut |length| at.host.entropy(length))
            .map_err(|fault| vec![error("entropy", "", fault.to_string())])?,
        Some(text) => NetworkKey::parse(&text).ok_or_else(|| {
            let node = &at.call.subject;
            let message = format!(
                "invalid network key for {node}: expected a secp256k1 key, 0x followed by 64 hex digits"
            );
            vec![error("network-key", "/key", message)]
        })?,
    };
    let public_key = key.public_key();
    let item = |name: &str, text: &str, secret: bool| Item {
        name: name.to_owned(),
        bytes: text.as_bytes().to_vec(),
        secret,
        media: "text/plain".to_owned(),
    };
    let keep = vec![
        item(KEY, &key.render(), true),
        item(PUBLIC_KEY, &public_key, false),
    ];
    Ok((keep, public_key))
}

export_plugin!(Network);

#[cfg(test)]
mod tests;
