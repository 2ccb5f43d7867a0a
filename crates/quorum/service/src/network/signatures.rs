//! Which validators have proposed or sealed the newest blocks.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use chain_plugin_sdk::async_operation::{Retry, StepRunner};

use super::member_id;
use crate::probe::{CLOCK_SKEW_MS, ChainProbe, NodeState};

/// The maximum number of blocks that one request reads.
const MAX_BLOCKS: u64 = 200;

/// The longest wait for the next signature of a validator.
const MAX_WATCH_MS: u64 = 30_000;

const POLL_INTERVAL_MS: u32 = 500;

/// Records which validators have signed recent blocks. It covers enough past blocks for each validator to propose twice, and the blocks
/// that arrive during [`Signatures::watch`].
#[derive(Debug, Default)]
pub(super) struct Signatures {
    /// The newest block that each member has signed, by member ID.
    newest: BTreeMap<String, u64>,
    /// The height at which the observation started.
    start: u64,
    /// The newest block that was read.
    end: u64,
    validators: u64,
    /// Whether enough blocks were read that every working validator must have signed at least one.
    is_complete: bool,
    /// Whether the chain is on schedule, which means that the next block is not overdue.
    pub is_current: bool,
}

impl Signatures {
    /// Reads the signatures of the newest blocks from the node with the greatest height (`top`).
    pub async fn read(runner: &StepRunner, probe: &ChainProbe, top: &NodeState) -> Self {
        let validators = top.validators.len() as u64;
        let age = runner.now_ms().saturating_sub(top.time_ms);
        let mut signatures = Self {
            start: top.height,
            validators,
            is_current: probe
                .timing
                .max_gap_ms(false, 1)
                .is_some_and(|gap| age <= gap),
            ..Self::default()
        };
        let first = top.height.saturating_sub(MAX_BLOCKS.min(2 * validators)) + 1;
        let blocks = signatures
            .add(runner, probe, &top.id, first..=top.height)
            .await;
        signatures.is_complete = probe.takes_turns() && blocks == 2 * validators;
        signatures
    }

    /// Waits until the given validators sign a new block. Gives up after every validator has had one turn to propose. Returns immediately
    /// if no block is expected.
    pub async fn watch(
        &mut self,
        runner: &StepRunner,
        probe: &ChainProbe,
        top: &NodeState,
        ids: &[&str],
    ) {
        let age = runner.now_ms().saturating_sub(top.time_ms);
        let is_halted = probe
            .timing
            .max_gap_ms(false, 1)
            .is_none_or(|gap| age > gap.saturating_add(CLOCK_SKEW_MS));
        let period = probe.timing.steady_period_ms();
        let Some(period) = period.filter(|period| !is_halted && *period <= MAX_WATCH_MS) else {
            return;
        };
        let turn_ms = period.saturating_mul(self.validators + 1);
        let mut retry = Retry::new(runner, POLL_INTERVAL_MS, turn_ms.min(MAX_WATCH_MS));
        while !ids.iter().all(|id| self.is_fresh(id)) && retry.wait(&top.id, "").await {
            let Some(now) = probe.state(runner, &top.id).await else {
                return;
            };
            let first = self.end.max(now.height.saturating_sub(MAX_BLOCKS)) + 1;
            self.add(runner, probe, &top.id, first..=now.height).await;
        }
    }

    /// Reads blocks and records their signers. Returns the number of blocks whose signers could be determined.
    async fn add(
        &mut self,
        runner: &StepRunner,
        probe: &ChainProbe,
        node: &str,
        heights: RangeInclusive<u64>,
    ) -> u64 {
        self.end = *heights.end();
        let blocks = probe
            .signers(runner, node, heights.clone())
            .await
            .unwrap_or_default();
        for (height, signers) in heights.zip(&blocks) {
            self.newest.extend(
                signers
                    .iter()
                    .map(|address| (member_id(probe, address), height)),
            );
        }
        blocks.iter().filter(|signers| !signers.is_empty()).count() as u64
    }

    /// Returns the newest block that a member has signed.
    pub fn newest(&self, id: &str) -> Option<u64> {
        self.newest.get(id).copied()
    }

    /// Whether a member has signed a block during the observation.
    pub fn is_fresh(&self, id: &str) -> bool {
        self.newest(id) > Some(self.start)
    }

    /// Returns whether the validator `id` proposed a block in its last turn. Returns false if the chain is not producing blocks.
    pub fn took_last_turn(&self, id: &str) -> bool {
        (self.is_current || self.has_advanced())
            && self.newest(id) > Some(self.end.saturating_sub(self.validators))
    }

    /// Returns whether the validator `id` has missed its last two turns to propose a block.
    pub fn is_idle(&self, id: &str) -> bool {
        self.is_complete && self.newest(id).is_none()
    }

    /// Whether a block arrived during the observation.
    pub fn has_advanced(&self) -> bool {
        self.end > self.start
    }
}
