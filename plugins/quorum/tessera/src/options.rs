//! The options of Tessera. Options added later have no default, so that the stored settings of existing chains do not change.

use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::version::Version;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::privacy;
use serde::Deserialize;
use serde_json::Value;

use crate::CONTAINER;
use crate::birth::Secrets;

/// The placeholder for a node's name in its database URL.
pub const NODE: &str = "{node}";
/// The pattern of a Tessera version.
const VERSION: &str = r"^v?[0-9]+\.[0-9]+(\.[0-9]+)?([-+].*)?$";

/// The options of the `tessera` plugin.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// Tessera version, if the image tag does not contain one
    #[schemars(pattern(VERSION))]
    #[schemars(extend("x-chain-applies-to" = "flags and checks, and does not select an image"))]
    pub version: Option<String>,
    /// JVM options
    #[default = "-Xms128M -Xmx256M"]
    pub java_options: String,
    /// public keys that receive every private transaction
    #[schemars(inner(pattern("^[0-9A-Za-z+/]{43}=$")))]
    pub always_send_to: Vec<String>,
    /// enable multiple private states; the client must enable them too
    #[schemars(extend("x-chain-fixed" = true))]
    pub multiple_private_states: Option<bool>,
    /// Tessera version that you manually migrated the H2 databases to (default: the version that the node was created with)
    #[schemars(pattern(VERSION))]
    #[schemars(extend("x-chain-applies-to" = "the check before an upgrade, and does not migrate a database"))]
    pub database_version: Option<String>,
    /// JDBC URL of an external database; the image must include the driver, and `{node}` is replaced with the node name
    #[schemars(pattern("^jdbc:"))]
    pub jdbc_url: Option<String>,
    /// user of the external database (default: tessera)
    #[default = "tessera"]
    #[schemars(extend("default" = null))]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `jdbcUrl`", "x-chain-enabled-by" = "jdbcUrl"))]
    pub jdbc_user: String,
    /// PEM certificates of the CAs that signed the node certificates; enables TLS between peers (default: no TLS)
    #[schemars(extend("format" = "file"))]
    pub tls_authority: Option<String>,
    /// PEM certificate of a node, valid for the host name that its peers connect to
    #[schemars(extend("format" = "file"))]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `tlsAuthority`", "x-chain-enabled-by" = "tlsAuthority"))]
    pub tls_certificate: Option<String>,
}

impl Options {
    /// Returns the Tessera version from the `version` option, or else from the image tag.
    pub fn version(&self, at: &CallContext<'_>) -> Result<Version, Diagnostics> {
        if let Some(version) = &self.version {
            return version.parse().map_err(fault_at("version", "/version"));
        }
        Version::of_image(&at.image(CONTAINER)).map_err(|fault| {
            let hint = "set the version, such as `--privacy-version 24.4.2`, because the configuration differs between versions";
            refuse_with("version", "/version", fault.to_string(), hint)
        })
    }

    /// Returns whether multiple private states are enabled.
    pub fn has_private_states(&self) -> bool {
        self.multiple_private_states == Some(true)
    }

    /// Returns whether the shared configuration has placeholders for per-node settings.
    pub fn has_own_settings(&self) -> bool {
        self.has_private_states() || self.jdbc_url.is_some()
    }
}

/// Returns the JSON schema of the options.
pub fn schema() -> Value {
    let key = schema::of::<privacy::ImportedKey>();
    schema::merge([schema::of::<Options>(), schema::of::<Secrets>(), key])
}
