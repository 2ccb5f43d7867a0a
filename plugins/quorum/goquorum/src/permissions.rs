//! Contract-based permissioning: validates the file that lists the contracts, and puts it where the client expects it.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::permission_config::PermissionConfig;
use quorum_service::fault::at as fault_at;
use serde_json::{Value, json};

/// The name of the permissioning file.
pub const FILE: &str = "permission-config.json";
/// The path at which the file is mounted.
pub const PATH: &str = "/etc/quorum/permissions/permission-config.json";

/// Validates the file and returns it in the client's spelling. Fails if the client would refuse to start with it.
pub fn checked(text: &str) -> Result<String, Diagnostics> {
    PermissionConfig::parse(text)
        .map(|config| config.render())
        .map_err(fault_at("permission-config", "/permissionConfig"))
}

/// Returns the container's command. With permissioning, the command first links the file into the data directory, where the client
/// expects it. Other chains keep the plain command, so their pods do not change.
pub fn command(start: &str, has_permissions: bool) -> Value {
    if !has_permissions {
        return json!(["sh", start]);
    }
    let link = format!("ln -sf {PATH} \"$QUORUM_DATA_DIR/{FILE}\" && exec sh {start} \"$@\"");
    json!(["sh", "-c", link, "start"])
}
