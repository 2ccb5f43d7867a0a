//! Finds out which running nodes know the time of a fork, and whether the chain has passed that time.
//!
//! A block needs a quorum, so nodes with different rules cannot both advance. The risk is a configuration that contradicts the history. If
//! the chain switched rules at the scheduled time, all nodes must keep that time. If the chain passed that time without switching, all
//! nodes need a later time.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::{StepRunner, join, join_all};
use chain_plugin_sdk::quorum::Rule;
use chain_verdict::has_quorum;
use quorum_service::member::MILLIS_PER_SECOND;
use quorum_service::probe::ChainProbe;
use quorum_service::transition_check::RESTART_MS;
use serde_json::{Value, json};

use crate::fork::Fork;
use crate::schedule::Times;

/// The maximum difference in blocks between two nodes that both count as up to date.
const MAX_LAG: u64 = 2;

/// What a running node reports.
#[derive(Debug, Clone)]
pub struct NodeView {
    pub is_validator: bool,
    pub height: u64,
    /// The timestamp of the node's newest block, in seconds.
    pub time: u64,
    /// The latest Ethereum fork that the node can be running, judging by the header fields of its newest block.
    pub header: Fork,
    /// The fork activation times in the genesis file that the node loaded at startup. `None` if the node does not report them.
    pub times: Option<Times>,
}

/// The state of the chain.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    /// The current time in seconds.
    pub now: u64,
    /// The number of this party's nodes.
    pub own: usize,
    /// This party's nodes that respond.
    pub nodes: Vec<NodeView>,
    /// The number of validators of all parties.
    pub validators: usize,
    /// How many validators a block needs.
    pub rule: Rule,
    pub has_other_parties: bool,
    /// Whether no node was asked, because the change goes to an output folder.
    pub is_offline: bool,
}

/// Asks a node for the fork activation times in the genesis file that it loaded at startup.
pub async fn loaded_times(runner: &StepRunner, probe: &ChainProbe, id: &str) -> Option<Times> {
    let info = probe
        .call(runner, id, "admin_nodeInfo", &json!([]))
        .await
        .ok()?;
    let config = info.pointer("/protocols/eth/config")?;
    let forks = Fork::ALL.into_iter().filter(|fork| fork.is_time_based());
    Some(
        forks
            .filter_map(|fork| Some((fork, config.get(fork.key())?.as_u64()?)))
            .collect(),
    )
}

/// Returns the latest fork that is consistent with a block header. Osaka adds no header field.
fn header_fork(block: &Value) -> Fork {
    let fields = [
        ("requestsHash", Fork::Osaka),
        ("blobGasUsed", Fork::Cancun),
        ("withdrawalsRoot", Fork::Shanghai),
    ];
    let found = fields
        .into_iter()
        .find(|(name, _)| block.get(name).is_some_and(Value::is_string));
    found.map_or(Fork::Paris, |(_, fork)| fork)
}

impl Survey {
    /// Queries the state of every node of this party, including nodes that are not ready.
    pub async fn take(runner: &StepRunner, probe: &ChainProbe, is_offline: bool) -> Self {
        let states = probe
            .states(runner, probe.own_ids().filter(|_| !is_offline))
            .await;
        let validators = states.first().map(|top| top.validators.as_slice());
        let count = validators.unwrap_or_default().len();
        let nodes = join_all(states.iter().map(|state| async move {
            let params = json!([format!("{:#x}", state.height), false]);
            let block = probe.call(runner, &state.id, "eth_getBlockByNumber", &params);
            let (block, times) = join(block, loaded_times(runner, probe, &state.id)).await;
            let mut addresses = validators.unwrap_or_default().iter();
            Some(NodeView {
                is_validator: addresses.any(|address| probe.is_identity_of(address, &state.id)),
                height: state.height,
                time: state.time_ms / MILLIS_PER_SECOND,
                header: header_fork(&block.ok()?),
                times,
            })
        }));
        let nodes: Vec<NodeView> = nodes.await.into_iter().flatten().collect();
        // Use the latest time, because the clocks of the nodes may be ahead of the local clock.
        let local = runner.now_ms() / MILLIS_PER_SECOND;
        Self {
            now: nodes.iter().map(|node| node.time).fold(local, u64::max),
            own: probe.own_ids().count(),
            nodes,
            validators: count,
            rule: probe.consensus.rule(),
            has_other_parties: probe.is_shared(),
            is_offline,
        }
    }

