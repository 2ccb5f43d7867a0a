//! Finds nodes whose blocks differ from the blocks of the other nodes.

use chain_plugin_sdk::async_operation::{StepRunner, join, join_all};

use crate::ChainInfo;
use crate::query::{self, Heights};

/// The maximum number of fork branches to compare. The limit keeps the number of requests linear in the number of nodes.
const MAX_BRANCHES: usize = 4;

/// One branch of a forked chain: a group of nodes that have the same blocks after the fork.
#[derive(Debug)]
pub struct Branch {
    /// Ids of the nodes.
    pub nodes: Vec<String>,
    /// How many of the nodes are validators.
    pub validators: usize,
}

/// Returns the branches of a forked chain, or an empty list if all nodes agree. The branch with the most validators comes first. In a tie,
/// the branch with the greater height comes first.
///
/// A node belongs to no branch if all its blocks precede the fork, or if it returns no hash.
pub async fn branches(
    runner: &StepRunner,
    chain: &ChainInfo,
    heights: &Heights,
    validators: &[Vec<u8>],
) -> Vec<Branch> {
    let mut unassigned = heights.clone();
    let mut members: Vec<Vec<String>> = Vec::new();
    while members.len() < MAX_BRANCHES
        && let Some((tip, tip_height)) = query::highest(&unassigned)
    {
        let tip = tip.to_owned();
        let candidates = heights.iter().filter(|(_, height)| **height <= tip_height);
        let comparisons = candidates.map(|(node, height)| async {
            (node.clone(), agree(runner, &tip, node, *height).await)
        });
        let mut agreeing = Vec::new();
        for (node, agrees) in join_all(comparisons).await {
            if agrees != Some(false) {
                unassigned.remove(&node);
            }
            if agrees == Some(true) {
                agreeing.push(node);
            }
        }
        members.push(agreeing);
    }
    if members.len() < 2 {
        return Vec::new();
    }
    let is_exclusive =
        |node: &&String| members.iter().filter(|ids| ids.contains(node)).count() == 1;
    let branch = |ids: &Vec<String>| {
        let nodes: Vec<String> = ids.iter().filter(is_exclusive).cloned().collect();
        let voters = nodes.iter().filter(|id| chain.is_validator(id, validators));
        Branch {
            validators: voters.count(),
            nodes,
        }
    };
    let mut branches: Vec<Branch> = members.iter().map(branch).collect();
    branches.sort_by_key(|branch| std::cmp::Reverse(branch.validators));
    branches
}

/// Returns whether two nodes have the same block at a height, or `None` if either returns no hash.
async fn agree(runner: &StepRunner, first: &str, second: &str, height: u64) -> Option<bool> {
    if first == second {
        return Some(true);
    }
    let hash = |node| query::block_hash(runner, node, height);
    let (first, second) = join(hash(first), hash(second)).await;
    Some(first? == second?)
}
