//! Joins nodes to a channel that another tool created.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::block::decode_config_block;
use fabric_proto::Message as _;
use fabric_service::fault::refuse_with;
use fabric_transaction::failure::Verdict;
use fabric_transaction::participation::{Relation, State};

use crate::client::blocks::{self, BlockSelector, number_of};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::retry::NodeRetry;
use crate::client::{external, hint};
use crate::config::consenters::listed;
use crate::operations::channels::channel::{Joined, has_joined, join_peers};
use crate::operations::ordering::orderer_join::{self, join_from, lost_ledger};

/// Whether the stored block of a channel is a config block other than block 0.
pub fn has_later_block(channel: &Channel) -> bool {
    decode_config_block(&channel.first).is_ok_and(|config| number_of(&config.block) > 0)
}

/// Joins the peers, and then the orderers as followers. Leaves out the peers if block 0 is not available.
pub async fn join(context: &OperationContext, channel: &Channel) -> Result<Joined, Diagnostics> {
    let (mut peers, mut newcomer) = (Vec::new(), None);
    for (org, admin) in context.members(channel) {
        for peer in &org.peers {
            if context
                .retry(&peer.id, || has_joined(context, channel, peer, admin))
                .await?
            {
                peers.push(peer.name.clone());
            } else if !channel.about.snapshot_peers.contains(&peer.name) {
                newcomer = Some(peer);
            }
        }
    }
    if let Some(peer) = newcomer
        && let Some(block) = genesis(context, channel, peer).await?
    {
        peers = join_peers(context, channel, &block).await?;
    }
    let mut orderers = Vec::new();
    if !channel.is_external() {
        orderers = orderer_join::join_orderers(context, channel).await?;
    } else if !peers.is_empty() || !context.has_gateway(channel) {
        for (_, orderer) in context.orderers(channel) {
            follow(context, channel, orderer).await?;
            orderers.push(orderer.name.clone());
        }
    }
    Ok(Joined { orderers, peers })
}

/// Returns block 0, which a peer needs to join the channel. Looks in the spec first, and then on this party's nodes.
/// As a last resort, fetches the block from the orderers through the given peer.
pub async fn genesis(
    context: &OperationContext,
    channel: &Channel,
    peer: &Node,
) -> Result<Option<Vec<u8>>, Diagnostics> {
    if !has_later_block(channel) {
        return Ok(Some(channel.first.clone()));
    }
    let reader = blocks::reader_identity(context, channel)?;
    let own = match blocks::from_orderers(context, channel, BlockSelector::Oldest, reader).await {
        Err(_) => blocks::from_peers(context, channel, BlockSelector::Oldest).await,
        found => found,
    };
    match own {
        Ok(block) => Ok(Some(block.encode_to_vec())),
        Err(_) => {
            context
                .retry(&peer.id, || external::fetch_genesis(context, channel, peer))
                .await
        }
    }
}

/// Joins an orderer as a follower, and waits until it has caught up. A consenter that is behind could break the quorum.
pub async fn follow(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
) -> Result<(), Diagnostics> {
    match orderer_join::state(context, channel, orderer).await? {
        Some(state) if state.relation == Relation::Consenter => return Ok(()),
        Some(_) => {}
        None => {
            let block = join_block(context, channel, orderer).await?;
            join_from(context, channel, orderer, &block).await?;
        }
    }
    let mut target = 0;
    for peer in context.members(channel).flat_map(|(org, _)| &org.peers) {
        target = target.max(
            context
                .ledger_height(peer, &channel.name)
                .await
                .unwrap_or(0),
        );
    }
    let (mut retry, mut height) = (NodeRetry::new(context), 0);
    loop {
        if let Some(state) = orderer_join::state(context, channel, orderer).await? {
            if state.status == State::Active && state.height >= target {
                return Ok(());
            }
            if state.height > height {
                (retry, height) = (NodeRetry::new(context), state.height);
            }
        }
        let message = format!(
            "still fetching the blocks of channel {} (height {height})",
            channel.name
        );
        let hint = "the pod must reach the orderer addresses in the channel's configuration";
        let error = NodeError::new(&orderer.name, message, Verdict::TryAgain).with_hint(Some(hint));
        retry.wait_or_fail(&orderer.id, error).await?;
    }
}

/// Returns the newest config block, with which an orderer joins the channel.
/// Fails if a consenter in that block already has the orderer's TLS key.
/// The orderer would then vote as that consenter, but without the consenter's Raft log.
async fn join_block(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
) -> Result<Vec<u8>, Diagnostics> {
    let newest = blocks::configuration(context, channel).await?;
    let mut consenters = listed(&newest.group).into_iter().flatten();
    if let Some(old) = consenters.find(|consenter| consenter.has_key_of(&orderer.tls_certificate)) {
        if old.host == orderer.host {
            return Err(lost_ledger(context, channel, orderer));
        }
        let address = old.address();
        let message = format!(
            "{} has the key of consenter {address} in channel {}, but not its ledger",
            orderer.name, channel.name
        );
        let remove = hint::command(
            &context.network,
            &format!("run consenter-remove address={address}"),
        );
        let resume = hint::command(&context.network, "run bring-up");
        return Err(refuse_with(
            "orderer",
            "",
            message,
            format!("run `{remove}`, stop the old orderer, and then run: {resume}"),
        ));
    }
    if newest.config_envelope.config.as_ref() != Some(&newest.config) {
        let message = format!(
            "no node of this chain has the newest config block of channel {}",
            channel.name
        );
        return Err(refuse_with(
            "block",
            "",
            message,
            "fetch it with `peer channel fetch config`, and set it as the channel's `block`",
        ));
    }
    Ok(newest.block.encode_to_vec())
}
