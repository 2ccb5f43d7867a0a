//! The latest report of each node. Each poll queries only a few nodes, so a report is kept until its node is queried again.

use std::collections::{BTreeMap, VecDeque};

use chain_plugin_sdk::observe::{Answer, Ledger, Node};
use serde::Serialize;

/// The number of block times to remember for each ledger.
const REMEMBERED_BLOCKS: usize = 60;

/// The accumulated observations of a chain's nodes and ledgers.
#[derive(Debug, Clone, Default)]
pub struct Observations {
    /// The word that the stack uses for a ledger, such as "channel". Empty if the chain has only one ledger.
    pub called: String,
    /// The latest report of each node, by id.
    pub nodes: BTreeMap<String, ObservedNode>,
    /// The ledgers by name.
    pub ledgers: BTreeMap<String, ObservedLedger>,
}

/// The latest report of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedNode {
    /// The node's ledgers, by name. Each value contains the reported state of the ledger, and the number of blocks that the node was behind
    /// at that time.
    pub ledgers: BTreeMap<String, (Ledger, u64)>,
    /// The other nodes that this node is connected to, if known.
    pub peers: Option<Vec<String>>,
    /// Why the node does not respond.
    pub fault: String,
}

/// The latest known state of a ledger. It comes from the node that has reported the greatest block height.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedLedger {
    /// The greatest height that any node has reported.
    pub height: u64,
    /// The ID of the leader node.
    pub leader: Option<String>,
    /// The most recently seen blocks, oldest first.
    pub blocks: VecDeque<SeenBlock>,
}

/// A ledger's height at a point in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SeenBlock {
    /// The block height.
    pub height: u64,
    /// The time in milliseconds since 1970.
    pub time_ms: u64,
}

impl Observations {
    /// Adds the result of one poll, received at `now_ms`.
    pub fn add(&mut self, answer: Answer, now_ms: u64) {
        if !answer.called.is_empty() {
            self.called = answer.called;
        }
        let ledgers = answer.nodes.values().flat_map(|node| &node.ledgers);
        for (name, seen) in ledgers {
            let ledger = self.ledgers.entry(name.clone()).or_default();
            ledger.add(seen, now_ms);
        }
        for (id, report) in answer.nodes {
            let behind = |name: &str, ledger: &Ledger| {
                let highest = self.ledgers.get(name).map_or(0, |known| known.height);
                highest.saturating_sub(ledger.height)
            };
            let Node {
                ledgers,
                peers,
                fault,
            } = report;
            let ledgers = ledgers.into_iter().map(|(name, ledger)| {
                let behind = behind(&name, &ledger);
                (name, (ledger, behind))
            });
            let ledgers = ledgers.collect();
            let node = self.nodes.entry(id).or_default();
            let is_silent = !fault.is_empty();
            node.ledgers = ledgers;
            node.fault = fault;
            // Keep the old list of connected nodes if this report has no list, because not every poll asks for the list. But drop the old
            // list if the node does not respond.
            if peers.is_some() || is_silent {
                node.peers = peers;
            }
        }
    }

    /// Forgets nodes that no longer exist.
    pub fn keep_only(&mut self, exists: impl Fn(&str) -> bool) {
        self.nodes.retain(|id, _| exists(id));
    }
}

impl ObservedLedger {
    fn add(&mut self, seen: &Ledger, now_ms: u64) {
        if seen.height < self.height {
            return;
        }
        if seen.height > self.height || self.blocks.is_empty() {
            self.height = seen.height;
            self.blocks.push_back(SeenBlock {
                height: seen.height,
                time_ms: seen.time_ms.unwrap_or(now_ms),
            });
            if self.blocks.len() > REMEMBERED_BLOCKS {
                self.blocks.pop_front();
            }
        }
        // Keep the last known leader if no node has reported one. In some chains only the leader knows who leads, and the leader is not
        // queried in every poll.
        if seen.leader.is_some() {
            self.leader.clone_from(&seen.leader);
        }
    }

    /// Returns the average time between the remembered blocks, in milliseconds.
    pub(crate) fn block_time_ms(&self) -> Option<u64> {
        let (first, last) = (self.blocks.front()?, self.blocks.back()?);
        let time = last.time_ms.saturating_sub(first.time_ms);
        time.checked_div(last.height.saturating_sub(first.height))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn answer(nodes: serde_json::Value) -> Answer {
        serde_json::from_value(json!({"nodes": nodes})).unwrap()
    }

    #[test]
    fn a_report_stays_until_the_node_is_queried_again() {
        let mut seen = Observations::default();
        let first = json!({
            "node/a": {"ledgers": {"": {"height": 7, "leader": "node/b"}}, "peers": ["node/b"]},
            "node/b": {"ledgers": {"": {"height": 5}}, "peers": ["node/a"]},
        });
        seen.add(answer(first), 10_000);
        assert_eq!(seen.nodes["node/b"].ledgers[""].1, 2, "two behind");
        assert_eq!(seen.ledgers[""].leader.as_deref(), Some("node/b"));
        let later = json!({"node/a": {"ledgers": {"": {"height": 9}}}});
        seen.add(answer(later), 14_000);
        assert_eq!(seen.ledgers[""].block_time_ms(), Some(2000));
        assert_eq!(seen.ledgers[""].leader.as_deref(), Some("node/b"));
        let peers = |id: &str| seen.nodes[id].peers.clone();
        assert_eq!(peers("node/a"), Some(vec!["node/b".to_owned()]));
        assert_eq!(seen.nodes["node/b"].ledgers[""].1, 2, "as it was then");
        seen.add(answer(json!({"node/b": {"fault": "refused"}})), 15_000);
        assert_eq!(seen.nodes["node/b"].peers, None);
        seen.keep_only(|id| id == "node/a");
        assert_eq!(seen.nodes.len(), 1);
    }

    #[test]
    fn few_blocks_are_remembered_and_their_own_times_count() {
        let mut ledger = ObservedLedger::default();
        for height in 0..100 {
            let seen = Ledger {
                height,
                time_ms: Some(height * 1000),
                ..Ledger::default()
            };
            ledger.add(&seen, 7);
            ledger.add(&seen, 8);
        }
        assert_eq!(ledger.blocks.len(), REMEMBERED_BLOCKS);
        assert_eq!(ledger.block_time_ms(), Some(1000));
        assert_eq!(ObservedLedger::default().block_time_ms(), None);
    }
}
