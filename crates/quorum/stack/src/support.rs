//! Rejects roles that the chain's client does not support, if the client lists its supported roles.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_service::facts::{ClientSupport, known};
use quorum_service::fault::refuse_with;
use quorum_service::{CLIENT, CONSENSUS, Nodes};

/// Checks that the client supports every role for which the chain has a plugin. The client's facts list the supported roles.
pub fn check(nodes: &Nodes, at: &CallContext<'_>) -> Result<(), Diagnostics> {
    let Some(node) = nodes.own().next() else {
        return Ok(());
    };
    let client: Option<ClientSupport> = known(at.host, &node.id, CLIENT);
    let Some(roles) = client.and_then(|client| client.roles) else {
        return Ok(());
    };
    let mut services = nodes.extra.services.iter();
    let other = services.find(|service| {
        ![CLIENT, CONSENSUS].contains(&service.role.as_str()) && !roles.contains(&service.role)
    });
    let Some(other) = other else {
        return Ok(());
    };
    let client = nodes
        .extra
        .service(CLIENT)
        .map(|service| service.plugin.as_str());
    let possible = if roles.is_empty() {
        "no other roles".to_owned()
    } else {
        format!("only these roles: {}", roles.join(", "))
    };
    Err(refuse_with(
        "role",
        "",
        format!(
            "client {} does not work with {} (role {}); it supports {possible}",
            client.unwrap_or_default(),
            other.plugin,
            other.role
        ),
        format!("remove `--{}`", other.role),
    ))
}
