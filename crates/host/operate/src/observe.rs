//! Calls the `observe` plugin hook, which asks a chain's nodes about their blocks and network connections. Only the plugins understand the
//! blockchain's protocol. The host just merges their answers.

use chain_plugin_sdk::observe::{Answer, Arguments};
use chain_plugin_sdk::transactions;
use serde_json::json;

use super::chain_hook::call;
use super::operate::{OBSERVE, OperateError, OperationScope, StepExecutor, hooks, serves};
use crate::service::ResolvedService;
use chain_runtime::Runtime;

/// Returns whether any plugin has an `observe` hook for subjects of this kind.
pub fn is_observed(services: &[ResolvedService], kind: &str) -> bool {
    hooks(services, OBSERVE).any(|(_, operation)| serves(operation, kind))
}

/// Calls all `observe` hooks and merges their answers. Fails if a plugin fails or returns an invalid answer.
pub async fn observe<A: StepExecutor>(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    asked: &Arguments,
    runtime: &Runtime,
    executor: &A,
) -> Result<Answer, OperateError> {
    let asked = transactions::Arguments {
        observe: asked.clone(),
        cursors: None,
    };
    let answer = observe_with_transactions(services, scope, &asked, runtime, executor);
    Ok(answer.await?.observe)
}

/// Like [`observe`], but also returns new transactions. The cursors in `asked` mark the last transactions that the caller has seen.
pub async fn observe_with_transactions<A: StepExecutor>(
    services: &[ResolvedService],
    scope: &OperationScope<'_>,
    asked: &transactions::Arguments,
    runtime: &Runtime,
    executor: &A,
) -> Result<transactions::Answer, OperateError> {
    let asked = json!(asked);
    let answers =
        call::<transactions::Answer, A>(OBSERVE, &asked, services, scope, runtime, executor);
    let mut merged = transactions::Answer::default();
    let all = &mut merged.observe;
    for answer in answers.await? {
        merged.transactions.extend(answer.table.transactions);
        let Answer { called, nodes } = answer.table.observe;
        if all.called.is_empty() {
            all.called = called;
        }
        for (id, more) in nodes {
            let node = all.nodes.entry(id).or_default();
            node.ledgers.extend(more.ledgers);
            if let Some(peers) = more.peers {
                node.peers.get_or_insert_default().extend(peers);
            }
            if node.fault.is_empty() {
                node.fault = more.fault;
            }
        }
    }
    Ok(merged)
}
