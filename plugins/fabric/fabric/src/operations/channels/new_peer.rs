//! The hook `after-start`: joins a new peer to the channels of its organization's other peers.
//!
//! The peer is not ready until it has caught up with those peers, so the hook `after-ready` would come too late.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Diagnostics, Report};

use crate::client::context::{Channel, OperationContext};
use crate::config::genesis_check;
use crate::operations::chaincodes::chaincode::install_before_joining;
use crate::operations::channels::channel::{has_joined, join_peers};
use crate::operations::{channels::imported, channels::inherited};

/// The name of the hook and of its operation.
pub const NAME: &str = "after-start";

/// Installs the chaincode packages on a new peer, and joins the peer to its channels.
/// Skips channels whose block 0 is not stored, because `bring-up` handles those.
pub async fn join(mut context: OperationContext, peer: &str) -> Result<Report, Diagnostics> {
    let mut existing = Vec::new();
    for channel in &context.channels {
        let has_block = !(context.network.release.system_channel()
            || inherited::is_inherited(channel)
            || channel.is_external()
            || imported::has_later_block(channel));
        if has_block && has_sibling(&context, channel, peer).await {
            genesis_check::check(&context, channel)?;
            existing.push(channel.id.clone());
        }
    }
    for org in &mut context.orgs {
        org.peers.retain(|other| other.id == peer);
    }
    let chaincodes = context.chaincodes.iter();
    for chaincode in chaincodes.filter(|chaincode| existing.contains(&chaincode.about.channel)) {
        install_before_joining(&context, chaincode).await?;
    }
    for id in &existing {
        let channel = context.channel(id)?;
        join_peers(&context, channel, &channel.first).await?;
    }
    Ok(Report::from_text(""))
}

/// Returns whether another peer of the same organization is in the channel.
async fn has_sibling(context: &OperationContext, channel: &Channel, peer: &str) -> bool {
    let mut members = context.members(channel);
    let Some((org, admin)) = members.find(|(org, _)| org.peers.iter().any(|node| node.id == peer))
    else {
        return false;
    };
    let others = org.peers.iter().filter(|other| other.id != peer);
    let answers = join_all(others.map(|other| has_joined(context, channel, other, admin))).await;
    answers.into_iter().any(|answer| answer.unwrap_or(false))
}
