//! Finds peers whose ledger is current. A peer that is catching up answers queries from an old state: it reports a chaincode
//! definition that was replaced long ago, or none at all.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::join_all;
use fabric_identity::identity::Identity;
use fabric_transaction::failure::Verdict;

use crate::client::context::{Channel, Node, OperationContext, Org};
use crate::client::error::NodeError;
use crate::client::retry::NodeRetry;
use crate::config::parties::has_foreign_orderers;

/// How often the timeout is reset while a peer is making progress, in milliseconds.
const PROGRESS_INTERVAL_MS: u64 = 30_000;

/// One up-to-date peer for each of this party's organizations in a channel.
/// A peer is up to date when it has reached the channel's block height.
#[derive(Debug)]
pub struct CurrentPeers<'a> {
    by_msp_id: BTreeMap<&'a str, &'a Node>,
}

impl<'a> CurrentPeers<'a> {
    /// Waits until each organization has a peer that has reached the channel's height.
    ///
    /// The channel's height is the greatest height among this party's orderers. A party without orderers can only compare its peers
    /// with each other.
    pub async fn find(
        context: &'a OperationContext,
        channel: &'a Channel,
    ) -> Result<Self, Diagnostics> {
        let height = context
            .retry(&channel.id, || channel_height(context, channel))
            .await?;
        let searches = context.members(channel).map(|(org, admin)| async move {
            let peer = wait_for_one(context, channel, (org, admin), height).await?;
            Ok::<_, Diagnostics>((org.msp_id.as_str(), peer))
        });
        let found = join_all(searches.collect::<Vec<_>>()).await;
        Ok(Self {
            by_msp_id: found.into_iter().collect::<Result<_, _>>()?,
        })
    }

    /// The peer of an organization.
    pub fn of(&self, org: &Org) -> Option<&'a Node> {
        self.by_msp_id.get(org.msp_id.as_str()).copied()
    }
}

/// The heights of an organization's peers, in the order of the peers.
pub async fn peer_heights(
    context: &OperationContext,
    channel: &Channel,
    (org, admin): (&Org, &Identity),
) -> Vec<Result<u64, NodeError>> {
    let queries = org.peers.iter();
    let queries = queries.map(|peer| context.height(channel, peer, admin));
    join_all(queries.collect::<Vec<_>>()).await
}

/// Returns the organization's peer that has the greatest block height. In a tie, picks the peer that is listed first.
/// If no peer answers, fails with the first peer's error.
pub async fn highest_peer<'a>(
    context: &OperationContext,
    channel: &Channel,
    (org, admin): (&'a Org, &Identity),
) -> Result<(&'a Node, u64), NodeError> {
    let heights = peer_heights(context, channel, (org, admin)).await;
    let answers = org.peers.iter().zip(heights);
    let answers = answers.map(|(peer, height)| height.map(|height| (peer, height)));
    let highest = answers.reduce(|best, next| match (&best, &next) {
        (Ok((_, height)), Ok((_, other))) if other > height => next,
        (Err(_), Ok(_)) => next,
        _ => best,
    });
    highest.unwrap_or_else(|| {
        Err(NodeError::new(
            org.name(),
            "the organization has no peer",
            Verdict::GiveUp,
        ))
    })
}

/// Returns the greatest height among this party's orderers. If other parties have orderers, this party's peers count too.
pub async fn channel_height(
    context: &OperationContext,
    channel: &Channel,
) -> Result<u64, NodeError> {
    let orderers = context.orderers(channel).map(|(_, orderer)| async move {
        let joined = context.orderer_channel(orderer, &channel.name).await?;
        let message = format!("the orderer has not joined channel {}", channel.name);
        let missing = NodeError::new(&orderer.name, message, Verdict::GiveUp);
        let hint = "join the channel first: kubectl chain run bring-up";
        let joined = joined.ok_or_else(|| missing.with_hint(Some(hint)))?;
        Ok(joined.height)
    });
    let mut heights: Vec<Result<u64, NodeError>> = join_all(orderers.collect::<Vec<_>>()).await;
    if heights.is_empty() || has_foreign_orderers(&context.network) {
        let peers = context.members(channel);
        let peers = peers.map(|member| peer_heights(context, channel, member));
        heights = [join_all(peers).await.concat(), heights].concat();
    }
    match heights.iter().flatten().max() {
        Some(height) => Ok(*height),
        None => heights.into_iter().next().unwrap_or(Ok(0)),
    }
}

/// Waits until any peer of an organization reaches the given block height. Keeps waiting as long as the peers receive new blocks.
async fn wait_for_one<'a>(
    context: &OperationContext,
    channel: &Channel,
    (org, admin): (&'a Org, &Identity),
    target: u64,
) -> Result<&'a Node, Diagnostics> {
    let mut retry = NodeRetry::new(context);
    let (mut last_height, mut last_ms) = (None, context.now_ms());
    loop {
        let err = match highest_peer(context, channel, (org, admin)).await {
            Ok((peer, height)) if height >= target => return Ok(peer),
            Ok((peer, height)) => {
                let now_ms = context.now_ms();
                let has_grown = height > *last_height.get_or_insert(height);
                if has_grown && now_ms.saturating_sub(last_ms) >= PROGRESS_INTERVAL_MS {
                    (retry, last_height, last_ms) = (NodeRetry::new(context), Some(height), now_ms);
                }
                catching_up(channel, peer, height, target)
            }
            Err(err) => err,
        };
        retry.wait_or_fail(&channel.id, err).await?;
    }
}

/// The error for a peer that lacks blocks.
pub fn catching_up(channel: &Channel, peer: &Node, height: u64, target: u64) -> NodeError {
    let message = format!(
        "still catching up on channel {} (height {height} of {target})",
        channel.name
    );
    let hint = "run the same command again when the peer has caught up";
    NodeError::new(&peer.name, message, Verdict::TryAgain).with_hint(Some(hint))
}
