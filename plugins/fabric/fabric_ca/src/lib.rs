//! The CA `fabric_ca`: one Fabric CA server per organization. It issues certificates under the same root as the network's own
//! certificates.
//!
//! The administrator's password is generated when the server is created, and reaches the pod only through a Secret. The server ignores
//! `-b` if it has a configuration file, so the password must be in that file. At startup, a script writes it into an in-memory copy.
//! The password therefore never appears in a ConfigMap, an argument or a persistent volume.

mod config;
mod database;

use chain_plugin_sdk::descriptor::{Descriptor, Image, KeptSpec, Phase, Volume};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder,
    Subject, Topology, export_plugin, reference,
};
use fabric_service::facts::CaServer;
use fabric_service::{Network, Release, container, descriptor, facts, item, kind, port, role};
use serde::Deserialize;
use serde_json::json;

use config::{Config, Tls, TlsAuthority};
use database::{DATABASE, DATASOURCE};

/// The name of the container and of its image.
const CONTAINER: &str = "ca";
/// The port that the server listens on.
const PORT: u16 = 7054;
/// The volume with the server's database, and its mount path, which is the server's home directory.
const DATA: &str = "ca-data";
const HOME: &str = "/var/hyperledger/fabric-ca";
/// The in-memory volume for secrets that must not be written to disk, and its mount path.
const MEMORY_VOLUME: &str = "ca-memory";
const MEMORY: &str = "/run/fabric-ca";
/// Where certificates, keys and configuration are mounted.
const MOUNTED_FILES: &str = "/etc/hyperledger/ca";
/// The configuration, with a placeholder for the password.
const CONFIG: &str = "fabric-ca-server-config.yaml";
/// The script that starts the server.
const SCRIPT: &str = "start.sh";
/// The configuration of the TLS CA, and the start script of a server that has a TLS CA.
const TLS_CONFIG: &str = "tlsca-config.yaml";
const TLS_SCRIPT: &str = "start-tlsca.sh";
/// The name of a stored marker. The marker exists if the server was created with a second CA for TLS certificates.
/// Older servers get that CA only if the user sets `tlsCa`, because adding it restarts their pods.
const TLS_CA: &str = "tlsca";
/// The name of the stored secret that holds the administrator's password.
const PASSWORD: &str = item::CA_PASSWORD;
/// The name of the stored item that holds the administrator's name. Unlike the password, later runs can read this item.
/// If it exists, they know that the password was already generated.
const ADMIN: &str = item::CA_ADMIN;
/// The pattern of a duration in hours.
const HOURS: &str = r"^[1-9][0-9]*(\.[0-9]+)?h$";

#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(extend("x-chain-variables" = {
    "FABRIC_CA_SERVER_TLS_ENABLED": {"option": "tls", "reason": "probes and clients follow the option `tls`"},
    "FABRIC_CA_SERVER_PORT": {"values": ["7054"], "reason": "probes and the Service use port 7054"},
    "FABRIC_CA_SERVER_ADDRESS": {"values": ["0.0.0.0", "::"], "reason": "probes and the Service use the address of the pod"},
    "FABRIC_CA_SERVER_TLS_CLIENTAUTH_TYPE": {
        "values": ["NoClientCert", "RequestClientCert", "VerifyClientCertIfGiven"], "reason": "probes have no client certificate",
    },
}))]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
struct Options {
    /// CA name that clients use; defaults to the server's name, such as ca.org1
    #[schemars(pattern("^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$"))]
    name: Option<String>,
    /// name of the bootstrap admin, who registers all other identities
    #[default = "admin"]
    #[schemars(pattern("^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$"), extend("x-chain-fixed" = true))]
    admin: String,
    /// serve over TLS
    #[default = true]
    tls: bool,
    /// validity of identity certificates, in hours; limited by the validity of the CA certificate
    #[default = "8760h"]
    #[schemars(pattern(HOURS))]
    expiry: String,
    /// validity of TLS certificates, in hours
    #[default = "8760h"]
    #[schemars(pattern(HOURS))]
    tls_expiry: String,
    /// maximum number of enrollments per password; -1 for no limit
    #[default(-1)]
    #[schemars(range(min = -1))]
    max_enrollments: i32,
    /// run a second CA in the same server, such as tlsca.org1, that issues TLS certificates under the organization's TLS root;
    /// enabled for new servers unless you set this option
    tls_ca: Option<bool>,
    /// external database for registrations and certificates; defaults to a SQLite file on the server's volume
    #[schemars(extend("enum" = ["postgres", "mysql"], "x-chain-fixed" = true, "type" = null))]
    database: Option<String>,
    /// data source of the external database, including user and password, in fabric-ca-server format; {ca} is replaced with a
    /// unique name for each server
    #[schemars(extend("x-chain-secret" = true))]
    datasource: Option<String>,
}

