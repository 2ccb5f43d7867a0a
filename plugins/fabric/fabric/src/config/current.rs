//! Reads a channel's current state from whichever nodes respond. Nothing here retries or needs a leader.

use chain_plugin_sdk::async_operation::join_all;
use fabric_channel::block::{ConfigBlock, open_config_block};
use fabric_identity::identity::Identity;
use fabric_proto::common::Block;
use fabric_transaction::deliver::Seek;
use fabric_transaction::participation::Relation;

use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext, Org};

/// A node that has a channel, with the administrator of its organization.
pub struct Source<'a> {
    context: &'a OperationContext,
    channel: &'a Channel,
    /// The node that blocks are read from.
    pub node: &'a Node,
    /// The administrator.
    pub admin: &'a Identity,
    /// The number of blocks on the node.
    pub height: u64,
}

impl<'a> Source<'a> {
    /// Returns the orderer with the most blocks, or a peer if no orderer has the channel.
    pub async fn find(context: &'a OperationContext, channel: &'a Channel) -> Option<Self> {
        match Self::highest(context, channel, context.orderers(channel).collect()).await {
            None => Self::peer(context, channel).await,
            orderer => orderer,
        }
    }

    /// Returns the peer with the most blocks.
    pub async fn peer(context: &'a OperationContext, channel: &'a Channel) -> Option<Self> {
        let peers = context
            .members(channel)
            .flat_map(|(org, _)| org.peers.iter().map(move |peer| (org, peer)));
        Self::highest(context, channel, peers.collect()).await
    }

    async fn highest(
        context: &'a OperationContext,
        channel: &'a Channel,
        nodes: Vec<(&'a Org, &'a Node)>,
    ) -> Option<Self> {
        let sources = nodes.into_iter().rev().map(|(org, node)| async move {
            let admin = org.admin.as_ref()?;
            // For an orderer that can list its channels, ask the orderer instead of reading its metrics. An orderer still reports metrics
            // for a channel that it has left.
            let height = if node.is_peer() || context.network.release.system_channel() {
                context.ledger_height(node, &channel.name).await?
            } else {
                context
                    .orderer_channel(node, &channel.name)
                    .await
                    .ok()?
                    // Skip a follower, because it delivers no blocks.
                    .filter(|joined| joined.relation != Relation::Follower)?
                    .height
            };
            Some(Self {
                context,
                channel,
                node,
                admin,
                height,
            })
        });
        join_all(sources)
            .await
            .into_iter()
            .flatten()
            .max_by_key(|source| source.height)
    }

    /// Returns the newest config block.
    pub async fn config(&self) -> Option<ConfigBlock> {
        if !self.node.is_peer() {
            return self.config_before(self.height).await;
        }
        let block = blocks::from_peer(
            self.context,
            self.channel,
            BlockSelector::Config,
            self.node,
            self.admin,
        )
        .await;
        open_config_block(block.ok()?).ok()
    }

    /// Returns the newest config block whose number is less than `number`.
    pub async fn config_before(&self, number: u64) -> Option<ConfigBlock> {
        let previous = number.checked_sub(1)?;
        let mut block = self.block(previous).await?;
        let config = if previous == 0 {
            0
        } else {
            blocks::last_config_number(&block)?
        };
        if config < previous {
            block = self.block(config).await?;
        }
        open_config_block(block).ok()
    }

    async fn block(&self, number: u64) -> Option<Block> {
        let block = if self.node.is_peer() {
            blocks::from_peer(
                self.context,
                self.channel,
                BlockSelector::Number(number),
                self.node,
                self.admin,
            )
            .await
        } else {
            self.context
                .fetch_stored_block(
                    self.node,
                    &self.channel.name,
                    Seek::Number(number),
                    self.admin,
                )
                .await
        };
        block
            .ok()
            .filter(|block| blocks::number_of(block) == number)
    }
}
