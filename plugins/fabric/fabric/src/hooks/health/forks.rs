//! Finds nodes whose blocks differ from the orderers' blocks.
//!
//! A block's hash depends on all earlier blocks.
//! So one comparison per node is enough: the node's newest block is compared with the block of the same number on a reference node.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::join_all;
use fabric_channel::block::block_header_hash;
use fabric_proto::Message as _;
use fabric_proto::common::Block;
use fabric_proto::peer::BlockchainInfo;
use fabric_transaction::deliver::Seek;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::{Call, prepare, system};

use super::consensus::{active, is_quorum};
use super::survey::{ChannelState, Member, Problem};
use super::view::Remote;
use crate::client::blocks::{BlockSelector, from_peer, reader_identity};
use crate::client::context::{Channel, OperationContext};
use crate::client::error::NodeError;

/// The number and the hash of a block.
pub type BlockId = (u64, Vec<u8>);

/// Records the nodes of a channel that have forked, and those that stopped answering. Needs the administrators' keys.
pub async fn check(context: &OperationContext, state: &mut ChannelState<'_>) {
    let mut found = problems(context, state).await;
    found.extend(Box::pin(between_parties(context, state)).await);
    for (id, problem) in found {
        let mut others = state
            .others
            .peers
            .iter_mut()
            .chain(&mut state.others.orderers);
        let mut members = state.peers.iter_mut().chain(&mut state.orderers);
        if let Some(member) = members.find(|member| member.node.id == id) {
            member.problem = Some(problem);
        } else if let Some(other) = others.find(|other| other.id == id) {
            other.problem = Some(problem);
        }
    }
}

/// Compares the newest blocks of other parties' nodes with this party's blocks.
/// The blocks of the other parties' orderers are taken as correct in two cases: those orderers
/// form a quorum, or this party has no consenter.
async fn between_parties(
    context: &OperationContext,
    state: &ChannelState<'_>,
) -> Vec<(String, Problem)> {
    let differs = async |own: &Member<'_>, (number, hash): &BlockId| {
        *number < own.height()
            && block(context, state.channel, own, Some(*number))
                .await
                .is_ok_and(|(_, own)| own != *hash)
    };
    let orderers = state.others.orderers.iter();
    let mut tips: Vec<(&Remote, BlockId)> = orderers
        .filter_map(|orderer| Some((orderer, orderer.tip.clone()?)))
        .collect();
    let (mut references, mut problems) = (active(context, state), Vec::new());
    if references.is_empty() || is_quorum(context, state, tips.len()) {
        let newest = std::mem::take(&mut tips)
            .into_iter()
            .max_by_key(|(_, tip)| tip.0);
        for own in std::mem::take(&mut references)
            .into_iter()
            .chain(&state.peers)
        {
            if let Some((orderer, tip)) = &newest
                && differs(own, tip).await
            {
                problems.push((
                    own.node.id.clone(),
                    Problem::Forked(tip.0, orderer.name.clone()),
                ));
            } else if own.is_working() {
                references.push(own);
            }
        }
    }
    let Some(reference) = references.into_iter().max_by_key(|own| own.height()) else {
        return problems;
    };
    // Compare only the peers that have the same block height as the reference node.
    // Other forked peers are detected anyway: with more blocks, a peer is reported as ahead of the
    // orderers, and with fewer blocks, it crashes.
    let level = state
        .others
        .peers
        .iter()
        .filter(|peer| peer.height == Some(reference.height()));
    let by_org: BTreeMap<&String, &Remote> = level.map(|peer| (&peer.msp_id, peer)).collect();
    let requests = by_org
        .into_values()
        .map(|peer| async move { Some((peer, org_tip(context, state, &peer.msp_id).await?)) });
    tips.extend(join_all(requests).await.into_iter().flatten());
    for (other, tip) in tips {
        if differs(reference, &tip).await {
            problems.push((
                other.id.clone(),
                Problem::Forked(tip.0, reference.node.name.clone()),
            ));
        }
    }
    problems
}