    /// The height of the chain, if a node responds.
    pub fn height(&self) -> Option<u64> {
        self.nodes.iter().map(|node| node.height).max()
    }

    /// Returns the activation times of `fork` that the running nodes have loaded.
    pub fn loaded(&self, fork: Fork) -> BTreeSet<u64> {
        let times = self
            .nodes
            .iter()
            .filter_map(|node| node.times.as_ref()?.get(&fork));
        times.copied().collect()
    }

    /// Estimates the earliest time at which the given number of node restarts can be complete.
    pub fn after_restarts(&self, nodes: usize) -> u64 {
        self.now + nodes as u64 * RESTART_MS / MILLIS_PER_SECOND
    }

    /// Returns the nodes that have loaded `time` as the activation time of `fork`. If the parameter `has` is false, returns the nodes that
    /// have not loaded it. Always skips nodes that do not report their fork times.
    fn with(&self, fork: Fork, time: u64, has: bool) -> impl Iterator<Item = &NodeView> {
        self.nodes.iter().filter(move |node| {
            let times = node.times.as_ref();
            times.is_some_and(|times| (times.get(&fork) == Some(&time)) == has)
        })
    }

    fn validators_with(&self, fork: Fork, time: u64, has: bool) -> usize {
        self.with(fork, time, has)
            .filter(|node| node.is_validator)
            .count()
    }

    /// Returns whether the chain would lose quorum if the given number of validators stopped.
    fn blocks_quorum(&self, validators: usize) -> bool {
        let remaining = self.validators.saturating_sub(validators);
        !self.nodes.is_empty() && !has_quorum(self.rule, self.validators, remaining)
    }

    /// Returns whether the chain activated the fork at `time`.
    pub fn is_active(&self, fork: Fork, time: u64) -> bool {
        let height = self.height().unwrap_or_default();
        self.with(fork, time, true)
            .any(|node| node.time >= time && node.header >= fork && node.height + MAX_LAG >= height)
    }

    /// Returns whether the chain passed `time` without activating the fork. A node that does not report its times may have used either
    /// set of rules.
    pub fn is_missed(&self, fork: Fork, time: u64) -> bool {
        let mut passed = self.nodes.iter().filter(|node| node.time >= time);
        !self.is_active(fork, time) && passed.any(|node| node.times.is_some() || node.header < fork)
    }

    /// Returns whether it is safe to finish the rollout, so that the remaining nodes also activate `fork` at `time`.
    pub fn can_finish(&self, fork: Fork, time: u64) -> bool {
        if self.is_missed(fork, time) {
            return false;
        }
        let remaining = self.own.saturating_sub(self.with(fork, time, true).count());
        let unaware = self.validators_with(fork, time, false);
        let follows_others = self.has_other_parties
            && !self.nodes.is_empty()
            && !has_quorum(self.rule, self.validators, unaware);
        self.is_active(fork, time)
            || time >= self.after_restarts(remaining)
            || self.blocks_quorum(self.validators_with(fork, time, true))
            || follows_others
    }

    /// Returns whether it is safe to cancel the activation of `fork` at `time` by restarting the nodes.
    pub fn can_drop(&self, fork: Fork, time: u64) -> bool {
        !self.is_active(fork, time)
            && (self.is_missed(fork, time)
                || time >= self.after_restarts(self.own)
                || self.blocks_quorum(self.validators_with(fork, time, false)))
    }
}
