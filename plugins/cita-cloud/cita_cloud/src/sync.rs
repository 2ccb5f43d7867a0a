//! Syncthing, which synchronizes files between the nodes: its identity, configuration and container.
//!
//! Without Syncthing, the chain halts after a block or two, and a new node cannot get the existing blocks.
//!
//! Syncthing 1.x migrates its configuration at startup, so the file is copied to the volume at every start instead of being mounted.
//! Syncthing also reads its device list only at startup and rejects unlisted devices. When the node list changes, its process is
//! therefore restarted, without restarting the pod.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Item, Provisioned, RenderedBuilder, Subject, error,
};
use cita_cloud_formats::syncthing::config::{self, Device, GUI_PORT, SYNC_PORT};
use cita_cloud_service::facts::{self, SyncFacts};
use cita_cloud_service::{CHAIN, Nodes, Run, STACK_ROLE, container, network, run};

use crate::{device, names};

/// The name of the container and of its image.
pub const CONTAINER: &str = "syncthing";

/// The default image. Syncthing 2.x has a different command line and different certificates.
pub const IMAGE: &str = "syncthing/syncthing:1.19.2";

/// The name of Syncthing's data port.
pub const PORT: &str = "sync";

/// The mount path of the node's folder in the Syncthing container.
pub const HOME: &str = "/var/syncthing";

/// The chain-level configuration file, which all nodes share.
pub const CONFIG: &str = "config/config.xml";

/// The path at which [`CONFIG`] is mounted. The kubelet keeps this file up to date, unlike the copy that the init container made.
const CURRENT_CONFIG: &str = "/etc/cita-cloud/config.xml";

/// The name of the stored item that holds a node's certificate. The name is also the certificate's path in the node's folder.
pub const CERTIFICATE: &str = "config/cert.pem";
/// The name of the stored secret that holds a node's Syncthing private key.
pub const KEY: &str = "config/key.pem";
/// The name under which a node's Syncthing device ID is stored.
pub const DEVICE_ID: &str = "device_id";

/// Returns the port of the REST API, through which operations observe the nodes of other parties.
pub fn api_port() -> Port {
    Port {
        operators: network::OBSERVERS.map(str::to_owned).into(),
        ..container::port(network::SYNC_API_PORT, GUI_PORT, "pod", "")
    }
}

/// Creates a node's identity if it does not exist yet, and publishes the device ID as a fact.
pub fn provision(at: &CallContext<'_>, node: &Subject) -> Result<Provisioned, Diagnostics> {
    if let Some(device_id) = at.kept_text(DEVICE_ID) {
        return Ok(facts::provisioned(&SyncFacts { device_id }));
    }
    let identity = device::identity(at, node)?;
    let item = |name: &str, text: &str, secret: bool, media: &str| Item {
        name: name.to_owned(),
        bytes: text.as_bytes().to_vec(),
        secret,
        media: media.to_owned(),
    };
    let device_id = identity.device_id.as_str().to_owned();
    let keep = vec![
        item(
            CERTIFICATE,
            &identity.certificate_pem,
            false,
            "application/x-pem-file",
        ),
        item(KEY, &identity.key_pem, true, "application/x-pem-file"),
        item(DEVICE_ID, &device_id, false, "text/plain"),
    ];
    Ok(Provisioned {
        keep,
        ..facts::provisioned(&SyncFacts { device_id })
    })
}

/// Renders `config.xml`, which is the same for every node.
pub fn config(at: &CallContext<'_>, nodes: &Nodes) -> Result<String, Diagnostics> {
    let mut known = BTreeMap::new();
    let devices = nodes
        .all()
        .map(|node| {
            let id: SyncFacts = at.fact(&node.id, STACK_ROLE)?;
            if let Some(other) = known.insert(id.device_id.clone(), &node.name) {
                let message = format!(
                    "{other} and {} have the same Syncthing certificate, so they cannot exchange blocks",
                    node.name
                );
                return Err(vec![error("device", "", message)]);
            }
            let id = id
                .device_id
                .parse()
                .map_err(|fault| vec![error("device-id", "", format!("{}: {fault}", node.id))])?;
            let (host, port) = nodes.address(None, node, PORT)?;
            let name = match names::workload_of(node) {
                "" => node.name.clone(),
                workload => workload.to_owned(),
            };
            Ok(Device {
                id,
                name,
                host,
                port,
            })
        })
        .collect::<Result<Vec<_>, Diagnostics>>()?;
    Ok(config::render(&nodes.topology.chain, &devices))
}

/// Adds the Syncthing container and its file bindings.
pub fn rendered(builder: RenderedBuilder, at: &CallContext<'_>) -> RenderedBuilder {
    let home = format!("{HOME}/config");
    // Bypass the image's entrypoint. The entrypoint changes file owners and switches from root to the user in `PUID`, and a non-root pod
    // cannot do either.
    let run = Run::new(
        CONTAINER,
        &["/bin/syncthing", "-home", &home, "-no-browser"],
    )
    .follow(CURRENT_CONFIG, CONFIG);
    let container = json!({
        "name": CONTAINER,
        "image": at.image(CONTAINER),
        "command": run.command(),
        "workingDir": HOME,
        "env": [
            {"name": "HOME", "value": HOME},
            {"name": "STGUIADDRESS", "value": format!("127.0.0.1:{GUI_PORT}")},
            {"name": "STNODEFAULTFOLDER", "value": "1"},
            {"name": "STNOUPGRADE", "value": "1"},
        ],
        "ports": [{"name": PORT, "containerPort": SYNC_PORT, "protocol": "TCP"}],
        "startupProbe": probe(2, 150),
        "readinessProbe": probe(10, 3),
    });
    let path = |name: &str| format!("{HOME}/{name}");
    let builder = builder
        .container(&container)
        .volume(CONTAINER, HOME, container::VOLUME, "");
    run::bind_script(builder, CONTAINER)
        .bind(
            CONTAINER,
            &path(CERTIFICATE),
            at.own(CERTIFICATE),
            Delivery::SeedStart,
            Change::Roll,
        )
        .bind(
            CONTAINER,
            &path(KEY),
            at.own(KEY),
            Delivery::SeedStart,
            Change::Roll,
        )
        .bind(
            CONTAINER,
            &path("config/config.xml"),
            at.own_of(CHAIN, CONFIG),
            Delivery::SeedStart,
            Change::Wait,
        )
        .bind(
            CONTAINER,
            CURRENT_CONFIG,
            at.own_of(CHAIN, CONFIG),
            Delivery::Live,
            Change::Wait,
        )
}

/// Returns a probe that checks whether the web UI is listening. It reads `/proc/net/tcp`, which needs only a shell and `grep`.
/// The image's own health check uses `nc -z`, which some `busybox` builds lack.
fn probe(period: u32, failures: u32) -> chain_plugin_sdk::serde_json::Value {
    let listens =
        format!("grep -Eqs ':{GUI_PORT:04X} [0-9A-F]+:0000 0A' /proc/net/tcp /proc/net/tcp6");
    json!({
        "exec": {"command": ["sh", "-c", listens]},
        "periodSeconds": period,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}
