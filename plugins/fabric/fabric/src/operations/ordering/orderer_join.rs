//! Joins orderers to a channel through the channel participation API.
//!
//! An orderer that joins with block 0 takes its consenter ID from that block, and assumes that the consensus has just started.
//! So if a channel already has more blocks, orderers join with its newest config block instead.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::join_all;
use fabric_channel::block::{ConfigBlock, block_header_hash, decode_block, open_config_block};
use fabric_proto::Message as _;
use fabric_proto::common::Block;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::kind;
use fabric_transaction::deliver::Seek;
use fabric_transaction::failure::Verdict;
use fabric_transaction::participation::{Channel as Joined, ParticipationError, Relation};

use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext, Org};
use crate::client::error::NodeError;
use crate::client::hint;
use crate::client::retry::NodeRetry;
use crate::config::consenters::{is_founding_consenter, listed};
use crate::config::parties;
use crate::operations::channels::imported::has_later_block;
use crate::operations::channels::inherited::is_inherited;
use crate::operations::ordering::orderer_remove::leave_channel;

/// An orderer, and its state in the channel if it has joined.
type Participant<'a> = (&'a Org, &'a Node, Option<Joined>);

/// Joins this party's orderers to a channel, and returns their names. Fails for a consenter that has lost its ledger.
pub async fn join_orderers(
    context: &OperationContext,
    channel: &Channel,
) -> Result<Vec<String>, Diagnostics> {
    let states = context.orderers(channel).map(|(org, orderer)| async move {
        Ok::<_, Diagnostics>((org, orderer, state(context, channel, orderer).await?))
    });
    let orderers: Vec<Participant<'_>> = join_all(states)
        .await
        .into_iter()
        .collect::<Result<_, _>>()?;
    let heights = orderers
        .iter()
        .map(|(.., joined)| joined.as_ref().map_or(0, |own| own.height));
    let (lowest, greatest) = (heights.clone().min(), heights.max().unwrap_or(0));
    let lacks_genesis = is_inherited(channel) || has_later_block(channel);
    let has_blocks = greatest > 1
        || lacks_genesis
        || (lowest == Some(0) && peers_have_blocks(context, channel).await);
    let config = if has_blocks && lowest.is_some_and(|lowest| lowest < greatest.max(1)) {
        Some(newest_config(context, channel, &orderers).await?)
    } else {
        None
    };
    // Detect whether this party joins late. The other parties might already be running the channel when this party's first orderers join
    // it.
    let is_late = greatest <= 1 && has_foreign_orderers(context, channel);
    let config = config.as_ref();
    let joins = orderers.iter().map(|(org, orderer, joined)| async move {
        let is_listed = config
            .and_then(|config| listed(&config.group))
            .map(|consenters| {
                let mut consenters = consenters.iter();
                consenters.any(|entry| entry.has_key_of(&orderer.tls_certificate))
            });
        // An orderer cannot join before its organization is in the channel, because the other orderers would refuse to deliver blocks
        // to it.
        if joined.is_none()
            && parties::is_newcomer(context, channel, org)
            && config.is_none_or(|config| !parties::orders(&config.group, org))
        {
            return Ok(None);
        }
        match (joined, config) {
            (None, None) => found(context, channel, org, orderer).await?,
            (None, Some(_)) if is_listed == Some(true) && !is_late => {
                return Err(lost_ledger(context, channel, orderer));
            }
            (None, Some(config)) => {
                join_from(context, channel, orderer, &config.block.encode_to_vec()).await?;
            }
            // The orderer acts as a consenter, but the channel no longer lists it. Its volume dates from before its removal.
            // Make it leave and join again, or it would keep its old consenter ID.
            (Some(joined), Some(config))
                if joined.relation == Relation::Consenter && is_listed == Some(false) =>
            {
                leave_channel(context, channel, orderer).await?;
                join_from(context, channel, orderer, &config.block.encode_to_vec()).await?;
            }
            (Some(joined), _) if joined.is_active_consenter() && !lacks_genesis => {
                check_first_block(context, channel, org, orderer).await?;
            }
            (Some(joined), _) if !has_blocks => check_key(context, channel, orderer, joined)?,
            (Some(_), _) => {}
        }
        Ok(Some(orderer.name.clone()))
    });
    join_all(joins)
        .await
        .into_iter()
        .filter_map(Result::transpose)
        .collect()
}

