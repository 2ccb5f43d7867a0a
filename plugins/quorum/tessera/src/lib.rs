//! The privacy manager `tessera`: sends private payloads directly between nodes; the chain contains only their hashes.
//!
//! All nodes share one configuration file, in the format of their Tessera version. Each node fills in its own host name at startup.
//! Adding a node therefore changes one object and restarts no pod, because Tessera propagates the peers that it discovers.

mod birth;
mod h2;
mod options;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Change, Configured, Delivery, Diagnostics, Plugin, Provisioned, Rendered,
    RenderedBuilder, Topology, export_plugin,
};
use quorum_formats::tessera_config::{
    Jdbc, KeySource, Shape, THIRD_PARTY_PORT, TesseraConfig, TlsFiles,
};
use quorum_formats::version::Version;
use quorum_service::facts::{self, PrivacyChain};
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::privacy::{self, DATA, KEY, KEYS, PEERS, PUBLIC_KEY, SOCKETS};
pub use quorum_service::private_data::PrivateData;
use quorum_service::{CHAIN, Nodes, PRIVACY, container};
use serde::Serialize;
use serde_json::json;

use crate::birth::Birth;
use crate::options::Options;

/// The name of the container and of its image.
const CONTAINER: &str = "tessera";
/// The configuration file that all nodes share.
const CONFIG: &str = "tessera-config.json";
/// The start script.
const SCRIPT: &str = "tessera.sh";
/// The placeholder that a node replaces with its own host name.
const HOST: &str = "%TESSERA_HOST%";
/// The first version with privacy enhancements.
const FIRST_WITH_ENHANCEMENTS: Version = Version::new(1, 0, 0);

/// The script that inserts node-specific settings, if any, into the shared configuration.
const SETTINGS: &str = "settings.sh";
/// The placeholders for the node's public key and name. The script replaces them along with the password placeholder.
const KEY_PLACEHOLDER: &str = "%TESSERA_KEY%";
const NODE_PLACEHOLDER: &str = "%TESSERA_NODE%";
/// The first version that supports multiple private states.
const FIRST_WITH_PRIVATE_STATES: Version = Version::new(21, 4, 0);
/// The chain-wide file with the CA certificate that signed the nodes' certificates.
const AUTHORITY: &str = "tls-authority.pem";
/// The file with a node's certificate.
const CERTIFICATE: &str = "tls.crt";
/// The directory in which both certificates are mounted.
const TLS: &str = "/etc/quorum/tls";

/// The chain-wide data (facts) that this plugin publishes for other plugins.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ChainFacts {
    #[serde(flatten)]
    common: PrivacyChain,
    /// Whether multiple private states are enabled. `None` means that they are not.
    #[serde(skip_serializing_if = "Option::is_none")]
    multiple_private_states: Option<bool>,
}

/// A session of the `tessera` plugin.
#[derive(Debug)]
pub struct Tessera {
    nodes: Nodes,
}

