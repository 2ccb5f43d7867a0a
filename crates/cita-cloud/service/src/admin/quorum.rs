//! Whether enough validators run for a new list of them.
//!
//! The controller takes any list. One of which too few run stops the chain, and to take it back needs a block.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::quorum::{Liveness, Member};
use plugin_pods::fault::refuse_with;

use super::hex;
use crate::{ChainInfo, network, query};

/// Refuses a list of validators if too few of them run.
pub async fn check(
    runner: &StepRunner,
    chain: &ChainInfo,
    validators: &[Vec<u8>],
) -> Result<(), Diagnostics> {
    let own: Vec<String> = chain.nodes.own().map(|node| node.id.clone()).collect();
    let others = network::observe(runner, chain, &own).await;
    let down = join_all(
        validators
            .iter()
            .map(|it| why_down(runner, chain, &others, it)),
    )
    .await;
    let down: Vec<String> = down.into_iter().flatten().collect();
    let all = validators.len();
    let needed = chain.quorum(all);
    if all.saturating_sub(down.len()) >= needed {
        return Ok(());
    }
    let message = format!(
        "the change would halt the chain, because {needed} of {all} validators must run: {}",
        down.join(", ")
    );
    let hint = format!(
        "start the validators with `{}`, or pass allowQuorumLoss=true if they run elsewhere",
        chain.command("start --all")
    );
    Err(refuse_with("quorum", "/validator", message, hint))
}

/// `None` for a validator that is known to run.
async fn why_down(
    runner: &StepRunner,
    chain: &ChainInfo,
    others: &[Member],
    address: &[u8],
) -> Option<String> {
    let Some(node) = chain.node_at(address) else {
        return Some(format!("{} is not a node of this chain", hex(address)));
    };
    if let Some(member) = others.iter().find(|member| member.id == node.id) {
        return (member.state != Liveness::Alive)
            .then(|| format!("{}: {}", node.name, member.reason));
    }
    let height = query::height(runner, &node.id).await;
    height
        .is_err()
        .then(|| format!("{} does not respond", node.name))
}