/// Joins an orderer to a channel from a config block. Returns None if the orderer had joined already.
pub async fn join_from(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
    block: &[u8],
) -> Result<Option<Joined>, Diagnostics> {
    let says = format!("joining channel {}", channel.name);
    let mut retry = NodeRetry::new(context);
    loop {
        let error = match context
            .join_orderer(orderer, retry.says(&says), block)
            .await
        {
            Ok(Ok(joined)) => return Ok(Some(joined)),
            Ok(Err(ParticipationError::Exists(_))) => return Ok(None),
            Ok(Err(refusal)) => NodeError::new(&orderer.name, &refusal, refusal.verdict()),
            Err(error) => error,
        };
        retry.wait_or_fail(&orderer.id, error).await?;
    }
}

/// The state of a channel on an orderer. None if the orderer has not joined it.
pub async fn state(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
) -> Result<Option<Joined>, Diagnostics> {
    context
        .retry(&orderer.id, || {
            context.orderer_channel(orderer, &channel.name)
        })
        .await
}

async fn peers_have_blocks(context: &OperationContext, channel: &Channel) -> bool {
    let peers = context.members(channel).flat_map(|(org, _)| &org.peers);
    let heights = join_all(peers.map(|peer| context.ledger_height(peer, &channel.name))).await;
    heights.into_iter().any(|height| height > Some(1))
}

fn has_foreign_orderers(context: &OperationContext, channel: &Channel) -> bool {
    let orgs = channel.about.ordering.iter();
    let mut orderers = orgs.flat_map(|org| context.network.children(org, kind::ORDERER));
    orderers.any(|orderer| orderer.foreign)
}

/// Fetches the newest config block from the consenter that has the most blocks.
/// If none of this party's orderers is a consenter, fetches the block from a peer.
async fn newest_config(
    context: &OperationContext,
    channel: &Channel,
    orderers: &[Participant<'_>],
) -> Result<ConfigBlock, Diagnostics> {
    let consenters = orderers.iter().filter_map(|(_, orderer, joined)| {
        let joined = joined
            .as_ref()
            .filter(|joined| joined.is_active_consenter())?;
        Some((joined.height, *orderer))
    });
    let source = consenters.max_by_key(|(height, _)| *height);
    let fetch = async || match source {
        Some((_, orderer)) => blocks::stored_configuration(context, channel, orderer).await,
        None => blocks::from_peers(context, channel, BlockSelector::Config).await,
    };
    let block = context.retry(&channel.id, fetch).await?;
    open_config_block(block).map_err(fault_at("channel", ""))
}

/// Returns the error for a consenter that has lost its ledger of a channel.
pub fn lost_ledger(context: &OperationContext, channel: &Channel, orderer: &Node) -> Diagnostics {
    let message = format!(
        "{} is a consenter of channel {}, but has lost the channel's blocks",
        orderer.name, channel.name
    );
    let hint = hint::repair(&context.network, &orderer.name);
    refuse_with("orderer", "", message, hint)
}

/// Joins an orderer to a channel that has only block 0.
async fn found(
    context: &OperationContext,
    channel: &Channel,
    org: &Org,
    orderer: &Node,
) -> Result<(), Diagnostics> {
    match join_from(context, channel, orderer, &channel.first).await? {
        Some(joined) => check_key(context, channel, orderer, &joined),
        None if is_founding_consenter(channel, orderer) => {
            check_first_block(context, channel, org, orderer).await
        }
        None => Ok(()),
    }
}

/// Fails if block 0 lists an orderer's address with another TLS key.
fn check_key(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
    joined: &Joined,
) -> Result<(), Diagnostics> {
    let is_follower = context.ordering.consenters && joined.relation == Relation::Follower;
    if !is_follower || !is_founding_consenter(channel, orderer) {
        return Ok(());
    }
    let message = format!(
        "the orderer joined channel {} as a follower, because no consenter of the channel has its TLS key",
        channel.name
    );
    Err(NodeError::new(&orderer.name, message, Verdict::GiveUp).into())
}

/// Fails if the orderer has joined a channel that has the same name but a different genesis block.
async fn check_first_block(
    context: &OperationContext,
    channel: &Channel,
    org: &Org,
    orderer: &Node,
) -> Result<(), Diagnostics> {
    let Some(admin) = &org.admin else {
        return Ok(());
    };
    let fetch = || context.fetch_stored_block(orderer, &channel.name, Seek::Oldest, admin);
    let theirs = hash(&context.retry(&orderer.id, fetch).await?);
    let ours = hash(&decode_block(&channel.first).map_err(fault_at("channel", ""))?);
    if theirs == ours {
        return Ok(());
    }
    let message = format!(
        "the orderer is in a different channel that is also named {}: its block 0 has hash {theirs}, expected {ours}",
        channel.name
    );
    Err(NodeError::new(&orderer.name, message, Verdict::GiveUp).into())
}

fn hash(block: &Block) -> String {
    let hash = block.header.as_ref().map(block_header_hash);
    hash.map(|hash| BASE64.encode(hash)).unwrap_or_default()
}
