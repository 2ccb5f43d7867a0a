//! Fetches a channel's blocks from this party's orderers, or from its peers if other parties order the channel.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::join_all;
use fabric_channel::block::{ConfigBlock, open_config_block};
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::Block;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_transaction::config_block::last_config;
use fabric_transaction::deliver::Seek;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::{Call, system};

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::external;
use crate::config::parties::{has_foreign_orderers, is_newcomer};

/// Selects a block of a channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockSelector {
    /// The newest block.
    Newest,
    /// The newest config block.
    Config,
    /// Block 0.
    Oldest,
    /// The block with this number, which must exist.
    Number(u64),
}

/// Returns the identity that signs block requests.
/// Prefers the admin of an ordering organization, because orderers in maintenance mode answer only ordering organizations.
/// Falls back to the admin of a peer organization.
pub fn reader_identity<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
) -> Result<&'a Identity, Diagnostics> {
    let ordering = context
        .orgs
        .iter()
        .filter(|org| channel.about.ordering.contains(&org.id))
        .find_map(|org| org.admin.as_ref());
    ordering.map_or_else(|| context.signer(channel), Ok)
}

/// Fetches the newest configuration of a channel.
pub async fn configuration(
    context: &OperationContext,
    channel: &Channel,
) -> Result<ConfigBlock, Diagnostics> {
    if channel.is_external() {
        return context
            .retry(&channel.id, || external::configuration(context, channel))
            .await;
    }
    let block = fetch(context, channel, BlockSelector::Config).await?;
    open_config_block(block).map_err(fault_at("channel", ""))
}

/// Fetches a block of a channel from this party's orderers, or from its peers if it has no orderers.
pub async fn fetch(
    context: &OperationContext,
    channel: &Channel,
    selector: BlockSelector,
) -> Result<Block, Diagnostics> {
    if context.orderers(channel).next().is_none() {
        return context
            .retry(&channel.id, || from_peers(context, channel, selector))
            .await;
    }
    let reader = reader_identity(context, channel)?;
    context
        .retry(&channel.id, async || {
            match from_orderers(context, channel, selector, reader).await {
                Err(error) if has_foreign_orderers(&context.network) => {
                    let from_peers = from_peers(context, channel, selector).await;
                    let is_new = context
                        .orderers(channel)
                        .all(|(org, _)| is_newcomer(context, channel, org));
                    from_peers.map_err(|of_peers| if is_new { of_peers } else { error })
                }
                result => result,
            }
        })
        .await
}

fn no_block_yet(channel: &Channel, number: u64, newest: u64) -> NodeError {
    let message = format!("block {number} does not exist yet: the newest block is {newest}");
    NodeError::new(&channel.name, message, Verdict::GiveUp)
}

/// Returns the number in a block's header.
pub fn number_of(block: &Block) -> u64 {
    block.header.as_ref().map_or(0, |header| header.number)
}

/// Fetches a block from the first of this party's orderers that has it.
pub async fn from_orderers(
    context: &OperationContext,
    channel: &Channel,
    selector: BlockSelector,
    signer: &Identity,
) -> Result<Block, NodeError> {
    if selector == BlockSelector::Config {
        return newest_configuration(context, channel, signer).await;
    }
    let mut last = NodeError::new(
        &channel.name,
        "this party has no orderer in the channel",
        Verdict::GiveUp,
    );
    for (_, orderer) in context.orderers(channel) {
        match from_orderer(context, channel, selector, orderer, signer).await {
            Ok(block) => return Ok(block),
            Err(err) => last = err,
        }
    }
    Err(last)
}

async fn from_orderer(
    context: &OperationContext,
    channel: &Channel,
    selector: BlockSelector,
    orderer: &Node,
    signer: &Identity,
) -> Result<Block, NodeError> {
    let get = |seek| context.fetch_block(orderer, &channel.name, seek, signer);
    match selector {
        BlockSelector::Oldest => get(Seek::Oldest).await,
        BlockSelector::Newest | BlockSelector::Config => get(Seek::Newest).await,
        BlockSelector::Number(number) => {
            // Check the newest block number first.
            // If the requested block does not exist yet, the orderer would wait for it instead of failing.
            let newest = get(Seek::Newest).await?;
            match number_of(&newest) {
                at if at == number => Ok(newest),
                at if at < number => Err(no_block_yet(channel, number, at)),
                _ => get(Seek::Number(number)).await,
            }
        }
    }
}

