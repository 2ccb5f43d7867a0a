//! The operation `snapshot-join`: a peer joins a channel from a ledger snapshot on its volume.

use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{Diagnostics, Report};
use fabric_identity::identity::Identity;
use fabric_proto::peer::JoinBySnapshotStatus;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_transaction::proposal::system;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::client::context::{Node, OperationContext};
use crate::client::hint;
use crate::operations::channels::channel::has_joined;
use crate::operations::spec;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "snapshot-join";
const POLL_MS: u32 = 2_000;

#[derive(Debug, Deserialize, JsonSchema)]
struct Arguments {
    /// name of the peer, such as peer0.org1
    peer: String,
    /// absolute path of the snapshot folder in the peer's container
    #[schemars(pattern("^/"))]
    path: String,
}

/// Returns the argument schema of `snapshot-join`.
pub fn args() -> Value {
    schema::of::<Arguments>()
}

/// Imports the snapshot, unless the peer has joined the channel.
pub async fn join(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let Arguments { peer: name, path } =
        Arguments::deserialize(args).map_err(fault_at("args", ""))?;
    if context.network.release.system_channel() {
        return Err(refuse(
            "release",
            "",
            "Fabric 1.4 does not support ledger snapshots",
        ));
    }
    let channel = context.channel(id)?;
    let peers = || {
        context
            .members(channel)
            .flat_map(|(org, admin)| org.peers.iter().map(move |peer| (peer, admin)))
    };
    let (peer, admin) = peers().find(|(peer, _)| peer.name == name).ok_or_else(|| {
        let known: Vec<String> = peers().map(|(peer, _)| peer.name.clone()).collect();
        spec::unknown("peer", "peer", &name, &known)
    })?;
    let is_joined = async || {
        wait_for_import(context, peer, admin).await?;
        context
            .retry(&peer.id, || has_joined(context, channel, peer, admin))
            .await
    };
    let table = json!({"channel": channel.name, "peer": name});
    if is_joined().await? {
        return Ok(report(
            format!("{name} has already joined channel {}", channel.name),
            &table,
        ));
    }
    context
        .call_peer(
            peer,
            &system::join_by_snapshot(&path),
            admin,
            "importing the snapshot",
        )
        .await?;
    if !is_joined().await? {
        let message = format!(
            "{name} did not join channel {}: the snapshot is damaged or belongs to another channel",
            channel.name
        );
        let logs = hint::command(&context.network, &format!("logs {name}"));
        return Err(refuse_with(
            "snapshot",
            "/path",
            message,
            format!("for the reason, run: {logs}"),
        ));
    }
    Ok(report(
        format!("{name} joined channel {} from the snapshot", channel.name),
        &table,
    ))
}

/// Waits until the peer has imported the snapshot. There is no time limit, because the duration depends on the size of the ledger state.
async fn wait_for_import(
    context: &OperationContext,
    peer: &Node,
    admin: &Identity,
) -> Result<(), Diagnostics> {
    let call = system::snapshot_status();
    let status = || context.find::<JoinBySnapshotStatus>(peer, &call, admin);
    while context
        .retry(&peer.id, status)
        .await?
        .is_some_and(|status| status.in_progress)
    {
        context.runner()?.sleep(&peer.id, "", POLL_MS).await;
    }
    Ok(())
}
