//! The `CouchDB` state database. It runs as a container in the peer's pod and listens only on loopback.
//!
//! The image can run as any user: `local.d` is world-writable, and only the data directory needs a volume. The entry point writes the
//! admin credentials to `local.d` on every start, so the password is stored as a secret item instead of on the volume.

use chain_plugin_sdk::descriptor::{Descriptor, Image, KeptSpec, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder,
    Topology, export_plugin,
};
use fabric_service::checkpoint;
use fabric_service::container::requests;
use fabric_service::descriptor::{disk, kept, kinds, plugin, port, text_item};
use fabric_service::facts::{self, StateDatabase};
use fabric_service::{Network, Release, kind, port as ports, role};
use serde::Deserialize;
use serde_json::json;

/// The name of the container, its image and its volume.
const CONTAINER: &str = "couchdb";
/// The secret item that holds the admin password.
const PASSWORD: &str = "password";
/// The name of the stored item that holds the admin user name. Unlike the password, later runs can read this item.
/// If it exists, they know that the password was already generated.
const USER: &str = "user";
/// The configuration file that overrides the image's defaults.
const CONFIG: &str = "fabric.ini";
/// The mount path of [`CONFIG`]. `CouchDB` reads this directory in name order, so the file is read after the image's own files.
const CONFIG_PATH: &str = "/opt/couchdb/etc/default.d/50-fabric.ini";
/// The maximum document size in bytes, set to the upper limit in Fabric's documentation. With the default of 8 MB, a larger value
/// passes endorsement and ordering, and then stops every peer of the channel when its block is committed.
const MAX_DOCUMENT_SIZE: u64 = 4_294_967_296;
/// The health check URL. Probes request it with the image's `curl`, because the kubelet cannot reach the pod's loopback.
const HEALTH: &str = "http://127.0.0.1:5984/_up";

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// admin user name; the password is generated when the peer is created
    #[default = "admin"]
    #[schemars(pattern("^[a-z][a-z0-9_]{0,31}$"), extend("x-chain-fixed" = true))]
    user: String,
    /// minimum log level; `notice` logs every request
    #[default = "warning"]
    #[schemars(extend("enum" = ["debug", "info", "notice", "warning", "error", "none"]))]
    logging: String,
}

/// The plugin that adds `CouchDB` to each peer's pod.
#[derive(Debug)]
pub struct CouchDb {
    network: Network,
}

impl Plugin for CouchDb {
    fn descriptor() -> Descriptor {
        Descriptor {
            options: schema::of::<Options>(),
            on: [
                (Phase::Provision, kinds(&[kind::PEER])),
                (Phase::Render, kinds(&[kind::PEER])),
            ]
            .into(),
            kept: vec![
                KeptSpec {
                    share: vec![role::PEER.to_owned()],
                    ..kept(PASSWORD, &[kind::PEER], true)
                },
                kept(USER, &[kind::PEER], false),
            ],
            container: CONTAINER.to_owned(),
            images: vec![Image {
                name: CONTAINER.to_owned(),
                default: "couchdb:3.4.3".to_owned(),
            }],
            ports: vec![port(ports::COUCHDB, 5984, "pod", "rpc")],
            volumes: vec![disk(CONTAINER, "10Gi", kind::PEER)],
            resources: requests("50m", "128Mi"),
            ..plugin(
                "couchdb",
                role::STATE_DB,
                "state database: CouchDB in the peer's pod, with support for rich queries",
                &Release::ALL,
            )
        }
        .with_key(
            "couchdb",
            &chain_plugin_sdk::rotate::Key::new(&[PASSWORD, USER]),
        )
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let (keep, user) = if let Some(user) = at.kept_text(USER) {
            (Vec::new(), user)
        } else {
            let Options { user, .. } = at.options()?;
            let password: String = at
                .entropy::<24>()
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect();
            let keep = vec![
                text_item(PASSWORD, &password, true),
                text_item(USER, &user, false),
            ];
            (keep, user)
        };
        Ok(Provisioned {
            keep,
            ..facts::provisioned(&StateDatabase {
                kind: "CouchDB".to_owned(),
                address: Some("127.0.0.1:5984".to_owned()),
                user: Some(user),
            })
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let probe = |period: u32, failures: u32| {
            json!({
                "exec": {"command": ["curl", "-sS", "-f", "-o", "/dev/null", "-m", "4", HEALTH]},
                "periodSeconds": period,
                "failureThreshold": failures,
                "timeoutSeconds": 5,
            })
        };
        let (release, rules) = (self.network.release, checkpoint::couchdb());
        Ok(
            checkpoint::declare(RenderedBuilder::new(), release, CONTAINER, &rules)
                .file(CONFIG, config(self.network.release, &options.logging))
                .container(&json!({
                    "name": CONTAINER,
                    "image": at.image(CONTAINER),
                    "startupProbe": probe(1, 300),
                    "readinessProbe": probe(5, 3),
                }))
                .env(CONTAINER, "COUCHDB_USER", at.own(USER))
                .env(CONTAINER, "COUCHDB_PASSWORD", at.own(PASSWORD))
                .volume(CONTAINER, "/opt/couchdb/data", CONTAINER, "")
                .bind(
                    CONTAINER,
                    CONFIG_PATH,
                    at.own(CONFIG),
                    Delivery::Mounted,
                    Change::Roll,
                )
                .build(),
        )
    }
}

/// Returns the contents of [`CONFIG`].
///
/// `single_node` makes `CouchDB` create its system databases on the first start; otherwise the peer would wait for them. `n` is the
/// replica count. With the default of three, `CouchDB` logs an error for every database that a channel or chaincode creates.
///
/// A Fabric 1.4 peer also makes itself an administrator of `_users`, which `CouchDB` 3 refuses by default. The peer then exits with an
/// error about a wrong password.
fn config(release: Release, logging: &str) -> String {
    let users = if release == Release::V1_4 {
        "users_db_security_editable = true\n"
    } else {
        ""
    };
    format!(
        "[couchdb]\nsingle_node = true\nmax_document_size = {MAX_DOCUMENT_SIZE}\n{users}\n[cluster]\nn = 1\n\n[chttpd]\nbind_address = 127.0.0.1\nport = 5984\n\n[log]\nlevel = {logging}\n"
    )
}

export_plugin!(CouchDb);

#[cfg(test)]
mod tests;
