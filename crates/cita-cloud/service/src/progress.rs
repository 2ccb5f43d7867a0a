//! Checks whether a chain produces new blocks, and whether all its nodes receive them.

use chain_plugin_sdk::async_operation::{Retry, StepRunner};

use crate::chain_info::MAX_WATCHED_INTERVAL;
use crate::query::{self, Heights};
use crate::{CHAIN, ChainInfo};

/// Milliseconds between two polls.
pub const POLL_INTERVAL_MS: u32 = 1000;

/// The number of nodes that are polled for a new block. One node is not enough, because the node with the greatest block height may be
/// disconnected from the others.
const MAX_POLLED_NODES: usize = 3;

/// The number of blocks by which a working node may lag. The readiness probe of release 6.7 allows the same lag.
pub const MAX_LAG: u64 = 2;

/// The time limit for a lagging node to fetch its next block, in milliseconds. After this time, the node counts as stuck.
const STUCK_TIMEOUT_MS: u64 = 15_000;

/// Milliseconds of clock skew that are tolerated when a block's timestamp is compared with the local clock.
const CLOCK_SKEW_MS: u64 = 60_000;

/// Returns whether the chain produces blocks. `heights` are the heights that the nodes reported just now.
///
/// CITA-Cloud produces a block in every interval, even without transactions. So the function waits for a block that no node had
/// before. If the interval is too long for that, it checks the age of the newest block.
pub async fn is_advancing(
    runner: &StepRunner,
    chain: &ChainInfo,
    heights: &Heights,
    interval_seconds: u64,
) -> bool {
    let Some((highest, newest)) = query::highest(heights) else {
        return false;
    };
    let timeout_ms = chain.block_timeout_ms(interval_seconds);
    if interval_seconds > MAX_WATCHED_INTERVAL {
        let age_ms = query::block_age_ms(runner, highest, newest).await;
        // Ignore the age of block 0, because the genesis block may have any timestamp.
        return newest == 0 || age_ms.is_none_or(|age_ms| age_ms <= timeout_ms + CLOCK_SKEW_MS);
    }
    let mut polled: Vec<&String> = heights.keys().collect();
    polled.sort_by_key(|node| std::cmp::Reverse(heights.get(*node)));
    polled.truncate(MAX_POLLED_NODES);
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, timeout_ms);
    while retry.wait(CHAIN, "").await {
        let current = query::heights(runner, polled.iter().copied()).await;
        if current.values().any(|height| *height > newest) {
            return true;
        }
    }
    false
}

/// Returns the stuck nodes and their block heights. A node is stuck if it is behind the latest height (`newest`) and fetches no block.
/// Returns immediately if no node is behind.
pub async fn stuck_nodes(runner: &StepRunner, heights: &Heights, newest: u64) -> Heights {
    let mut stuck = heights.clone();
    stuck.retain(|_, height| newest.saturating_sub(*height) > MAX_LAG);
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, STUCK_TIMEOUT_MS);
    while !stuck.is_empty() && retry.wait(CHAIN, "").await {
        let current = query::heights(runner, stuck.keys()).await;
        stuck.retain(|node, height| current.get(node) == Some(height));
    }
    stuck
}
