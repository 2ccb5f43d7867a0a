//! What a node was made with: the version of Tessera that began its database, and the secrets that its user gave it.
//!
//! Kept items never change, so they tell later runs what an image or an option does not: which H2 wrote the files. Nodes of
//! earlier versions of this plugin have no such item; nothing is known of them, and nothing is asked.

use chain_plugin_sdk::descriptor::KeptSpec;
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use quorum_formats::version::Version;
use quorum_service::container::{item, kept};
use quorum_service::fault::{refuse, refuse_with};
use serde::{Deserialize, Serialize};

/// The item that tells of the others.
const BIRTH: &str = "birth.json";
/// The password of the database, as a script for `sed` that puts it in the place of [`PASSWORD_PLACEHOLDER`].
pub const PASSWORD: &str = "database.sed";
/// The key with which the node proves to its peers who it is.
pub const TLS_KEY: &str = "tls.key";
/// What stands in the shared configuration for the password.
pub const PASSWORD_PLACEHOLDER: &str = "%DATABASE_PASSWORD%";

/// What a node was made with.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Birth {
    /// The version of Tessera.
    pub tessera: Option<String>,
    /// Whether there is [`PASSWORD`].
    pub password: bool,
    /// Whether there is [`TLS_KEY`].
    pub tls_key: bool,
}

/// Secrets of the user, read only when a node is made. Not `Debug`, so that none is ever printed.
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
    /// What is known of the node of this call.
    pub fn of(at: &CallContext<'_>) -> Self {
        let text = at.kept_text(BIRTH).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }
}

/// The entries of the descriptor.
pub fn kept_items() -> [KeptSpec; 3] {
    [
        kept(BIRTH, false),
        kept(PASSWORD, true),
        kept(TLS_KEY, true),
    ]
}

/// The items of a new node.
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
        // The first line, as of every password that comes from a file.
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

/// Replaces the placeholder by a password, which stands between the quotation marks of a JSON string.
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
