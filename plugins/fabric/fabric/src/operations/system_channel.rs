//! The system channel, out of which orderers of 1.4 made all others. Orderers of 2.5 start with the one that lies on their
//! volume, join no channel while they have it, and leave it one after the other, as Fabric describes it.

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

/// The name of the system channel that an orderer of 2.5 still has. None if it has left it, or never had one.
async fn name_on(
    context: &OperationContext,
    orderer: &Node,
) -> Result<Option<String>, Diagnostics> {
    let channels = context
        .retry(&orderer.id, || context.orderer_channels(orderer))
        .await?;
    Ok(channels.system)
}

/// This party's orderers that still have a system channel, each with its name.
pub async fn holders(context: &OperationContext) -> Result<Vec<(&Node, String)>, Diagnostics> {
    let mut all = Vec::new();
    for orderer in context.orgs.iter().flat_map(|org| &org.orderers) {
        if let Some(name) = name_on(context, orderer).await? {
            all.push((orderer, name));
        }
    }
    Ok(all)
}

/// Lets this party's orderers leave the system channel, one after the other, and gives the names of those that did.
///
/// While one leaves, its other channels stand still on it. So the next one waits until all work together again.
pub async fn leave(context: &OperationContext) -> Result<Vec<String>, Diagnostics> {
    let holders = holders(context).await?;
    let Some((_, name)) = holders.first() else {
        return Ok(Vec::new());
    };
    let orderers = context.orgs.iter().map(|org| org.orderers.len());
    // Once the first one has left it, too few may be there to change it; it has been in maintenance since before that.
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

/// Puts the system channel into maintenance, so that nobody makes a channel by it any more.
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

/// This party's orderers that are consenters of a channel. Others have a copy of its blocks at most, which they lose with the
/// system channel.
async fn consenters_here<'a>(
    context: &'a OperationContext,
    channel: &Channel,
) -> Result<Vec<&'a Node>, Diagnostics> {
    let block = blocks::configuration(context, channel).await?;
    let listed = listed(&block.group).unwrap_or_default();
    let own = context.orgs.iter().flat_map(|org| &org.orderers);
    let takes_part = |node: &&Node| listed.iter().any(|it| it.is(node));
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

/// One attempt. An earlier one may have worked though its answer was lost, so the orderer is asked first.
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
