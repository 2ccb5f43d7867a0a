//! Removes the servers that run earlier packages of a chaincode. A server is removed only when no peer of this party can call it anymore.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Subject, warning};
use fabric_service::{Network, extra, kind};
use serde_json::json;

use crate::client::context::{Chaincode, Channel, OperationContext};
use crate::client::error::NodeError;
use crate::client::hint;
use crate::config::revoked::remember;
use crate::operations::amend::amend;
use crate::operations::chaincodes::current_peers::{catching_up, channel_height, peer_heights};

/// Returns the servers that still run earlier packages of a chaincode. They are called draining servers.
fn draining<'a>(context: &'a OperationContext, chaincode: &Chaincode) -> Vec<&'a Subject> {
    let is_draining = |subject: &&Subject| {
        let server = extra::of::<extra::Server>(subject);
        !subject.foreign
            && Network::replica_of(subject).is_none()
            && server.is_ok_and(|about| about.draining && about.chaincode == chaincode.id)
    };
    let servers = context.network.of_kind(kind::SERVER);
    servers.filter(is_draining).collect()
}

/// Marks the servers of a chaincode's earlier packages as unused (drained), so that the host removes them.
/// Call this function after the definition in the spec is committed. It first waits until all peers have that commit.
/// Returns whether there were such servers.
pub async fn mark_drained(
    context: &OperationContext,
    chaincode: &Chaincode,
) -> Result<bool, Diagnostics> {
    let servers = draining(context, chaincode);
    if servers.is_empty() {
        return Ok(false);
    }
    let channel = context.channel(&chaincode.about.channel)?;
    let mut target = None;
    let check = async || check_all_peers(context, channel, &mut target).await;
    context.retry(&channel.id, check).await?;
    for server in servers {
        remember(context.runner()?, &server.id, &json!({"drained": true})).await?;
    }
    Ok(true)
}

/// Fails unless every peer of this party has reached the block height `target`.
/// The first call sets `target` to the channel's current height.
async fn check_all_peers(
    context: &OperationContext,
    channel: &Channel,
    target: &mut Option<u64>,
) -> Result<(), NodeError> {
    let target = match *target {
        Some(height) => height,
        None => *target.insert(channel_height(context, channel).await?),
    };
    let queries = context.members(channel);
    let queries = queries.map(|member| peer_heights(context, channel, member));
    let heights = join_all(queries.collect::<Vec<_>>()).await.concat();
    let peers = context.members(channel).flat_map(|(org, _)| &org.peers);
    for (peer, height) in peers.zip(heights) {
        let height = height?;
        if height < target {
            return Err(catching_up(channel, peer, height, target));
        }
    }
    Ok(())
}

/// Asks the host to remove the old chaincode servers that are marked as unused (drained). A hook must not call this function, because the
/// host removes those servers after the hook anyway.
pub async fn prune(context: &OperationContext) -> Result<(), Diagnostics> {
    amend(context, "removing old chaincode servers", &json!({})).await
}

/// Removes the servers of a chaincode's earlier packages, after the new definition is committed.
pub async fn remove(context: &OperationContext, chaincode: &Chaincode) -> Result<(), Diagnostics> {
    if mark_drained(context, chaincode).await? {
        prune(context).await?;
    }
    Ok(())
}

/// Returns a warning that the old servers keep running because the new definition is not committed yet.
/// Returns `None` if there are no old servers.
pub fn still_running(context: &OperationContext, chaincode: &Chaincode) -> Option<Diagnostic> {
    let servers = draining(context, chaincode);
    let names: Vec<&str> = servers.iter().map(|server| server.name.as_str()).collect();
    let name = chaincode.qualified_name();
    let message = format!(
        "chaincode {name}: the old servers keep running until the new definition is committed: {}",
        names.join(", ")
    );
    let command = hint::command(&context.network, "run bring-up");
    let hint = format!("after the other organizations have approved, run: {command}");
    (!names.is_empty()).then(|| warning("chaincode", "", message).hint(hint))
}