impl Plugin for Tessera {
    fn descriptor() -> Descriptor {
        let mut descriptor = Descriptor {
            options: options::schema(),
            architectures: [(
                "quorumengineering/tessera:".to_owned(),
                vec!["amd64".to_owned()],
            )]
            .into(),
            ..privacy::descriptor(
                "tessera",
                "privacy manager: Tessera, which shares private payloads only with the recipients that the sender names",
                "quorumengineering/tessera:24.4.2",
                "512Mi",
            )
        };
        descriptor.kept.extend(birth::kept_items());
        descriptor.ports.push(container::port(
            "tm-third-party",
            THIRD_PARTY_PORT,
            "clients",
            "third-party",
        ));
        descriptor
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let mut made = privacy::provisioned(at)?;
        if !made.keep.is_empty() {
            let options: Options = at.options()?;
            made.keep.extend(birth::items(at, &options.version(at)?)?);
        }
        Ok(made)
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let options: Options = at.options()?;
        let version = options.version(at)?;
        if options.has_private_states() && version < FIRST_WITH_PRIVATE_STATES {
            let message = format!("Tessera {version} does not support multiple private states");
            let hint = format!("use image version {FIRST_WITH_PRIVATE_STATES} or later");
            return Err(refuse_with(
                "version",
                "/multiplePrivateStates",
                message,
                hint,
            ));
        }
        let facts = ChainFacts {
            common: PrivacyChain {
                privacy_enhancements: version >= FIRST_WITH_ENHANCEMENTS,
            },
            multiple_private_states: options.has_private_states().then_some(true),
        };
        Ok(Configured {
            files: Vec::new(),
            facts: facts::text(&facts),
            fingerprint: None,
            notes: Vec::new(),
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        if at.call.subject == CHAIN {
            self.chain(at)
        } else {
            self.node(at)
        }
    }
}

impl Tessera {
    fn chain(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let version = options.version(at)?;
        let chain: PrivacyChain = at.fact(CHAIN, PRIVACY)?;
        if chain.privacy_enhancements && version < FIRST_WITH_ENHANCEMENTS {
            let message = format!(
                "Tessera {version} does not support privacy enhancements, which the genesis block enables"
            );
            return Err(refuse_with(
                "version",
                "/version",
                message,
                "use image version 1.0.0 or later",
            ));
        }
        let shape = Shape::of_version(&version);
        if options.tls_authority.is_some() && shape != Shape::Addresses {
            let message = format!("TLS is not supported with Tessera {version}");
            let hint = "use image version 0.9 or later";
            return Err(refuse_with("version", "/tlsAuthority", message, hint));
        }
        let peers = self.nodes.with_port(PEERS).map(|node| {
            let (host, port) = self.nodes.address(None, node, PEERS)?;
            let url = TesseraConfig::peer_url(&format!("{host}:{port}"));
            Ok(match url.strip_prefix("http://") {
                Some(place) if options.tls_authority.is_some() => format!("https://{place}"),
                _ => url,
            })
        });
        let peers = peers.collect::<Result<_, Diagnostics>>()?;
        let config = TesseraConfig {
            folder: DATA.to_owned(),
            socket_folder: Some(SOCKETS.to_owned()),
            bind_host: Some("0.0.0.0".to_owned()),
            keys: KeySource::Files {
                private: format!("{KEYS}/{KEY}"),
                public: format!("{KEYS}/{PUBLIC_KEY}"),
                password_file: None,
            },
            always_send_to: options.always_send_to.clone(),
            privacy_enhancements: chain.privacy_enhancements,
            jdbc: self.database(&options)?,
            tls: options.tls_authority.is_some().then(|| TlsFiles {
                key: format!("{KEYS}/{}", birth::TLS_KEY),
                certificate: format!("{TLS}/{CERTIFICATE}"),
                authority: format!("{TLS}/{AUTHORITY}"),
            }),
            private_states_of: options
                .has_private_states()
                .then(|| KEY_PLACEHOLDER.to_owned()),
            ..TesseraConfig::new(HOST, peers)
        };
        let text = config.render(shape).map_err(fault_at("config", ""))?;
        let mut builder = RenderedBuilder::new()
            .file(CONFIG, text.as_bytes().to_vec())
            .file(SCRIPT, pod_script::include!("tessera.sh"));
        if options.has_own_settings() {
            builder = builder.file(SETTINGS, pod_script::include!("settings.sh"));
        }
        if let Some(authority) = &options.tls_authority {
            builder = builder.file(AUTHORITY, authority.as_bytes().to_vec());
        }
        Ok(builder.build())
    }

    /// Returns the settings of the external database, if any. Each node needs its own database.
    fn database(&self, options: &Options) -> Result<Option<Jdbc>, Diagnostics> {
        let Some(url) = &options.jdbc_url else {
            return Ok(None);
        };
        if self.nodes.own().count() > 1 && !url.contains(options::NODE) {
            return Err(refuse_with(
                "database",
                "/jdbcUrl",
                "option `jdbcUrl` is the same for all nodes, so they could read each other's private payloads",
                "use `{node}` as a placeholder for the node name, such as `jdbc:postgresql://db.example/{node}`",
            ));
        }
        Ok(Some(Jdbc {
            url: url.replace(options::NODE, NODE_PLACEHOLDER),
            user: options.jdbc_user.clone(),
            password: birth::PASSWORD_PLACEHOLDER.to_owned(),
        }))
    }

    fn node(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let node = self.nodes.subject(&at.call.subject)?;
        // This is the host name that peers connect to. It includes the namespace if the nodes span several namespaces.
        let (host, _) = self.nodes.address(None, node, PEERS)?;
        let birth = Birth::of(at);
        let written = options.database_version.as_ref().or(birth.tessera.as_ref());
        if let (Some(written), None) = (written, &options.jdbc_url) {
            let written: Version = written
                .parse()
                .map_err(fault_at("version", "/databaseVersion"))?;
            h2::check(&node.name, &written, &options.version(at)?)?;
        }
        let own_settings = options.has_own_settings();
        let script = if own_settings { SETTINGS } else { SCRIPT };
        let mut environment = vec![
            json!({"name": "TESSERA_HOST", "value": host}),
            json!({"name": "JAVA_OPTS", "value": options.java_options}),
            json!({"name": "HOME", "value": DATA}),
        ];
        if own_settings {
            environment.push(json!({"name": "TESSERA_NODE", "value": node.name}));
        }
        // Tessera reads its configuration only at startup. This variable makes the pod restart when the URL changes.
        if let Some(url) = &options.jdbc_url {
            environment.push(json!({"name": "TESSERA_DATABASE", "value": url}));
        }
        let mut builder = RenderedBuilder::new().container(&json!({
            "name": CONTAINER,
            "image": at.image(CONTAINER),
            "command": ["sh", format!("/opt/quorum/{script}")],
            "env": environment,
            "ports": container::ports(&Self::descriptor().ports),
            "startupProbe": privacy::probe(5, 60),
            "readinessProbe": privacy::probe(10, 3),
        }));
        builder = privacy::bind_files(builder, at, CONTAINER, SCRIPT, CONFIG);
        let (mounted, roll) = (Delivery::Mounted, Change::Roll);
        let mut bindings = Vec::new();
        if own_settings {
            let path = format!("/opt/quorum/{SETTINGS}");
            bindings.push((path, at.own_of(CHAIN, SETTINGS)));
        }
        if options.jdbc_url.is_some() && birth.password {
            let path = format!("{KEYS}/{}", birth::PASSWORD);
            bindings.push((path, at.own(birth::PASSWORD)));
        }
        if options.tls_authority.is_some() {
            let (Some(certificate), true) = (&options.tls_certificate, birth.tls_key) else {
                let message = format!(
                    "{} has no TLS certificate and key, which its peers require",
                    node.name
                );
                let hint = "set `tlsCertificate` and `tlsKeyFile` under the node; the key is read only when the node is created";
                return Err(refuse_with("tls", "/tlsCertificate", message, hint));
            };
            builder = builder.file(CERTIFICATE, certificate.as_bytes().to_vec());
            bindings.extend([
                (format!("{KEYS}/{}", birth::TLS_KEY), at.own(birth::TLS_KEY)),
                (format!("{TLS}/{CERTIFICATE}"), at.own(CERTIFICATE)),
                (format!("{TLS}/{AUTHORITY}"), at.own_of(CHAIN, AUTHORITY)),
            ]);
        }
        for (path, from) in bindings {
            builder = builder.bind(CONTAINER, &path, from, mounted, roll);
        }
        Ok(builder.build())
    }
}

export_plugin!(Tessera, operate = PrivateData);

#[cfg(test)]
mod tests;
