//! Channels that a system channel of 1.4 made, in later releases. Orderers made their block 0, so it is fetched, where that of
//! other channels is known from the beginning; and they may have chaincodes that were instantiated.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::block::{decode_config_block, decode_update_file};
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::peer::{ChaincodeData, ChaincodeQueryResponse};
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::legacy;

use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::operations::channel::{Joined, join_peers};
use crate::operations::invoke::committed_definition;
use crate::operations::orderer_join::join_orderers;

/// Whether a channel was made by a transaction.
pub fn is_inherited(channel: &Channel) -> bool {
    decode_config_block(&channel.first).is_err() && decode_update_file(&channel.first).is_ok()
}

/// Joins those orderers and peers of this party that are not in it yet.
///
/// Peers begin with block 0. Orderers begin with the newest configuration: an earlier one may name another consensus, which no
/// orderer joins.
pub async fn join(context: &OperationContext, channel: &Channel) -> Result<Joined, Diagnostics> {
    let first = blocks::fetch(context, channel, BlockSelector::Oldest).await?;
    let peers = join_peers(context, channel, &first.encode_to_vec()).await?;
    let orderers = join_orderers(context, channel).await?;
    Ok(Joined { orderers, peers })
}

/// Whether a chaincode has a definition. Below capability `V2_0` the channel has none, and peers refuse the question.
async fn is_defined(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    place: (&Node, &Identity),
) -> Result<bool, NodeError> {
    match committed_definition(context, channel, chaincode, place).await {
        Ok(found) => Ok(found.is_some()),
        Err(err) if err.verdict == Verdict::GiveUp => Ok(false),
        Err(err) => Err(err),
    }
}

/// Whether a chaincode was instantiated in 1.4, and has no definition since. Peers of 2.5 go on running it as before.
pub async fn has_only_instantiation(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    (peer, signer): (&Node, &Identity),
) -> bool {
    if !is_inherited(channel) {
        return false;
    }
    let call = legacy::chaincode_data(&channel.name, chaincode);
    let found: Result<Option<ChaincodeData>, _> = context.find(peer, &call, signer).await;
    if !matches!(found, Ok(Some(_))) {
        return false;
    }
    let defined = is_defined(context, channel, chaincode, (peer, signer)).await;
    matches!(defined, Ok(false))
}

/// The chaincodes of a channel that have nothing but their instantiation of 1.4, by name. Nothing if this party has no
/// peer in it.
pub async fn without_definition(
    context: &OperationContext,
    channel: &Channel,
) -> Result<Vec<String>, Diagnostics> {
    let peer = context
        .members(channel)
        .find_map(|(org, admin)| Some((org.peers.first()?, admin)));
    let Some(place) = peer.filter(|_| is_inherited(channel)) else {
        return Ok(Vec::new());
    };
    context
        .retry(&channel.id, || {
            query_without_definition(context, channel, place)
        })
        .await
}

async fn query_without_definition(
    context: &OperationContext,
    channel: &Channel,
    (peer, signer): (&Node, &Identity),
) -> Result<Vec<String>, NodeError> {
    let call = legacy::instantiated(&channel.name);
    let found: Option<ChaincodeQueryResponse> = context.find(peer, &call, signer).await?;
    let mut names = Vec::new();
    for chaincode in found.unwrap_or_default().chaincodes {
        let name = chaincode.name;
        if !is_defined(context, channel, &name, (peer, signer)).await? {
            names.push(name);
        }
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use fabric_service::extra;

    use super::*;

    #[test]
    fn a_channel_that_a_transaction_made_is_told_from_one_with_a_block_0() {
        let channel = |first: &[u8]| Channel {
            id: String::new(),
            name: String::new(),
            about: extra::Channel::default(),
            first: first.to_vec(),
        };
        let transaction = include_bytes!("../../../../../tests/fixtures/fabric/14-channel.tx");
        let block =
            include_bytes!("../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");
        assert!(is_inherited(&channel(transaction)));
        for other in [block.as_slice(), b"", b"\xff\xff"] {
            assert!(!is_inherited(&channel(other)));
        }
    }
}
