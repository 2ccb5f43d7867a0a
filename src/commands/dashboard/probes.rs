//! Repeats the checks of `status --probe`. They run in the background, because a check can wait up to a minute for a new block.

use std::time::Duration;

use chain_cluster::status::ChainStatus;
use chain_commands::network_graph::observed_chain::ObservedChain;
use chain_engine::status::Examination;
use futures::FutureExt as _;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::Instant;

use super::turns::pause_for;

/// The time between two probes of a small chain whose pods have not changed.
const PAUSE: Duration = Duration::from_secs(15);

/// The time between two probes after a pod has changed.
const PAUSE_AFTER_CHANGE: Duration = Duration::from_secs(2);

/// The probes of one chain.
#[derive(Default)]
pub struct Probes {
    running: Option<JoinHandle<anyhow::Result<Examination>>>,
    last: Option<Examination>,
    ended_at: Option<Instant>,
    /// The names of the nodes that were ready when the last probe started.
    ready: Vec<String>,
}

impl Probes {
    /// Returns the result of the last probe, unless a pod has changed since that probe started.
    pub fn last(&self) -> Option<&Examination> {
        self.last.as_ref()
    }

    /// Collects a finished probe, and starts the next probe when it is due. Returns whether [`Self::last`] has changed.
    pub fn advance(&mut self, chain: &ObservedChain, status: &ChainStatus) -> bool {
        let finished = self.running.take_if(|task| task.is_finished());
        let mut has_changed = finished.is_some();
        if let Some(task) = finished {
            self.last = task.now_or_never().and_then(|joined| joined.ok()?.ok());
            self.ended_at = Some(Instant::now());
        }
        let ready = status.nodes.iter().filter(|node| node.is_ready);
        let ready: Vec<String> = ready.map(|node| node.name.clone()).collect();
        let pause = if ready == self.ready {
            pause_for(2 * status.nodes.len(), PAUSE)
        } else {
            has_changed |= self.last.take().is_some();
            pause_for(status.nodes.len().saturating_sub(10), PAUSE_AFTER_CHANGE)
        };
        if self.running.is_none() && self.ended_at.is_none_or(|time| time.elapsed() >= pause) {
            (self.running, self.ready) = (Some(spawn_local(chain.probe(status))), ready);
        }
        has_changed
    }
}
