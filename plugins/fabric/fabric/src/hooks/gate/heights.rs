//! The heights that a restarted node must reach, and its progress.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::Pace;

use super::Snapshot;
use crate::client::metrics::height;

/// The progress of a node that lacks blocks.
pub(super) struct Import {
    pace: Pace,
    /// When the node last received a missing block.
    pub(super) advanced_ms: u64,
}

impl Import {
    pub(super) fn new(runner: &StepRunner) -> Self {
        Self {
            pace: Pace::default(),
            advanced_ms: runner.now_ms(),
        }
    }

    /// Records the node's progress, and returns a text with its catch-up rate and the remaining time, summed over all channels.
    /// Returns an empty string if the node has all blocks.
    pub(super) fn record(
        &mut self,
        runner: &StepRunner,
        snapshot: &Snapshot,
        targets: &TargetHeights,
    ) -> String {
        let (mut own, mut lag) = (0_u64, 0_u64);
        for (name, channel) in &snapshot.mine.channels {
            let height = height(channel).unwrap_or(0);
            own = own.saturating_add(height);
            lag = lag.saturating_add(targets.of(name, &snapshot.expired).saturating_sub(height));
        }
        if lag == 0 {
            return String::new();
        }
        if self
            .pace
            .record(runner.now_ms(), own, own.saturating_add(lag))
        {
            self.advanced_ms = runner.now_ms();
        }
        self.pace.suffix()
    }
}

/// The block heights that the restarted node must reach, by node and channel. Each height is the first one that the other node reported.
#[derive(Debug, Default)]
pub(super) struct TargetHeights(pub(super) BTreeMap<String, BTreeMap<String, u64>>);

impl TargetHeights {
    pub(super) fn record(&mut self, snapshot: Option<&Snapshot>) {
        for (id, metrics) in snapshot.iter().flat_map(|taken| &taken.others) {
            let heights = metrics.channels.iter();
            let heights =
                heights.map(|(name, channel)| (name.clone(), height(channel).unwrap_or(0)));
            self.0
                .entry(id.clone())
                .or_insert_with(|| heights.collect());
        }
    }

    /// Returns the greatest block height of a channel among the other nodes.
    /// Ignores nodes with expired certificates, which cannot deliver blocks.
    pub(super) fn of(&self, channel: &str, expired: &BTreeSet<String>) -> u64 {
        let reachable = self.0.iter().filter(|(id, _)| !expired.contains(*id));
        let heights = reachable.filter_map(|(_, heights)| heights.get(channel));
        heights.copied().max().unwrap_or(0)
    }
}
