//! The hashes of recent transactions. Each block costs one request, so only a few blocks are read.

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::transactions::{Batch, MAX_TRANSACTIONS, Transaction};
use cita_cloud_service::query::{self, Header};

/// The maximum number of blocks to report in one call.
const MAX_BLOCKS: u64 = 10;

/// Returns the newest transactions in the blocks after block number `cursor`, up to block number `height`. The `latest` argument is the
/// header of the block at `height`.
///
/// Returns `None` if there is no new block or the node does not answer.
pub async fn recent(
    runner: &StepRunner,
    (node, height): (&str, u64),
    latest: Header,
    cursor: Option<u64>,
) -> Option<Batch> {
    let first = cursor.map_or(1, |last| last.saturating_add(1));
    if first > height || latest.time_ms.is_none() {
        return None;
    }
    let first = first.max(height.saturating_sub(MAX_BLOCKS - 1));
    let mut blocks =
        join_all((first..height).map(|number| query::header(runner, node, number))).await;
    blocks.push(latest);
    let mut items = Vec::new();
    for (number, block) in (first..=height).zip(blocks) {
        let time_ms = Some(block.time_ms?);
        let skipped = block.transactions.len().saturating_sub(MAX_TRANSACTIONS);
        items.extend(
            block
                .transactions
                .iter()
                .skip(skipped)
                .map(|hash| Transaction {
                    id: format!("0x{}", hex::encode(hash)),
                    block: number,
                    time_ms,
                    ..Transaction::default()
                }),
        );
    }
    Some(Batch {
        cursor: json!(height),
        items: items.split_off(items.len().saturating_sub(MAX_TRANSACTIONS)),
    })
}