/// A session of the `fabric_ca` plugin.
#[derive(Debug)]
pub struct FabricCa {
    network: Network,
}

impl Plugin for FabricCa {
    fn descriptor() -> Descriptor {
        Descriptor {
            options: schema::of::<Options>(),
            on: [
                (Phase::Provision, descriptor::kinds(&[kind::CA])),
                (Phase::Render, descriptor::kinds(&[kind::CA])),
            ]
            .into(),
            kept: vec![
                descriptor::kept(ADMIN, &[kind::CA], false),
                KeptSpec {
                    // Share this secret with the stack plugin, which logs in as the CA administrator to register users.
                    share: vec![role::STACK.to_owned()],
                    ..descriptor::kept(PASSWORD, &[kind::CA], true)
                },
                descriptor::kept(TLS_CA, &[kind::CA], false),
                descriptor::kept(DATABASE, &[kind::CA], false),
                descriptor::kept(DATASOURCE, &[kind::CA], true),
            ],
            takes: vec![
                descriptor::take(item::CA_KEY),
                descriptor::take(item::TLS_CA_KEY),
                descriptor::take(item::TLS_KEY),
            ],
            container: CONTAINER.to_owned(),
            images: vec![Image {
                name: CONTAINER.to_owned(),
                default: "hyperledger/fabric-ca:1.5.22".to_owned(),
            }],
            ports: vec![descriptor::port(port::CA, PORT, "clients", "ca")],
            volumes: vec![
                descriptor::disk(DATA, "1Gi", kind::CA),
                Volume {
                    medium: "memory".to_owned(),
                    ..descriptor::disk(MEMORY_VOLUME, "16Mi", kind::CA)
                },
            ],
            resources: container::requests("50m", "64Mi"),
            ..descriptor::plugin(
                "fabric_ca",
                role::CA,
                "one Fabric CA server per organization, which registers and enrolls identities under the network's own root CA",
                &Release::ALL,
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let options: Options = at.options()?;
        let here = self.network.subject(&at.call.subject)?;
        // Check for the stored administrator name to find out whether an earlier run generated the password. The plugin cannot read the
        // stored password itself.
        let is_new = at.kept(ADMIN).is_none();
        let mut keep = if is_new {
            let password: String = at
                .entropy::<20>()
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect();
            vec![
                descriptor::text_item(ADMIN, &options.admin, false),
                descriptor::text_item(PASSWORD, &password, true),
                descriptor::text_item(TLS_CA, "true", false),
            ]
        } else {
            Vec::new()
        };
        keep.extend(database::keep(&options, at, &self.network, here)?);
        let has_tls_ca = options.has_tls_ca(is_new || at.kept(TLS_CA).is_some());
        Ok(Provisioned {
            keep,
            ..facts::provisioned(&CaServer {
                tls: options.tls,
                tls_ca: has_tls_ca.then(|| tls_ca_name(&options.name(here))),
            })
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let here = self.network.subject(&at.call.subject)?;
        let org = &self.network.org(here)?.id;
        // Check whether the MSP plugin has issued a TLS certificate for this server.
        // The certificate is not secret, so this plugin can read it.
        let certificate = reference(role::MSP, &here.id, item::TLS_CERT);
        let made = at.host.kept(&certificate).is_some();
        let mounted = |file: &str| format!("{MOUNTED_FILES}/{file}");
        let tls = match (options.tls, made) {
            (false, _) => Tls::Off,
            (true, false) => Tls::SelfSigned(hosts(&self.network, here)),
            (true, true) => Tls::Provided {
                certificate: mounted("tls-cert.pem"),
                key: mounted("tls-key.pem"),
            },
        };
        let tls_authority = options
            .has_tls_ca(at.kept(TLS_CA).is_some())
            .then(|| TlsAuthority {
                name: tls_ca_name(&options.name(here)),
                certificate: mounted("tlsca-cert.pem"),
                key: mounted("tlsca-key.pem"),
                home: format!("{MEMORY}/tlsca"),
                database: format!("{HOME}/fabric-ca-server.db"),
            });
        let database = at.kept_text(DATABASE);
        let config = Config {
            name: options.name(here),
            tls_authority,
            database: database.clone(),
            certificate: mounted("ca-cert.pem"),
            key: mounted("ca-key.pem"),
            memory: MEMORY.to_owned(),
            // Prefer the stored administrator name to the `admin` option, because the password was generated for the stored name.
            admin: at.kept_text(ADMIN).unwrap_or(options.admin),
            tls: tls.clone(),
            expiry: options.expiry,
            tls_expiry: options.tls_expiry,
            max_enrollments: options.max_enrollments,
        };
        let scheme = if tls == Tls::Off { "HTTP" } else { "HTTPS" };
        let asks = json!({"path": "/cainfo", "port": port::CA, "scheme": scheme});
        let environment = [("FABRIC_CA_HOME", HOME), ("FABRIC_CA_SERVER_HOME", HOME)];
        let mut files = vec![
            ("ca-cert.pem", reference(role::MSP, org, item::CA_CERT)),
            ("ca-key.pem", reference(role::MSP, org, item::CA_KEY)),
            (CONFIG, at.own(CONFIG)),
            (SCRIPT, at.own(SCRIPT)),
        ];
        if let Tls::Provided { .. } = tls {
            files.extend([
                ("tls-cert.pem", certificate),
                ("tls-key.pem", reference(role::MSP, &here.id, item::TLS_KEY)),
            ]);
        }
        let mut builder = RenderedBuilder::new()
            .file(CONFIG, config.text())
            .file(SCRIPT, pod_script::include!("start.sh"));
        let mut script = SCRIPT;
        if let Some(text) = config.tls_text() {
            script = TLS_SCRIPT;
            builder = builder
                .file(TLS_CONFIG, text)
                .file(TLS_SCRIPT, pod_script::include!("start-tlsca.sh"));
            files.extend([
                (
                    "tlsca-cert.pem",
                    reference(role::MSP, org, item::TLS_CA_CERT),
                ),
                ("tlsca-key.pem", reference(role::MSP, org, item::TLS_CA_KEY)),
                (TLS_CONFIG, at.own(TLS_CONFIG)),
                (TLS_SCRIPT, at.own(TLS_SCRIPT)),
            ]);
        }
        if database.is_some() {
            // Environment variables override the server's configuration file.
            let variable = "FABRIC_CA_SERVER_DB_DATASOURCE";
            builder = builder.env(CONTAINER, variable, at.own(DATASOURCE));
        }
        let builder = builder
            .container(&json!({
                "name": CONTAINER,
                "image": at.image(CONTAINER),
                "command": ["sh", mounted(script)],
                "env": container::environment(&environment),
                "ports": container::ports(&Self::descriptor().ports),
                "startupProbe": {"httpGet": asks, "periodSeconds": 1, "failureThreshold": 300, "timeoutSeconds": 5},
                "readinessProbe": {"httpGet": asks, "periodSeconds": 10, "timeoutSeconds": 5},
                "securityContext": {"readOnlyRootFilesystem": true},
            }))
            .volume(CONTAINER, HOME, DATA, "ca")
            .volume(CONTAINER, MEMORY, MEMORY_VOLUME, "")
            .env(CONTAINER, "CA_ADMIN_PASSWORD", at.own(PASSWORD));
        Ok(files
            .into_iter()
            .fold(builder, |builder, (file, from)| {
                builder.bind(
                    CONTAINER,
                    &mounted(file),
                    from,
                    Delivery::Mounted,
                    Change::Roll,
                )
            })
            .build())
    }
}

impl Options {
    /// Returns the CA name that clients use.
    fn name(&self, here: &Subject) -> String {
        self.name.clone().unwrap_or_else(|| here.name.clone())
    }

    /// Returns whether the server has a TLS CA. Uses the option `tlsCa` if it is set.
    /// The default is whether the server was created with a TLS CA.
    fn has_tls_ca(&self, born_with_it: bool) -> bool {
        self.tls_ca.unwrap_or(born_with_it)
    }
}

/// Returns the name of a server's TLS CA, such as `tlsca.org1` for `ca.org1`.
fn tls_ca_name(ca: &str) -> String {
    format!("tls{ca}")
}

/// Returns the host names that clients use for a CA server: in its cluster, from outside, and through a forwarded port.
fn hosts(network: &Network, here: &Subject) -> Vec<String> {
    let mut all = Vec::new();
    let namespace = network.known_namespace(here);
    for endpoint in here
        .endpoints
        .iter()
        .filter(|endpoint| endpoint.port == port::CA)
    {
        let service = &endpoint.service;
        all.extend([
            format!("{service}.{namespace}"),
            service.clone(),
            format!("{service}.{namespace}.svc"),
            format!("{service}.{namespace}.svc.cluster.local"),
        ]);
        let outside = endpoint.outside.as_deref();
        let host = outside.and_then(|address| address.rsplit_once(':'));
        all.extend(host.map(|(host, _)| host.trim_matches(['[', ']']).to_owned()));
    }
    all.extend(["localhost".to_owned(), "127.0.0.1".to_owned()]);
    all
}

export_plugin!(FabricCa);

#[cfg(test)]
mod tests;
