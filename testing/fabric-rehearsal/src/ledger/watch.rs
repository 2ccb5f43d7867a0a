//! Records which requests change the network, so that tests know where to inject failures.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Ledger;
use super::restart::{CAUGHT_UP_AFTER_MS, HAS_LEADER_AFTER_MS, SERVES_AFTER_MS};

/// The state that affects responses: the channels and chaincodes, the number of blocks, and the startup progress of restarted nodes.
type State = (Value, u64, Vec<bool>);

/// The requests recorded since [`Ledger::watch`] was called.
#[derive(Debug, Clone)]
pub(super) struct Watch {
    state: State,
    requests: usize,
    changing: BTreeSet<usize>,
}

impl Ledger {
    /// Starts recording which requests change the network.
    pub fn watch(&mut self) {
        self.watch = Some(Watch {
            state: self.state(),
            requests: 0,
            changing: BTreeSet::new(),
        });
    }

    /// Stops recording, and returns the zero-based indexes of the requests during which the simulated network changed. This includes
    /// changes that happened only because time passed. Returns `None` if recording was not started.
    pub fn watched(&mut self) -> Option<BTreeSet<usize>> {
        self.watch.take().map(|watch| watch.changing)
    }

    /// Records the request that was just answered.
    pub(super) fn note_request(&mut self) {
        let Some(mut watch) = self.watch.take() else {
            return;
        };
        let state = self.state();
        if state != watch.state {
            watch.changing.insert(watch.requests);
            watch.state = state;
        }
        watch.requests += 1;
        self.watch = Some(watch);
    }

    fn state(&self) -> State {
        let steps = [SERVES_AFTER_MS, CAUGHT_UP_AFTER_MS, HAS_LEADER_AFTER_MS];
        let started = self.restarted.keys().flat_map(|node| {
            let uptime = self.uptime_ms(node);
            steps.map(|threshold| uptime >= threshold)
        });
        (self.summary(), self.blocks(), started.collect())
    }
}
