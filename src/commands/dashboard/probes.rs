//! Repeats the checks of `status --probe`. They run in the background, because a check can wait up to a minute for a new block.

use std::time::Duration;

use chain_cluster::status::ChainStatus;
use chain_commands::network_graph::observed_chain::ObservedChain;
use chain_engine::status::{Examination, id_of};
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
    /// The names of the nodes when the last probe started, and whether each was ready and was queried.
    nodes: Vec<(String, bool, bool)>,
    /// Whether [`Self::repeat`] was called for these nodes.
    is_repeated: bool,
}

impl Probes {
    /// Returns the result of the last probe, unless a pod has changed since that probe started.
    pub fn last(&self) -> Option<&Examination> {
        self.last.as_ref()
    }

    /// Discards the results, because a block has arrived during an outage. Blocks do not disprove every outage, so the second result stays.
    pub fn repeat(&mut self) {
        if !std::mem::replace(&mut self.is_repeated, true) {
            self.running.take().inspect(JoinHandle::abort);
            (self.last, self.ended_at) = (None, None);
        }
    }

    /// Lets [`Self::repeat`] act on the next outage.
    pub fn recovered(&mut self) {
        self.is_repeated = false;
    }

    /// Collects a finished probe, and starts the next probe when it is due. Returns whether [`Self::last`] has changed.
    pub fn advance(&mut self, chain: &ObservedChain, status: &ChainStatus) -> bool {
        let finished = self.running.take_if(|task| task.is_finished());
        let mut has_changed = finished.is_some();
        if let Some(task) = finished {
            self.last = task.now_or_never().and_then(|joined| joined.ok()?.ok());
            self.ended_at = Some(Instant::now());
        }
        let running = chain.stored().running().unwrap_or_default();
        let nodes = status.nodes.iter().map(|node| {
            (
                node.name.clone(),
                node.is_ready,
                node.is_reachable() && running.contains(&id_of(node)),
            )
        });
        let nodes: Vec<_> = nodes.collect();
        let pause = if nodes == self.nodes {
            pause_for(2 * status.nodes.len(), PAUSE)
        } else {
            has_changed |= self.last.take().is_some();
            self.is_repeated = false;
            pause_for(status.nodes.len().saturating_sub(10), PAUSE_AFTER_CHANGE)
        };
        if self.running.is_none() && self.ended_at.is_none_or(|time| time.elapsed() >= pause) {
            (self.running, self.nodes) = (Some(spawn_local(chain.probe(status))), nodes);
        }
        has_changed
    }
}
