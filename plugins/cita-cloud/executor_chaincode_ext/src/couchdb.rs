//! The chaincode's state database. It runs as a container in the node's pod, listens only on loopback, and stores its data in
//! `state-data/` in the node's folder.

use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, Item, RenderedBuilder, error};
use cita_cloud_service::{DATA, Run, container, run};
use plugin_pods::descriptor::text_item;
use serde::Deserialize;

/// The name of the container and of its image.
pub const CONTAINER: &str = "couchdb";

/// The default image.
pub const IMAGE: &str = "couchdb:3.4.3";

/// The port on which the database listens.
pub const PORT: u16 = 5984;

/// The name of the stored secret that holds the `CouchDB` administrator's password. Each node has its own secret.
pub const PASSWORD: &str = "couchdb_password";
/// The name under which the `CouchDB` administrator's user name is stored. Later runs cannot read the stored password. They check for the
/// user name to find out whether the password already exists.
pub const USER: &str = "couchdb_user";

/// The data folder, relative to the node's folder.
const FOLDER: &str = "state-data";

/// The file with settings that override the image's defaults.
const CONFIG: &str = "couchdb.ini";

/// Configures a single-node server on loopback, which creates its system databases at first start.
const CONFIG_TEXT: &str = "[couchdb]
single_node = true

[cluster]
n = 1

[chttpd]
bind_address = 127.0.0.1
port = 5984
";

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Options {
    /// CouchDB administrator name
    #[default = "citacloud"]
    #[schemars(pattern("^[a-z][a-z0-9_]{0,31}$"), extend("x-chain-fixed" = true))]
    state_db_user: String,
    /// CouchDB administrator password for all new nodes (default: a random password for each)
    #[schemars(extend("x-chain-fixed" = true, "x-chain-secret" = true))]
    state_db_password: Option<String>,
}

/// Returns the credentials to store for a new node, or no items if the node already has them.
pub fn kept(at: &CallContext<'_>) -> Result<Vec<Item>, Diagnostics> {
    if at.kept_text(USER).is_some() {
        return Ok(Vec::new());
    }
    let options: Options = at.options()?;
    let password: String = match options.state_db_password {
        None => at
            .entropy::<24>()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect(),
        Some(given) => checked(given.trim_end())?,
    };
    Ok(vec![
        text_item(PASSWORD, &password, true),
        text_item(USER, &options.state_db_user, false),
    ])
}

/// Checks that a password is safe to write to an INI file.
fn checked(password: &str) -> Result<String, Diagnostics> {
    let fine = |c: char| c.is_ascii_graphic() && c != ';';
    if password.is_empty() || !password.chars().all(fine) {
        let message = "invalid CouchDB password: expected printable ASCII characters other than space and `;`";
        return Err(vec![error("password", "/stateDbPassword", message)]);
    }
    Ok(password.to_owned())
}

/// Passes the administrator's name and password to a container as environment variables.
pub fn credentials(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    container: &str,
) -> RenderedBuilder {
    builder.env(container, "COUCHDB_USER", at.own(USER)).env(
        container,
        "COUCHDB_PASSWORD",
        at.own(PASSWORD),
    )
}

/// Adds the database container and its bindings.
pub fn rendered(builder: RenderedBuilder, at: &CallContext<'_>) -> RenderedBuilder {
    // Start CouchDB through the image's entrypoint, which writes the administrator's credentials to the configuration.
    let run = Run::new(
        CONTAINER,
        &["/docker-entrypoint.sh", "/opt/couchdb/bin/couchdb"],
    );
    let builder = builder
        .container(&json!({
            "name": CONTAINER,
            "image": at.image(CONTAINER),
            "command": run.command(),
            "startupProbe": probe(2, 150),
            "readinessProbe": probe(10, 3),
        }))
        .directory(FOLDER)
        .bind(
            "executor",
            &format!("{DATA}/{FOLDER}"),
            at.own(FOLDER),
            Delivery::SeedStart,
            Change::Roll,
        )
        .volume(CONTAINER, "/opt/couchdb/data", container::VOLUME, FOLDER)
        .file(CONFIG, CONFIG_TEXT)
        .bind(
            CONTAINER,
            "/opt/couchdb/etc/default.d/50-cita-cloud.ini",
            at.own(CONFIG),
            Delivery::Mounted,
            Change::Roll,
        );
    run::bind_script(credentials(builder, at, CONTAINER), CONTAINER)
}

/// Returns a probe that uses the image's `curl`, because the kubelet cannot reach the pod's loopback interface.
fn probe(period: u32, failures: u32) -> Value {
    let url = format!("http://127.0.0.1:{PORT}/_up");
    let command = ["curl", "-sS", "-f", "-o", "/dev/null", "-m", "4", &url];
    container::probe(&command.map(str::to_owned), period, failures)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;

    use super::*;

    #[test]
    fn a_password_is_made_once_or_taken_as_it_is() {
        let options = json!({"stateDbUser": "citacloud"});
        let call = TestHost::call("node/node0", "executor", &options, &[]);
        let host = TestHost::new();
        let born = kept(&host.at(&call)).unwrap();
        assert!(born[0].secret && born[0].bytes.len() == 48);
        assert_eq!(born[1].bytes, b"citacloud");
        let later = host.kept("node/node0", "executor", &born[1..]);
        assert!(kept(&later.at(&call)).unwrap().is_empty());
        assert_eq!(checked("a#1").unwrap(), "a#1");
        for wrong in ["", "a b", "a;b", "é"] {
            assert_eq!(checked(wrong).unwrap_err()[0].path, "/stateDbPassword");
        }
    }
}