/// Fetches a block from the first of this party's peers that has it.
/// For the newest config block, asks all peers, because some may be behind.
pub async fn from_peers(
    context: &OperationContext,
    channel: &Channel,
    selector: BlockSelector,
) -> Result<Block, NodeError> {
    let message = "this party has no orderer or peer in the channel";
    let mut last = NodeError::new(&channel.name, message, Verdict::GiveUp);
    if selector == BlockSelector::Config {
        let requests = context.members(channel).flat_map(|(org, admin)| {
            org.peers
                .iter()
                .map(move |peer| from_peer(context, channel, selector, peer, admin))
        });
        let answers = join_all(requests).await.into_iter();
        return answers
            .max_by_key(|answer| answer.as_ref().ok().map(number_of))
            .unwrap_or(Err(last));
    }
    for (org, admin) in context.members(channel) {
        for peer in &org.peers {
            match from_peer(context, channel, selector, peer, admin).await {
                Ok(block) => return Ok(block),
                Err(err) => last = err,
            }
        }
    }
    Err(last)
}

/// Fetches a block from one peer.
pub async fn from_peer(
    context: &OperationContext,
    channel: &Channel,
    selector: BlockSelector,
    peer: &Node,
    admin: &Identity,
) -> Result<Block, NodeError> {
    let name = &channel.name;
    let get = |call: Call| async move {
        let bytes = context.call_peer(peer, &call, admin, "").await?;
        Block::decode(bytes.as_slice())
            .map_err(|fault| NodeError::new(&peer.name, fault, Verdict::GiveUp))
    };
    match selector {
        BlockSelector::Config => get(system::config_block(name)).await,
        BlockSelector::Oldest => get(system::block(name, 0)).await,
        BlockSelector::Newest | BlockSelector::Number(_) => {
            let bytes = context
                .call_peer(peer, &system::chain_info(name), admin, "")
                .await?;
            let info = fabric_proto::peer::BlockchainInfo::decode(bytes.as_slice())
                .map_err(|fault| NodeError::new(&peer.name, fault, Verdict::GiveUp))?;
            let newest = info.height.saturating_sub(1);
            match selector {
                BlockSelector::Number(number) if number > newest => {
                    Err(no_block_yet(channel, number, newest))
                }
                BlockSelector::Number(number) => get(system::block(name, number)).await,
                _ => get(system::block(name, newest)).await,
            }
        }
    }
}

/// Returns the number of the config block that was current when `block` was cut.
pub fn last_config_number(block: &Block) -> Option<u64> {
    last_config(block).ok()
}

/// Parses the `block` argument of `channel-fetch`.
pub fn parse_selector(text: &str) -> Result<BlockSelector, Diagnostics> {
    match text {
        "newest" | "" => Ok(BlockSelector::Newest),
        "config" => Ok(BlockSelector::Config),
        "oldest" => Ok(BlockSelector::Oldest),
        number => number.parse().map(BlockSelector::Number).map_err(|_| {
            refuse_with(
                "block",
                "/block",
                format!("invalid block {number:?}"),
                "use `newest`, `config`, `oldest` or a block number",
            )
        }),
    }
}

/// Fetches the newest config block of a channel, asking each orderer at most once.
async fn newest_configuration(
    context: &OperationContext,
    channel: &Channel,
    signer: &Identity,
) -> Result<Block, NodeError> {
    let orderers = context.orderers(channel);
    let requests = orderers.map(|(_, orderer)| {
        let fetch = move |seek| context.fetch_block(orderer, &channel.name, seek, signer);
        last_configuration(orderer, fetch)
    });
    let mut answers = Vec::new();
    if context.ordering.kind == "BFT" {
        // Ask all orderers, because a BFT orderer answers even while it is behind. It can be behind for up to a minute after a restart.
        answers = join_all(requests).await;
    } else {
        for request in requests {
            match request.await {
                Ok(block) => return Ok(block),
                error => answers.push(error),
            }
        }
    }
    let answers = answers.into_iter();
    let newest = answers.max_by_key(|answer| answer.as_ref().ok().map(number_of));
    newest.unwrap_or_else(|| {
        let message = "this party has no orderer in the channel";
        Err(NodeError::new(&channel.name, message, Verdict::GiveUp))
    })
}

/// Fetches the newest config block from one orderer's ledger, even if the channel has no leader.
pub async fn stored_configuration(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
) -> Result<Block, NodeError> {
    let signer = reader_identity(context, channel).map_err(|_| {
        NodeError::new(
            &channel.name,
            "no administrator key is available",
            Verdict::GiveUp,
        )
    })?;
    let fetch = |seek| context.fetch_stored_block(orderer, &channel.name, seek, signer);
    last_configuration(orderer, fetch).await
}

/// Fetches an orderer's newest config block. Reads the newest block first, because its metadata has the number of that config block.
async fn last_configuration<F: Future<Output = Result<Block, NodeError>>>(
    orderer: &Node,
    fetch: impl Fn(Seek) -> F,
) -> Result<Block, NodeError> {
    let newest = fetch(Seek::Newest).await?;
    let number = last_config(&newest)
        .map_err(|fault| NodeError::new(&orderer.name, fault, Verdict::GiveUp))?;
    if number_of(&newest) == number {
        return Ok(newest);
    }
    fetch(Seek::Number(number)).await
}
