//! The options of Tessera. Those that came later have no default, so that the stored settings of a chain that runs stay as they are.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::version::Version;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::privacy;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::CONTAINER;

/// What stands for the name of a node in the URL of its database.
pub const NODE: &str = "{node}";
/// The user of a database when nobody says one.
const DATABASE_USER: &str = "tessera";

/// The options.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// Version of Tessera, when the tag of its image names none.
    pub version: Option<String>,
    /// Options of the Java virtual machine.
    pub java_options: String,
    /// Public keys that get every private transaction.
    pub always_send_to: Vec<String>,
    /// Several private states on one node.
    pub multiple_private_states: Option<bool>,
    /// The version that last wrote the files of H2, after they were moved to it by hand.
    pub database_version: Option<String>,
    /// A database outside of the pods.
    pub jdbc_url: Option<String>,
    /// Its user.
    pub jdbc_user: String,
    /// Who signed the certificates of the nodes, in PEM: switches on TLS between them.
    pub tls_authority: Option<String>,
    /// The certificate of a node, in PEM.
    pub tls_certificate: Option<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            version: None,
            java_options: "-Xms128M -Xmx256M".to_owned(),
            always_send_to: Vec::new(),
            multiple_private_states: None,
            database_version: None,
            jdbc_url: None,
            jdbc_user: DATABASE_USER.to_owned(),
            tls_authority: None,
            tls_certificate: None,
        }
    }
}

impl Options {
    /// The version of Tessera: what the user says, or the tag of the image.
    pub fn version(&self, at: &CallContext<'_>) -> Result<Version, Diagnostics> {
        if let Some(version) = &self.version {
            return version.parse().map_err(fault_at("version", "/version"));
        }
        Version::of_image(&at.image(CONTAINER)).map_err(|fault| {
            let hint = "set the version, such as `--privacy-version 24.4.2`, because the configuration differs between versions";
            refuse_with("version", "/version", fault.to_string(), hint)
        })
    }

    /// Whether a node keeps several private states.
    pub fn has_private_states(&self) -> bool {
        self.multiple_private_states == Some(true)
    }

    /// Whether the shared configuration has places that each node fills with something of its own.
    pub fn has_own_settings(&self) -> bool {
        self.has_private_states() || self.jdbc_url.is_some()
    }
}

/// The schema of the options.
pub fn schema() -> Value {
    let version = r"^v?[0-9]+\.[0-9]+(\.[0-9]+)?([-+].*)?$";
    json!({
        "type": "object", "additionalProperties": false,
        "properties": {
            "key": privacy::key_schema(),
            "version": {
                "type": "string", "pattern": version,
                "description": "Tessera version, if the image tag does not contain one",
            },
            "javaOptions": {
                "type": "string", "default": "-Xms128M -Xmx256M", "description": "JVM options",
            },
            "alwaysSendTo": {
                "type": "array", "items": {"type": "string", "pattern": "^[0-9A-Za-z+/]{43}=$"}, "default": [],
                "description": "public keys that receive every private transaction",
            },
            "multiplePrivateStates": {
                "type": "boolean", "x-chain-fixed": true,
                "description": "enable multiple private states; the client must enable them too",
            },
            "databaseVersion": {
                "type": "string", "pattern": version,
                "description": "Tessera version that you manually migrated the H2 databases to (default: the version that the node was created with)",
            },
            "jdbcUrl": {
                "type": "string", "pattern": "^jdbc:",
                "description": "JDBC URL of an external database; the image must include the driver, and `{node}` is replaced with the node name",
            },
            "jdbcUser": {"type": "string", "description": "user of the external database (default: tessera)"},
            "jdbcPassword": {
                "type": "string", "x-chain-secret": true,
                "description": "password of the database user, read when a node is created (default: none)",
            },
            "tlsAuthority": {
                "type": "string", "format": "file",
                "description": "PEM certificates of the CAs that signed the node certificates; enables TLS between peers (default: no TLS)",
            },
            "tlsCertificate": {
                "type": "string", "format": "file",
                "description": "PEM certificate of a node, valid for the host name that its peers connect to",
            },
            "tlsKey": {
                "type": "string", "x-chain-secret": true,
                "description": "PEM private key of the TLS certificate, read when a node is created",
            },
        },
    })
}