/// Asks the peer of another organization for its newest block, through a Gateway of this party.
async fn org_tip(
    context: &OperationContext,
    state: &ChannelState<'_>,
    msp_id: &str,
) -> Option<BlockId> {
    let channel = state.channel;
    let (peer, admin) = state
        .working_peers()
        .next()
        .filter(|_| context.has_gateway(channel))?;
    let call = Call {
        channel: channel.name.clone(),
        ..system::chain_info(&channel.name)
    };
    let prepared = prepare(&call, admin, &context.stamp());
    let endorsed = context
        .endorse_through_gateway(channel, prepared, (peer, admin), &[msp_id.to_owned()])
        .await
        .ok()?;
    let info = BlockchainInfo::decode(
        endorsed
            .replies
            .first()?
            .answer
            .response
            .as_ref()?
            .payload
            .as_slice(),
    )
    .ok()?;
    Some((info.height.checked_sub(1)?, info.current_block_hash))
}

async fn problems(context: &OperationContext, state: &ChannelState<'_>) -> Vec<(String, Problem)> {
    let channel = state.channel;
    let peers = state.peers.iter();
    let peers = peers.filter(|peer| peer.ledger.is_some() && peer.receives_blocks);
    let mut problems = Vec::new();
    let mut tips = Vec::new();
    for members in [peers.collect(), active(context, state)] {
        let requests = members.iter().map(|member| tip(context, channel, member));
        for (member, answer) in members.iter().zip(join_all(requests).await) {
            match answer {
                Ok(tip) => tips.push((*member, tip)),
                Err(error) if error.is_retryable() && member.problem.is_none() => {
                    problems.push((member.node.id.clone(), Problem::Unavailable(error.message)));
                }
                Err(_) => {}
            }
        }
    }
    // Select the node that the others are compared with. Prefer the orderer with the most blocks. In a tie, prefer the leader.
    let reference = tips.iter().max_by_key(|(member, (number, _))| {
        let is_leader = member.ledger.as_ref().and_then(|ledger| ledger.is_leader);
        (!member.node.is_peer(), *number, is_leader)
    });
    let Some((reference, newest)) = reference else {
        return problems;
    };
    let numbers = tips.iter().map(|(_, (number, _))| *number);
    let numbers: BTreeSet<u64> = numbers.filter(|number| *number < newest.0).collect();
    let requests = numbers.into_iter();
    let requests = requests.map(|number| block(context, channel, reference, Some(number)));
    let older = join_all(requests).await.into_iter().flatten();
    let hashes: BTreeMap<u64, Vec<u8>> = older.chain([newest.clone()]).collect();
    for (member, (number, hash)) in &tips {
        if hashes.get(number).is_some_and(|expected| expected != hash) {
            let problem = Problem::Forked(*number, reference.node.name.clone());
            problems.push((member.node.id.clone(), problem));
        }
    }
    problems
}

fn no_key(member: &Member<'_>) -> NodeError {
    NodeError::new(
        &member.node.name,
        "no administrator key is available",
        Verdict::GiveUp,
    )
}

/// The newest block of a node.
async fn tip(
    context: &OperationContext,
    channel: &Channel,
    member: &Member<'_>,
) -> Result<BlockId, NodeError> {
    if !member.node.is_peer() {
        return block(context, channel, member, None).await;
    }
    let admin = member.org.admin.as_ref().ok_or_else(|| no_key(member))?;
    let call = system::chain_info(&channel.name);
    let info: Option<BlockchainInfo> = context.find(member.node, &call, admin).await?;
    let info = info.unwrap_or_default();
    Ok((info.height.saturating_sub(1), info.current_block_hash))
}

/// Fetches the block with the given number from a node, or its newest block.
async fn block(
    context: &OperationContext,
    channel: &Channel,
    member: &Member<'_>,
    number: Option<u64>,
) -> Result<BlockId, NodeError> {
    let block: Block = if member.node.is_peer() {
        let admin = member.org.admin.as_ref().ok_or_else(|| no_key(member))?;
        let selector = number.map_or(BlockSelector::Newest, BlockSelector::Number);
        from_peer(context, channel, selector, member.node, admin).await?
    } else {
        let signer = reader_identity(context, channel).map_err(|_| no_key(member))?;
        let seek = number.map_or(Seek::Newest, Seek::Number);
        let request = context.fetch_stored_block(member.node, &channel.name, seek, signer);
        request.await?
    };
    let header = block.header.unwrap_or_default();
    Ok((header.number, block_header_hash(&header).to_vec()))
}
