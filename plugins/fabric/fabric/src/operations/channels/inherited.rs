//! Handles channels that were created through a Fabric 1.4 system channel, after an upgrade. The orderers built their genesis block, so
//! it must be fetched instead of read from storage. These channels may also have chaincodes that were instantiated with the 1.4
//! lifecycle.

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
use crate::operations::chaincodes::invoke::committed_definition;
use crate::operations::channels::channel::{Joined, join_peers};
use crate::operations::ordering::orderer_join::join_orderers;

/// Returns whether a channel was created by a Fabric 1.4 creation transaction.
pub fn is_inherited(channel: &Channel) -> bool {
    decode_config_block(&channel.first).is_err() && decode_update_file(&channel.first).is_ok()
}

/// Joins this party's orderers and peers that are not in the channel yet.
///
/// Peers join with block 0. Orderers join with the newest config block, because an earlier block may specify a consensus type that they
/// do not support.
pub async fn join(context: &OperationContext, channel: &Channel) -> Result<Joined, Diagnostics> {
    let first = blocks::fetch(context, channel, BlockSelector::Oldest).await?;
    let peers = join_peers(context, channel, &first.encode_to_vec()).await?;
    let orderers = join_orderers(context, channel).await?;
    Ok(Joined { orderers, peers })
}

/// Returns whether a chaincode has a committed definition. A channel below capability `V2_0` has no definitions, and peers reject the
/// query.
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

/// Returns whether a chaincode was instantiated in Fabric 1.4 and has no definition yet. Fabric 2.5 peers keep running such chaincode.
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

/// Returns the names of a channel's chaincodes that were instantiated in Fabric 1.4 and have no definition. Returns an empty list if
/// this party has no peer in the channel.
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
        let transaction = include_bytes!("../../../../../../tests/fixtures/fabric/14-channel.tx");
        let block =
            include_bytes!("../../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");
        assert!(is_inherited(&channel(transaction)));
        for other in [block.as_slice(), b"", b"\xff\xff"] {
            assert!(!is_inherited(&channel(other)));
        }
    }
}
