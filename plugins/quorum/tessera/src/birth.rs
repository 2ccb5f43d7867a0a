//! Records how a node was created: the Tessera version that initialized its database, and which secrets the user provided.
//!
//! The record is stored once and never changes. Later runs therefore know which version of the H2 database wrote the files, regardless of
//! the current image. Nodes from earlier plugin versions have no such record, and skip these checks.

use chain_plugin_sdk::descriptor::KeptSpec;
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use quorum_formats::version::Version;
use quorum_service::container::{item, kept};
use quorum_service::fault::{refuse, refuse_with};
use serde::{Deserialize, Serialize};

/// The name under which the host stores a node's creation record ([`Birth`]).
const BIRTH: &str = "birth.json";
/// The name of the item that holds the database password, as a `sed` script that replaces [`PASSWORD_PLACEHOLDER`].
pub const PASSWORD: &str = "database.sed";
/// The name of the item that holds the node's TLS private key.
pub const TLS_KEY: &str = "tls.key";
/// The placeholder for the password in the shared configuration.
pub const PASSWORD_PLACEHOLDER: &str = "%DATABASE_PASSWORD%";

/// The settings that a node was created with.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Birth {
    /// The version of Tessera.
    pub tessera: Option<String>,
    /// Whether a database password is stored for the node.
    pub password: bool,
    /// Whether a TLS private key is stored for the node.
    pub tls_key: bool,
}

/// The user's secrets, read only when a node is created. Not `Debug`, so that they are never printed.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Secrets {
    /// password of the database user, read when a node is created (default: none)
    #[schemars(extend("x-chain-secret" = true))]
    jdbc_password: Option<String>,
    /// PEM private key of the TLS certificate, read when a node is created
    #[schemars(extend("x-chain-secret" = true))]
    tls_key: Option<String>,
}

impl Birth {
    /// Reads the creation record of the current node. Returns the default if the node has no record.
    pub fn of(at: &CallContext<'_>) -> Self {
        let text = at.kept_text(BIRTH).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }
}

/// Returns the descriptor entries of the items that are stored for each node: the creation record, the database password and the TLS key.
pub fn kept_items() -> [KeptSpec; 3] {
    [
        kept(BIRTH, false),
        kept(PASSWORD, true),
        kept(TLS_KEY, true),
    ]
}

/// Returns the items to store for a new node: its creation record, and any secrets that the user provided.
pub fn items(at: &CallContext<'_>, version: &Version) -> Result<Vec<Item>, Diagnostics> {
    let secrets: Secrets = at.options()?;
    let birth = Birth {
        tessera: Some(version.to_string()),
        password: secrets.jdbc_password.is_some(),
        tls_key: secrets.tls_key.is_some(),
    };
    let text =
        serde_json::to_string(&birth).map_err(|fault| refuse("birth", "", fault.to_string()))?;
    let mut items = vec![item(BIRTH, &text, false)];
    if let Some(password) = secrets.jdbc_password {
        // Use only the first line, as for every password that comes from a file.
        let password = password.lines().next().unwrap_or_default();
        items.push(item(PASSWORD, &sed_script(password), true));
    }
    if let Some(key) = secrets.tls_key {
        if !key.contains("PRIVATE KEY-----") {
            return Err(refuse_with(
                "tls-key",
                "/tlsKey",
                "invalid `tlsKey`: expected a PEM private key",
                "set `tlsKeyFile` to the file that contains the key",
            ));
        }
        items.push(item(TLS_KEY, &key, true));
    }
    Ok(items)
}

/// Returns a `sed` script that replaces the placeholder with the password, escaped for a JSON string.
fn sed_script(password: &str) -> String {
    let quoted = serde_json::Value::from(password).to_string();
    let text = quoted
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'))
        .unwrap_or_default();
    let escaped: String = text.chars().fold(String::new(), |mut escaped, c| {
        if matches!(c, '\\' | '&' | '|') {
            escaped.push('\\');
        }
        escaped.push(c);
        escaped
    });
    format!("s|{PASSWORD_PLACEHOLDER}|{escaped}|g\n")
}
