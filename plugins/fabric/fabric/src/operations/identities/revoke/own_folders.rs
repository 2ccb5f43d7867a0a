//! Writes the revocation list to the local `msp` folders of the organization's peers, if the chain enables that.

use chain_plugin_sdk::Diagnostics;
use fabric_service::kind;
use serde_json::json;

use crate::client::context::OperationContext;
use crate::operations::amend::amend;
use crate::options::Options;

/// Writes the list to an organization's peers. Returns the remaining step for the user, if any: peers read the list only at startup.
pub async fn write(context: &OperationContext, org: &str) -> Result<Option<String>, Diagnostics> {
    if !Options::of(&context.network.session.options)?.revocation_lists {
        return Ok(None);
    }
    let peers = context.network.children(org, kind::PEER);
    let names: Vec<&str> = peers.map(|peer| peer.name.as_str()).collect();
    if names.is_empty() {
        return Ok(None);
    }
    let says = "writing the revocation list to the local MSP of each peer";
    amend(context, says, &json!({})).await?;
    Ok(Some(format!(
        "outside channels, a peer rejects the identity only after a restart: `kubectl chain restart {}`",
        names.join(" ")
    )))
}
