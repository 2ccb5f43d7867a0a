//! Read-only requests to a running node. All releases answer them in the same way.

use std::collections::BTreeMap;

use chain_plugin_sdk::Outcome;
use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use cita_cloud_formats::protobuf::{
    BlockNumber, CompactBlock, Hash, Message, NetworkStatusResponse, SystemConfig,
};
use plugin_pods::operation::step;

use crate::rpc;

/// The time limit for a node's response, in milliseconds.
pub(crate) const REQUEST_TIMEOUT_MS: u32 = 4000;

/// Block heights by node id.
pub type Heights = BTreeMap<String, u64>;

/// The fields of a block header that operations use.
#[derive(Debug, Default)]
pub struct Header {
    /// When the block was proposed, in milliseconds since 1970.
    pub time_ms: Option<u64>,
    /// The first 20 bytes of the proposer's validator address.
    pub proposer: Vec<u8>,
    /// The hashes of the block's transactions.
    pub transactions: Vec<Vec<u8>>,
}

pub(crate) async fn send(runner: &StepRunner, node: &str, method: &str, message: &[u8]) -> Outcome {
    let act = rpc::call(method, message);
    runner.act(step(node, "", REQUEST_TIMEOUT_MS, act)).await
}

/// Calls a method that takes a `BlockNumber`, and decodes the response.
async fn query_block<M: Message + Default>(
    runner: &StepRunner,
    node: &str,
    method: &str,
    block_number: u64,
) -> Option<M> {
    let request = BlockNumber { block_number }.encode_to_vec();
    let outcome = send(runner, node, method, &request).await;
    M::decode(rpc::answer(&outcome).ok()?).ok()
}

/// Queries a node's block height. The controller responds even without a quorum.
pub async fn height(runner: &StepRunner, node: &str) -> Result<u64, String> {
    rpc::block_number(&send(runner, node, rpc::GET_BLOCK_NUMBER, &[]).await)
}

/// Returns the heights of the nodes that respond.
pub async fn heights<'a>(runner: &StepRunner, nodes: impl Iterator<Item = &'a String>) -> Heights {
    let requests =
        nodes.map(|node| async move { Some((node.clone(), height(runner, node).await.ok()?)) });
    join_all(requests).await.into_iter().flatten().collect()
}

/// Returns the node with the greatest height, and that height.
#[must_use]
pub fn highest(heights: &Heights) -> Option<(&str, u64)> {
    let (node, height) = heights.iter().max_by_key(|(_, height)| **height)?;
    Some((node, *height))
}

/// Queries the chain's settings as of the node's newest block.
pub async fn system_config(runner: &StepRunner, node: &str) -> Result<SystemConfig, String> {
    rpc::system_config(&send(runner, node, rpc::GET_SYSTEM_CONFIG, &[]).await)
}

/// Returns the hash of a block, or `None` if the node does not respond or does not have the block.
pub async fn block_hash(runner: &StepRunner, node: &str, height: u64) -> Option<Vec<u8>> {
    let Hash { hash } = query_block(runner, node, rpc::GET_BLOCK_HASH, height).await?;
    (!hash.is_empty()).then_some(hash)
}

/// Returns the header of a block. Its fields are empty if the node does not respond.
pub async fn header(runner: &StepRunner, node: &str, height: u64) -> Header {
    let block: Option<CompactBlock> = query_block(runner, node, rpc::GET_BLOCK, height).await;
    let block = block.unwrap_or_default();
    let header = block.header.unwrap_or_default();
    Header {
        time_ms: (header.timestamp != 0).then_some(header.timestamp),
        proposer: header.proposer,
        transactions: block.body.unwrap_or_default().tx_hashes,
    }
}

/// Returns the milliseconds since a block was proposed, including any clock skew between this computer and the proposer.
pub async fn block_age_ms(runner: &StepRunner, node: &str, height: u64) -> Option<u64> {
    let time_ms = header(runner, node, height).await.time_ms?;
    Some(runner.now_ms().saturating_sub(time_ms))
}

/// Returns the peer count that the network service reports. `network_zenoh` includes the node itself.
pub async fn peer_count(runner: &StepRunner, node: &str) -> Option<usize> {
    let act = rpc::call_at(rpc::NETWORK_PORT, rpc::GET_NETWORK_STATUS, &[]);
    let outcome = runner.act(step(node, "", REQUEST_TIMEOUT_MS, act)).await;
    let status = NetworkStatusResponse::decode(rpc::answer_of("network", &outcome).ok()?).ok()?;
    usize::try_from(status.peer_count).ok()
}
