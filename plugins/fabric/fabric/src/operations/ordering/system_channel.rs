//! Removes the system channel, from which Fabric 1.4 orderers created all other channels. Fabric 2.5 orderers load it from their
//! volume, and cannot join channels while they have it. They leave it one at a time, following Fabric's documentation.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::edit;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_transaction::failure::Verdict;
use fabric_transaction::participation::{ParticipationError, channel_path, read_removal};

use crate::client::blocks;
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::leader::wait_for_leader;
use crate::client::retry::NodeRetry;
use crate::config::change::{self, ChangeOutcome};
use crate::config::consenters::listed;
use crate::config::system_channel::system_channel;

/// Returns the name of the system channel on a Fabric 2.5 orderer, or `None` if the orderer has left it or never had one.
async fn name_on(
    context: &OperationContext,
    orderer: &Node,
) -> Result<Option<String>, Diagnostics> {
    let channels = context
        .retry(&orderer.id, || context.orderer_channels(orderer))
        .await?;
    Ok(channels.system)
}

/// Returns this party's orderers that still have a system channel, each with that channel's name.
pub async fn holders(context: &OperationContext) -> Result<Vec<(&Node, String)>, Diagnostics> {
    let mut all = Vec::new();
    for orderer in context.orgs.iter().flat_map(|org| &org.orderers) {
        if let Some(name) = name_on(context, orderer).await? {
            all.push((orderer, name));
        }
    }
    Ok(all)
}

/// Makes this party's orderers leave the system channel one at a time, and returns their names.
///
/// An orderer pauses its other channels while it leaves, so the next orderer waits until all channels have recovered.
pub async fn leave(context: &OperationContext) -> Result<Vec<String>, Diagnostics> {
    let holders = holders(context).await?;
    let Some((_, name)) = holders.first() else {
        return Ok(Vec::new());
    };
    let orderers = context.orgs.iter().map(|org| org.orderers.len());
    // Put the system channel into maintenance mode before the first orderer leaves it.
    // Later, too few orderers may remain to change its configuration.
    if holders.len() == orderers.sum::<usize>() {
        let system = Channel {
            name: name.clone(),
            ..system_channel(context)?
        };
        close(context, &system).await?;
    }
    let mut together = Vec::new();
    for channel in &context.channels {
        together.push((channel, consenters_here(context, channel).await?));
    }
    let mut left = Vec::new();
    for (orderer, _) in &holders {
        for (channel, consenters) in &together {
            wait_for_leader(context, channel, consenters).await?;
        }
        remove_from(context, orderer).await?;
        left.push(orderer.name.clone());
    }
    for (channel, consenters) in &together {
        wait_for_leader(context, channel, consenters).await?;
    }
    Ok(left)
}

/// Puts the system channel into maintenance mode, so that no more channels can be created through it.
async fn close(context: &OperationContext, system: &Channel) -> Result<(), Diagnostics> {
    let changed = change::apply(context, system, |group| {
        edit::set_maintenance(group, true).map_err(fault_at("channel", ""))
    });
    match changed.await? {
        ChangeOutcome::Applied(_) | ChangeOutcome::Unchanged => Ok(()),
        ChangeOutcome::Pending(open) => {
            let missing: Vec<String> = open.missing.into_iter().flatten().collect();
            let message = format!(
                "removing the system channel {} also needs signatures from {}",
                system.name,
                missing.join(", ")
            );
            let hint = "this operation handles only orderers that belong to one party; otherwise, each party runs Fabric's `osnadmin \
             channel remove` on one orderer at a time";
            Err(refuse_with("signatures", "", message, hint))
        }
    }
}

/// Returns this party's orderers that are consenters of a channel. Other orderers have at most a copy of its blocks, which they lose
/// when they leave the system channel.
async fn consenters_here<'a>(
    context: &'a OperationContext,
    channel: &Channel,
) -> Result<Vec<&'a Node>, Diagnostics> {
    let block = blocks::configuration(context, channel).await?;
    let listed = listed(&block.group).unwrap_or_default();
    let own = context.orgs.iter().flat_map(|org| &org.orderers);
    let takes_part = |node: &&Node| listed.iter().any(|entry| entry.is(node));
    Ok(own.filter(takes_part).collect())
}

async fn remove_from(context: &OperationContext, orderer: &Node) -> Result<(), Diagnostics> {
    let mut retry = NodeRetry::new(context);
    loop {
        match try_remove_from(context, orderer, &retry).await {
            Ok(()) => return Ok(()),
            Err(err) => retry.wait_or_fail(&orderer.id, err).await?,
        }
    }
}

/// Makes one attempt to leave. Queries the orderer first, because an earlier attempt may have succeeded without a response.
async fn try_remove_from(
    context: &OperationContext,
    orderer: &Node,
    retry: &NodeRetry,
) -> Result<(), NodeError> {
    let Some(name) = context.orderer_channels(orderer).await?.system else {
        return Ok(());
    };
    let path = channel_path(&name)
        .map_err(|fault| NodeError::new(&orderer.name, fault, Verdict::GiveUp))?;
    let says = format!("leaving the system channel {name}");
    let (status, body) = context
        .participation(orderer, retry.says(&says), "DELETE", path, None)
        .await?;
    match read_removal(status, &body) {
        Ok(()) | Err(ParticipationError::NotFound(_)) => Ok(()),
        Err(fault) => Err(NodeError::new(&orderer.name, &fault, fault.verdict())),
    }
}
