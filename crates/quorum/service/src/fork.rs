//! Finds nodes whose blocks differ from the blocks of the other nodes.

mod rejections;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{Retry, StepRunner, join_all};
use serde_json::{Value, json};

pub use self::rejections::{Rejection, rejection};
use crate::network::NetworkView;
use crate::probe::{ChainProbe, NodeState, POLL_INTERVAL_MS};

/// The time that a lagging node has to import a block. GoQuorum starts a sync every 10 s.
pub const SYNC_TIMEOUT_MS: u64 = 20_000;

/// The maximum number of heights at which hashes are compared, so that the number of requests grows linearly with the nodes.
const MAX_COMPARED_HEIGHTS: usize = 4;

/// Nodes that have different blocks at one height.
#[derive(Debug)]
pub struct Fork {
    /// The height that was compared. The chains may have diverged earlier.
    pub height: u64,
    /// The IDs of the nodes on the majority branch of the fork. The majority branch is the one with the most validators. Ties are broken
    /// first by the number of nodes, and then by the length of the branch.
    pub majority: Vec<String>,
    /// The IDs of the nodes that have a different block than the majority.
    pub minority: Vec<String>,
    /// Whether the majority has more validators than any other group.
    pub is_decided: bool,
    /// Whether different block hashes were observed. If false, the fork is only suspected: the minority nodes fail to import another
    /// party's blocks.
    pub is_proven: bool,
}

/// Detects a fork by comparing the nodes' block hashes at several heights. Reports the lowest compared height at which the hashes differ.
/// Comparing only at the height of the slowest node would miss a fork while that node is syncing from block 0.
pub async fn find(runner: &StepRunner, probe: &ChainProbe, states: &[NodeState]) -> Option<Fork> {
    // With Clique, ignore the newest blocks. They can still be replaced if two signers seal at the same time.
    let reorg_depth = match states.first() {
        Some(top) if probe.consensus.kind == "clique" => top.validators.len() as u64 + 1,
        _ => 0,
    };
    let final_height = |state: &NodeState| state.height.saturating_sub(reorg_depth);
    // Skip the first node, which has the greatest height. A height can be compared only if two nodes have it.
    let mut heights: Vec<u64> = states.iter().skip(1).map(final_height).collect();
    heights.dedup();
    let stride = heights.len().div_ceil(MAX_COMPARED_HEIGHTS).max(1);
    for height in heights.into_iter().step_by(stride).rev() {
        let params = &json!([format!("{height:#x}"), false]);
        let asked = states.iter().filter(|state| final_height(state) >= height);
        let hashes = join_all(asked.map(|state| async move {
            let block = probe.call(runner, &state.id, "eth_getBlockByNumber", params);
            let block = block.await.ok()?;
            Some((block.get("hash").and_then(Value::as_str)?.to_owned(), state))
        }));
        let mut groups: BTreeMap<String, Vec<&NodeState>> = BTreeMap::new();
        for (hash, state) in hashes.await.into_iter().flatten() {
            groups.entry(hash).or_default().push(state);
        }
        let mut groups: Vec<Vec<&NodeState>> = groups.into_values().collect();
        let votes = |group: &[&NodeState]| {
            group
                .iter()
                .filter(|state| probe.is_validator(state, &state.id))
                .count()
        };
        groups.sort_by_key(|group| {
            (
                votes(group),
                group.len(),
                group.first().map(|state| state.height),
            )
        });
        if let Some(majority) = groups.pop().filter(|_| !groups.is_empty()) {
            return Some(Fork {
                height,
                is_decided: groups.iter().all(|group| votes(group) < votes(&majority)),
                is_proven: true,
                majority: sorted_ids(majority),
                minority: sorted_ids(groups.concat()),
            });
        }
    }
    None
}

/// Finds all forks. Removes from `states` every node that is on a minority branch.
pub async fn exclude(
    runner: &StepRunner,
    probe: &ChainProbe,
    states: &mut Vec<NodeState>,
) -> Vec<Fork> {
    let mut forks = Vec::new();
    // Repeat the search, because other nodes may have forked at a later block.
    while let Some(fork) = find(runner, probe, states).await {
        states.retain(|state| !fork.minority.contains(&state.id));
        forks.push(fork);
    }
    forks
}

/// Returns the fork that affects the node `id`, if any. The node is affected if it is in the minority, or if it is on a different branch
/// than another party.
pub async fn of_node(
    runner: &StepRunner,
    probe: &ChainProbe,
    states: &[NodeState],
    id: &str,
) -> Option<Fork> {
    let fork = find(runner, probe, states).await;
    let fork = fork.filter(|fork| fork.minority.iter().any(|forked| forked == id));
    if fork.is_some() || !probe.is_shared() {
        return fork;
    }
    let state = states.iter().find(|state| state.id == id)?;
    let view = NetworkView::observe(runner, probe, std::slice::from_ref(state)).await;
    let fork = |other: &str, height: u64, is_proven: bool| Fork {
        height,
        majority: vec![other.to_owned()],
        minority: vec![id.to_owned()],
        is_decided: false,
        is_proven,
    };
    if let Some(other) = view.others().find(|member| member.has_forked) {
        return Some(fork(&other.id, other.height?, true));
    }
    if let Some((other, side)) = rejection(runner, probe, &view, state).await {
        return Some(fork(other, state.height, side == Rejection::ByOwnNode));
    }
    let other = view.ahead_of(state.height)?;
    // Wait to see whether the node imports a block. A node on the shorter branch has no block at the peer's height, so hashes cannot be
    // compared. The only symptom of the fork is that the node imports nothing.
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, SYNC_TIMEOUT_MS);
    while retry.wait(id, "").await {
        probe
            .state(runner, id)
            .await
            .filter(|now| now.height == state.height)?;
    }
    Some(fork(&other.id, state.height, false))
}

fn sorted_ids(states: Vec<&NodeState>) -> Vec<String> {
    let mut ids: Vec<String> = states.iter().map(|state| state.id.clone()).collect();
    ids.sort();
    ids
}
