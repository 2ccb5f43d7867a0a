//! Shared code for the two privacy managers: each node's X25519 key, ports, directories and the descriptor.

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase};
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, Provisioned, RenderedBuilder};
use quorum_formats::tessera_config::PEER_PORT;
use quorum_formats::tessera_key::{TesseraKey, TesseraPublicKey};
use serde::Deserialize;
use serde_json::Value;

use crate::container::{item, kept, need, port, requests};
use crate::facts::{self, PrivacyNode};
use crate::fault::at as fault_at;
use crate::{CHAIN, DATA_VOLUME, PRIVACY, RELEASE, SOCKET_VOLUME, STACK};

/// The name of the private key file.
pub const KEY: &str = "tm.key";
/// The name of the public key file. The plugin can read this file in later runs because it is not secret. If the file exists, the key pair
/// was already generated.
pub const PUBLIC_KEY: &str = "tm.pub";
/// The name of the socket.
pub const SOCKET: &str = "tm.ipc";
/// The name of the port for peer connections.
pub const PEERS: &str = "tm";

/// The database directory in the container.
pub const DATA: &str = "/etc/quorum/qdata/tm";
/// The socket directory in the container.
pub const SOCKETS: &str = "/run/quorum";
/// The key directory in the container.
pub const KEYS: &str = "/etc/quorum/keys";

/// Builds the descriptor of a privacy manager, without options.
pub fn descriptor(name: &str, summary: &str, image: &str, memory: &str) -> Descriptor {
    Descriptor {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        role: PRIVACY.to_owned(),
        series: vec![RELEASE.to_owned()],
        on: [
            (Phase::Provision, vec!["node".to_owned()]),
            (Phase::Configure, vec![CHAIN.to_owned()]),
            (Phase::Render, vec![CHAIN.to_owned(), "node".to_owned()]),
        ]
        .into(),
        needs: vec![need(Phase::Render, PRIVACY, Phase::Configure, CHAIN, false)],
        kept: vec![kept(KEY, true), kept(PUBLIC_KEY, false)],
        container: name.to_owned(),
        images: vec![Image {
            name: name.to_owned(),
            default: image.to_owned(),
        }],
        ports: vec![port(PEERS, PEER_PORT, "peers", "p2p")],
        resources: requests("50m", memory),
        operations: crate::private_data::operations(),
        ..Descriptor::default()
    }.with_key("privacy", &chain_plugin_sdk::rotate::Key::refused(KEY, "private transactions are encrypted for this key; add a new node, and stop sending to this one"))
}

/// An existing key that the user gives to a node; read only when the node is created. Not `Debug`, so that it is never printed.
#[derive(Deserialize, JsonSchema)]
pub struct ImportedKey {
    /// existing key, as an unlocked tm.key (default: generated)
    #[schemars(extend("x-chain-secret" = true))]
    key: Option<String>,
}

/// Generates or imports a node's key when the node is created. Later runs read only the public key.
pub fn provisioned(at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
    let (keep, public) = if let Some(text) = at.kept_text(PUBLIC_KEY) {
        let public: TesseraPublicKey = text.parse().map_err(fault_at(PUBLIC_KEY, ""))?;
        (Vec::new(), public)
    } else {
        let ImportedKey { key } = at.options()?;
        let key = match key {
            Some(text) => TesseraKey::parse(&text).map_err(fault_at("key", "/key"))?,
            None => TesseraKey::generate(&mut |length| at.host.entropy(length))
                .map_err(fault_at("entropy", ""))?,
        };
        let keep = vec![
            item(KEY, &key.key_file(), true),
            item(PUBLIC_KEY, &key.public_file(), false),
        ];
        (keep, *key.public())
    };
    let facts = PrivacyNode {
        public_key: public.to_string(),
        socket: SOCKET.to_owned(),
    };
    Ok(Provisioned {
        keep,
        ..facts::provisioned(&facts)
    })
}

/// Mounts the volumes, the keys, the start script and the shared peer list in the container.
pub fn bind_files(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    container: &str,
    script: &str,
    list: &str,
) -> RenderedBuilder {
    let (mounted, roll) = (Delivery::Mounted, Change::Roll);
    let of_chain = |name: &str| at.own_of(CHAIN, name);
    builder
        .volume(container, DATA, DATA_VOLUME, "tm")
        .volume(container, SOCKETS, SOCKET_VOLUME, "")
        .bind(
            container,
            &format!("{KEYS}/{KEY}"),
            at.own(KEY),
            mounted,
            roll,
        )
        .bind(
            container,
            &format!("{KEYS}/{PUBLIC_KEY}"),
            at.own(PUBLIC_KEY),
            mounted,
            roll,
        )
        .bind(
            container,
            &format!("/opt/quorum/{script}"),
            of_chain(script),
            mounted,
            roll,
        )
        // Mount the peer list so that changing it does not restart the pod. The privacy manager reads the list only at startup, but that is
        // enough: a new peer connects to the existing nodes by itself.
        .bind(
            container,
            &format!("/etc/quorum/peers/{list}"),
            of_chain(list),
            Delivery::Live,
            Change::Wait,
        )
}

/// Returns a TCP probe for the peer port.
pub fn probe(period: u32, failures: u32) -> Value {
    serde_json::json!({
        "tcpSocket": {"port": PEERS},
        "periodSeconds": period,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}
